// The dialog that creates an access key. It chooses the kind of key that supports the chosen options.

import { admin } from "../lib/admin.js";
import { fill, h, name } from "../lib/dom.js";
import { policyEditor } from "../lib/editor.js";
import { ask, field, folderField, input, lines, select } from "../lib/forms.js";
import { call, isOperator, query } from "../lib/http.js";
import { bucketNames } from "../lib/s3.js";
import { notice } from "../lib/widgets.js";
import { randomText, showMetricsSecret, showSecret } from "../team/secrets.js";
import { PERMISSIONS } from "./permissions.js";

/** @typedef {import("../lib/http.js").Session} Session */
/** @typedef {import("./permissions.js").Permissions} Permissions */
/** @typedef {{ id: string, secret: string }} Credentials */

/**
 * What the user has chosen. An empty string or list means that the option is not used.
 * @typedef {object} Options
 * @property {string} name
 * @property {Permissions} permissions
 * @property {string[]} buckets
 * @property {string[]} prefixes
 * @property {string} policy
 * @property {string} owner
 * @property {string} expires In the browser's time zone.
 */

const ABOUT_BACKUPS =
  "It can read, list and upload objects, but cannot remove a version or change a setting. Without versioning it cannot overwrite or delete.";

const ABOUT_FULL_ACCESS =
  "This access key has full permissions: it can also create permanent access keys and users, and drain servers.";

/** @param {import("../app.js").Page} page */
export async function createKey({ session, signal, refresh }) {
  // Only an operator's list is complete, so only that can tell that a bucket is missing.
  const existing = isOperator(session) ? await bucketNames(signal) : null;
  const fields = optionFields(session, existing);
  // They stay the same if the form is sent again, so a response that got lost leaves no second ordinary key.
  const proposed = { id: `LODE${randomText(16)}`, secret: randomText(40) };
  const action = async () => {
    const options = fields.read();
    // The server takes an empty text for no policy, and the key would get all of its owner's permissions.
    if (options.permissions === "policy" && !options.policy) throw new Error("The policy is missing.");
    const created = fitsOrdinaryKey(session, options) ? addOrdinaryKey(options, proposed) : addAccount(options);
    const key = await created.catch(fields.blame);
    refresh();
    // This dialog closes first.
    setTimeout(() => showCreated(session, options, key));
  };
  ask({ title: "Create an access key", submit: "Create", action }, fields.shown);
}

/** @param {Session} session @param {string[] | null} existing The names of all buckets, if they are known. */
function optionFields(session, existing) {
  const title = input("", { required: true, maxlength: 100, placeholder: "nightly-backup" });
  const permissions = select(PERMISSIONS, "read-write");
  const buckets = input("", { placeholder: "All buckets" });
  const prefixes = lines([], { placeholder: "All objects" });
  const folders = folderField("Folders", prefixes.control, "One per line, such as reports/2026/.");
  const editor = policyEditor("", "Paste a policy. The access key can do only what both this policy and its owner may do.");
  const owner = input("", { placeholder: "Optional" });
  const expires = input("", { type: "datetime-local" });
  const places = h("div", { class: "columns" }, field("Buckets", buckets, "Separated by commas."), folders.shown);
  const remarks = h("div", { class: "stack" });

  /** @returns {Options} */
  const read = () => {
    const chosen = /** @type {Permissions} */ (permissions.value);
    const bucketList = takesPlaces(chosen) ? buckets.value.split(/[\s,]+/).filter(Boolean) : [];
    const prefixList = takesPrefixes(chosen) ? prefixes.read().map(folders.prefixOf) : [];
    return {
      name: title.value,
      permissions: chosen,
      buckets: bucketList,
      prefixes: prefixList,
      policy: chosen === "policy" ? editor.read().trimEnd() : "",
      owner: owner.value.trim(),
      expires: expires.value,
    };
  };
  const update = () => {
    const options = read();
    places.hidden = !takesPlaces(options.permissions);
    folders.shown.hidden = !takesPrefixes(options.permissions);
    editor.shown.hidden = options.permissions !== "policy";
    const missing = options.buckets.filter((bucket) => existing && !existing.includes(bucket));
    fill(
      remarks,
      options.permissions === "backup" && notice("busy", ABOUT_BACKUPS),
      hasFullAccess(session, options) && notice("warning", ABOUT_FULL_ACCESS),
      missing.length > 0 && notice("busy", "These buckets do not exist yet: ", name(missing.join(", "))),
    );
  };
  update();
  const shown = h(
    "div",
    { class: "stack", oninput: update },
    field("Name", title, "What the access key is for."),
    field("Permissions", permissions, !isOperator(session) && "It never has more permissions than you."),
    places,
    editor.shown,
    h(
      "div",
      { class: "columns" },
      field("Expires", expires, "Leave it empty for never."),
      isOperator(session) && field("Owner", owner, "A user whose permissions limit it. Disabling the user disables it too."),
    ),
  );
  return { shown: [shown, remarks], read, blame: editor.blame };
}

