// The dialogs that add and edit a replication rule.

import { admin } from "../lib/admin.js";
import { h, name } from "../lib/dom.js";
import { ask, checkbox, count, dialog, field, folderField, input, select } from "../lib/forms.js";
import { Failure } from "../lib/http.js";
import { bucketNames } from "../lib/s3.js";
import { button, notice, toast, withCode } from "../lib/widgets.js";

/** @typedef {{ url: string, replaced: boolean, warnings: string[], advice: string | null }} Added */
/** @typedef {Record<string, string | number | boolean | null>} Settings Fields of the call `add-replica`. Null resets one. */

/**
 * @typedef {object} FurtherOptions
 * @property {string | null} region
 * @property {string | null} addressing
 * @property {boolean} has_ca
 * @property {boolean} allows_unencrypted
 * @property {boolean} allows_unlocked
 */

/**
 * @typedef {object} Rule
 * @property {string} prefix
 * @property {string} target_prefix
 * @property {string | null} storage_class
 * @property {boolean} deletes
 * @property {boolean} removes_versions
 * @property {number | null} rate In bytes a second.
 * @property {FurtherOptions} options
 */

const MIB = 1024 ** 2;

const DELETIONS = { objects: "Objects only", nothing: "Nothing", versions: "Objects and versions" };

/** @type {Rule} */
const NEW_RULE = {
  prefix: "",
  target_prefix: "",
  storage_class: null,
  deletes: true,
  removes_versions: false,
  rate: null,
  options: { region: null, addressing: null, has_ca: false, allows_unencrypted: false, allows_unlocked: false },
};

/** @param {AbortSignal} signal @param {() => unknown} done */
export async function addReplica(signal, done) {
  const names = await bucketNames(signal);
  if (!names.length) throw new Error("There is no bucket to replicate. Create one first.");
  const bucket = h("select", {}, ...names.map((known) => h("option", {}, known)));
  const url = input("", { required: true, type: "url", placeholder: "https://s3.example.org/photos" });
  const key = keyFields({ required: true });
  const options = optionFields(NEW_RULE);
  const action = () => save(bucket.value, { url: url.value, ...key.read(), ...options.readChanges() }, done);
  ask(
    { title: "Replicate a bucket", submit: "Replicate", action },
    field("Bucket", bucket),
    field("Target URL", url, "The other store's S3 address as the server reaches it, and a bucket. A missing bucket is created."),
    key.shown,
    options.shown,
  );
}

/** @param {string} bucket @param {string} url @param {Rule} rule @param {() => unknown} done */
export function editReplica(bucket, url, rule, done) {
  const key = keyFields({ placeholder: "Unchanged" });
  const options = optionFields(rule);
  const action = () => save(bucket, { url, ...key.read(), ...options.readChanges() }, done);
  ask(
    { title: "Edit the replication rule", submit: "Save", action },
    h("p", {}, name(bucket), " is replicated to ", name(url), "."),
    key.shown,
    options.shown,
  );
}

/** Stores the rule. If that would widen it, asks first. @param {string} bucket @param {Settings} body @param {() => unknown} done */
async function save(bucket, body, done) {
  // Each timeout lets the present dialog close before the next one opens.
  const send = async (/** @type {Record<string, string>} */ parameters) => {
    /** @type {Added} */
    const added = await admin("PUT", "add-replica", { bucket, ...parameters }, { body });
    done();
    setTimeout(() => showResult(bucket, added));
  };
  try {
    await send({});
  } catch (error) {
    if (!(error instanceof Failure) || error.code !== "RuleWidened") throw error;
    const effect = notice("warning", name(error.message));
    const action = () => send({ widen: "true" });
    setTimeout(() => ask({ title: "Widen the rule?", submit: "Widen", isDangerous: true, action }, effect));
  }
}

/** @param {import("../lib/dom.js").Attributes} attributes */
function keyFields(attributes) {
  const accessKey = input("", attributes);
  const secretKey = input("", { type: "password", autocomplete: "new-password", ...attributes });
  const shown = h("div", { class: "columns" }, field("Target's access key", accessKey), field("Target's secret key", secretKey));
  /** @returns {Settings} */
  const read = () => {
    if (!accessKey.value && !secretKey.value) return {};
    if (!accessKey.value || !secretKey.value) throw new Error("Enter both the access key and its secret key.");
    return { access_key: accessKey.value.trim(), secret_key: secretKey.value };
  };
  return { shown, read };
}

