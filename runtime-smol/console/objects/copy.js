// What S3 does by copying: copying, moving, renaming, and getting an old version back.

import { h, name } from "../lib/dom.js";
import { ask, checkbox, dialog, field, input } from "../lib/forms.js";
import { Failure } from "../lib/http.js";
import { etagOf, folderOf, lastName, list, rights, s3, setting, target, targetOf, text, unless, xml } from "../lib/s3.js";
import { messageOf, notice, toast } from "../lib/widgets.js";
import { destination } from "./destination.js";
import { objectsOf, offer, titleOf } from "./job.js";

/** @typedef {import("../lib/s3.js").Place} Place */
/** @typedef {import("./job.js").Job} Job */
/** @typedef {import("./scan.js").Item} Item */

/**
 * Each name that begins with `from` gets `to` in its place.
 * @typedef {{ from: Place, to: Place, isMove: boolean, replaces: boolean }} Route
 */

/** A copy keeps metadata and tags by itself, but these only if it is told. */
const CARRIED = ["x-amz-server-side-encryption", "x-amz-storage-class", "x-amz-website-redirect-location"];

/** The copies that may be stored, although their copying or moving has not ended. @type {Set<string>} */
const begun = new Set();

/**
 * @param {Place} source
 * @param {XMLHttpRequest} head The answer to a HEAD of the source.
 * @param {Place} to
 * @param {Record<string, string>} conditions
 */
async function copy(source, head, to, conditions) {
  const carried = CARRIED.map((header) => [header, head.getResponseHeader(header)]).filter(([, value]) => value);
  const from = { "x-amz-copy-source": targetOf(source), "x-amz-copy-source-if-match": etagOf(head) };
  await xml("PUT", target(to.bucket, to.key), { headers: { ...Object.fromEntries(carried), ...conditions, ...from } });
}

/**
 * Copies or moves one object. It deletes only what it has copied. After a failure it can be repeated.
 * @param {Route} route
 * @param {Job} job
 */
async function carry({ from, to, isMove, replaces }, job) {
  const head = await job.send(() => unless(s3("HEAD", targetOf(from)), 404));
  if (!head) throw new Error("The object no longer exists.");
  const [etag, which] = [etagOf(head), JSON.stringify([from, to])];
  await job.send(async () => {
    // Two folders that merge may both have the empty object that keeps a folder.
    const mayExist = begun.has(which) || from.key.endsWith("/");
    begun.add(which);
    try {
      if ((await unless(copy(from, head, to, replaces ? {} : { "if-none-match": "*" }), 412)) !== null) return;
    } catch (error) {
      if (!mayExist && error instanceof Failure && !error.isPassing) begun.delete(which);
      throw error;
    }
    const present = await unless(s3("HEAD", targetOf(to)), 403, 404);
    if (mayExist && present && etagOf(present) === etag) return;
    begun.delete(which);
    throw new Error(
      replaces
        ? "The object has just been modified."
        : `The object ${to.key} already exists${present ? "" : ", or the source has just been modified"}.`,
    );
  });
  try {
    if (isMove) await job.send(() => unless(s3("DELETE", targetOf(from), { headers: { "if-match": etag } }), 404));
  } catch (error) {
    throw new Error(`The copy ${to.key} was created, but the original was not deleted. ${messageOf(error)}`, { cause: error });
  }
  begun.delete(which);
}

/**
 * Checks all names while it counts them, and changes something only then.
 * @param {Map<string, Item>} left The selection by its keys. It loses the objects that move, so a second try takes the rest.
 * @param {Route} route
 * @param {Job} job
 */
async function carryAll(left, route, job) {
  const items = [...left.values()];
  const { from, to, isMove } = route;
  const selected = new Set(from.bucket === to.bucket ? left.keys() : []);
  /** @param {string} key @returns {boolean} */
  const isSelected = (key) => key !== "" && (selected.has(key) || isSelected(folderOf(key)));
  /** @param {string} key @returns {Route} */
  const routeOf = (key) => {
    const landing = to.key + key.slice(from.key.length);
    // On the way from a/b/ to a/, the object a/b/b/c would land in a/b/ again, and be moved twice.
    if (isSelected(landing))
      throw new Error(
        `The object ${key} would be written to ${landing}, which is part of the selection. Choose another destination.`,
      );
    if (!landing) throw new Error(`The object ${key} would have an empty name. Choose another destination.`);
    return { ...route, from: { ...from, key }, to: { ...to, key: landing } };
  };
  if (targetOf(from) === targetOf(to)) throw new Error("The source and destination are the same. Choose another folder or name.");
  if (isSelected(to.key)) throw new Error(`A folder cannot ${isMove ? "move" : "be copied"} into itself.`);
  for await (const entries of objectsOf(from.bucket, items, job.signal)) {
    const [first] = entries.map(({ key }) => routeOf(key));
    if (isMove && first && !job.total && !(await rights({ delete: ["DELETE", targetOf(first.from)] }, job.signal)).delete) {
      throw new Error("You do not have permission to delete the original.");
    }
    job.total += entries.length;
  }
  if (!job.total) job.remark = "All selected objects are deleted. If the bucket has versioning, restore them first.";
  else if (items.some(({ isDeleted }) => isDeleted)) job.remark = "Deleted objects were skipped.";
  for await (const entries of objectsOf(from.bucket, items, job.signal)) {
    const keys = entries.map(({ key }) => key);
    await job.each(keys, async (key) => {
      await carry(routeOf(key), job);
      if (isMove && left.get(key)?.entry) left.delete(key);
    });
  }
}

