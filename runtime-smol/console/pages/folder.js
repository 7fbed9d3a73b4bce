// The objects of one folder. It reads one page of a listing, so the size of the bucket does not matter.

import { crumbs, showTab } from "../buckets/frame.js";
import { bucketPage, folderPage, objectPage } from "../lib/address.js";
import { placesOf } from "../lib/admin.js";
import { fill, h, name, objectName, plainName } from "../lib/dom.js";
import { moment, number, size } from "../lib/format.js";
import { ask, checkbox, field, input } from "../lib/forms.js";
import { pause } from "../lib/http.js";
import { icon } from "../lib/icons.js";
import { MOST_QUESTIONS, contentAddress, lastName, list, rights, s3, setting, target, text, unless } from "../lib/s3.js";
import { badge, button, copyable, empty, messageOf, notice, table, withCode } from "../lib/widgets.js";
import { rename, undelete } from "../objects/copy.js";
import { deleteObjects } from "../objects/delete.js";
import { acceptDrops, chooseFiles } from "../objects/files.js";
import { kindOf } from "../objects/preview.js";
import { share } from "../objects/share.js";
import { uploadEvents, uploader } from "../objects/uploads.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {import("../lib/s3.js").Listing} Listing */

/** A row: a folder, or an object with its entry. @typedef {{ key: string, entry?: import("../lib/s3.js").Entry }} Item */

const PAGE_ROWS = 200;

/** The parameters of the address that say where a page begins. They are those of S3. */
const MARKERS = ["continuation-token", "key-marker", "version-id-marker"];

/** @param {Page} page */
export async function open(page) {
  const folder = new Folder(page);
  await folder.open();
}

class Folder {
  /** @type {Set<Item>} */
  #selected = new Set();
  #may = { read: false, write: false, delete: false };
  #hasPages = false;
  #listed = h("div", { tabindex: -1 });
  #selection = h("div", { class: "toolbar selection", hidden: true });
  #reading = new AbortController();

  /** @param {Page} page */
  constructor(page) {
    const { parameters } = page;
    this.page = page;
    this.bucket = page.bucket;
    // What follows the last slash is no folder, but the beginning of names.
    const prefix = parameters.get("prefix") ?? "";
    this.prefix = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    this.find = prefix.slice(this.prefix.length) + (parameters.get("find") ?? "");
    this.showsDeleted = parameters.has("deleted");
    /** @type {import("../lib/s3.js").Parameters} */
    this.start = Object.fromEntries([...parameters].filter(([key]) => MARKERS.includes(key)));
  }

  async open() {
    const { page, bucket, prefix } = this;
    const { signal } = page;
    const any = target(bucket, `${prefix}${this.find}file`);
    const [may, versioning, listing] = await Promise.all([
      rights({ read: ["GET", any], write: ["PUT", any], delete: ["DELETE", any] }, signal),
      unless(setting(bucket, "versioning", signal), 403),
      this.#read(signal),
    ]);
    this.#may = may;
    this.#draw(listing);
    const shown = h(
      "div",
      { class: "card flush folder" },
      this.#toolbar(Boolean(text(versioning, "Status"))),
      this.#selection,
      this.#listed,
    );
    await showTab(page, "", h("div", { class: "heading" }, crumbs(bucket, prefix), may.write && this.#adding()), shown);
    if (may.write) acceptDrops(shown, signal, () => uploader(page, prefix));
    uploadEvents.addEventListener("stored", () => this.#selected.size || this.#reload(), { signal });
  }

  /** @param {import("../lib/s3.js").Parameters} start */
  #address(start) {
    return bucketPage(this.bucket, "", { prefix: this.prefix, find: this.find, deleted: this.showsDeleted ? "1" : "", ...start });
  }

  /** Null if the key may not list this folder. @param {AbortSignal} signal @returns {Promise<Listing | null>} */
  async #read(signal) {
    const prefix = this.prefix + this.find;
    const parameters = { prefix, delimiter: "/", "max-keys": PAGE_ROWS, ...this.start };
    const listing = await unless(list(this.bucket, this.showsDeleted ? "versions" : "objects", parameters, signal), 403);
    if (listing) return listing;
    // Who is limited to some folders cannot list what is above them, but must find their way down.
    const folders = await this.#ownFolders(prefix, signal);
    return folders.length ? { entries: [], folders } : null;
  }

  /** @param {string} prefix @param {AbortSignal} signal */
  async #ownFolders(prefix, signal) {
    const { session, bucket } = this.page;
    const isBelow = (/** @type {string} */ folder) => folder.startsWith(prefix) && folder !== prefix;
    if (!session.member) return session.key.prefixes.filter(isBelow);
    const places = (await placesOf(session, signal)).filter((place) => place.startsWith(`${bucket}/`));
    const named = new Set(places.map((place) => place.slice(bucket.length + 1).replace(/[*?].*/s, "")));
    const folders = [...named].filter(isBelow).slice(0, MOST_QUESTIONS);
    /** @param {string} folder @returns {[string, [string, string]]} */
    const question = (folder) => [folder, ["GET", target(bucket, "", { "list-type": 2, prefix: folder, delimiter: "/" })]];
    const may = await rights(Object.fromEntries(folders.map(question)), signal);
    return folders.filter((folder) => may[folder]);
  }