/** The fields for a rule's options, filled in from this rule. @param {Rule} rule */
function optionFields(rule) {
  const risk = notice("warning", "A stolen access key for this store can then destroy data at both sites.");
  risk.hidden = !rule.removes_versions;
  const chosen = rule.removes_versions ? "versions" : rule.deletes ? "objects" : "nothing";
  const deletions = select(DELETIONS, chosen, { onchange: () => (risk.hidden = deletions.value !== "versions") });
  const more = moreOptions(rule);
  const initial = more.read();
  // Only what the user has changed is sent, because the server keeps the other options of an existing rule.
  /** @returns {Settings} */
  const readChanges = () => {
    const changes = Object.fromEntries(Object.entries(more.read()).filter(([option, value]) => value !== initial[option]));
    if (deletions.value === chosen) return changes;
    return { ...changes, deletes: deletions.value !== "nothing", removes_versions: deletions.value === "versions" };
  };
  const hint = "Which deletions in this bucket are replicated.";
  return { shown: [field("Deletes on the target", deletions, hint), risk, more.shown], readChanges };
}

/** The options that most rules do not need. @param {Rule} rule */
function moreOptions({ options, ...rule }) {
  const prefix = input(rule.prefix, { placeholder: "All objects" });
  const source = folderField("Only this folder", prefix);
  const folder = input(rule.target_prefix, { placeholder: "None" });
  const region = input(options.region ?? "", { placeholder: "Detected" });
  const storageClass = input(rule.storage_class ?? "", { placeholder: "The target's default" });
  const rate = count(rule.rate ? String(rule.rate / MIB) : "", { placeholder: "No limit", min: 1 / MIB, step: "any" });
  const styles = { auto: "Detected", path: "Path style", virtual: "Virtual-hosted style" };
  const addressing = select(styles, options.addressing ?? "auto");
  const placeholder = options.has_ca ? "Unchanged" : "Those of the server's machine";
  const certificates = h("textarea", { rows: 2, spellcheck: "false", placeholder });
  const dropsCertificates = checkbox("Remove the rule's CA certificates", false);
  const unencrypted = checkbox("Copy encrypted objects even if the target does not encrypt them", options.allows_unencrypted);
  const unlocked = checkbox("Copy locked objects even if the target has no Object Lock", options.allows_unlocked);
  const fields = h(
    "div",
    { class: "stack" },
    h(
      "div",
      { class: "columns" },
      source.shown,
      field("Folder at the target", folder),
      field("Region", region),
      field("Addressing", addressing),
      field("Storage class", storageClass),
      field("Rate limit (MiB/s)", rate),
    ),
    field("CA certificates to trust", certificates),
    options.has_ca && dropsCertificates.shown,
    unencrypted.shown,
    unlocked.shown,
  );
  /** @returns {Settings} */
  const read = () => ({
    prefix: source.prefixOf(prefix.value) || null,
    target_prefix: folder.value || null,
    region: region.value.trim() || null,
    addressing: addressing.value,
    storage_class: storageClass.value.trim() || null,
    rate: rate.value ? Math.round(rate.valueAsNumber * MIB) : null,
    ca: certificates.value.trim() || (dropsCertificates.control.checked ? null : ""),
    allows_unencrypted: unencrypted.control.checked,
    allows_unlocked: unlocked.control.checked,
  });
  return { shown: h("details", {}, h("summary", {}, "More options"), fields), read };
}

/** Warnings and advice get a dialog, because they are too long and too important for a toast. @param {string} bucket @param {Added} added */
function showResult(bucket, { url, replaced, warnings, advice }) {
  const message = replaced
    ? ["The rule for ", name(url), " is saved. It keeps the options that you did not change."]
    : [name(bucket), " is now replicated to ", name(url), "."];
  if (!warnings.length && !advice) return toast(message);
  const { show, close } = dialog("Check the target");
  const notices = warnings.map((warning) => notice("warning", withCode(warning)));
  show(
    h("div", { class: "stack" }, h("p", {}, message), notices, advice && h("p", {}, withCode(advice))),
    h("footer", {}, button("Done", close, { kind: "primary" })),
  );
}
