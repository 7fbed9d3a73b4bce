// The code of the store as a drawing, the spare shards of what is stored, and its conversion.

import { h } from "../lib/dom.js";
import { counted, number, size } from "../lib/format.js";
import { bar } from "../lib/widgets.js";

/** @typedef {{ blobs: number, bytes: number }} Amount */

/**
 * @typedef {object} Redundancy
 * @property {string} effective
 * @property {Record<string, string>} buckets
 * @property {Record<string, string>} [held]
 * @property {number} coded_from_bytes
 * @property {string | null} warning
 * @property {{ by_spare: Record<string, number>, unreadable: number, lack_room: number, worst_case: boolean } | null} stored
 * @property {{ done: Amount, left: Amount } | null} conversion
 */

/** The settings of so many buckets are named. */
const MOST_BUCKETS = 5;

/** How many disks a setting uses, and how many of them may fail. @param {string} setting Such as `4+2` or `3`. */
export function formOf(setting) {
  const [first = 1, parity] = setting.split("+").map(Number);
  return parity
    ? { disks: first + parity, spare: parity, told: `erasure coding ${setting}` }
    : { disks: first, spare: first - 1, told: counted(first, "copy", "copies") };
}

/** @param {Redundancy | null} redundancy */
export function drawRedundancy(redundancy) {
  if (!redundancy) return null;
  const { effective, buckets, coded_from_bytes, stored } = redundancy;
  const { disks, spare } = formOf(effective);
  const data = disks - spare;
  const shards = Array.from({ length: disks }, (_, at) =>
    h("li", { class: at < data ? "busy" : "good" }, at < data ? "data" : "parity"),
  );
  const meaning = `Any ${data} of these ${disks} shards are enough to read a large object. Objects below ${size(coded_from_bytes)} have ${spare + 1} copies.`;
  const own = Object.entries(buckets).map(([bucket, setting]) => `${bucket} uses ${formOf(setting).told}`);
  for (const [bucket, form] of Object.entries(redundancy.held ?? {})) {
    own.unshift(`${bucket} keeps ${formOf(form).told} for its undo window`);
  }
  if (own.length > MOST_BUCKETS) own.splice(MOST_BUCKETS, Infinity, `${number(own.length - MOST_BUCKETS)} more`);
  const counts = Object.entries(stored?.by_spare ?? {}).map(
    ([left, blobs]) => `${counted(blobs, "blob")} can lose ${counted(Number(left), "shard")}`,
  );
  if (stored?.unreadable) counts.unshift(`${counted(stored.unreadable, "blob")} cannot be read`);
  if (stored?.worst_case && counts.length > 0) counts.push("the worst case, until the shards are counted again");
  const parts = [
    data > 1 && h("ol", { class: "shards", "aria-label": "The shards of an object" }, shards),
    data > 1 && line(`Erasure coding ${effective}`, meaning),
    own.length > 0 && line("Buckets", own.join(" · ")),
    counts.length > 0 && line("Shards", counts.join(" · ")),
    ...conversion(redundancy),
  ];
  return parts.some(Boolean) ? h("div", { class: "repair" }, parts) : null;
}

/** @param {Redundancy} redundancy */
function conversion({ conversion: progress }) {
  if (!progress?.left.blobs) return [];
  const { done, left } = progress;
  return [
    line("Conversion", `${size(done.bytes)} done · ${size(left.bytes)} in ${counted(left.blobs, "blob")} to go`),
    bar(done.bytes / (done.bytes + left.bytes || 1), "Progress of the conversion"),
  ];
}

/** @param {string} title @param {string} told */
function line(title, told) {
  return h("p", {}, h("strong", {}, title), h("span", { class: "muted" }, told));
}
