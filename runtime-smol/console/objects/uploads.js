// The queue of uploads, and the panel that shows it. It goes on while the user opens other pages.
//
// | state of a file | what ends it                | next                            |
// |-----------------|-----------------------------|---------------------------------|
// | waiting         | a place is free             | running                         |
// | running         | the server has it           | done, and only counted          |
// | running         | an object has its name      | existing: replace or skip it    |
// | running         | a failure that has not gone | failed: try it again or skip it |

import { h, name, patch } from "../lib/dom.js";
import { counted, duration, number, size } from "../lib/format.js";
import { Failure, sessionEvents } from "../lib/http.js";
import { bar, button, messageOf, notice } from "../lib/widgets.js";
import { Transfer } from "./transfer.js";

const FILES_AT_A_TIME = 4;

/** How many files of each kind of problem the panel names. */
const NAMED = 3;

/** Shorter than what the server tells programs. */
const REASONS = new Map([
  ["QuotaExceeded", "The file would exceed the bucket's quota."],
  ["BadDigest", "The file was corrupted in transit, and was not stored."],
]);

/** Has the event `stored` when there are new objects, at most every two seconds. */
export const uploadEvents = new EventTarget();

/** The uploads since the panel was opened. */
class Batch {
  /** @type {Set<Transfer>} */
  waiting = new Set();
  /** @type {Set<Transfer>} */
  running = new Set();
  /** @type {Set<Transfer>} */
  existing = new Set();
  /** With the reasons. @type {Map<Transfer, string>} */
  failed = new Map();
  all = { files: 0, bytes: 0 };
  done = { files: 0, bytes: 0 };
  /** The times and the bytes sent by then, for the speed. @type {[number, number][]} */
  #samples = [];
  #toldFiles = 0;
  #toldAt = 0;
  #cancelled = new AbortController();
  #panel = h("section", { class: "uploads card", "aria-label": "Uploads" });
  #timer = setInterval(() => this.#draw(), 250);

  constructor() {
    document.body.append(this.#panel);
  }

  get isMoving() {
    return this.waiting.size + this.running.size > 0;
  }

  get isFinished() {
    return !this.isMoving && this.existing.size + this.failed.size === 0;
  }

  /** @param {Transfer} transfer */
  add(transfer) {
    this.all.files++;
    this.all.bytes += transfer.file.size;
    this.waiting.add(transfer);
    this.#next();
  }

  close() {
    if (!this.isFinished) cancellations++;
    this.#cancelled.abort();
    [...this.running, ...this.existing, ...this.failed.keys(), ...this.waiting].forEach((transfer) => transfer.abandon());
    this.waiting.clear();
    clearInterval(this.#timer);
    this.#panel.remove();
    this.#tell();
    batch = null;
  }

  #next() {
    for (const transfer of this.waiting) {
      if (this.running.size >= FILES_AT_A_TIME) return;
      this.waiting.delete(transfer);
      this.running.add(transfer);
      this.#run(transfer);
    }
  }

  /** @param {Transfer} transfer */
  async #run(transfer) {
    try {
      await transfer.run(this.#cancelled.signal);
      this.done.files++;
      this.done.bytes += transfer.file.size;
    } catch (error) {
      const message = (error instanceof Failure && REASONS.get(error.code)) || (messageOf(error) ?? "");
      if (error instanceof Failure && error.status === 412) this.existing.add(transfer);
      else this.failed.set(transfer, message);
      // The files behind it would only fail in the same way, one after the other.
      if (error instanceof Failure && (error.isPassing || error.status === 401)) {
        this.waiting.forEach((other) => this.failed.set(other, message));
        this.waiting.clear();
      }
    }
    this.running.delete(transfer);
    this.#next();
  }

  /** @param {Set<Transfer> | Map<Transfer, string>} stuck @param {"again" | "replace" | "skip"} how */
  #resolve(stuck, how) {
    for (const transfer of stuck.keys()) {
      transfer.replaces ||= how === "replace";
      if (how === "skip") {
        this.all.files--;
        this.all.bytes -= transfer.file.size;
        transfer.abandon();
      } else {
        this.waiting.add(transfer);
      }
    }
    stuck.clear();
    this.#next();
  }

