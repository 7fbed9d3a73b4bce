// The time line: writes rise from its axis, and deletions hang below it.

import { h, patch, svg } from "../lib/dom.js";
import { counted, exactly, number } from "../lib/format.js";

/** @typedef {import("./spikes.js").Counts} Counts */
/** @typedef {import("./spikes.js").Kind} Kind */
/**
 * @typedef {object} Listeners
 * @property {(column: number, kind: Kind) => void} pick
 * @property {(middle: number, span: number) => void} zoom Both are milliseconds.
 */

/** A pointer that is this near to a bar means it, and one that moves further drags. */
const NEAR_PIXELS = 10;

const HINT = "Click a spike to pick the time just before it. Drag to zoom.";
const KEYS = "Keyboard: ← and → move, Page Up and Page Down go to the next bar, Enter picks, + and − zoom.";

export class Timeline {
  /** @type {Counts} */
  counts = { from: 0, step: 1, columns: [] };
  /** @type {number | undefined} */
  #picked;
  /** The column under the pointer or the keys. @type {number | undefined} */
  #cursor;
  /** @type {PointerEvent | undefined} */
  #pressed;
  #plot = h("div", { class: "plot", role: "slider", tabindex: 0, "aria-label": "Timeline", "aria-description": KEYS });
  #caption = h("figcaption");
  #scale = h("div", { class: "scale" });
  #times = h("div", { class: "times" });
  #hint = h("p", { class: "hint" }, HINT, h("span", { class: "wide" }, ` ${KEYS}`));
  shown = h("figure", { class: "chart timeline" }, this.#caption, this.#scale, this.#plot, this.#times, this.#hint);

  /** @param {Listeners} listeners */
  constructor(listeners) {
    const plot = this.#plot;
    this.listeners = listeners;
    plot.onpointerdown = (event) => void (event.button || plot.setPointerCapture((this.#pressed = event).pointerId));
    plot.onpointermove = (event) => this.#point(this.#pressed ? this.#columnAt(event.clientX) : this.#barAt(event)[0]);
    plot.onpointerup = (event) => this.#release(event);
    plot.onpointerleave = plot.onblur = () => this.#point((this.#pressed = undefined));
    plot.onkeydown = (event) => this.#press(event);
  }

  /** @param {Counts} counts @param {number | undefined} picked */
  show(counts, picked) {
    const { from, step } = this.counts;
    const cursor = this.#cursor === undefined ? undefined : (from + (this.#cursor + 0.5) * step - counts.from) / counts.step;
    [this.counts, this.#picked] = [counts, picked];
    this.#point(cursor);
  }

  /** @param {number} column */
  #within(column) {
    return Math.max(Math.min(Math.floor(column), this.counts.columns.length - 1), 0);
  }

  /** @param {number} x */
  #columnAt(x) {
    const { left, width } = this.#plot.getBoundingClientRect();
    return this.#within(((x - left) / width) * this.counts.columns.length);
  }

  /** The highest bar near the pointer, on its side of the axis if that has one. @param {PointerEvent} event @returns {[number, Kind]} */
  #barAt({ clientX, clientY }) {
    const { top, height } = this.#plot.getBoundingClientRect();
    const [first, last] = [this.#columnAt(clientX - NEAR_PIXELS), this.#columnAt(clientX + NEAR_PIXELS)];
    /** @type {Kind[]} */
    const kinds = clientY < top + height / 2 ? ["writes", "deletions"] : ["deletions", "writes"];
    for (const kind of kinds) {
      const near = this.counts.columns.slice(first, last + 1).map((column) => column[kind]);
      if (near.some(Boolean)) return [first + near.indexOf(Math.max(...near)), kind];
    }
    return [this.#columnAt(clientX), "writes"];
  }

  /** @param {PointerEvent} event */
  #release(event) {
    const [pressed, { from, step }] = [this.#pressed, this.counts];
    this.#pressed = undefined;
    if (!pressed) return;
    if (Math.abs(event.clientX - pressed.clientX) <= NEAR_PIXELS) return this.listeners.pick(...this.#barAt(event));
    const [one, other] = [this.#columnAt(pressed.clientX), this.#columnAt(event.clientX)];
    this.listeners.zoom(from + ((one + other + 1) / 2) * step, (Math.abs(one - other) + 1) * step);
  }

  /** @param {KeyboardEvent} event */
  #press(event) {
    const { from, step, columns } = this.counts;
    const at = this.#cursor ?? (this.#picked ? this.#within((this.#picked - from) / step) : columns.length);
    const here = this.#within(at);
    const bars = columns.flatMap(({ writes, deletions }, index) => (writes + deletions ? [index] : []));
    /** @type {Record<string, number>} */
    const moves = {
      ArrowLeft: at - 1,
      ArrowRight: at + 1,
      PageUp: bars.findLast((bar) => bar < at) ?? at,
      PageDown: bars.find((bar) => bar > at) ?? at,
      Home: 0,
      End: Infinity,
    };
    const factor = { "+": 1 / 4, "=": 1 / 4, "-": 4 }[event.key];
    const { writes = 0, deletions = 0 } = columns[here] ?? {};
    if (event.ctrlKey || event.metaKey || event.altKey) return;
    if (event.key in moves) this.#point(moves[event.key]);
    else if (factor) this.listeners.zoom(from + (here + 0.5) * step, columns.length * step * factor);
    else if (["Enter", " "].includes(event.key)) this.listeners.pick(here, deletions > writes / 10 ? "deletions" : "writes");
    else return;
    event.preventDefault();
  }

  /** @param {number | undefined} column */
  #point(column) {
    this.#cursor = column && this.#within(column);
    this.#drawCaption();
    this.#drawPlot();
  }

  #drawCaption() {
    const [{ from, step, columns }, cursor] = [this.counts, this.#cursor];
    const [first, end] = cursor === undefined ? [0, columns.length] : [cursor, cursor + 1];
    const sum = (/** @type {Kind} */ kind) => columns.slice(first, end).reduce((sum, column) => sum + column[kind], 0);
    const [writes, deletions] = [counted(sum("writes"), "write"), counted(sum("deletions"), "deletion")];
    const when = exactly(from + first * step, from + end * step);
    const legend = [writes, deletions].map((text, at) =>
      h("span", { class: at ? "bad" : "first" }, h("span", { class: "dot" }), text),
    );
    patch(this.#caption, h("span", { class: "muted" }, when), h("strong", { class: "legend" }, legend));
    Object.assign(this.#plot, {
      ariaValueMax: columns.length,
      ariaValueNow: end,
      ariaValueText: `${when}: ${writes}, ${deletions}`,
    });
  }

  #drawPlot() {
    const [{ from, step, columns }, cursor] = [this.counts, this.#cursor];
    const [width, span] = [columns.length, columns.length * step];
    /** Each side has its own scale, so that a large import hides no deletion. @param {Kind} kind */
    const top = (kind) => Math.max(5, ...columns.map((column) => column[kind]));
    const bars = (/** @type {Kind} */ kind, /** @type {number} */ sign, most = top(kind)) =>
      columns
        .map((one, at) => (one[kind] ? `M${at + 0.1} 0v${sign * Math.max((50 * one[kind]) / most, 1.5)}h.8V0z` : ""))
        .join("");
    const other = this.#pressed ? this.#columnAt(this.#pressed.clientX) : (cursor ?? 0);
    const picked = ((this.#picked ?? Infinity) - from) / step;
    const drawing = svg(
      "svg",
      { viewBox: `0 -50 ${width} 100`, preserveAspectRatio: "none", "aria-hidden": "true" },
      picked <= width && svg("path", { class: "area warning", d: `M${Math.max(picked, 0)} -50V50H${width}V-50z` }),
      cursor !== undefined &&
        svg("path", { class: "cursor", d: `M${Math.min(cursor, other)} -50V50H${Math.max(cursor, other) + 1}V-50z` }),
      svg("path", { class: "grid", d: `M0 -50H${width}M0 0H${width}M0 50H${width}` }),
      svg("path", { class: "bars first", d: bars("writes", -1) }),
      svg("path", { class: "bars bad", d: bars("deletions", 1) }),
      picked >= 0 && picked <= width && svg("path", { class: "line warning", d: `M${picked} -53V53` }),
    );
    const clock = new Intl.DateTimeFormat(
      undefined,
      span > 2 * 86_400_000 ? { month: "short", day: "numeric" } : { timeStyle: span > 600_000 ? "short" : "medium" },
    );
    const times = [0, 1, 2, 3, 4].map((at) => h("span", { class: at % 2 > 0 && "wide" }, clock.format(from + (at * span) / 4)));
    const scale = [top("writes"), 0, top("deletions")].map((value) => h("span", {}, number(value)));
    patch(this.#plot, drawing);
    patch(this.#scale, scale);
    patch(this.#times, times);
  }
}
