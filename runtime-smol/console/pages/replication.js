// The buckets that are copied to a second site, and how far each copy is behind.

import { admin } from "../lib/admin.js";
import { h, name, objectName, patch } from "../lib/dom.js";
import { counted, duration, size } from "../lib/format.js";
import { ask } from "../lib/forms.js";
import { isOperator, repeat } from "../lib/http.js";
import { badge, button, card, empty, facts, heading, messageOf, notice, withCode } from "../lib/widgets.js";
import { addReplica, editReplica } from "../targets/replica.js";

/**
 * @typedef {object} Replica
 * @property {string} id
 * @property {string} bucket
 * @property {string} url
 * @property {string} prefix
 * @property {string} target_prefix
 * @property {string | null} storage_class
 * @property {string[]} omitted What the copies lack, because the target does not support it.
 * @property {number} dropped
 * @property {boolean} deletes
 * @property {boolean} removes_versions
 * @property {number | null} rate In bytes a second.
 * @property {import("../targets/replica.js").FurtherOptions | null} [options] Only for those who may edit the rule.
 * @property {keyof typeof STATES} state
 * @property {number} backlog
 * @property {number} lag_seconds
 * @property {{ keys: number, bytes: number } | null} scan
 * @property {number} failed
 * @property {{ key: string, error: string }[]} failures The first few.
 * @property {number} held_removals
 * @property {string | null} error
 */

/** How many held deletions the dialog names. */
const MOST_SHOWN = 200;

const STATES = {
  current: () => badge("Up to date", "good"),
  copying: () => badge("Copying", "busy"),
  scanning: () => badge("Comparing", "busy"),
  held: () => badge("Deletions on hold", "warning"),
  failing: () => badge("Failing", "bad"),
  stopped: () => badge("Stopped", "bad"),
};

/** @param {import("../app.js").Page} page */
export async function open({ session, signal, show }) {
  const shown = h("div", { class: "stack targets" });
  const advice = "Lode can keep a copy of a bucket in another Lode, or in any S3 store.";
  const draw = async () => {
    /** @type {{ replicas: Replica[] }} */
    const { replicas } = await admin("GET", "replicas", {}, { signal });
    const cards = replicas.map((replica) => replicaCard(replica, isOperator(session), draw));
    patch(shown, cards.length ? cards : h("div", { class: "card" }, empty("copy", "No replication targets yet", advice)));
  };
  await draw();
  repeat(2000, signal, () => draw().catch((error) => patch(shown, notice("bad", name(messageOf(error) ?? "")))));
  const add =
    isOperator(session) && button("Replicate a bucket", () => addReplica(signal, draw), { icon: "plus", kind: "primary" });
  show("Replication", heading("Replication", add), shown);
}

/** @param {Replica} replica @param {boolean} mayAct @param {() => Promise<void>} changed */
function replicaCard(replica, mayAct, changed) {
  const { id, bucket, url, prefix, rate, state, scan, failed, error, held_removals, options } = replica;
  const tool = { kind: "small", key: id, about: `${bucket} to ${url}` };
  /** @param {string} call @param {Record<string, string>} [more] */
  const act = (call, more) => admin("POST", call, { bucket, target: id, ...more }).then(changed);
  const allow = async () => {
    const { keys, count, unconfirmed } = await heldDeletions(replica);
    const action = () => act("resync-replica", { removals: "true", limit: String(unconfirmed) });
    ask(
      { title: "Replicate these deletions?", submit: "Remove", isDangerous: true, action },
      h("p", {}, "These objects will be deleted or overwritten in ", name(url), ". It may have their last copies."),
      h("ul", {}, ...keys.map((key) => h("li", {}, objectName(key)))),
      count > keys.length && h("p", {}, withCode(`There are ${count - keys.length} more. \`lode replicate verify\` lists all.`)),
    );
  };
  const edit = async () => {
    // A redraw keeps this button and its `replica`, so the rule may have changed since.
    /** @type {{ replicas: Replica[] }} */
    const { replicas } = await admin("GET", "replicas", { bucket });
    const rule = replicas.find((other) => other.id === id);
    if (!rule?.options) throw new Error("This rule has been removed.");
    editReplica(bucket, url, { ...rule, options: rule.options }, changed);
  };
  const retry = () => act("retry-replica-failures");
  const drop = () =>
    ask(
      {
        title: "Drop all failures?",
        submit: "Drop",
        isDangerous: true,
        action: () => act("drop-replica-failures", { all: "true" }),
      },
      h("p", {}, "Lode stops reporting and retrying these objects. The target will lack what could not be copied."),
    );
  const remove = () => {
    const action = () => admin("DELETE", "remove-replica", { bucket, target: id }).then(changed);
    ask(
      { title: ["Stop replicating ", name(bucket), "?"], submit: "Stop replicating", isDangerous: true, action },
      h("p", {}, "The copies in ", name(url), " stay there, but get no more changes."),
    );
  };
  const held = `Lode is holding back ${counted(held_removals, "deletion")}, because the target may have the only copies.`;
  const remedies = mayAct && h("p", { class: "actions" }, button("Retry", retry, tool), button("Drop failures", drop, tool));
  const failures = replica.failures.map(({ key, error }) => h("p", {}, objectName(key), ": ", name(error)));
  return card(
    bucket,
    {
      about: ["to ", name(url)],
      actions: [
        STATES[state](),
        options && button("Edit", edit, tool),
        mayAct && state !== "stopped" && button("Resync", () => act("resync-replica"), tool),
        mayAct && button("Stop replicating", remove, { ...tool, icon: "trash", kind: "bare" }),
      ],
    },
    facts([
      ["Behind by", duration(replica.lag_seconds * 1000)],
      ["Backlog", counted(replica.backlog, "change")],
      ["Compared so far", scan && `${counted(scan.keys, "object")}, ${size(scan.bytes)}`],
      ["Prefix", prefix ? objectName(prefix) : null],
      ["Folder at the target", replica.target_prefix ? objectName(replica.target_prefix) : null],
      ["Storage class", replica.storage_class],
      ["Missing in the copies", replica.omitted.join(", ") || null],
      ["Dropped", replica.dropped ? counted(replica.dropped, "failure") : null],
      ["Deletes on the target", replica.removes_versions ? "Objects and versions" : replica.deletes ? "Objects only" : "Nothing"],
      ["Rate limit", rate ? `${size(rate)}/s` : null],
      ["Last error", error && withCode(error)],
    ]),
    failed > 0 && notice("bad", h("strong", {}, `${counted(failed, "object")} could not be copied.`), failures, remedies),
    held_removals > 0 &&
      notice("warning", h("p", { class: "actions" }, held, mayAct && button("Replicate deletions", allow, tool))),
  );
}

/** Compares both sides, and returns the first objects that the target would lose. @param {Replica} replica */
async function heldDeletions({ id, bucket }) {
  const found = { keys: /** @type {string[]} */ ([]), count: 0, unconfirmed: 0 };
  /** @type {string | undefined} */
  let after;
  do {
    /** @type {{ differences: { key: string }[], removals: number, unconfirmed: number, next: string | null }} */
    const page = await admin("POST", "verify-replica", { bucket, target: id, removals: "true", after });
    found.keys.push(...page.differences.slice(0, MOST_SHOWN - found.keys.length).map(({ key }) => key));
    found.count += page.removals;
    found.unconfirmed += page.unconfirmed;
    after = page.next ?? undefined;
  } while (after);
  return found;
}
