// The two lists below the time line: a folder as it was, and who did what.

import { admin } from "../lib/admin.js";
import { fill, h, name, objectName, plainName } from "../lib/dom.js";
import { exactly, iso, size } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { contentAddress, list } from "../lib/s3.js";
import { badge, button, empty, table } from "../lib/widgets.js";
import { kindOf } from "../objects/preview.js";
import { downloadZip } from "../objects/zip.js";

/** @typedef {import("../lib/dom.js").Content} Content */
/** @typedef {import("../lib/s3.js").Parameters} Start */
/** @typedef {Record<"time" | "key" | "kind" | "source" | "user" | "access_key" | "address", string>} Change */

/** @type {Record<string, [string, import("../lib/widgets.js").Tone?]>} */
const KINDS = {
  written: ["Written", "busy"],
  deleted: ["Deleted", "bad"],
  marked: ["Deleted", "bad"],
  removed: ["Version removed", "bad"],
  returned: ["Restored", "good"],
  tagged: ["Tagged"],
  untagged: ["Tags removed"],
  acl: ["ACL"],
  retention: ["Retention"],
  "legal-hold": ["Legal hold"],
};

/** Shows one page at a time. @param {(start: Start) => Promise<[Content, Start | undefined]>} read It also tells the next start. */
async function paged(read) {
  const shown = h("div", { tabindex: -1 });
  const draw = async (/** @type {Start[]} */ starts) => {
    const [content, next] = await read(starts.at(-1) ?? {});
    const turn = (/** @type {Start[]} */ to) => () => draw(to).then(() => shown.focus());
    const buttons = [
      starts.length > 0 && button("Previous page", turn(starts.slice(0, -1))),
      next && button("Next page", turn([...starts, next])),
    ];
    fill(shown, content, buttons.some(Boolean) && h("div", { class: "paging" }, buttons));
  };
  await draw([]);
  return shown;
}

/**
 * @param {{ view: string, prefix: string, find: string }} place `view` names the bucket as it was.
 * @param {(prefix: string) => string} addressOf
 * @param {false | ((what: { key: string } | { prefix: string }) => unknown)} restore
 * @param {AbortSignal} signal
 */
export function pastFolder({ view, prefix, find }, addressOf, restore, signal) {
  /** @param {string} key @param {number} [bytes] A folder has none. */
  const row = (key, bytes) => {
    const title = key.slice(prefix.length);
    const isFolder = bytes === undefined;
    const tool = { kind: "bare", about: plainName(title) };
    const link = isFolder
      ? h("a", { class: "is-folder", href: addressOf(key) }, icon("folder"), objectName(title))
      : h("a", { href: contentAddress({ bucket: view, key }), download: "" }, icon(kindOf(key).kind), objectName(title));
    const tools = [
      button("Download", () => (isFolder ? downloadZip(view, prefix, [key]) : link.click()), { ...tool, icon: "download" }),
      restore && button("Restore", () => restore(isFolder ? { prefix: key } : { key }), { ...tool, icon: "undo" }),
    ];
    return [h("div", { class: "entry" }, link), !isFolder && size(bytes), tools];
  };
  return paged(async (start) => {
    const asked = { prefix: prefix + find, delimiter: "/", "max-keys": 50, ...start };
    const { folders, entries, next } = await list(view, "objects", asked, signal);
    const rows = [
      ...folders.map((key) => row(key)),
      ...entries.filter(({ key }) => key !== prefix).map(({ key, bytes }) => row(key, bytes)),
    ];
    const nothing = empty("folder", "No objects at that time", find ? "Try a shorter search term." : "Pick another time.");
    return [rows.length ? table([["Name"], ["Size", "number"], ["", "tools"]], rows) : nothing, next];
  });
}

/**
 * @param {import("./spikes.js").Scope & { by?: string }} scope
 * @param {[number, number]} range
 * @param {(time: number) => unknown} pick
 * @param {AbortSignal} signal
 */
export function changes(scope, [from, until], pick, signal) {
  const row = (/** @type {Change} */ { time, key, kind, source, user, access_key, address }) => {
    const [title, tone] = KINDS[kind] ?? [kind];
    const who = user || access_key || (source === "lifecycle" ? source : address ? "anonymous" : "unknown");
    const more = [access_key !== who && access_key, address, source === "undo" && "by an undo"].filter(Boolean).join(" · ");
    return [
      [
        badge(title, tone),
        " ",
        objectName(key.slice(scope.prefix.length) || key),
        h("p", { class: "hint" }, exactly(Date.parse(time)), " · ", h("b", {}, name(who)), more && name(` · ${more}`)),
      ],
      button("Pick the time before", () => pick(Date.parse(time) - 1), { icon: "clock", kind: "bare", about: plainName(key) }),
    ];
  };
  // The server filters after it has read a page.
  const limit = scope.by ? "250" : "15";
  return paged(async (start) => {
    /** @type {{ events: Change[], cursor: string | null }} */
    let page;
    do {
      page = await admin("GET", "history", { ...scope, since: iso(from), until: iso(until), limit, ...start }, { signal });
      start = { cursor: page.cursor ?? undefined };
    } while (page.cursor && !page.events.length);
    const nothing = empty("clock", "No changes in this period", scope.by ? "Enter a complete user name or access key ID." : "");
    return [
      page.events.length ? table([["Change"], ["", "tools"]], page.events.map(row)) : nothing,
      page.cursor ? start : undefined,
    ];
  });
}
