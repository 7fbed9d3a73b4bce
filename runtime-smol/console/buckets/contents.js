// The numbers of objects, old versions and unfinished uploads, in the same words on every page.

import { counted, number } from "../lib/format.js";

/**
 * What a bucket or the whole store holds.
 * @typedef {object} Contents
 * @property {number} objects
 * @property {number} versions The current ones are included.
 * @property {number} uploads
 * @property {boolean} [estimated] Whether the server is still counting the objects.
 */

/** @param {Contents} contents */
export function objectCount({ objects, estimated }) {
  return `${estimated ? "about " : ""}${number(objects)}`;
}

/** What there is beside the current objects, such as "2 old versions". @param {Contents} contents */
export function besideObjects({ objects, versions, uploads }) {
  const oldVersions = versions > objects ? [counted(versions - objects, "old version")] : [];
  return uploads > 0 ? [...oldVersions, counted(uploads, "unfinished upload")] : oldVersions;
}