/** Metrics and administration cover all buckets, and a policy names its own. @param {Permissions} permissions */
function takesPlaces(permissions) {
  return permissions !== "metrics" && permissions !== "owner" && permissions !== "policy";
}

/** Settings apply to a whole bucket. @param {Permissions} permissions */
function takesPrefixes(permissions) {
  return takesPlaces(permissions) && permissions !== "settings";
}

/** How the server names these permissions. @param {Permissions} permissions @returns {{ rights: string, level?: string }} */
function rightsAndLevel(permissions) {
  switch (permissions) {
    case "owner":
      return { rights: "read-write", level: "admin" };
    case "settings":
      return { rights: "read-write", level: "buckets" };
    case "metrics":
      return { rights: "metrics" };
    default:
      return { rights: permissions, level: "objects" };
  }
}

/** Only service accounts have an owner, an expiry or a policy, and `lode key create` decides in the same way. @param {Session} session @param {Options} options */
function fitsOrdinaryKey(session, { permissions, owner, expires }) {
  return isOperator(session) && !owner && !expires && permissions !== "policy" && permissions !== "backup";
}

/** @param {Session} session @param {Options} options */
function hasFullAccess(session, options) {
  return options.permissions === "owner" && isOperator(session) && !options.owner;
}

/** @param {Options} options @param {Credentials} credentials */
async function addOrdinaryKey({ name: title, permissions, buckets, prefixes }, credentials) {
  /** @type {[string, string][]} */
  const parameters = [["name", title], ...Object.entries(rightsAndLevel(permissions))];
  for (const bucket of buckets) parameters.push(["bucket", bucket]);
  for (const prefix of prefixes) parameters.push(["prefix", prefix]);
  await call("PUT", `keys/${credentials.id}?${query(parameters)}`, { headers: { "x-lode-secret": credentials.secret } });
  return { ...credentials, warnings: /** @type {string[]} */ ([]) };
}

/** @param {Options} options */
async function addAccount(options) {
  const body = {
    name: options.name,
    targetUser: options.owner,
    expiration: options.expires && new Date(options.expires).toISOString(),
    ...limitsOf(options),
  };
  /** @type {{ credentials: { accessKey: string, secretKey: string }, warnings?: string[] }} */
  const { credentials, warnings = [] } = await admin("PUT", "add-service-account", {}, { body });
  return { id: credentials.accessKey, secret: credentials.secretKey, warnings };
}

/** The field of `add-service-account` that limits the permissions. @param {Options} options */
function limitsOf({ permissions, buckets, prefixes, policy }) {
  switch (permissions) {
    case "owner":
      return {};
    case "policy":
      return { policy };
    case "backup":
      return { backup: { buckets, prefixes } };
    default:
      return { scope: { ...rightsAndLevel(permissions), buckets, prefixes } };
  }
}

/** @param {Session} session @param {Options} options @param {import("../team/secrets.js").NewKey} key */
function showCreated(session, { permissions, buckets, prefixes }, key) {
  if (permissions === "metrics") return showMetricsSecret(key);
  showSecret(session, key, { bucket: buckets[0] ?? "BUCKET", prefix: prefixes[0] ?? "", mayRead: permissions !== "write-only" });
}
