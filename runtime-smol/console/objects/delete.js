// Deleting objects, folders and buckets. Each first counts what would go, and then asks.

import { undoPromise } from "../history/windows.js";
import { h, objectName } from "../lib/dom.js";
import { counted, size } from "../lib/format.js";
import { dialog, field, input } from "../lib/forms.js";
import { Failure } from "../lib/http.js";
import { children, group, leaf, pages, s3, setting, target, targetOf, text, unless, xml } from "../lib/s3.js";
import { notice } from "../lib/widgets.js";
import { countIn, nothingToDo, objectsOf, offer, titleOf } from "./job.js";

/** @typedef {import("../lib/s3.js").Entry} Entry */
/** @typedef {import("./job.js").Job} Job */
/** @typedef {import("./scan.js").Item} Item */
/**
 * What was counted. Listings tell whole seconds, so `newest` has all that was written in the `latest` one.
 * @typedef {{ count: number, bytes: number, latest: string, newest: Set<string> }} Tally
 */

/** How many of the selected items the question names. */
const NAMED = 6;

const NAMES_IN_A_REQUEST = 1000;

/** XML cannot carry these characters, so such names are deleted one by one. */
const NOT_IN_XML = /(?![\t\n\r])[\p{Cc}\ufffe\uffff]/u;

/** @param {string} bucket @param {Item[]} items @param {() => void} done It is also called if only some are deleted. */
export async function deleteObjects(bucket, items, done) {
  const shown = dialog(["Delete ", titleOf(items), "?"]);
  const [tally, versioning, promise] = await Promise.all([
    count(shown, objectsOf(bucket, items, shown.signal)),
    unless(setting(bucket, "versioning"), 403),
    undoPromise(bucket),
  ]);
  if (!tally) return;
  if (!tally.count) return nothingToDo(shown, "There is nothing to delete: all selected objects are already deleted.");
  const work = (/** @type {Job} */ job) => removeAll(bucket, objectsOf(bucket, items, job.signal), tally, job);
  const outcome =
    text(versioning, "Status") === "Enabled"
      ? "The bucket keeps versions, so you can undo this."
      : (promise ?? "You cannot undo this.");
  const named = items.slice(0, NAMED).map(({ key }) => h("li", {}, objectName(key)));
  const which =
    items.length > 1 &&
    h("ul", { class: "muted" }, named, items.length > NAMED && h("li", {}, `and ${items.length - NAMED} more`));
  const told = h(
    "p",
    {},
    "This deletes ",
    h("strong", {}, counted(tally.count, "object")),
    ` (${size(tally.bytes)}). ${outcome}`,
  );
  offer(
    shown,
    { submit: `Delete ${counted(tally.count, "object")}`, verb: "deleted", isDangerous: true, work, done },
    told,
    which,
  );
}

/** @param {string} bucket */
export async function deleteBucket(bucket) {
  const shown = dialog(`Delete the bucket ${bucket}?`);
  const all = () => pages(bucket, "versions", "", shown.signal);
  /** @param {boolean} areMarkers */
  async function* only(areMarkers) {
    for await (const entries of all()) yield entries.filter(({ isMarker }) => isMarker === areMarkers);
  }
  const [tally, locks, promise] = await Promise.all([
    count(shown, all()),
    unless(setting(bucket, "object-lock"), 403),
    undoPromise(bucket),
  ]);
  if (!tally) return;
  const typed = input("", { required: true });
  const work = async (/** @type {Job} */ job) => {
    if (tally.count && typed.value !== bucket) throw new Error("This is not the name of the bucket.");
    // If a lock keeps a version, its delete marker must go on hiding it.
    for (const areMarkers of [false, true]) {
      await removeAll(bucket, only(areMarkers), tally, job);
      if (job.failed) return;
    }
    await s3("DELETE", target(bucket));
    return `The bucket ${bucket} was deleted.`;
  };
  const done = (/** @type {boolean} */ isComplete) => isComplete && location.assign("#/buckets");
  const warning = `This removes ${counted(tally.count, "object or version", "objects and versions")} (${size(tally.bytes)}). ${promise ?? "You cannot undo it."}`;
  const content = tally.count
    ? [
        notice(
          "bad",
          warning,
          locks && " If a version is locked, that version and the bucket remain, but all other versions are still deleted.",
        ),
        field("Type the name of the bucket", typed),
      ]
    : h("p", {}, "The bucket is empty. Its settings will be deleted too. ", promise);
  offer(shown, { submit: "Delete the bucket", verb: "deleted", isDangerous: true, work, done }, content);
}

