// What takes the space in a bucket, by folder. The server counts a page at a time, and the table grows with each page.

import { crumbs, showTab } from "../buckets/frame.js";
import { bucketPage, folderPrefix } from "../lib/address.js";
import { admin } from "../lib/admin.js";
import { h, name, objectName, patch } from "../lib/dom.js";
import { counted, number, size } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { persist } from "../lib/s3.js";
import { bar, button, empty, figure, messageOf, table } from "../lib/widgets.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {Record<(typeof AMOUNTS)[number], number>} Usage */
/** @typedef {Usage & { name: string }} Folder The name is empty for the objects that are in no subfolder. */

/**
 * @typedef {object} Counted
 * @property {Folder[]} folders
 * @property {number} scanned How many versions this page covers.
 * @property {number | null} bucket_versions An estimate, which only the first page of a whole bucket has.
 * @property {boolean} counts_kept False if the session may not read the bucket's history.
 * @property {boolean} counts_uploads False if the session may not list unfinished uploads.
 * @property {string | null} next
 */

/** @typedef {{ scanned: number, expected: number | null, countsKept: boolean, countsUploads: boolean }} Progress */

const AMOUNTS = /** @type {const} */ ([
  "objects",
  "bytes",
  "old_versions",
  "old_bytes",
  "uploads",
  "upload_bytes",
  "kept_versions",
  "kept_bytes",
]);

/** Smaller folders share one row, because more rows make the page slow. */
const MOST_ROWS = 200;

/** @param {Page} page */
export async function open(page) {
  const { bucket, parameters } = page;
  const prefix = folderPrefix(parameters.get("prefix") ?? "");
  const addressOf = (/** @type {string} */ folder) => bucketPage(bucket, "space", { prefix: folder });
  /** @type {Map<string, Folder>} */
  const folders = new Map();
  const shown = h("div", { class: "stack" });
  /** @type {Progress} */
  const progress = { scanned: 0, expected: null, countsKept: true, countsUploads: true };
  /** Where the count goes on. Null once it is complete. @type {string | null | undefined} */
  let next;
  /** It aborts the running count. Null while none runs. @type {AbortController | null} */
  let running = null;
  /** @type {string | null} */
  let failure = null;

  const countPage = async (/** @type {AbortSignal} */ signal) => {
    const asked = { bucket, prefix, after: next ?? undefined };
    /** @type {Counted} */
    const found = await persist(() => admin("GET", "folder-sizes", asked, { signal }), signal);
    for (const folder of found.folders) {
      const earlier = folders.get(folder.name);
      folders.set(folder.name, earlier ? { ...sum([earlier, folder]), name: folder.name } : folder);
    }
    progress.scanned += found.scanned;
    progress.expected ??= found.bucket_versions;
    progress.countsKept = found.counts_kept;
    progress.countsUploads = found.counts_uploads;
    next = found.next;
  };
  const countRest = async () => {
    running = new AbortController();
    failure = null;
    const signal = AbortSignal.any([page.signal, running.signal]);
    try {
      while (next !== null) {
        draw();
        await countPage(signal);
      }
    } catch (error) {
      failure = messageOf(error);
    }
    running = null;
    draw();
  };
  const toggle = () => {
    if (running) running.abort();
    else countRest();
  };
  const draw = () => {
    const all = [...folders.values()];
    const total = sum(all);
    const control = button(running ? "Stop" : "Continue", toggle, { kind: "small" });
    const status = next !== null && statusLine(progress, Boolean(running), failure, control);
    const none =
      next === null && empty("folder", "Nothing is stored here", "There are no objects, versions or unfinished uploads.");
    const listed = all.length ? folderTable(all, progress, (folder) => addressOf(prefix + folder)) : none;
    patch(shown, figures(total, progress), h("div", { class: "card flush usage" }, h("div", {}, status), listed));
  };

  // If the first page fails, as without permission, the console shows its usual page for a problem.
  await countPage(page.signal);
  countRest();
  await showTab(page, "space", prefix && crumbs(bucket, prefix, addressOf), shown);
}

