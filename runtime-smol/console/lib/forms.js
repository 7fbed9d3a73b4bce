// Forms, their fields, and dialogs.

import { folderPrefix } from "./address.js";
import { fill, h, name } from "./dom.js";
import { UNITS } from "./format.js";
import { button, messageOf, notice } from "./widgets.js";

/** @typedef {import("./dom.js").Content} Content */
/** @typedef {import("./dom.js").Attributes} Attributes */

let fields = 0;

/** @param {string} label @param {HTMLElement} control @param {Content} [hint] */
export function field(label, control, hint) {
  control.id = `field-${++fields}`;
  if (hint) control.setAttribute("aria-describedby", `${control.id}-hint`);
  const told = hint && h("p", { class: "hint", id: `${control.id}-hint` }, hint);
  return h("div", { class: "field" }, h("label", { for: control.id }, label), control, told);
}

/** @param {string} value @param {Attributes} [attributes] */
export function input(value, attributes = {}) {
  return h("input", { value, autocomplete: "off", autocapitalize: "off", spellcheck: "false", ...attributes });
}

/** A field for a whole number. @param {string} value @param {Attributes} [attributes] */
export function count(value, attributes = {}) {
  return input(value, { type: "number", min: 1, step: 1, ...attributes });
}

/** A field with one text in each line. @param {string[]} values @param {Attributes} [attributes] */
export function lines(values, attributes = {}) {
  const control = h("textarea", { rows: 2, spellcheck: "false", autocapitalize: "off", ...attributes }, values.join("\n"));
  return { control, read: () => control.value.split("\n").filter((line) => line.trim()) };
}

/** @param {Record<string, string>} labels By their values. @param {string} chosen @param {Attributes} [attributes] */
export function select(labels, chosen, attributes = {}) {
  return h(
    "select",
    attributes,
    Object.entries(labels).map(([value, label]) => h("option", { value, selected: value === chosen }, label)),
  );
}

/** @param {Content} label @param {boolean} checked @param {Attributes} [attributes] */
export function checkbox(label, checked, attributes = {}) {
  const control = h("input", { type: "checkbox", checked, ...attributes });
  return { control, shown: h("label", { class: "choice" }, control, h("span", {}, label)) };
}

/**
 * A field for folders, which reads them as prefixes. Matching all names that begin with a text takes a tick in a checkbox.
 * @param {string} label
 * @param {HTMLInputElement | HTMLTextAreaElement} control It has one folder in each line.
 * @param {Content} [hint]
 */
export function folderField(label, control, hint) {
  const lacksSlash = () => control.value.split("\n").some((line) => line !== folderPrefix(line));
  // A stored prefix without a slash must stay as it is.
  const bare = checkbox("Also match longer names, as raw matches raw-final/", lacksSlash());
  const adjust = () => (bare.shown.hidden = !lacksSlash());
  control.addEventListener("input", adjust);
  adjust();
  const shown = field(label, control, hint);
  shown.append(bare.shown);
  return { shown, prefixOf: (/** @type {string} */ typed) => (bare.control.checked ? typed : folderPrefix(typed)) };
}

/** A size with a choice of units. Empty means none. @param {string} label @param {number | undefined} bytes @param {Content} [hint] */
export function sizeField(label, bytes, hint) {
  const power = bytes ? UNITS.findLastIndex((_, at) => bytes >= 1024 ** at && (bytes * 4) % 1024 ** at === 0) : 3;
  const amount = input(bytes === undefined ? "" : String(bytes / 1024 ** power), { type: "number", min: 0, step: "any" });
  const unit = select(Object.fromEntries(UNITS.entries()), String(power), { "aria-label": `Unit of ${label}` });
  const shown = field(label, amount, hint);
  amount.replaceWith(h("div", { class: "joined" }));
  shown.querySelector(".joined")?.append(amount, unit);
  return {
    shown,
    read: () => (amount.value ? BigInt(Math.round(amount.valueAsNumber * 1024 ** Number(unit.value))).toString() : undefined),
  };
}

/** Rows of a key and a value. @param {[string, string][]} tags */
export function tagFields(tags) {
  const rows = h("div", { class: "pairs" });
  const add = (/** @type {[string, string]} */ [key, value]) => {
    const first = input(key, { "aria-label": "Tag key", placeholder: "Key", required: true });
    const remove = button("Remove the tag", () => row.remove(), { icon: "close", kind: "bare" });
    const row = h("div", { class: "joined" }, first, input(value, { "aria-label": "Tag value", placeholder: "Value" }), remove);
    rows.append(row);
    return first;
  };
  tags.forEach(add);
  const read = () => [...rows.children].map((row) => [...row.querySelectorAll("input")].map((control) => control.value));
  const more = button("Add a tag", () => add(["", ""]).focus(), { icon: "plus", kind: "small" });
  return {
    shown: h("div", { class: "field" }, rows, h("div", {}, more)),
    read: () => /** @type {[string, string][]} */ (read()),
  };
}

/**
 * A form that shows why its action has failed.
 * @param {{ submit: string, action: () => Promise<unknown>, isDangerous?: boolean, isLocked?: boolean, beside?: Content }} options
 *   A locked one only shows its values.
 * @param {...Content} content
 */
export function form({ submit, action, isDangerous, isLocked, beside }, ...content) {
  const problem = h("div", { role: "alert" });
  const go = h("button", { class: `button ${isDangerous ? "danger solid" : "primary"}` }, submit);
  const onsubmit = async (/** @type {Event} */ event) => {
    event.preventDefault();
    if (go.ariaDisabled) return;
    go.ariaDisabled = "true";
    fill(problem);
    try {
      await action();
    } catch (error) {
      const message = messageOf(error);
      fill(problem, message && notice("bad", name(message)));
      // In a long dialog, the message would appear below the visible part.
      problem.scrollIntoView({ block: "nearest" });
    }
    go.ariaDisabled = null;
  };
  const footer = isLocked ? h("p", { class: "hint" }, "You do not have permission to change this.") : h("footer", {}, beside, go);
  return h("form", { onsubmit }, h("fieldset", { disabled: isLocked }, ...content), problem, footer);
}

/** Opens a dialog. Its signal comes when it closes. @param {Content} title */
export function dialog(title) {
  const closing = new AbortController();
  const body = h("div");
  const id = `dialog-${++fields}`;
  const shown = h("dialog", { "aria-labelledby": id }, h("h2", { id }, title), body);
  const close = () => {
    shown.close();
    closing.abort();
    shown.remove();
  };
  // The Escape key closes the dialog by itself. The event comes a frame later, so buttons do not wait for it: a
  // secret that the dialog has shown leaves the page at once.
  shown.addEventListener("close", close);
  document.body.append(shown);
  shown.showModal();
  /** @param {...Content} content */
  const show = (...content) => {
    fill(body, ...content);
    /** @type {HTMLElement | null} */ (
      body.querySelector("input, select, textarea") ?? body.querySelector("footer button")
    )?.focus();
  };
  return { show, close, signal: closing.signal };
}

/**
 * Asks in a dialog, which closes when the action has succeeded.
 * @param {{ title: Content, submit: string, action: (signal: AbortSignal) => Promise<unknown>, isDangerous?: boolean }} options
 * @param {...Content} content
 */
export function ask({ title, action, ...options }, ...content) {
  const { show, close, signal } = dialog(title);
  show(form({ ...options, action: () => action(signal).then(close), beside: button("Cancel", close) }, ...content));
}
