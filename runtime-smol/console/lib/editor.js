// An editor for policies, with numbered lines.

import { fill, h } from "./dom.js";
import { Failure } from "./http.js";

/** @param {string} text @param {string} placeholder @param {(text: string) => void} [changed] */
export function policyEditor(text, placeholder, changed) {
  const attributes = { "aria-label": "Policy", spellcheck: "false", wrap: "off", placeholder, oninput: () => mark(0) };
  const area = h("textarea", attributes, text);
  const gutter = h("div", { class: "gutter", "aria-hidden": "true" });
  /** Numbers the lines, and marks the one with an error. @param {number} wrong */
  const mark = (wrong) => {
    changed?.(area.value);
    area.rows = Math.max(area.value.split("\n").length + 1, 10);
    area.ariaInvalid = wrong ? "true" : null;
    fill(
      gutter,
      area.value.split("\n").map((_, at) => h("div", { class: at + 1 === wrong && "wrong" }, String(at + 1))),
    );
  };
  /** Goes to the line that the server's error names, and throws that again. @param {unknown} error @returns {never} */
  const blame = (error) => {
    if (!(error instanceof Failure)) throw error;
    const line = Number([...error.message.matchAll(/\bline (\d+)/g)].at(-1)?.[1] ?? 0);
    if (line) {
      const before = area.value.split("\n").slice(0, line - 1);
      const start = before.join("\n").length + Math.min(line - 1, 1);
      mark(line);
      area.setSelectionRange(start, start);
      area.focus();
    }
    error.message = error.message.replace(/^Policies must be valid JSON[^:]*/, "This is not valid JSON");
    throw error;
  };
  /** Adds a statement to those that are there. @param {object} statement */
  const add = (statement) => {
    /** @type {{ Statement?: object | object[] }} */
    const present = JSON.parse(area.value.trim() || '{"Version": "2012-10-17"}');
    area.value = JSON.stringify({ ...present, Statement: [present.Statement ?? [], statement].flat() }, null, 2);
    mark(0);
  };
  mark(0);
  return { shown: h("div", { class: "editor" }, gutter, area), read: () => area.value, blame, add };
}
