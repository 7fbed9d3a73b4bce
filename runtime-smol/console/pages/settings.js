// The settings of a bucket: size and quota, versioning, lock, encryption and website; and its deletion.

import { besideObjects } from "../buckets/contents.js";
import { showTab } from "../buckets/frame.js";
import { websiteCard } from "../buckets/website.js";
import { readWindows, shortening, windowCard } from "../history/windows.js";
import { backupNotices, readBackupWarnings } from "../keys/warnings.js";
import { admin } from "../lib/admin.js";
import { h } from "../lib/dom.js";
import { counted, size } from "../lib/format.js";
import { ask, count, field, form, select, sizeField } from "../lib/forms.js";
import { call, isOperator } from "../lib/http.js";
import { group, leaf, rights, s3, setting, target, text, unless } from "../lib/s3.js";
import { badge, button, card, gauge, notice, toast } from "../lib/widgets.js";
import { deleteBucket } from "../objects/delete.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {{ encrypts_all: boolean }} StoreEncryption */

/** @param {Page} page */
export async function open(page) {
  const { bucket, signal, session } = page;
  /** @param {string} which @returns {[string, string]} */
  const change = (which) => ["PUT", target(bucket, "", { [which]: "" })];
  const questions = { versioning: change("versioning"), lock: change("object-lock"), encryption: change("encryption") };
  const [versions, locks, encrypted, ofStore, may, held, website, undo, warnings] = await Promise.all([
    setting(bucket, "versioning", signal),
    setting(bucket, "object-lock", signal),
    unless(setting(bucket, "encryption", signal), 501),
    /** @type {Promise<StoreEncryption>} */ (admin("GET", "encryption", {}, { signal })),
    rights({ ...questions, delete: ["DELETE", target(bucket)] }, signal),
    isOperator(session) && usage(page),
    websiteCard(page, (body) => save(page, "website", body)),
    readWindows(page),
    readBackupWarnings(page),
  ]);
  const window = undo?.windows.find(({ deleted }) => !deleted);
  const status = text(versions, "Status");
  const remove = button("Delete the bucket", () => deleteBucket(bucket), { icon: "trash", kind: "danger" });
  await showTab(
    page,
    "settings",
    window && shortening(page, window),
    backupNotices(warnings),
    h(
      "div",
      { class: "columns cards" },
      held,
      versioning(page, status, may.versioning, Boolean(locks)),
      lock(page, locks, may.lock, status),
      ofStore.encrypts_all ? encryptionOfStore() : encryption(page, encrypted, may.encryption),
    ),
    undo && windowCard(page, window),
    website,
    may.delete &&
      bucket !== "objects" &&
      card("Delete this bucket", { about: "This also deletes all its objects and their versions.", actions: remove }),
  );
}

/** Stores a setting, or removes it. @param {Page} page @param {string} which @param {string} body */
async function save({ bucket, refresh }, which, body) {
  await s3(body ? "PUT" : "DELETE", target(bucket, "", { [which]: "" }), { body });
  toast("The setting is saved.");
  refresh();
}

/** @param {Page} page */
async function usage({ bucket, signal, refresh }) {
  /** @type {{ buckets: import("./buckets.js").Size[] }} */
  const { buckets } = await call("GET", "buckets?sizes", { signal });
  const held = buckets.find(({ name }) => name === bucket);
  const quota = sizeField("Quota", held?.quota, "Uploads that would exceed the quota are refused. Leave it empty for no limit.");
  const action = async () => {
    if (quota.read() === "0") throw new Error("A quota of 0 would refuse every upload. For no limit, leave the field empty.");
    if (Number(quota.read()) > 1024 ** 6) throw new Error("This is more than 1,024 PiB. For no limit, leave the field empty.");
    await call("PUT", `buckets/${bucket}?quota=${quota.read() ?? "none"}`);
    toast("The quota is saved.");
    refresh();
  };
  const about = held
    ? `${size(held.bytes)} in ${held.estimated ? "about " : ""}${[counted(held.objects, "object"), ...besideObjects(held)].join(", ")}.`
    : "The objects are being counted.";
  return card(
    "Size",
    { about },
    held?.quota !== undefined && gauge(held.bytes / held.quota, "Quota used"),
    form({ submit: "Save the quota", action }, quota.shown),
  );
}

