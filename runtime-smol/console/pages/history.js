// The history of a bucket: find the accident, look at the bucket before it, and restore.

import { crumbs, showTab } from "../buckets/frame.js";
import { changes, pastFolder } from "../history/lists.js";
import { justBefore, readCounts } from "../history/spikes.js";
import { Timeline } from "../history/timeline.js";
import { undo, undoInto } from "../history/undo.js";
import { extendButton, keptBy, lengthOf, readWindows, shortening, windowCard } from "../history/windows.js";
import { bucketPage, folderPrefix } from "../lib/address.js";
import { admin, may } from "../lib/admin.js";
import { fill, h } from "../lib/dom.js";
import { exactly, iso, moment } from "../lib/format.js";
import { input } from "../lib/forms.js";
import { Failure } from "../lib/http.js";
import { button, card, empty, heading, messageOf, notice, report, withCode } from "../lib/widgets.js";
import { downloadZip } from "../objects/zip.js";

/** @typedef {import("../app.js").Page} Page */
/**
 * What the address holds. Times are milliseconds. Without `from` and `until`, the time line reaches the ends of the window.
 * `to` is the picked moment, and the list of changes ends at `last`.
 * @typedef {{ prefix: string, by?: string, from?: number, until?: number, to?: number, last?: number }} State
 */

const LEAST_SPAN_MS = 200;

/** @param {Page} page */
export async function open(page) {
  const told = await readWindows(page);
  if (!told) throw new Failure(403, "", "Viewing the history requires the permission `admin:GetUndoWindow`.");
  const named = told.windows.find(({ created }) => created === page.parameters.get("created"));
  const window = named ?? told.windows.find(({ deleted }) => !deleted);
  if (window) await new History(page, window, Date.parse(told.now)).open();
  else
    await showTab(
      page,
      "history",
      notice("busy", "Turn on an undo window to record this bucket's history."),
      windowCard(page, window),
    );
}

