// The objects of one folder. It reads them in bounded steps, so the size of the bucket does not matter.

import { crumbs, showTab } from "../buckets/frame.js";
import { bucketPage, folderPage } from "../lib/address.js";
import { placesOf } from "../lib/admin.js";
import { fill, h, name, objectName } from "../lib/dom.js";
import { counted, number } from "../lib/format.js";
import { ask, checkbox, field, input, select } from "../lib/forms.js";
import { Failure, pause } from "../lib/http.js";
import { icon } from "../lib/icons.js";
import { MOST_QUESTIONS, rights, s3, setting, target, text, unless } from "../lib/s3.js";
import { button, copyable, empty, messageOf, notice, withCode } from "../lib/widgets.js";
import { acceptDrops, chooseFiles } from "../objects/files.js";
import { Rows } from "../objects/rows.js";
import { ORDERS, PAGE_ROWS, Scan, isPaged } from "../objects/scan.js";
import { uploadEvents, uploader } from "../objects/uploads.js";
import { downloadZip } from "../objects/zip.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {import("../objects/scan.js").View} View */

/** The parameters of the address that say where a page begins. They are those of S3. */
const MARKERS = ["continuation-token", "key-marker"];

/** @param {Page} page */
export async function open(page) {
  const folder = new Folder(page);
  await folder.open();
}

class Folder {
  #listed = h("div", { tabindex: -1 });
  #progress = h("div", { class: "scan", role: "status" });
  #search = input("", { type: "search", "aria-label": "Find names" });
  #deep = checkbox("Search subfolders", false);
  #order = select(ORDERS, "", { class: "narrow", "aria-label": "Order" });
  /** @type {HTMLElement} */
  #zip = button("Download all", () => downloadZip(this.bucket, this.prefix, []), { icon: "download" });
  #reading = new AbortController();
  #isReading = false;
  #mayList = true;