  #tell() {
    if (this.done.files > this.#toldFiles) uploadEvents.dispatchEvent(new Event("stored"));
    [this.#toldFiles, this.#toldAt] = [this.done.files, Date.now()];
  }

  #draw() {
    if (!this.isMoving || Date.now() - this.#toldAt > 2000) this.#tell();
    const { all, done, isMoving, isFinished } = this;
    const sent = [...this.running].reduce((sum, transfer) => sum + transfer.sentBytes, done.bytes);
    const title = isMoving
      ? `Uploading: ${number(done.files)} of ${counted(all.files, "file")}`
      : `${counted(done.files, "file")} uploaded`;
    const close = button(isFinished ? "Close" : "Cancel", () => this.close(), { kind: "small", key: String(isFinished) });
    const running = [...this.running].map((transfer) => {
      const state = transfer.delay ? "trying again…" : `${Math.floor((100 * transfer.sentBytes) / (transfer.file.size || 1))}%`;
      return h("li", { title: transfer.delay }, name(transfer.key), h("span", { class: "muted" }, state));
    });
    patch(
      this.#panel,
      h("header", {}, h("h2", { "aria-live": !isMoving && "polite" }, title), close),
      bar(isFinished ? 1 : sent / all.bytes, "Progress of the uploads", isFinished ? "good" : undefined),
      h("p", { class: "hint" }, `${size(sent)} of ${size(all.bytes)}${this.#speed(sent)}`),
      h("ul", {}, running),
      this.#problems(),
    );
  }

  /** @param {number} sent */
  #speed(sent) {
    this.#samples = this.isMoving ? [...this.#samples.slice(-20), [Date.now(), sent]] : [];
    const [then = 0, before = sent] = this.#samples[0] ?? [];
    const perMs = (sent - before) / (Date.now() - then);
    return perMs > 0 ? ` · ${size(perMs * 1000)}/s · ${duration((this.all.bytes - sent) / perMs)} left` : "";
  }

  #problems() {
    const { existing, failed } = this;
    /** @param {string} label @param {Set<Transfer> | Map<Transfer, string>} stuck @param {"again" | "replace" | "skip"} how */
    const tool = (label, stuck, how) =>
      button(label, () => this.#resolve(stuck, how), { kind: "small", key: `${how} ${stuck === failed}` });
    const named = (/** @type {Set<Transfer> | Map<Transfer, string>} */ stuck) =>
      h(
        "ul",
        {},
        [...stuck.keys()]
          .slice(0, NAMED)
          .map((transfer) => h("li", {}, name([transfer.key, failed.get(transfer)].filter(Boolean).join(": ")))),
      );
    const exists = [h("strong", {}, `${counted(existing.size, "file already exists", "files already exist")}`), named(existing)];
    const fails = [h("strong", {}, `${counted(failed.size, "file has", "files have")} failed`), named(failed)];
    return [
      existing.size > 0 &&
        notice(
          "warning",
          exists,
          h("div", { class: "actions" }, tool("Replace", existing, "replace"), tool("Skip", existing, "skip")),
        ),
      failed.size > 0 &&
        notice("bad", fails, h("div", { class: "actions" }, tool("Try again", failed, "again"), tool("Skip", failed, "skip"))),
    ];
  }
}

/** @type {Batch | null} */
let batch = null;

let cancellations = 0;

/** The id of the key that has begun the uploads. */
let owner = "";

/**
 * Returns a function that uploads files. After a cancellation it does nothing, so a folder that is still being read ends, too.
 * @param {import("../app.js").Page} page
 * @param {string} prefix
 * @returns {(files: import("./files.js").Chosen[]) => void}
 */
export function uploader({ bucket, session }, prefix) {
  const before = cancellations;
  owner = session.key.id;
  return (files) => {
    for (const { path, file } of before === cancellations ? files : []) {
      const transfer = new Transfer(bucket, prefix + path, file ?? new Blob());
      transfer.replaces = !file;
      batch ??= new Batch();
      batch.add(transfer);
    }
  };
}

addEventListener("beforeunload", (event) => batch && !batch.isFinished && event.preventDefault());
sessionEvents.addEventListener("user", (event) => /** @type {CustomEvent<string>} */ (event).detail === owner || batch?.close());
