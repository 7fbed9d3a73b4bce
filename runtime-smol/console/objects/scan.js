// Reads the rows of a folder. S3 lists only in the order of names, and finds only their beginnings. For another order or a search,
// the browser reads all names, in steps of a bounded cost.

import { list, unless } from "../lib/s3.js";

/** @typedef {import("../lib/s3.js").Parameters} Parameters */

/** A row: a folder, or an object with its entry. @typedef {{ key: string, entry?: import("../lib/s3.js").Entry, isDeleted?: boolean }} Item */

/**
 * @typedef {object} View
 * @property {string} prefix The folder.
 * @property {string} find
 * @property {boolean} isDeep Whether `find` is any part of a name at any depth, and not the beginning of one in the folder.
 * @property {boolean} showsDeleted
 * @property {string} order One of `ORDERS`.
 */

export const PAGE_ROWS = 200;

/** A minus means descending. */
export const ORDERS = {
  name: "A to Z",
  "-name": "Z to A",
  "-size": "Largest",
  size: "Smallest",
  "-date": "Newest",
  date: "Oldest",
};

const LISTINGS_IN_A_STEP = 10;
const NAMES_IN_A_LISTING = 1000;

/** Bounds the memory of the tab. */
const MOST_ITEMS = 100_000;

/** Whether S3 itself can give each page of this view. @param {View} view */
export function isPaged({ isDeep, order }) {
  return !isDeep && order === "name";
}

export class Scan {
  /** In the order in which they were read. @type {Item[]} */
  items = [];
  /** How many names it has looked at. */
  seen = 0;
  /** The last of these. */
  reached = "";
  steps = 0;

  /** @param {string} bucket @param {View} view @param {Parameters} start */
  constructor(bucket, view, start) {
    this.bucket = bucket;
    this.view = view;
    /** Undefined at the end. @type {Parameters | undefined} */
    this.next = start;
  }

  get isFull() {
    return this.items.length >= MOST_ITEMS;
  }

  /** Reads on. After a failure it can be repeated. @param {AbortSignal} signal @param {() => void} advanced */
  async step(signal, advanced) {
    const room = () => (isPaged(this.view) ? PAGE_ROWS - this.items.length : NAMES_IN_A_LISTING);
    for (let listings = 0; listings < LISTINGS_IN_A_STEP && this.next && room() > 0 && !this.isFull; listings++) {
      await this.#read(room(), signal);
      advanced();
    }
    // All that S3 has held back may be old versions of the last row, and the next page would be empty.
    if (this.next && this.view.showsDeleted) {
      const { entries, folders, next } = await this.#list("versions", { ...this.next, "max-keys": 1 }, signal);
      if (!entries.length && !folders.length && !next) this.next = undefined;
    }
    this.steps++;
  }

  /** Folders come first. They have neither size nor date. @param {string} order */
  sorted(order) {
    const { folders = [], objects = [] } = Object.groupBy(this.items, ({ entry }) => (entry ? "objects" : "folders"));
    if (order === "name") return [...folders, ...objects];
    if (order === "-name") return [...folders.reverse(), ...objects.reverse()];
    const value = (/** @type {Item} */ { entry }) => (order.endsWith("size") ? entry?.bytes : entry?.modified) ?? 0;
    const sign = order.startsWith("-") ? -1 : 1;
    return [
      ...folders,
      ...objects.sort((one, other) => (value(one) > value(other) ? sign : value(one) < value(other) ? -sign : 0)),
    ];
  }

  /** @param {"objects" | "versions"} what @param {Parameters} parameters @param {AbortSignal} signal */
  #list(what, parameters, signal) {
    const { prefix, find, isDeep } = this.view;
    return list(
      this.bucket,
      what,
      { ...(isDeep ? { prefix } : { prefix: prefix + find, delimiter: "/" }), ...parameters },
      signal,
    );
  }

  /** @param {number} most @param {AbortSignal} signal */
  async #read(most, signal) {
    const { prefix, find, isDeep, showsDeleted } = this.view;
    const listing = await this.#list(showsDeleted ? "versions" : "objects", { "max-keys": most, ...this.next }, signal);
    const { folders, next } = listing;
    const deleted = showsDeleted && folders.length ? await this.#deletedAmong(folders, most, signal) : [];
    // An empty object with the name of a folder is only there to keep it.
    const entries = listing.entries.filter(({ key, bytes, isLatest }) => isLatest && (bytes > 0 || !key.endsWith("/")));
    const found = isDeep ? entries.filter(({ key }) => folded(key.slice(prefix.length)).includes(folded(find))) : entries;
    this.items.push(
      ...folders.map((key) => ({ key, isDeleted: deleted.includes(key) })),
      ...found.map((entry) => ({ key: entry.key, entry, isDeleted: entry.isMarker })),
    );
    this.seen += folders.length + entries.length;
    this.reached = lastOf(listing) || this.reached;
    // Without the marker of a version, S3 skips the old versions of the last name.
    this.next = next && { ...next, "version-id-marker": undefined };
  }

  /** Those that a listing of objects passes over. @param {string[]} folders @param {number} most @param {AbortSignal} signal */
  async #deletedAmong(folders, most, signal) {
    const parameters = { "start-after": this.next?.["key-marker"], "max-keys": most + 1 };
    const live = await unless(this.#list("objects", parameters, signal), 403);
    return folders.filter((folder) => live && !live.folders.includes(folder) && (!live.next || folder < lastOf(live)));
  }
}

/** @param {import("../lib/s3.js").Listing} listing */
function lastOf({ entries, folders }) {
  const [object = "", folder = ""] = [entries.at(-1)?.key, folders.at(-1)];
  return object > folder ? object : folder;
}

/** macOS writes an accent as a character of its own, and keyboards do not. @param {string} text */
function folded(text) {
  return text.normalize().toLowerCase();
}
