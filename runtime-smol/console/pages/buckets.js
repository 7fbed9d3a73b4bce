// The list of buckets.

import { besideObjects, objectCount } from "../buckets/contents.js";
import { deletedBuckets, lengthOf, readWindows, shortening, windowOffer } from "../history/windows.js";
import { bucketPage } from "../lib/address.js";
import { may as mayAdminister, placesOf } from "../lib/admin.js";
import { fill, h } from "../lib/dom.js";
import { moment, number, size } from "../lib/format.js";
import { ask, checkbox, field, input } from "../lib/forms.js";
import { Failure, call, isOperator } from "../lib/http.js";
import { icon } from "../lib/icons.js";
import { MOST_QUESTIONS, rights, s3, target, text, unless, xml } from "../lib/s3.js";
import { badge, button, empty, gauge, heading, table } from "../lib/widgets.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {import("../buckets/contents.js").Contents & { name: string, bytes: number, quota?: number }} Size */
/** @typedef {{ name: string, public?: boolean, old_versions: number | "unlimited" }} Settings */

/** More rows make the page slow. The filter finds the others. */
const MOST_ROWS = 500;

/** @param {Page} page */
export async function open(page) {
  const { session, signal, show } = page;
  const { key, member } = session;
  /** @template Row @param {string} address @returns {Promise<Row[]>} */
  const forOperators = async (address) =>
    isOperator(session) ? /** @type {{ buckets: Row[] }} */ (await call("GET", address, { signal })).buckets : [];
  /** @type {[Element | null, Size[], Settings[], import("../history/windows.js").Windows | null]} */
  const [listing, sizes, settings, undo] = await Promise.all([
    unless(xml("GET", "/", { signal }), 403),
    forOperators("buckets?sizes"),
    forOperators("buckets"),
    mayAdminister(session, "GetUndoWindow") ? readWindows(page) : null,
  ]);
  const windows = undo?.windows ?? [];
  const windowOf = new Map(windows.filter(({ deleted }) => !deleted).map((window) => [window.bucket, window]));
  const offer = () => (undo && mayAdminister(session, "SetUndoWindow") ? windowOffer(undo.default_seconds) : null);
  const [sizeOf, settingsOf] = [new Map(sizes.map((row) => [row.name, row])), new Map(settings.map((row) => [row.name, row]))];
  const buckets = [...(listing?.getElementsByTagName("Bucket") ?? [])].map((bucket) => ({
    name: text(bucket, "Name"),
    created: text(bucket, "CreationDate"),
  }));
  const mayCreate = member
    ? member.may_everything || (await mayCreateSome(session, buckets, signal))
    : key.rights !== "read-only" && (key.buckets.length ? key.buckets.length > buckets.length : !key.prefixes.length);
  const create = () => mayCreate && button("Create a bucket", () => createBucket(offer()), { icon: "plus", kind: "primary" });

  /** @type {Parameters<typeof table>[0]} */
  const columns = isOperator(session) ? [["Name"], ["Objects", "number wide"], ["Size", "number"]] : [["Name"]];
  const row = (/** @type {typeof buckets[0]} */ { name, created }) => {
    const [held, set, window] = [sizeOf.get(name), settingsOf.get(name), windowOf.get(name)];
    const kept = window && window.kept.bytes > 0 && h("p", { class: "hint" }, `+ ${size(window.kept.bytes)} kept`);
    const marks = [
      set?.public && badge("Public", "warning"),
      Boolean(set?.old_versions) && badge("Versioning"),
      window && badge(`Undo: ${lengthOf(window.seconds)}`, window.shorter ? "warning" : "good"),
    ];
    const title = h("div", { class: "entry" }, h("a", { href: bucketPage(name) }, icon("bucket"), name), marks);
    return [
      title,
      ...(isOperator(session) ? [held ? contents(held) : "–", [held ? usage(held) : "–", kept]] : []),
      moment(created),
    ];
  };
  const listed = h("div");
  const filter = input("", {
    type: "search",
    placeholder: "Filter by name",
    "aria-label": "Filter by name",
    oninput: () => draw(),
  });
  const draw = () => {
    const found = buckets.filter(({ name }) => name.includes(filter.value.trim().toLowerCase()));
    const more =
      found.length > MOST_ROWS && h("p", { class: "paging muted" }, `${number(found.length - MOST_ROWS)} more: use the filter.`);
    const advice = mayCreate
      ? "A bucket holds objects. Create one, and drop files into it."
      : member
        ? "No buckets are visible with your policies. If you have access to one, open it by name."
        : "None of your access key's buckets exist. If a policy gives you access to another bucket, open it by name.";
    if (!buckets.length) fill(listed, empty("bucket", "No buckets yet", advice, create()));
    else if (!found.length) fill(listed, empty("search", "No matching buckets", "Try a shorter search term."));
    else fill(listed, table([...columns, ["Created", "wide when"]], found.slice(0, MOST_ROWS).map(row)), more);
  };
  draw();
  const tools = buckets.length > 10 && h("div", { class: "toolbar" }, h("div", { class: "search" }, icon("search"), filter));
  // A policy can give a key rights in a bucket that it cannot see.
  const other = (member ? !member.may_everything : key.buckets.length > 0) && button("Open another bucket", openByName);
  show(
    "Buckets",
    heading("Buckets", other, buckets.length > 0 && create()),
    windows.map((window) => shortening(page, window)),
    h("div", { class: "card flush" }, tools, listed),
    deletedBuckets(page, windows),
  );
}

