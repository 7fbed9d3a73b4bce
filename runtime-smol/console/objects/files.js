// Gets files from the user: by a dialog of the browser, or by dragging.

import { h } from "../lib/dom.js";
import { report } from "../lib/widgets.js";

/** A file with its path below the folder that it goes to. An empty folder has no file. @typedef {{ path: string, file?: File }} Chosen */

/** @param {"files" | "folder"} what @param {(files: Chosen[]) => void} take */
export function chooseFiles(what, take) {
  const chooser = h("input", { type: "file", multiple: true, webkitdirectory: what === "folder" });
  chooser.onchange = () => take([...(chooser.files ?? [])].map((file) => ({ path: file.webkitRelativePath || file.name, file })));
  chooser.click();
}

/**
 * Takes what is dropped anywhere on the page, until the signal comes.
 * @param {HTMLElement} shown It has the class `dropping` while files are dragged.
 * @param {AbortSignal} signal
 * @param {() => (files: Chosen[]) => void} begin For each drop. What it returns may be called several times.
 */
export function acceptDrops(shown, signal, begin) {
  const hasFiles = (/** @type {DragEvent} */ event) =>
    Boolean(event.dataTransfer?.types.includes("Files")) && !document.querySelector("dialog");
  const drop = (/** @type {DragEvent} */ event) => {
    shown.classList.remove("dropping");
    const take = begin();
    // The items can be read only while the event lasts.
    for (const item of hasFiles(event) ? (event.dataTransfer?.items ?? []) : []) {
      const [entry, file] = [item.webkitGetAsEntry(), item.getAsFile()];
      if (entry?.isDirectory) walk(/** @type {FileSystemDirectoryEntry} */ (entry), take).catch(report);
      else if (file) take([{ path: file.name, file }]);
    }
  };
  addEventListener("dragover", (event) => shown.classList.toggle("dropping", hasFiles(event)), { signal });
  addEventListener("dragleave", (event) => event.relatedTarget || shown.classList.remove("dropping"), { signal });
  addEventListener("drop", drop, { signal });
}

/** @param {FileSystemDirectoryEntry} folder @param {(files: Chosen[]) => void} take */
async function walk(folder, take) {
  const reader = folder.createReader();
  const unreadable = (/** @type {FileSystemEntry} */ entry) =>
    report(new Error(`${entry.fullPath} cannot be read, and was not uploaded.`));
  for (let isFirst = true; ; isFirst = false) {
    /** A browser gives a hundred at a time. @type {FileSystemEntry[] | void} */
    const entries = await new Promise((resolve, reject) => reader.readEntries(resolve, reject)).catch(() => unreadable(folder));
    if (!entries?.length) return isFirst && entries ? take([{ path: `${folder.fullPath.slice(1)}/` }]) : undefined;
    for (const entry of entries) {
      if (entry.isDirectory) {
        await walk(/** @type {FileSystemDirectoryEntry} */ (entry), take);
      } else {
        /** @type {Promise<File>} */
        const opened = new Promise((resolve, reject) => /** @type {FileSystemFileEntry} */ (entry).file(resolve, reject));
        await opened.then(
          (file) => take([{ path: entry.fullPath.slice(1), file }]),
          () => unreadable(entry),
        );
      }
    }
  }
}
