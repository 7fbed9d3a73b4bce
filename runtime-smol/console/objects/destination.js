// The choice of a bucket and a folder, by typing or by clicking through the folders.

import { folderPrefix } from "../lib/address.js";
import { fill, h, objectName, plainName } from "../lib/dom.js";
import { field, input, select } from "../lib/forms.js";
import { pause } from "../lib/http.js";
import { icon } from "../lib/icons.js";
import { bucketNames, folderOf, lastName, list, unless } from "../lib/s3.js";
import { button, messageOf, report } from "../lib/widgets.js";

/** @param {string} bucket @param {string} prefix Where it begins. @param {AbortSignal} closed */
export function destination(bucket, prefix, closed) {
  const buckets = select({ [bucket]: bucket }, bucket, { onchange: () => enter("") });
  const path = input(prefix, { placeholder: "Bucket root", oninput: () => browse(200) });
  const folders = h("div", { class: "choices destinations", role: "group", "aria-label": "Folders to choose", tabindex: -1 });
  // People write /a/b for a/b. Only who is in a folder without a name means that one.
  const typed = () => (prefix.startsWith("/") ? path.value : path.value.replace(/^\/+/, ""));
  let reading = new AbortController();

  /** @param {string} folder */
  function enter(folder) {
    path.value = folder;
    if (folders.contains(document.activeElement)) folders.focus();
    browse(0);
  }

  /** @param {string} folder */
  function choice(folder) {
    const attributes = { type: "button", class: "button is-folder", onclick: () => enter(folder) };
    return h("button", attributes, icon("folder"), objectName(lastName(folder)));
  }

  /** @param {number} delayMs */
  async function browse(delayMs) {
    reading.abort();
    const signal = AbortSignal.any([(reading = new AbortController()).signal, closed]);
    const up = typed() !== "" && button("Up", () => enter(folderOf(typed())), { icon: "up" });
    await pause(delayMs, signal);
    try {
      const found = await list(buckets.value, "objects", { prefix: typed(), delimiter: "/" }, signal);
      const hint = found.next ? "There may be more. Type the beginning of a name." : !found.folders.length && "No folders here.";
      fill(folders, up, found.folders.map(choice), hint && h("p", { class: "hint" }, hint));
    } catch (error) {
      if (!signal.aborted) fill(folders, up, h("p", { class: "hint" }, plainName(messageOf(error) ?? "")));
    }
  }

  unless(bucketNames(closed), 403).then((all) => {
    const others = (all ?? []).filter((other) => other !== bucket);
    buckets.append(...others.map((other) => new Option(other)));
  }, report);
  browse(0);
  return {
    shown: [field("Bucket", buckets), field("Folder", path, "Choose one, or type a new one."), folders],
    read: () => ({ bucket: buckets.value, prefix: folderPrefix(typed()) }),
  };
}
