// The uploads in parts that were begun and not completed.

import { showTab } from "../buckets/frame.js";
import { bucketPage } from "../lib/address.js";
import { h, name, plainName } from "../lib/dom.js";
import { counted, moment, size } from "../lib/format.js";
import { ask } from "../lib/forms.js";
import { children, decoded, s3, target, text, unless, xml } from "../lib/s3.js";
import { button, empty, table } from "../lib/widgets.js";

/** @typedef {{ key: string, id: string, began: string }} Upload */

/** @param {import("../app.js").Page} page */
export async function open(page) {
  const { bucket, parameters, signal, session, refresh } = page;
  const markers = {
    "key-marker": parameters.get("key-marker") ?? undefined,
    "upload-id-marker": parameters.get("upload-id-marker") ?? undefined,
  };
  const read = (/** @type {string | undefined} */ prefix) =>
    xml("GET", target(bucket, "", { uploads: "", "encoding-type": "url", "max-uploads": 100, prefix, ...markers }), { signal });
  const listings = await Promise.all(session.key.prefixes.length ? session.key.prefixes.map(read) : [read(undefined)]);
  const uploads = listings.flatMap((listing) => children(listing, "Upload"));
  const shown = uploads.map((upload) => ({
    key: decoded(upload, "Key"),
    id: text(upload, "UploadId"),
    began: text(upload, "Initiated"),
    held: h("span", {}, "…"),
  }));
  const abort = (/** @type {Upload[]} */ chosen) => {
    const action = async (/** @type {AbortSignal} */ cancelled) => {
      for (const { key, id } of chosen)
        await unless(s3("DELETE", target(bucket, key, { uploadId: id }), { signal: cancelled }), 404);
      refresh();
    };
    const told = h("p", {}, "The parts are removed. A client that is still uploading fails, and has to begin again.");
    ask({ title: `Abort ${counted(chosen.length, "upload")}?`, submit: "Abort", isDangerous: true, action }, told);
  };
  const rows = shown.map((upload) => [
    name(upload.key),
    upload.held,
    moment(upload.began),
    button("Abort", () => abort([upload]), { kind: "small", about: plainName(upload.key) }),
  ]);
  const cut = listings.find((listing) => text(listing, "IsTruncated") === "true");
  const next =
    cut &&
    bucketPage(bucket, "uploads", {
      "key-marker": decoded(cut, "NextKeyMarker"),
      "upload-id-marker": text(cut, "NextUploadIdMarker"),
    });
  const advice = h(
    "span",
    { class: "muted" },
    "Their parts take space. A ",
    h("a", { href: bucketPage(bucket, "lifecycle") }, "lifecycle rule"),
    " can abort old ones.",
  );
  const content = rows.length
    ? [
        h(
          "div",
          { class: "toolbar" },
          advice,
          rows.length > 1 && button(`Abort these ${rows.length}`, () => abort(shown), { kind: "danger" }),
        ),
        table([["Name"], ["Uploaded", "number"], ["Started", "wide when"], ["", "tools"]], rows),
        next && h("div", { class: "paging" }, h("a", { class: "button", href: next }, "Next page")),
      ]
    : empty(
        "upload",
        "No unfinished uploads",
        "Multipart uploads appear here while they are in progress, or if a client abandons them.",
      );
  await showTab(page, "uploads", h("div", { class: "card flush" }, content));
  for (const upload of shown) {
    upload.held.textContent = await uploaded(bucket, upload, signal).catch(() => "–");
  }
}

/** @param {string} bucket @param {Upload} upload @param {AbortSignal} signal */
async function uploaded(bucket, { key, id }, signal) {
  let [parts, bytes, marker] = [0, 0, "0"];
  while (marker) {
    const listing = await xml("GET", target(bucket, key, { uploadId: id, "part-number-marker": marker }), { signal });
    for (const part of children(listing, "Part")) [parts, bytes] = [parts + 1, bytes + Number(text(part, "Size"))];
    marker = text(listing, "IsTruncated") === "true" ? text(listing, "NextPartNumberMarker") : "";
  }
  return `${size(bytes)} in ${counted(parts, "part")}`;
}
