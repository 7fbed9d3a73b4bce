// The table of a folder, its selection, and what can be done with that.

import { bucketPage, objectPage } from "../lib/address.js";
import { fill, h, objectName, plainName } from "../lib/dom.js";
import { moment, number, size } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { contentAddress, lastName } from "../lib/s3.js";
import { badge, button, table } from "../lib/widgets.js";
import { relocate, rename } from "./copy.js";
import { deleteObjects } from "./delete.js";
import { kindOf } from "./preview.js";
import { restoreObjects, undelete } from "./restore.js";
import { share } from "./share.js";
import { downloadZip } from "./zip.js";

/** @typedef {import("./scan.js").Item} Item */

/** A zip takes no more names. */
const MOST_SELECTED = 10_000;

/** A key may be limited to names with some beginning. That has a row, but is no folder. @param {Item} item */
function isSelectable({ key, entry }) {
  return Boolean(entry) || key.endsWith("/");
}

export class Rows {
  may = { read: false, write: false, delete: false, restore: false };
  /** @type {Set<Item>} */
  selected = new Set();
  toolbar = h("div", { class: "toolbar selection", hidden: true });
  /** The rows of all pages that are read. @type {Item[]} */
  #known = [];
  #hasPages = false;
  /** @type {Map<Item, HTMLInputElement>} */
  #boxes = new Map();
  /** @type {HTMLInputElement} */
  #all = h("input", {
    type: "checkbox",
    "aria-label": "Select all",
    onchange: () => this.select(this.#all.checked ? this.#boxes.keys() : []),
  });

  /**
   * @param {import("../app.js").Page} page
   * @param {import("./scan.js").View} view It follows the user's choices.
   * @param {{ changed: () => void, sort: (order: string) => void }} events
   */
  constructor(page, view, events) {
    this.page = page;
    this.view = view;
    this.events = events;
  }

  /** @param {Item[]} items Those of this page. @param {Item[]} known @param {boolean} hasPages Whether S3 has other pages. */
  table(items, known, hasPages) {
    [this.#known, this.#hasPages, this.#boxes] = [known, hasPages, new Map()];
    let last = -1;
    const rows = items.map((item, at) => {
      const shown = item.key.slice(this.view.prefix.length) || lastName(item.key);
      const onclick = (/** @type {MouseEvent} */ event) => {
        const range = new Set(event.shiftKey && last >= 0 ? items.slice(Math.min(last, at), Math.max(last, at) + 1) : [item]);
        last = at;
        this.select(this.selected.has(item) ? this.selected.difference(range) : this.selected.union(range));
      };
      const box = isSelectable(item) && h("input", { type: "checkbox", "aria-label": `Select ${plainName(shown)}`, onclick });
      if (box) this.#boxes.set(item, box);
      return [box, ...this.#cells(item, shown)];
    });
    this.select(this.selected);
    const [title, bytes, date] = [
      this.#sorter("Name", "name", "-name"),
      this.#sorter("Size", "-size", "size"),
      this.#sorter("Modified", "-date", "date"),
    ];
    const drawn = table([[this.#all, "check"], [title], [bytes, "number"], [date, "wide when"], ["", "tools"]], rows);
    drawn.querySelector("th:has(.icon)")?.setAttribute("aria-sort", this.view.order.startsWith("-") ? "descending" : "ascending");
    return drawn;
  }

  /** @param {Iterable<Item>} items */
  select(items) {
    this.selected = new Set([...items].filter(isSelectable));
    this.#boxes.forEach((box, item) => (box.checked = this.selected.has(item)));
    this.#all.checked = this.selected.size > 0 && [...this.#boxes.values()].every((box) => box.checked);
    this.#all.indeterminate = this.selected.size > 0 && !this.#all.checked;
    this.#drawToolbar();
  }

  /** @param {string} title @param {string} first The order at the first click. @param {string} second */
  #sorter(title, first, second) {
    const { order } = this.view;
    const arrow = [first, second].includes(order) && icon(order.startsWith("-") ? "down" : "up");
    return h(
      "button",
      { type: "button", class: "sorter", onclick: () => this.events.sort(order === first ? second : first) },
      title,
      arrow,
    );
  }

  /** @param {Item} item @param {string} shown */
  #cells(item, shown) {
    const { key, entry, isDeleted } = item;
    const { bucket } = this.page;
    const [mark, tool] = [isDeleted && badge("Deleted", "warning"), this.#tool(item, plainName(shown))];
    if (!entry) {
      const { showsDeleted, order } = this.view;
      const title = shown === "/" ? h("i", {}, "no name") : objectName(shown.endsWith("/") ? shown.slice(0, -1) : `${shown}…`);
      const href = bucketPage(bucket, "", { prefix: key, deleted: showsDeleted ? "1" : "", sort: order === "name" ? "" : order });
      return [h("div", { class: "entry" }, h("a", { class: "is-folder", href }, icon("folder"), title), mark), "", "", tool];
    }
    const link = h("a", { href: objectPage({ bucket, key }) }, icon(kindOf(key).kind), objectName(shown));
    const title = h("div", { class: "entry" }, link, mark, h("span", { class: "narrow hint" }, moment(entry.modified)));
    return [title, !isDeleted && size(entry.bytes), moment(entry.modified), tool];
  }

  /** @param {Item} item @param {string} about */
  #tool(item, about) {
    const [{ bucket }, { key, entry }, { changed }] = [this.page, item, this.events];
    if (item.isDeleted) {
      const restore = () => (entry ? undelete({ bucket, key }).then(changed) : restoreObjects(bucket, [item], changed));
      return this.may.restore && button("Restore", restore, { icon: "undo", kind: "bare", about });
    }
    if (!this.may.read || !isSelectable(item)) return null;
    if (!entry)
      return button("Download", () => this.#download([item]), { icon: "download", kind: "bare", about: `${about} as a zip` });
    const href = contentAddress({ bucket, key });
    return h(
      "a",
      { class: "button bare", href, download: "", title: "Download", "aria-label": `Download ${about}` },
      icon("download"),
    );
  }

  /** One object comes as it is, and all else as a zip. @param {Item[]} items */
  #download(items) {
    const [{ bucket }, [first], keys] = [this.page, items, items.map(({ key }) => key)];
    if (items.length > 1 || !first?.entry) return downloadZip(bucket, this.view.prefix, keys);
    return h("a", { href: contentAddress({ bucket, key: first.key }), download: "" }).click();
  }

  #drawToolbar() {
    const [{ bucket, session }, { prefix, showsDeleted }, { changed }, may] = [this.page, this.view, this.events, this.may];
    const items = [...this.selected];
    const live = items.filter(({ isDeleted }) => !isDeleted);
    const one = items.length === 1 ? live[0] : undefined;
    const known = this.#known.length;
    const canGrow = this.#all.checked && known > Math.max(items.length, this.#boxes.size) && known <= MOST_SELECTED;
    // Who cannot write here may be able to write elsewhere.
    const mayCopy = may.read && (may.write || Boolean(session.member));
    const mayRestore = may.restore && showsDeleted && items.some(({ entry }) => !entry || entry.isMarker);
    this.toolbar.hidden = !items.length;
    fill(
      this.toolbar,
      h(
        "div",
        { class: "joined" },
        button("Clear the selection", () => this.select([]), { icon: "close", kind: "bare" }),
        h("strong", {}, `${number(items.length)} selected${this.#hasPages ? " on this page" : ""}`),
        canGrow && button(`Select all ${number(known)}`, () => this.select(this.#known), { kind: "small" }),
      ),
      h(
        "div",
        { class: "actions" },
        mayRestore && button("Restore", () => restoreObjects(bucket, items, changed), { icon: "undo" }),
        live.length > 0 && [
          may.read && button("Download", () => this.#download(live), { icon: "download" }),
          one?.entry && may.read && button("Share", () => share(session, { bucket, key: one.key }), { icon: "link" }),
          mayCopy && button("Copy", () => relocate("Copy", bucket, prefix, items, changed), { icon: "copy" }),
          mayCopy && may.delete && button("Move", () => relocate("Move", bucket, prefix, items, changed), { icon: "move" }),
          one && may.read && may.write && may.delete && button("Rename", () => rename(bucket, one, changed), { icon: "edit" }),
          may.delete && button("Delete", () => deleteObjects(bucket, live, changed), { icon: "trash", kind: "danger" }),
        ],
      ),
    );
  }
}