class History {
  #timeline = new Timeline({
    pick: (column, kind) => void this.#pickSpike(column, kind).catch(report),
    zoom: (middle, span) => this.#zoom(middle, span),
  });
  #crumbs = h("div");
  #past = h("div", { class: "stack", tabindex: -1 });
  #changes = h("div", { class: "stack", tabindex: -1 });
  #moment = input("", { type: "datetime-local", step: "0.001", "aria-label": "Point in time" });
  #find = input("", { type: "search", placeholder: "Name starts with…", "aria-label": "Find names" });
  /** A later reading for a part of the page ends the one before. @type {Map<Element, AbortController>} */
  #readings = new Map();

  /** @param {Page} page @param {import("../history/windows.js").UndoWindow} window @param {number} now By the server's clock. */
  constructor(page, window, now) {
    const { parameters } = page;
    const [from, until, to, last] = ["from", "until", "to", "last"].map(
      (key) => new Date(Number(parameters.get(key))).getTime() || undefined,
    );
    this.page = page;
    this.window = window;
    this.start = Date.parse(window.since);
    this.end = Math.max(
      window.deleted ? Date.parse(window.deleted) : now,
      Date.parse(window.latest ?? window.since),
      this.start + 1,
    );
    /** @type {State} */
    this.state = {
      prefix: folderPrefix(parameters.get("prefix") ?? ""),
      by: parameters.get("by") ?? undefined,
      from,
      until,
      to,
      last,
    };
  }

  get #scope() {
    const { bucket, deleted } = this.window;
    return { bucket, prefix: this.state.prefix, at: deleted ?? undefined };
  }

  /** @returns {[number, number]} */
  get #range() {
    const [from, until] = [Math.max(this.state.from ?? 0, this.start), Math.min(this.state.until ?? Infinity, this.end)];
    return from < until ? [from, until] : [this.start, this.end];
  }

  async open() {
    const { page, window } = this;
    await Promise.all([this.#drawCounts(), this.#drawPast(), this.#drawChanges()]);
    if (window.deleted && !this.state.to) {
      // A bucket is emptied before it is deleted, so its last moment is seldom the wanted one.
      const column = this.#timeline.counts.columns.findLastIndex(({ deletions }) => deletions > 0);
      await (column < 0 ? this.#change({ to: this.end - 1 }) : this.#pickSpike(column, "deletions"));
    }
    const by = input(this.state.by ?? "", {
      type: "search",
      placeholder: "Filter by user or access key",
      "aria-label": "Filter by user or access key",
    });
    by.oninput = () => this.#change({ by: by.value.trim() || undefined });
    this.#find.oninput = () => this.#drawPast();
    this.#moment.onchange = () => this.#change({ to: new Date(this.#moment.value).getTime() || undefined });
    const about = `Changes can be undone for ${lengthOf(window.seconds)}. ${keptBy(window)}.`;
    const content = h(
      "div",
      { class: "stack history", onclick: (/** @type {MouseEvent} */ event) => this.#follow(event) },
      this.#crumbs,
      card("Writes and deletions", { about, actions: this.#zoomButtons() }, this.#timeline.shown),
      h(
        "div",
        { class: "columns" },
        card("Point-in-time view", { actions: this.#moment }, this.#find, this.#past),
        card("Activity", { actions: by }, this.#changes),
      ),
    );
    if (!window.deleted) return showTab(page, "history", shortening(page, window), content);
    const extend = h("p", { class: "actions" }, extendButton(page, window));
    const gone = notice("warning", "This bucket was deleted on ", moment(window.deleted), ". Restoring brings it back.", extend);
    page.show(
      `History · ${page.bucket}`,
      heading([h("a", { class: "above", href: "#/buckets" }, "Buckets"), page.bucket]),
      gone,
      content,
    );
  }

  #zoomButtons() {
    /** @param {number} factor @param {number} [shift] As a share of what is shown. */
    const move = (factor, shift) => {
      const [[from, until], { to = 0 }] = [this.#range, this.state];
      const middle = !shift && to >= from && to <= until ? to : from + (0.5 + (shift ?? 0)) * (until - from);
      return this.#zoom(middle, (until - from) * factor);
    };
    return [
      button("Earlier", () => move(1, -0.5), { icon: "left", kind: "bare" }),
      button("Later", () => move(1, 0.5), { icon: "right", kind: "bare" }),
      button("Zoom in", () => move(1 / 4), { icon: "plus", kind: "bare" }),
      button("Zoom out", () => move(4), { icon: "minus", kind: "bare" }),
      button("Reset zoom", () => this.#reload(), { kind: "small" }),
    ];
  }

  /** Opens a folder without leaving the page, which would scroll to its top. @param {MouseEvent} event */
  #follow(event) {
    const address = /** @type {Element} */ (event.target).closest("a[href^='#']")?.getAttribute("href");
    if (!address || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    history.pushState(null, "", address);
    this.#find.value = "";
    this.#past.focus({ preventScroll: true });
    this.#change({ prefix: new URLSearchParams(address.split("?")[1]).get("prefix") ?? "" });
  }

  /** @param {Partial<State>} change */
  #address(change) {
    const { bucket, created, deleted } = this.window;
    return bucketPage(bucket, "history", { created: deleted ? created : "", ...this.state, ...change });
  }

  #reload() {
    if (this.page.signal.aborted) return;
    history.replaceState(scrollY, "", this.#address({ from: undefined, until: undefined, last: undefined }));
    this.page.refresh();
  }

  /** Takes a choice into the address, and draws what depends on it. @param {Partial<State>} change */
  async #change(change) {
    Object.assign(this.state, change);
    history.replaceState(scrollY, "", this.#address({}));
    const touches = (/** @type {string[]} */ ...keys) => ["prefix", ...keys].some((key) => key in change);
    this.#timeline.show(this.#timeline.counts, this.state.to);
    await Promise.all([
      touches("from") && this.#drawCounts().catch(report),
      touches("to", "by") && this.#drawPast(),
      touches("last", "by") && this.#drawChanges(),
    ]);
  }

  /** @param {number} middle @param {number} wanted The span. */
  #zoom(middle, wanted) {
    const span = Math.round(Math.min(Math.max(wanted, LEAST_SPAN_MS), this.end - this.start));
    const from = Math.round(Math.max(Math.min(middle - span / 2, this.end - span), this.start));
    return this.#change({ from, until: from + span < this.end ? from + span : undefined, last: undefined });
  }

  /** @param {number} column @param {import("../history/spikes.js").Kind} kind @returns {Promise<void>} */
  async #pickSpike(column, kind) {
    const { counts } = this.#timeline;
    const to = await justBefore(this.#scope, counts, column, kind, this.#begin(this.#moment));
    // The list shows how the spike began. The end of its column may be hours of other work later.
    await this.#change({ to: Math.max(Math.min(to, this.end - 1), this.start), last: to + 1000 });
  }

  /** @param {Element} part */
  #begin(part) {
    const reading = new AbortController();
    this.#readings.get(part)?.abort();
    this.#readings.set(part, reading);
    return AbortSignal.any([reading.signal, this.page.signal]);
  }

  /** @param {Element} part @param {(signal: AbortSignal) => Promise<import("../lib/dom.js").Content>} read */
  async #draw(part, read) {
    const signal = this.#begin(part);
    const content = await read(signal).catch(problem);
    if (!signal.aborted) fill(part, content);
  }

  async #drawCounts() {
    const counts = await readCounts(this.#scope, this.#range, innerWidth < 640 ? 50 : 120, this.#begin(this.#timeline.shown));
    this.#timeline.show(counts, this.state.to);
  }

  #drawChanges() {
    const [from, until] = this.#range;
    const { by, last = until } = this.state;
    return this.#draw(this.#changes, async (signal) => [
      last < until && h("p", { class: "muted" }, `Until ${exactly(last)}, newest first.`),
      await changes({ ...this.#scope, by }, [from, last], (to) => this.#change({ to }), signal),
    ]);
  }

  #drawPast() {
    const [{ bucket, session }, { prefix, to, by }] = [this.page, this.state];
    const addressOf = (/** @type {string} */ prefix) => this.#address({ prefix });
    fill(this.#crumbs, crumbs(bucket, prefix, addressOf));
    [this.#crumbs.hidden, this.#find.hidden] = [!prefix, !to];
    // Setting the field while the user types in it would lose digits.
    if (to && document.activeElement !== this.#moment)
      this.#moment.valueAsNumber = to - new Date(to).getTimezoneOffset() * 60_000;
    return this.#draw(this.#past, async (signal) => {
      if (!to)
        return empty("clock", "Pick a point in time", "Click the timeline, or type a time. Then browse, download and restore.");
      /** @type {{ name: string }} */
      const { name: view } = await admin("GET", "view-name", { bucket, at: iso(to) }, { signal });
      const restore =
        may(session, "Undo") && ((/** @type {object} */ what) => undo({ bucket, by, ...what }, to, () => this.#reload()));
      const all = prefix ? "this folder" : "all";
      const actions = [
        restore && button(`Restore ${all}`, () => restore({ prefix }), { icon: "undo", kind: "primary" }),
        button("Restore into a new bucket", () => undoInto({ bucket, prefix }, to, () => this.#reload())),
        button(`Download ${all}`, () => downloadZip(view, prefix, []), { icon: "download" }),
      ];
      return [
        h("div", { class: "actions" }, actions),
        await pastFolder({ view, prefix, find: this.#find.value }, addressOf, restore, signal).catch(problem),
        h("p", { class: "hint" }, "S3 clients can read this view as ", h("span", { class: "mono name" }, `s3://${view}`)),
      ];
    });
  }
}

/** @param {unknown} error */
function problem(error) {
  return notice("bad", withCode(messageOf(error) ?? ""));
}