/**
 * @param {"Move" | "Copy"} how
 * @param {string} bucket
 * @param {string} prefix The folder that has all the items.
 * @param {Item[]} items
 * @param {(to?: Place) => void} done It gets the new place if all has worked.
 */
export function relocate(how, bucket, prefix, items, done) {
  const [shown, isMove] = [dialog([`${how} `, titleOf(items)]), how === "Move"];
  const one = items.length === 1 ? items[0] : undefined;
  const from = { bucket, key: one?.key ?? prefix };
  const where = destination(bucket, one ? folderOf(one.key) : prefix, shown.signal);
  const title = input(lastName(from.key), { required: true });
  const replace = checkbox("Replace objects that have the same name", false);
  const left = new Map(items.map((item) => [item.key, item]));
  let to = from;
  const work = (/** @type {Job} */ job) => {
    const chosen = where.read();
    to = { bucket: chosen.bucket, key: chosen.prefix + (one ? newName(one, title) : "") };
    return carryAll(left, { from, to, isMove, replaces: replace.control.checked }, job);
  };
  offer(
    shown,
    { submit: how, verb: isMove ? "moved" : "copied", work, done: (isComplete) => done(isComplete ? to : undefined) },
    where.shown,
    one && field("Name", title),
    replace.shown,
    !one && items.some(({ key }) => folderOf(key) !== prefix) && h("p", { class: "hint" }, "The objects keep their subfolders."),
  );
}

/** @param {Item} item @param {HTMLInputElement} typed */
function newName({ key, entry }, { value, defaultValue }) {
  // A field drops the line ends of a name.
  if (value === defaultValue.replace(/[\r\n]/g, "")) return defaultValue;
  const whole = entry ? value + (value.endsWith("/") ? lastName(key) : "") : value.replace(/\/?$/, "/");
  // A slash at the beginning would make a folder without a name.
  return defaultValue.startsWith("/") ? whole : whole.replace(/^\/+/, "");
}

/** @param {string} bucket @param {Item} item @param {(to?: Place) => void} done It gets the new place if all has moved. */
export function rename(bucket, item, done) {
  const { key, entry } = item;
  const title = input(key, { required: true });
  const merge = checkbox("Merge with the existing folder, without overwriting objects", false);
  merge.shown.hidden = true;
  const to = { bucket, key };
  const work = async (/** @type {Job} */ job) => {
    to.key = newName(item, title);
    if (to.key === key) return "The name is unchanged.";
    if (!entry && !to.key.startsWith(key)) {
      const present = await unless(list(bucket, "objects", { prefix: to.key, "max-keys": 1 }, job.signal), 403);
      merge.shown.hidden = !present?.entries.length;
      if (!merge.shown.hidden && !merge.control.checked)
        throw new Error("A folder with this name exists. Merge them, or choose another name.");
    }
    await carryAll(new Map([[key, item]]), { from: { bucket, key }, to, isMove: true, replaces: false }, job);
    return job.done > 0 && ["Renamed to ", name(to.key), ". ", !entry && job.report("")];
  };
  const hint = "The full path within the bucket. Change the folder part to move it. Old versions stay under the old name.";
  offer(
    dialog(entry ? "Rename the object" : "Rename the folder"),
    { submit: "Rename", verb: "moved", work, done: (isComplete) => done(isComplete ? to : undefined) },
    field("New name", title, hint),
    merge.shown,
  );
  title.setSelectionRange(folderOf(key).length, entry ? key.length : key.length - 1);
}

/** Makes a copy of an old version the current one. @param {Place} version @param {() => unknown} done */
export async function restore(version, done) {
  const action = async () => {
    await copy(version, await s3("HEAD", targetOf(version)), version, {});
    toast("The old version is the current one again.");
    done();
  };
  if (text(await setting(version.bucket, "versioning"), "Status") === "Enabled") return action();
  const warning = notice(
    "warning",
    "Versioning is suspended. Any content written to this object since the suspension will be overwritten permanently, unless the bucket has an undo window.",
  );
  ask({ title: "Restore this version?", submit: "Restore", isDangerous: true, action }, warning);
}
