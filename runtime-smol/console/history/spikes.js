// Counts of changes over time, and where a spike of them begins. All times are milliseconds.

import { admin } from "../lib/admin.js";
import { iso } from "../lib/format.js";

/** @typedef {"writes" | "deletions"} Kind */
/** Column `i` has what is later than `from + i * step`, up to a step later. @typedef {{ from: number, step: number, columns: Record<Kind, number>[] }} Counts */
/** Whose history is meant. `at` is a time at which a deleted bucket existed. @typedef {{ bucket: string, prefix: string, at?: string }} Scope */

/** @param {Scope} scope @param {[number, number]} range @param {number} most Columns. @param {AbortSignal} signal @returns {Promise<Counts>} */
export async function readCounts(scope, [from, until], most, signal) {
  const asked = { ...scope, since: iso(from), until: iso(until), columns: String(Math.min(most, until - from)) };
  /** @type {{ since: string, step_ms: number, columns: Counts["columns"] }} */
  const { since, step_ms, columns } = await admin("GET", "timeline", asked, { signal });
  return { from: Date.parse(since), step: step_ms, columns };
}

/** Which columns stand out from the usual traffic. @param {Counts} counts @param {Kind} kind @param {number} [peak] */
function outstanding({ columns, step }, kind, peak) {
  const sorted = columns.map((column) => column[kind]).sort((one, other) => one - other);
  // Within seconds of a spike, even a single change is taken for its beginning.
  const least = step > 1000 ? (peak ?? sorted.at(-1) ?? 0) / 20 : 0;
  return columns.map((column) => column[kind] > Math.max(least, 2 * (sorted[sorted.length >> 2] ?? 0)));
}

/**
 * The last moment before the spike in this column. A column can span hours, and its start would undo the good work in these.
 * So this looks closer and closer.
 * @param {Scope} scope @param {Counts} counts @param {number} at @param {Kind} kind @param {AbortSignal} signal
 */
export async function justBefore(scope, counts, at, kind, signal) {
  const peak = counts.columns[at]?.[kind];
  if (!peak) return counts.from + at * counts.step;
  // A spike may have holes, most of all between batches of deletions.
  const [spike, reach] = [outstanding(counts, kind, peak), Math.ceil((kind === "deletions" ? 5000 : 500) / counts.step)];
  for (let before = at - 1; before >= Math.max(at - reach, 0); before--) if (spike[before]) at = before;
  while (counts.step > 1) {
    const start = counts.from + at * counts.step;
    const closer = await readCounts(scope, [start - counts.step, start + counts.step], 100, signal);
    const first = outstanding(closer, kind).indexOf(true);
    if (first < 0 || closer.step >= counts.step) break;
    [counts, at] = [closer, first];
  }
  return counts.from + at * counts.step;
}