  /** @param {number} [delayMs] */
  async #reload(delayMs = 0) {
    this.#reading.abort();
    this.#reading = new AbortController();
    const signal = AbortSignal.any([this.#reading.signal, this.page.signal]);
    await pause(delayMs, signal);
    try {
      this.#draw(await this.#read(signal));
    } catch (error) {
      if (!signal.aborted) fill(this.#listed, h("div", { class: "paging" }, notice("bad", withCode(messageOf(error) ?? ""))));
    }
  }

  /** @param {boolean} hasVersions */
  #toolbar(hasVersions) {
    const change = (/** @type {number} */ delayMs) => {
      [this.find, this.showsDeleted, this.start] = [search.value, deleted.control.checked, {}];
      history.replaceState(null, "", this.#address({}));
      this.#reload(delayMs);
    };
    const label = "Find names that begin with…";
    const search = input(this.find, { type: "search", placeholder: label, "aria-label": label, oninput: () => change(150) });
    const deleted = checkbox("Show deleted", this.showsDeleted, { onchange: () => change(0) });
    return h("div", { class: "toolbar" }, h("div", { class: "search" }, icon("search"), search), hasVersions && deleted.shown);
  }

  #adding() {
    const choose = (/** @type {"files" | "folder"} */ what) => chooseFiles(what, uploader(this.page, this.prefix));
    const create = () => {
      const title = input("", { required: true });
      const action = async () => {
        const key = `${this.prefix}${title.value.replace(/\/$/, "")}/`;
        await unless(s3("PUT", target(this.bucket, key), { headers: { "if-none-match": "*" } }), 412);
        location.assign(folderPage(this.bucket, key));
      };
      ask({ title: "New folder", submit: "Create", action }, field("Name", title));
    };
    return h(
      "div",
      { class: "actions" },
      button("New folder", create, { icon: "plus" }),
      button("Upload a folder", () => choose("folder"), { icon: "folder", kind: "wide" }),
      button("Upload files", () => choose("files"), { icon: "upload", kind: "primary" }),
    );
  }

  /** @param {Listing | null} listing */
  #draw(listing) {
    this.#selected.clear();
    this.#drawSelection();
    // The empty object with the name of this folder is only there to keep it.
    const entries = listing?.entries.filter(({ key, bytes, isLatest }) => isLatest && (key !== this.prefix || bytes > 0)) ?? [];
    /** @type {Item[]} */
    const items = [...(listing?.folders ?? []).map((key) => ({ key })), ...entries.map((entry) => ({ key: entry.key, entry }))];
    const isLater = Object.keys(this.start).length > 0;
    this.#hasPages = isLater || Boolean(listing?.next);
    const paging = [
      isLater && h("a", { class: "button", href: this.#address({}) }, "First page"),
      listing?.next && h("a", { class: "button", href: this.#address(listing.next) }, "Next page"),
    ];
    fill(
      this.#listed,
      items.length || listing?.next ? this.#table(items) : this.#nothing(listing),
      paging.some(Boolean) && h("div", { class: "paging" }, paging),
    );
  }

  /** @param {Listing | null} listing */
  #nothing(listing) {
    const { s3_url } = this.page.session;
    if (!listing)
      return empty(
        "lock",
        "Your key may not list this folder",
        this.#may.write ? "It can upload: drop files here." : "Ask for a key with more rights.",
      );
    if (this.find)
      return empty("search", "Nothing found", ["No name in this folder begins with ", name(this.find), ". Case matters."]);
    const title = this.prefix ? "This folder is empty" : "This bucket is empty";
    if (!this.#may.write) return empty("folder", title, "Your key may not upload here.");
    const command =
      !this.prefix &&
      s3_url &&
      copyable(`aws --endpoint-url ${s3_url} s3 cp FILE s3://${encodeURIComponent(this.bucket)}/`, "Command");
    return empty("upload", title, `Drop files or whole folders here${command ? ", or use any S3 client:" : "."}`, command);
  }

  /** @param {Item[]} items */
  #table(items) {
    /** @type {Map<Item, HTMLInputElement>} */
    const boxes = new Map();
    const select = () => {
      this.#selected = new Set([...boxes].filter(([, box]) => box.checked).map(([item]) => item));
      all.checked = this.#selected.size === boxes.size;
      all.indeterminate = this.#selected.size > 0 && !all.checked;
      this.#drawSelection();
    };
    const selectAll = () => {
      boxes.forEach((box) => (box.checked = all.checked));
      select();
    };
    const all = h("input", { type: "checkbox", "aria-label": "Select all", onchange: selectAll });
    const rows = items.map((item) => {
      const shown = item.key.slice(this.prefix.length) || lastName(item.key);
      const box =
        (item.entry ? !item.entry.isMarker : item.key.endsWith("/")) &&
        h("input", { type: "checkbox", "aria-label": `Select ${plainName(shown)}`, onchange: select });
      if (box) boxes.set(item, box);
      return [box, ...this.#cells(item, shown)];
    });
    return table([[all, "check"], ["Name"], ["Size", "number"], ["Modified", "wide when"], ["", "tools"]], rows);
  }

  /** @param {Item} item @param {string} shown */
  #cells({ key, entry }, shown) {
    const place = { bucket: this.bucket, key };
    if (!entry) {
      const title = shown === "/" ? h("i", {}, "no name") : objectName(shown.endsWith("/") ? shown.slice(0, -1) : `${shown}…`);
      const href = bucketPage(this.bucket, "", { prefix: key, deleted: this.showsDeleted ? "1" : "" });
      return [h("div", { class: "entry" }, h("a", { class: "is-folder", href }, icon("folder"), title)), "", "", ""];
    }
    const about = plainName(shown);
    const title = h(
      "div",
      { class: "entry" },
      h("a", { href: objectPage(place) }, icon(kindOf(key).kind), objectName(shown)),
      entry.isMarker && badge("Deleted", "warning"),
    );
    if (entry.isMarker) {
      const restore = () => undelete(place).then(() => this.#reload());
      return [
        title,
        "",
        moment(entry.modified),
        this.#may.delete && button("Restore", restore, { icon: "undo", kind: "bare", about }),
      ];
    }
    const download = h(
      "a",
      { class: "button bare", href: contentAddress(place), download: "", title: "Download", "aria-label": `Download ${about}` },
      icon("download"),
    );
    return [title, size(entry.bytes), moment(entry.modified), this.#may.read && download];
  }

  #drawSelection() {
    const { bucket, page } = this;
    const items = [...this.#selected];
    const one = items.length === 1 ? items[0] : undefined;
    const { read, write, delete: mayDelete } = this.#may;
    const done = async () => {
      await this.#reload();
      if (document.activeElement === document.body) this.#listed.focus({ preventScroll: true });
    };
    this.#selection.hidden = !items.length;
    fill(
      this.#selection,
      h("strong", {}, `${number(items.length)} selected${this.#hasPages ? " on this page" : ""}`),
      h(
        "div",
        { class: "actions" },
        one?.entry && read && button("Share", () => share(page.session, { bucket, key: one.key }), { icon: "link" }),
        one && read && write && mayDelete && button("Rename", () => rename(bucket, one, done), { icon: "edit" }),
        mayDelete && button("Delete", () => deleteObjects(bucket, items, done), { icon: "trash", kind: "danger" }),
      ),
    );
  }
}
