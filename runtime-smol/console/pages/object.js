// One object, or one of its versions.

import { crumbs } from "../buckets/frame.js";
import { folderPage, objectPage } from "../lib/address.js";
import { h, name, objectName, plainName } from "../lib/dom.js";
import { moment, number, size } from "../lib/format.js";
import { Failure } from "../lib/http.js";
import { icon } from "../lib/icons.js";
import {
  contentAddress,
  etagOf,
  folderOf,
  lastName,
  rights,
  s3,
  setting,
  tagsIn,
  targetOf,
  text,
  unless,
  xml,
} from "../lib/s3.js";
import { button, card, empty, facts, heading, notice } from "../lib/widgets.js";
import { copiesCard, lockCard, tagsCard, versionsCard, versionsOf } from "../objects/cards.js";
import { relocate, rename, restore } from "../objects/copy.js";
import { deleteObjects } from "../objects/delete.js";
import { preview } from "../objects/preview.js";
import { undelete } from "../objects/restore.js";
import { share } from "../objects/share.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {import("../lib/s3.js").Place} Place */

const HEADERS = {
  "cache-control": "Cache-Control",
  "content-disposition": "Content-Disposition",
  "content-encoding": "Content-Encoding",
  "content-language": "Content-Language",
  expires: "Expires",
  "x-amz-storage-class": "Storage class",
  "x-amz-server-side-encryption": "Encryption",
  "x-amz-replication-status": "Replication",
};

/** @param {Page} page */
export async function open(page) {
  const { bucket, parameters, signal } = page;
  /** @type {Place} */
  const place = { bucket, key: parameters.get("key") ?? "", version: parameters.get("version") ?? undefined };
  if (!place.key) return location.replace(folderPage(bucket, ""));
  const current = { bucket, key: place.key };
  const [head, versions, tagging, versioning, locks, may] = await Promise.all([
    unless(s3("HEAD", targetOf(place), { headers: { "x-amz-checksum-mode": "ENABLED" }, signal }), 400, 404, 405),
    unless(versionsOf(place, {}, signal), 403),
    unless(xml("GET", targetOf(place, { tagging: "" }), { signal }), 400, 403, 404, 405),
    unless(setting(bucket, "versioning", signal), 403),
    unless(setting(bucket, "object-lock", signal), 403),
    rights(
      {
        write: ["PUT", targetOf(current)],
        delete: ["DELETE", targetOf(current)],
        purge: ["DELETE", targetOf({ ...current, version: "1" })],
        tag: ["PUT", targetOf(place, { tagging: "" })],
        retain: ["PUT", targetOf(place, { retention: "" })],
        hold: ["PUT", targetOf(place, { "legal-hold": "" })],
      },
      signal,
    ),
  ]);
  const latest = versions?.entries[0];
  const history = versions && latest && Boolean(text(versioning, "Status")) && versionsCard(page, place, versions, may);
  /** @param {import("../lib/dom.js").Content} actions @param {...import("../lib/dom.js").Content} content */
  const show = (actions, ...content) =>
    page.show(
      plainName(lastName(place.key)),
      crumbs(bucket, folderOf(place.key)),
      heading(objectName(lastName(place.key)), actions),
      ...content,
    );
  if (!head) return show(null, h("div", { class: "card" }, await absence(page, place, latest, may.purge)), history);

  const bytes = Number(head.getResponseHeader("content-length") ?? latest?.bytes ?? 0);
  const stored = {
    type: head.getResponseHeader("content-type") ?? "",
    bytes,
    isEncoded: head.getResponseHeader("content-encoding") !== null,
  };
  const isOld = place.version !== undefined && place.version !== latest?.version;
  const toCurrent = () => signal.aborted || location.assign(objectPage(current));
  const item = {
    key: place.key,
    entry: { ...current, bytes, modified: "", etag: etagOf(head), isLatest: true, isMarker: false },
  };
  const follow = (/** @type {Place | undefined} */ to) => to && !signal.aborted && location.replace(objectPage(to));
  const actions = [
    h("a", { class: "button primary", href: contentAddress(place), download: "" }, icon("download"), "Download"),
    button("Share", () => share(page.session, place), { icon: "link" }),
    isOld && may.write && button("Restore this version", () => restore(place, toCurrent), { icon: "undo" }),
    !isOld && may.write && button("Copy", () => relocate("Copy", bucket, "", [item], () => {}), { icon: "copy" }),
    !isOld && may.delete && button("Move", () => relocate("Move", bucket, "", [item], follow), { icon: "move" }),
    !isOld && may.write && may.delete && button("Rename", () => rename(bucket, item, follow), { icon: "edit" }),
    !isOld &&
      may.delete &&
      button("Delete", () => deleteObjects(bucket, [item], () => leaveIfGone(current, signal)), {
        icon: "trash",
        kind: "danger",
      }),
  ];
  const side = [
    card("Details", {}, details(head, bytes)),
    !isOld && copiesCard(page, current),
    tagging && tagsCard(page, place, tagsIn(tagging), may.tag),
    locks && lockCard(page, place, head, may),
  ];
  show(
    actions,
    isOld && notice("busy", "This is an old version. ", h("a", { href: objectPage(current) }, "Show the current one")),
    h(
      "div",
      { class: "object" },
      h("div", { class: "stack" }, h("div", { class: "card flush" }, preview(place, stored, signal)), history),
      h("div", { class: "stack" }, side),
    ),
  );
}

