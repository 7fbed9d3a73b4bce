// The buckets that are copied to a second site, and how far each copy is behind.

import { admin } from "../lib/admin.js";
import { h, name, objectName, patch } from "../lib/dom.js";
import { counted, duration, size } from "../lib/format.js";
import { ask } from "../lib/forms.js";
import { isOperator, repeat } from "../lib/http.js";
import { badge, button, card, empty, facts, heading, messageOf, notice, withCode } from "../lib/widgets.js";

/**
 * @typedef {object} Replica
 * @property {string} id
 * @property {string} bucket
 * @property {string} url
 * @property {string} prefix
 * @property {boolean} deletes
 * @property {boolean} removes_versions
 * @property {number | null} rate In bytes a second.
 * @property {keyof typeof STATES} state
 * @property {number} backlog
 * @property {number} lag_seconds
 * @property {{ keys: number, bytes: number } | null} scan
 * @property {number} failed
 * @property {{ key: string, error: string }[]} failures The first few.
 * @property {number} held_removals
 * @property {string | null} error
 */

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
  const advice = "Lode can keep a copy of a bucket in another Lode, or in any S3 store. Begin with `lode replicate add`.";
  const draw = async () => {
    /** @type {{ replicas: Replica[] }} */
    const { replicas } = await admin("GET", "replicas", {}, { signal });
    const cards = replicas.map((replica) => replicaCard(replica, isOperator(session), draw));
    patch(
      shown,
      cards.length ? cards : h("div", { class: "card" }, empty("copy", "No replication targets yet", withCode(advice))),
    );
  };
  await draw();
  repeat(2000, signal, () => draw().catch((error) => patch(shown, notice("bad", name(messageOf(error) ?? "")))));
  show("Replication", heading("Replication"), shown);
}

/** @param {Replica} replica @param {boolean} mayAct @param {() => Promise<void>} changed */
function replicaCard(replica, mayAct, changed) {
  const { id, bucket, url, prefix, rate, state, scan, failed, error, held_removals } = replica;
  const tool = { kind: "small", key: id, about: `${bucket} to ${url}` };
  /** @param {"true"} [removals] */
  const resync = (removals) => admin("POST", "resync-replica", { bucket, target: id, removals }).then(changed);
  const allow = () =>
    ask(
      { title: "Replicate these deletions?", submit: "Remove", isDangerous: true, action: () => resync("true") },
      h(
        "p",
        {},
        "Objects that no longer exist in ",
        name(bucket),
        " will be deleted from ",
        name(url),
        ". These may be their last copies.",
      ),
    );
  const held = `Lode is holding back ${counted(held_removals, "deletion")}, because more than 10% of the target's objects no longer exist in this bucket.`;
  const failures = replica.failures.map(({ key, error }) => h("p", {}, objectName(key), ": ", name(error)));
  return card(
    bucket,
    {
      about: ["to ", name(url)],
      actions: [STATES[state](), mayAct && state !== "stopped" && button("Resync", () => resync(), tool)],
    },
    facts([
      ["Behind by", duration(replica.lag_seconds * 1000)],
      ["Backlog", counted(replica.backlog, "change")],
      ["Compared so far", scan && `${counted(scan.keys, "object")}, ${size(scan.bytes)}`],
      ["Prefix", prefix ? objectName(prefix) : null],
      ["Deletes on the target", replica.removes_versions ? "Objects and versions" : replica.deletes ? "Objects only" : "Nothing"],
      ["Rate limit", rate ? `${size(rate)}/s` : null],
      ["Last error", error && withCode(error)],
    ]),
    failed > 0 && notice("bad", h("strong", {}, `${counted(failed, "object")} could not be copied.`), failures),
    held_removals > 0 &&
      notice("warning", h("p", { class: "actions" }, held, mayAct && button("Replicate deletions", allow, tool))),
  );
}
