// Undoes deletions, by removing the delete markers that hide objects.

import { h, name } from "../lib/dom.js";
import { counted, moment, size } from "../lib/format.js";
import { dialog } from "../lib/forms.js";
import { pages } from "../lib/s3.js";
import { toast } from "../lib/widgets.js";
import { remove } from "./delete.js";
import { Job, countIn, nothingToDo, offer, titleOf } from "./job.js";

/** @typedef {import("./scan.js").Item} Item */
/** A version behind its markers. @typedef {{ key: string, bytes: number, deleted: string, markers: import("../lib/s3.js").Entry[] }} Hidden */

/**
 * The deleted objects of which a version is left, a page at a time.
 * @param {string} bucket
 * @param {string} prefix
 * @param {"object" | "folder"} what
 * @param {AbortSignal} signal
 */
async function* hiddenIn(bucket, prefix, what, signal) {
  /** Its markers may go on in the next page. @type {Hidden | null} */
  let open = null;
  for await (const entries of pages(bucket, "versions", prefix, signal)) {
    /** @type {Hidden[]} */
    const found = [];
    for (const entry of entries.filter(({ key }) => what === "folder" || key === prefix)) {
      const { key, bytes, modified, isLatest, isMarker } = entry;
      if (isLatest) open = isMarker ? { key, bytes, deleted: modified, markers: [] } : null;
      if (open?.key !== key) continue;
      if (isMarker) {
        open.markers.push(entry);
      } else {
        found.push({ ...open, bytes });
        open = null;
      }
    }
    yield found;
    if (what === "object" && entries.some(({ key, isMarker }) => key !== prefix || !isMarker)) return;
  }
}

/** @param {import("../lib/s3.js").Place} place */
export async function undelete({ bucket, key }) {
  const job = new Job("restored", new AbortController().signal);
  const [hidden] = (await Array.fromAsync(hiddenIn(bucket, key, "object", job.signal))).flat();
  if (!hidden) throw new Error("No version of this object is left, or it has already been restored.");
  const [refusal] = await remove(bucket, hidden.markers, job);
  if (refusal) throw new Error(refusal.why);
  toast([name(key), " was restored."]);
}

/** @param {string} bucket @param {Item[]} items @param {() => void} done It is also called if only some are restored. */
export async function restoreObjects(bucket, items, done) {
  const shown = dialog(["Restore ", titleOf(items), "?"]);
  /** @param {AbortSignal} signal */
  async function* all(signal) {
    for (const { key, entry } of items) {
      if (!entry || entry.isMarker) yield* hiddenIn(bucket, key, entry ? "object" : "folder", signal);
    }
  }
  let [bytes, first, last] = [0, "", ""];
  const count = await countIn(shown, all(shown.signal), (hidden) => {
    bytes += hidden.bytes;
    if (!first || hidden.deleted < first) first = hidden.deleted;
    if (hidden.deleted > last) last = hidden.deleted;
  });
  if (count === null) return;
  if (!count) return nothingToDo(shown, "There is nothing to restore: no deleted object here has an earlier version.");
  let left = count;
  const work = async (/** @type {Job} */ job) => {
    job.total = left;
    for await (const page of all(job.signal)) {
      const asked = page.filter(({ deleted }) => deleted <= last);
      const markers = asked.flatMap((hidden) => hidden.markers);
      const refusals = new Map((await remove(bucket, markers, job)).map(({ key, why }) => [key, why]));
      refusals.forEach((why, key) => job.fail(key, why));
      job.done += asked.length - refusals.size;
      left = job.total - job.done;
    }
  };
  const when =
    Date.parse(last) - Date.parse(first) < 60_000 ? ["on ", moment(last)] : ["between ", moment(first), " and ", moment(last)];
  const told = h("p", {}, "This restores ", h("strong", {}, counted(count, "object")), ` (${size(bytes)}), deleted `, when, ".");
  offer(shown, { submit: `Restore ${counted(count, "object")}`, verb: "restored", work, done }, told);
}