/** @param {Place} place @param {AbortSignal} signal */
async function leaveIfGone(place, signal) {
  const head = await s3("HEAD", targetOf(place), { signal }).catch(() => null);
  if (!head && !signal.aborted) location.replace(folderPage(place.bucket, folderOf(place.key)));
}

/** Why the object cannot be shown. @param {Page} page @param {Place} place @param {import("../lib/s3.js").Entry | undefined} latest @param {boolean} mayUndo */
async function absence({ refresh, signal }, place, latest, mayUndo) {
  if (latest?.isMarker && !place.version) {
    const undo = mayUndo && button("Undo the deletion", () => undelete(place).then(refresh), { icon: "undo", kind: "primary" });
    return empty(
      "trash",
      "This object is deleted",
      ["It was deleted on ", moment(latest.modified), ". Its old versions are kept."],
      undo,
    );
  }
  // The answer to a HEAD has no text.
  const failure = await s3("GET", targetOf(place), { headers: { range: "bytes=0-0" }, signal }).catch(
    (/** @type {unknown} */ error) => error,
  );
  const isMissing = !(failure instanceof Failure) || failure.status === 404;
  return isMissing
    ? empty("search", "There is no such object", "It may have been deleted or renamed.")
    : empty("lock", "This object cannot be shown", name(failure.message));
}

/** @param {XMLHttpRequest} head @param {number} bytes */
function details(head, bytes) {
  const header = (/** @type {string} */ which) => {
    const value = head.getResponseHeader(which);
    return value !== null && name(headerText(value));
  };
  const own = head.getAllResponseHeaders().match(/^x-(?:amz|minio)-meta-[^:]*/gm) ?? [];
  const expiry = /expiry-date="([^"]+)"/.exec(head.getResponseHeader("x-amz-expiration") ?? "")?.[1];
  /** @typedef {[import("../lib/dom.js").Content, import("../lib/dom.js").Content]} Fact */
  /** @type {Fact[]} */
  const stored = Object.entries(HEADERS).map(([which, title]) => [title, header(which)]);
  /** @type {Fact[]} */
  const metadata = own.map((which) => [name(which.replace(/^x-amz-meta-/, "")), header(which)]);
  /** @type {Fact[]} */
  const checksums = ["CRC32", "CRC32C", "CRC64NVME", "SHA1", "SHA256"].map((which) => {
    const value = head.getResponseHeader(`x-amz-checksum-${which}`);
    return [which, value && h("span", { class: "mono" }, value)];
  });
  return [
    facts([
      ["Size", bytes < 1024 ? size(bytes) : [size(bytes), h("span", { class: "muted" }, ` (${number(bytes)} bytes)`)]],
      ["Type", header("content-type")],
      ["Modified", moment(head.getResponseHeader("last-modified") ?? "")],
      ["ETag", h("span", { class: "mono" }, etagOf(head).replaceAll('"', ""))],
      ...checksums,
      ["Version", header("x-amz-version-id")],
      ["Lifecycle expiration", expiry && moment(expiry)],
      ...stored,
    ]),
    metadata.length > 0 && [h("h3", {}, "Metadata"), facts(metadata)],
  ];
}

/** Browsers give each byte of a header as a character, and S3 encodes metadata beyond ASCII as mail does. @param {string} value */
function headerText(value) {
  const words = /=\?UTF-8\?B\?((?:[A-Za-z0-9+/]{4})*(?:[A-Za-z0-9+/]{2}==|[A-Za-z0-9+/]{3}=)?)\?=(?:\s+(?==\?))?/gi;
  const bytes = value.replace(words, (_, /** @type {string} */ encoded) => atob(encoded));
  return new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
}