/**
 * A policy may allow only some names, so this asks about one for each of its patterns.
 * @param {Page["session"]} session
 * @param {{ name: string }[]} existing
 * @param {AbortSignal} signal
 */
async function mayCreateSome(session, existing, signal) {
  const names = new Set((await placesOf(session, signal)).map((place) => place.replace(/\/.*/s, "").replace(/[*?]/g, "new")));
  const free = [...names].filter((name) => name && !existing.some((other) => other.name === name)).slice(0, MOST_QUESTIONS);
  const may = await rights(Object.fromEntries(free.map((name) => [name, ["PUT", target(name)]])), signal);
  return Object.values(may).includes(true);
}

/** @param {Size} held */
function contents(held) {
  return [objectCount(held), besideObjects(held).map((text) => h("p", { class: "hint" }, `+ ${text}`))];
}

/** @param {Size} held */
function usage({ name, bytes, quota }) {
  return quota === undefined
    ? size(bytes)
    : [size(bytes), h("span", { class: "muted" }, ` of ${size(quota)}`), gauge(bytes / quota, `Quota of ${name}`)];
}

function nameField() {
  const control = input("", { required: true, minlength: 3, maxlength: 63, pattern: "[a-z0-9][a-z0-9.\\-]*[a-z0-9]" });
  return { control, shown: field("Name", control, "3 to 63 lower-case letters, digits, dots and hyphens.") };
}

function openByName() {
  const { control, shown } = nameField();
  ask({ title: "Open a bucket", submit: "Open", action: async () => location.assign(bucketPage(control.value)) }, shown);
}

/** @param {ReturnType<typeof windowOffer> | null} undo */
function createBucket(undo) {
  const { control, shown } = nameField();
  const versions = checkbox("Enable versioning: S3 clients can list, read and remove old versions", false);
  const locks = checkbox("Enable Object Lock. This also enables versioning, and cannot be turned off", false);
  const action = async () => {
    const bucket = control.value;
    // S3 answers 200 if the bucket exists, and the form would then change its settings.
    if (await unless(s3("HEAD", target(bucket)), 403, 404)) throw new Failure(409, "", "A bucket with this name already exists.");
    await s3("PUT", target(bucket), {
      headers: { ...(locks.control.checked && { "x-amz-bucket-object-lock-enabled": "true" }), ...undo?.headers() },
    });
    if (versions.control.checked && !locks.control.checked) {
      await s3("PUT", target(bucket, "", { versioning: "" }), {
        body: "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>",
      });
    }
    location.assign(bucketPage(bucket));
  };
  ask({ title: "Create a bucket", submit: "Create", action }, shown, versions.shown, locks.shown, undo?.shown);
}