/**
 * Counts while the dialog shows how far it is. Null if that has failed or was cancelled.
 * @param {ReturnType<typeof dialog>} shown
 * @param {AsyncIterable<Entry[]>} all
 */
async function count(shown, all) {
  /** @type {Tally} */
  const tally = { count: 0, bytes: 0, latest: "", newest: new Set() };
  const found = await countIn(shown, all, (entry) => {
    tally.bytes += entry.bytes;
    if (entry.modified > tally.latest) [tally.latest, tally.newest] = [entry.modified, new Set()];
    if (entry.modified === tally.latest) tally.newest.add(identity(entry));
  });
  return found === null ? null : { ...tally, count: found };
}

/** @param {Entry} entry */
function identity({ key, etag, version }) {
  return `${version} ${etag} ${key}`;
}

/**
 * Removes what was counted. What is written after the count was not in the question, and stays.
 * @param {string} bucket
 * @param {AsyncIterable<Entry[]>} all
 * @param {Tally} tally
 * @param {Job} job
 */
async function removeAll(bucket, all, tally, job) {
  let newer = 0;
  job.total ||= tally.count;
  for await (const page of all) {
    job.signal.throwIfAborted();
    const entries = page.filter((entry) => entry.modified < tally.latest || tally.newest.has(identity(entry)));
    const refusals = await remove(bucket, entries, job);
    const failures = refusals.filter(({ code }) => code !== "NoSuchKey");
    failures.forEach(({ key, why }) => job.fail(key, why));
    job.done += entries.length - failures.length;
    // A second try begins with the rest.
    tally.count = Math.max(job.total - job.done, 0);
    newer += page.length - entries.length;
    if (newer) job.remark = `${counted(newer, "newer object was", "newer objects were")} not deleted.`;
  }
}

/** Removes objects or versions, and returns why some were refused. @param {string} bucket @param {Entry[]} entries @param {Job} job */
export async function remove(bucket, entries, job) {
  const { odd = [], usual = [] } = Object.groupBy(entries, ({ key }) => (NOT_IN_XML.test(key) ? "odd" : "usual"));
  const refusals = [];
  for (const entry of odd) {
    const [{ key, version }, { headers }] = [entry, conditionOf(entry)];
    try {
      await job.send(() => s3("DELETE", targetOf({ bucket, key, version }), { headers }));
    } catch (error) {
      if (!(error instanceof Failure) || error.isPassing) throw error;
      refusals.push(refusal(key, error.code, error.message));
    }
  }
  const objects = usual.map((entry) =>
    group("Object", leaf("Key", entry.key), leaf("VersionId", entry.version), conditionOf(entry).element),
  );
  while (objects.length) {
    const body = group("Delete", leaf("Quiet", "true"), ...objects.splice(0, NAMES_IN_A_REQUEST));
    const errors = children(await job.send(() => xml("POST", target(bucket, "", { delete: "" }), { body })), "Error");
    refusals.push(...errors.map((error) => refusal(text(error, "Key"), text(error, "Code"), text(error, "Message"))));
  }
  return refusals;
}

/**
 * An object may have been overwritten since it was listed. So may the marker `null`, where versioning is suspended.
 * @param {Entry} entry
 * @returns {{ element: string, headers?: Record<string, string> }}
 */
function conditionOf({ version, etag, modified, isMarker }) {
  if (!version) return { element: leaf("ETag", etag), headers: { "if-match": etag } };
  if (version !== "null" || !isMarker) return { element: "" };
  const time = new Date(modified).toUTCString();
  return { element: leaf("LastModifiedTime", time), headers: { "x-amz-if-match-last-modified-time": time } };
}

/** @param {string} key @param {string} code @param {string} message */
function refusal(key, code, message) {
  if (code === "PreconditionFailed") return { key, code, why: "It was modified in the meantime." };
  return { key, code, why: message.includes("GetObjectRetention") ? "It is locked." : message };
}