/** @param {Page} page @param {string} status @param {boolean} mayChange @param {boolean} hasLocks */
function versioning(page, status, mayChange, hasLocks) {
  const isOn = status === "Enabled";
  const toggle = () => save(page, "versioning", group("VersioningConfiguration", leaf("Status", isOn ? "Suspended" : "Enabled")));
  const told = isOn
    ? "Overwriting and deleting keep the old version, so both can be undone. A lifecycle rule can remove old versions."
    : `Without an undo window, overwriting and deleting are final.${status ? " Existing old versions are kept." : ""}`;
  return card(
    "Versioning",
    { actions: isOn ? badge("On", "good") : badge(status || "Off") },
    h("p", {}, told),
    hasLocks && h("p", { class: "hint" }, "It stays on, because the bucket has Object Lock."),
    mayChange && !hasLocks && h("footer", {}, button(isOn ? "Suspend versioning" : "Turn versioning on", toggle)),
  );
}

/** @param {Page} page @param {Element | null} stored @param {boolean} mayChange @param {string} versions */
function lock(page, stored, mayChange, versions) {
  const store = (/** @type {string} */ rule) =>
    save(page, "object-lock", group("ObjectLockConfiguration", leaf("ObjectLockEnabled", "Enabled"), rule));
  if (!stored) {
    const enable = () =>
      ask(
        { title: "Turn Object Lock on?", submit: "Turn on", action: () => store("") },
        h("p", {}, "Neither Object Lock nor versioning can be turned off again."),
      );
    return card(
      "Object Lock",
      { actions: badge("Off") },
      h("p", {}, "A locked version cannot be removed until its retention period expires, not even with a stolen access key."),
      versions !== "Enabled" && h("p", { class: "hint" }, "Turn versioning on first."),
      versions === "Enabled" && mayChange && h("footer", {}, button("Turn Object Lock on", enable)),
    );
  }
  const modes = {
    "": "None",
    GOVERNANCE: "Governance: can be bypassed with permission",
    COMPLIANCE: "Compliance: nobody can bypass it",
  };
  const mode = select(modes, text(stored, "Mode"), { onchange: () => adjust() });
  const [length, unit] = [
    count(text(stored, "Days") || text(stored, "Years"), { required: true }),
    select({ Days: "Days", Years: "Years" }, text(stored, "Years") && "Years"),
  ];
  const adjust = () => (length.disabled = unit.disabled = !mode.value);
  adjust();
  const action = async () => {
    const rule = mode.value && group("Rule", group("DefaultRetention", leaf("Mode", mode.value), leaf(unit.value, length.value)));
    if (mode.value !== "COMPLIANCE") return store(rule);
    const warning = `Nobody can remove a new object for ${length.value} ${unit.value.toLowerCase()}, not even with the root key.`;
    ask(
      { title: "Lock all new objects?", submit: "Lock", isDangerous: true, action: () => store(rule) },
      notice("warning", warning),
    );
  };
  const fields = [
    field("Default retention mode", mode),
    h("div", { class: "columns" }, field("Retention period", length), field("Unit", unit)),
  ];
  return card(
    "Object Lock",
    { actions: badge("On", "good") },
    form({ submit: "Save the retention", action, isLocked: !mayChange }, fields),
  );
}

function encryptionOfStore() {
  return card(
    "Encryption",
    { actions: badge("On", "good") },
    h("p", {}, "This store encrypts all new objects with the server's encryption key."),
    h("p", { class: "hint" }, "An administrator can change that with ", h("code", {}, "lode encryption"), "."),
  );
}

/** @param {Page} page @param {Element | null} stored @param {boolean} mayChange */
function encryption(page, stored, mayChange) {
  const isOn = Boolean(text(stored, "SSEAlgorithm"));
  const canChange = isOn || page.session.can_encrypt;
  // The same document may keep clients from using keys of their own.
  const blocked = stored?.getElementsByTagName("BlockedEncryptionTypes")[0]?.outerHTML ?? "";
  const byDefault = isOn ? "" : group("ApplyServerSideEncryptionByDefault", leaf("SSEAlgorithm", "AES256"));
  const toggle = () => save(page, "encryption", group("ServerSideEncryptionConfiguration", group("Rule", byDefault, blocked)));
  return card(
    "Encryption",
    { actions: isOn ? badge("On", "good") : badge("Off") },
    h(
      "p",
      {},
      isOn
        ? "New objects are encrypted with the server's encryption key."
        : "New objects are encrypted only if their client asks for it.",
    ),
    h(
      "p",
      { class: "hint" },
      canChange
        ? "Existing objects are not changed."
        : ["To turn it on, start the server with ", h("code", {}, "--encryption-key"), "."],
    ),
    canChange && mayChange && h("footer", {}, button(isOn ? "Turn encryption off" : "Turn encryption on", toggle)),
  );
}