/** @param {Usage[]} parts */
function sum(parts) {
  const totals = AMOUNTS.map((amount) => [amount, parts.reduce((total, part) => total + part[amount], 0)]);
  return /** @type {Usage} */ (Object.fromEntries(totals));
}

/** @param {Usage} usage */
function totalBytes({ bytes, old_bytes, upload_bytes, kept_bytes }) {
  return bytes + old_bytes + upload_bytes + kept_bytes;
}

/** @param {Progress} progress @param {boolean} isRunning @param {string | null} failure @param {HTMLElement} control */
function statusLine({ scanned, expected }, isRunning, failure, control) {
  const found = counted(scanned, "object or version", "objects and versions");
  const message = isRunning ? `Counting: ${found} so far…` : `Stopped after ${found}, so these sizes are incomplete.`;
  const status = h("p", { role: "status" }, message, failure && [" ", name(failure)]);
  return h(
    "div",
    { class: "scan" },
    h("div", {}, status, expected ? bar(scanned / expected, "Progress of the count") : null),
    control,
  );
}

/** The colors of the dots are those of the bars in the table. @param {Usage} total @param {Progress} progress */
function figures(total, { countsKept, countsUploads }) {
  const note = (/** @type {string} */ text) => h("span", { class: "muted" }, text);
  /** @param {string} title @param {string} tone */
  const marked = (title, tone) => [h("i", { class: `dot ${tone}` }), " ", title];
  return h(
    "ul",
    { class: "figures five" },
    figure("Total", size(totalBytes(total)), note("before copies and parity")),
    figure(marked("Current", "first"), size(total.bytes), note(counted(total.objects, "object"))),
    figure(marked("Old versions", "second"), size(total.old_bytes), note(counted(total.old_versions, "version"))),
    countsUploads
      ? figure(marked("Unfinished uploads", "good"), size(total.upload_bytes), note(counted(total.uploads, "upload")))
      : figure("Unfinished uploads", "–", note("you may not list them")),
    countsKept
      ? figure(marked("Kept for undo", "warning"), size(total.kept_bytes), note(counted(total.kept_versions, "version")))
      : figure("Kept for undo", "–", note("you may not read the history")),
  );
}

/** @param {Folder[]} folders @param {Progress} progress @param {(folder: string) => string} addressOf */
function folderTable(folders, { countsKept, countsUploads }, addressOf) {
  const sorted = folders.toSorted((one, other) => totalBytes(other) - totalBytes(one));
  const whole = totalBytes(sum(folders));
  /** @param {import("../lib/dom.js").Content} title @param {Usage} usage */
  const row = (title, usage) => [
    [h("div", { class: "entry" }, title), shares(usage, whole)],
    number(usage.objects),
    size(usage.bytes),
    size(usage.old_bytes),
    countsUploads ? size(usage.upload_bytes) : "–",
    countsKept ? size(usage.kept_bytes) : "–",
    h("strong", {}, size(totalBytes(usage))),
  ];
  const rows = sorted.slice(0, MOST_ROWS).map((folder) => {
    if (!folder.name) return row("Objects outside the subfolders", folder);
    return row(h("a", { class: "is-folder", href: addressOf(folder.name) }, icon("folder"), objectName(folder.name)), folder);
  });
  const smaller = sorted.slice(MOST_ROWS);
  if (smaller.length) rows.push(row(counted(smaller.length, "smaller folder"), sum(smaller)));
  return table(
    [
      ["Folder"],
      ["Objects", "number wide"],
      ["Current", "number wide"],
      ["Old versions", "number wide"],
      ["Unfinished uploads", "number wide"],
      ["Kept for undo", "number wide"],
      ["Total", "number"],
    ],
    rows,
  );
}

/** A bar with the folder's share of all bytes. @param {Usage} usage @param {number} whole */
function shares({ bytes, old_bytes, upload_bytes, kept_bytes }, whole) {
  /** @param {string} tone @param {number} part */
  const share = (tone, part) => h("span", { class: tone, style: `width: ${((100 * part) / (whole || 1)).toFixed(2)}%` });
  return h(
    "div",
    { class: "shares" },
    share("first", bytes),
    share("second", old_bytes),
    share("good", upload_bytes),
    share("warning", kept_bytes),
  );
}