  /** @param {Page} page */
  constructor(page) {
    const { parameters } = page;
    this.page = page;
    this.bucket = page.bucket;
    // What follows the last slash is no folder, but the beginning of names.
    const prefix = parameters.get("prefix") ?? "";
    this.prefix = prefix.slice(0, prefix.lastIndexOf("/") + 1);
    /** @type {View} */
    this.view = {
      prefix: this.prefix,
      find: prefix.slice(this.prefix.length) + (parameters.get("find") ?? ""),
      isDeep: parameters.has("deep"),
      showsDeleted: parameters.has("deleted"),
      order: Object.keys(ORDERS).find((order) => order === parameters.get("sort")) ?? "name",
    };
    /** @type {import("../lib/s3.js").Parameters} */
    this.start = Object.fromEntries([...parameters].filter(([key]) => MARKERS.includes(key)));
    /** The number of the page from 0, in a view that S3 cannot page. */
    this.sheet = Math.max(parseInt(parameters.get("page") ?? "") - 1 || 0, 0);
    this.scan = new Scan(this.bucket, { ...this.view }, this.start);
    this.rows = new Rows(page, this.view, { changed: () => this.#refresh(), sort: (order) => this.#sort(order) });
  }

  async open() {
    const { page, bucket, prefix, rows } = this;
    const { signal } = page;
    const any = target(bucket, `${prefix}${this.view.find}file`);
    const [may, versioning] = await Promise.all([
      rights(
        { read: ["GET", any], write: ["PUT", any], delete: ["DELETE", any], restore: ["DELETE", `${any}?versionId=1`] },
        signal,
      ),
      unless(setting(bucket, "versioning", signal), 403),
      this.#step(signal),
    ]);
    rows.may = may;
    this.#draw();
    const toolbar = this.#toolbar(Boolean(text(versioning, "Status")));
    const shown = h(
      "div",
      { class: "card flush folder" },
      h("div", { class: "toolbars" }, toolbar, rows.toolbar),
      this.#progress,
      this.#listed,
    );
    const actions = h("div", { class: "actions" }, this.#zip, may.write && this.#adding());
    await showTab(page, "", h("div", { class: "heading" }, crumbs(bucket, prefix), actions), shown);
    if (may.write) acceptDrops(shown, signal, () => uploader(page, prefix));
    uploadEvents.addEventListener("stored", () => rows.selected.size || this.#reload(0, this.scan.steps), { signal });
  }

  /** @param {import("../lib/s3.js").Parameters} start */
  #address(start) {
    const { prefix, find, isDeep, showsDeleted, order } = this.view;
    const [deep, deleted, sort] = [isDeep ? "1" : "", showsDeleted ? "1" : "", order === "name" ? "" : order];
    return bucketPage(this.bucket, "", { prefix, find, deep, deleted, sort, ...start });
  }

  /** @param {AbortSignal} signal */
  async #step(signal) {
    const { scan } = this;
    try {
      await scan.step(signal, () => this.#drawProgress());
      this.#mayList = true;
    } catch (error) {
      if (!(error instanceof Failure && error.status === 403) || scan.seen) throw error;
      // Who is limited to some folders cannot list what is above them, but must find their way down.
      const folders = scan.view.isDeep ? [] : await this.#ownFolders(this.prefix + scan.view.find, signal);
      [scan.items, scan.next, this.#mayList] = [folders.map((key) => ({ key })), undefined, false];
    }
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

  /** Reads on, and shows the rows. @param {number} delayMs @param {number} steps */
  async #read(delayMs, steps) {
    this.#reading.abort();
    [this.#reading, this.#isReading] = [new AbortController(), true];
    const signal = AbortSignal.any([this.#reading.signal, this.page.signal]);
    this.#drawProgress();
    await pause(delayMs, signal);
    let problem = null;
    try {
      for (let step = 0; step < steps; step++) await this.#step(signal);
    } catch (error) {
      problem = notice("bad", withCode(messageOf(error) ?? ""));
    }
    if (signal.aborted) return;
    this.#isReading = false;
    // Rows of the last scan may have been selected meanwhile.
    const keys = new Set([...this.rows.selected].map(({ key }) => key));
    this.rows.select(this.scan.items.filter(({ key }) => keys.has(key)));
    this.#draw();
    if (!problem) return;
    if (!this.scan.items.length) fill(this.#listed);
    fill(
      this.#progress,
      problem,
      button("Try again", () => this.#read(0, 1), { kind: "small" }),
    );
  }

  /** @param {number} delayMs @param {number} steps */
  #reload(delayMs, steps) {
    this.scan = new Scan(this.bucket, { ...this.view }, this.start);
    this.rows.select([]);
    return this.#read(delayMs, steps || 1);
  }

  /** After the user has changed objects. */
  async #refresh() {
    await this.#reload(0, this.scan.steps);
    if (document.activeElement === document.body) this.#listed.focus({ preventScroll: true });
  }

  /** Takes a choice of the user into the address and the controls. @param {Partial<View>} choice */
  #choose(choice) {
    Object.assign(this.view, choice);
    [this.start, this.sheet] = [{}, 0];
    history.replaceState(null, "", this.#address({}));
    this.#drawControls();
  }

  /** @param {Partial<View>} choice @param {number} [delayMs] */
  #change(choice, delayMs = 0) {
    this.#choose(choice);
    return this.#reload(delayMs, 1);
  }

  /** @param {string} order */
  async #sort(order) {
    const hadFocus = this.#listed.contains(document.activeElement);
    this.#choose({ order });
    if (isPaged(this.scan.view) || isPaged(this.view)) await this.#reload(0, 1);
    else this.#draw();
    if (hadFocus && document.activeElement === document.body)
      this.#listed.querySelector("[aria-sort]")?.querySelector("button")?.focus();
  }

  #drawControls() {
    const { isDeep, order } = this.view;
    [this.#deep.control.checked, this.#order.value] = [isDeep, order];
    this.#search.placeholder = isDeep ? "Name contains…" : "Name starts with…";
  }

  /** @param {boolean} hasVersions */
  #toolbar(hasVersions) {
    const [search, deep, order, deleted] = [
      this.#search,
      this.#deep,
      this.#order,
      checkbox("Show deleted", this.view.showsDeleted),
    ];
    search.value = this.view.find;
    search.oninput = () => this.#change({ find: search.value }, this.view.isDeep ? 400 : 150);
    search.onkeydown = ({ key, isComposing }) =>
      void (key === "Enter" && !isComposing && search.value && this.#change({ isDeep: true }));
    deep.control.onchange = () => this.#change({ isDeep: deep.control.checked });
    deleted.control.onchange = () => this.#change({ showsDeleted: deleted.control.checked });
    order.onchange = () => this.#sort(order.value);
    this.#drawControls();
    return h(
      "div",
      { class: "toolbar finding" },
      h("div", { class: "search" }, icon("search"), search),
      order,
      deep.shown,
      hasVersions && deleted.shown,
    );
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
    return [
      button("New folder", create, { icon: "plus" }),
      button("Upload a folder", () => choose("folder"), { icon: "folder", kind: "wide" }),
      button("Upload files", () => choose("files"), { icon: "upload", kind: "primary" }),
    ];
  }

  /** Says how far a search or a sorting has come. */
  #drawProgress() {
    const { seen, reached, items, next, isFull } = this.scan;
    const { isDeep, order } = this.view;
    if (isPaged(this.view) || !this.#mayList || (!isDeep && (!next || !seen))) return fill(this.#progress);
    const far = next
      ? [`the first ${counted(seen, "name")}`, reached && [", up to ", objectName(reached)]]
      : `all ${counted(seen, "name")}`;
    const told = isDeep ? [`${number(items.length)} found in `, far, "."] : ["Sorted ", far, "."];
    const isWaiting = next && !this.#isReading;
    const further = button(isDeep ? "Search further" : "Sort further", () => this.#read(0, 1), { kind: "small" });
    fill(
      this.#progress,
      h(
        "p",
        {},
        this.#isReading && "Reading… ",
        told,
        isWaiting && order !== "name" && " Only these names are sorted.",
        isWaiting && isFull && " The console cannot load more results. Narrow the search, or open a subfolder.",
      ),
      isWaiting && !isFull && further,
    );
  }

  #draw() {
    const all = this.scan.sorted(this.view.order);
    this.sheet = Math.max(Math.min(this.sheet, Math.ceil(all.length / PAGE_ROWS) - 1), 0);
    const items = all.slice(this.sheet * PAGE_ROWS, (this.sheet + 1) * PAGE_ROWS);
    const paging = (isPaged(this.view) ? this.#pages() : this.#sheets(all.length)).filter(Boolean);
    // Beside the results of a search, "all" would seem to mean these.
    this.#zip.hidden = !this.rows.may.read || !this.#mayList || !items.length || this.view.find !== "";
    this.#drawProgress();
    fill(
      this.#listed,
      items.length ? this.rows.table(items, all, isPaged(this.view) && paging.length > 0) : this.#nothing(),
      paging.length > 0 && h("div", { class: "paging" }, paging),
    );
  }

  #pages() {
    return [
      Object.keys(this.start).length > 0 && h("a", { class: "button", href: this.#address({}) }, "First page"),
      this.scan.next && h("a", { class: "button", href: this.#address(this.scan.next) }, "Next page"),
    ];
  }

  /** These pages are in memory, and keep the selection. @param {number} rows */
  #sheets(rows) {
    const [first, end] = [this.sheet * PAGE_ROWS, Math.min((this.sheet + 1) * PAGE_ROWS, rows)];
    const turn = (/** @type {number} */ by) => {
      this.sheet += by;
      history.replaceState(null, "", this.#address({ page: this.sheet + 1 }));
      this.#draw();
      this.#listed.focus({ preventScroll: true });
      scrollTo(0, 0);
    };
    return [
      first > 0 && button("Previous page", () => turn(-1)),
      rows > PAGE_ROWS && h("span", { class: "muted" }, `${number(first + 1)}–${number(end)} of ${number(rows)}`),
      end < rows && button("Next page", () => turn(1)),
    ];
  }

  #nothing() {
    const { s3_url } = this.page.session;
    const { find, isDeep } = this.view;
    if (!this.#mayList)
      return empty(
        "lock",
        "You do not have permission to list this folder",
        this.rows.may.write ? "You can still upload: drop files here." : "Ask your administrator for access.",
      );
    if (this.scan.next) return empty("search", "Nothing found so far", "There are more names to search.");
    if (Object.keys(this.start).length) return empty("folder", "No more objects", "The objects on this page no longer exist.");
    if (isDeep)
      return empty(
        "search",
        "Nothing found",
        find ? ["No name below this folder contains ", name(find), "."] : "It has no objects.",
      );
    if (find) {
      const deeper = button("Search all parts of names, and subfolders", () => this.#change({ isDeep: true }));
      return empty("search", "Nothing found", ["No name in this folder begins with ", name(find), ". Case matters."], deeper);
    }
    const title = this.prefix ? "This folder is empty" : "This bucket is empty";
    if (!this.rows.may.write) return empty("folder", title, "You do not have permission to upload here.");
    const command =
      !this.prefix &&
      s3_url &&
      copyable(`aws --endpoint-url ${s3_url} s3 cp FILE s3://${encodeURIComponent(this.bucket)}/`, "Command");
    return empty("upload", title, `Drop files or whole folders here${command ? ", or use any S3 client:" : "."}`, command);
  }
}
