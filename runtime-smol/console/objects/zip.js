// Downloads a folder or a selection. The server writes the zip and the browser saves it, so no script holds its bytes.

import { h } from "../lib/dom.js";
import { counted, size } from "../lib/format.js";
import { query, storedSession } from "../lib/http.js";
import { sendQuietly } from "../lib/s3.js";
import { toast } from "../lib/widgets.js";

let downloads = 0;

/** @param {string} bucket @param {string} folder @param {string[]} keys Objects and folders below it. None means all. */
export async function downloadZip(bucket, folder, keys) {
  const selection = JSON.stringify({ bucket, folder, names: keys.map((key) => key.slice(folder.length)) });
  // A page cannot read why a download has failed, so it asks first.
  const checked = await sendQuietly("POST", "console/zip?check=1", {
    headers: { "content-type": "application/x-www-form-urlencoded" },
    body: query([["selection", selection]]),
  }).catch((/** @type {Error} */ error) =>
    Promise.reject(new Error(`Cannot create the zip file. ${error.message}`, { cause: error })),
  );
  /** @type {{ files: number, bytes: number, is_complete: boolean }} */
  const { files, bytes, is_complete } = JSON.parse(checked.responseText);
  // Without a frame, a refusal would replace the console and end its uploads. It stays: nothing tells when a download has begun.
  const frame = h("iframe", { name: `zip-${++downloads}`, hidden: true });
  frame.onload = () => frame.contentDocument?.URL === "about:blank" || toast("The download failed. Try again.", "bad");
  const action = `console/zip?${query([["x-lode-session", storedSession() ?? ""]])}`;
  const form = h(
    "form",
    { method: "post", action, target: frame.name },
    h("input", { type: "hidden", name: "selection", value: selection }),
  );
  document.body.append(frame, form);
  form.submit();
  form.remove();
  toast(`Downloading a zip of ${is_complete ? "" : "at least "}${counted(files, "file")} (${size(bytes)}).`);
}
