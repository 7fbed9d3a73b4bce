// The targets of events, and how far each is behind.

import { admin } from "../lib/admin.js";
import { h, name, patch } from "../lib/dom.js";
import { counted, exactly, moment, sentence } from "../lib/format.js";
import { ask } from "../lib/forms.js";
import { isOperator, repeat } from "../lib/http.js";
import { badge, button, card, empty, facts, heading, messageOf, notice, table, toast, withCode } from "../lib/widgets.js";
import { addWebhook } from "../targets/webhook.js";

/**
 * @typedef {object} Target
 * @property {string} id
 * @property {string} arn
 * @property {string | null} address
 * @property {"stored" | "variables" | "missing"} source
 * @property {number} backlog
 * @property {number} held
 * @property {string | null} oldest
 * @property {string | null} error
 * @property {{ since: string, until: string } | null} gap
 * @property {boolean} resending
 */

/** @typedef {{ bucket: string, key: string, event: string, error: string | null }} Failure */

const SHOWN_FAILURES = 20;

/** @param {import("../app.js").Page} page */
export async function open({ session, signal, show }) {
  const shown = h("div", { class: "stack targets" });
  const advice = "Add a webhook, then choose its events in a bucket's Events tab. For an AMQP exchange, run `lode target add`.";
  const mayAct = isOperator(session);
  const draw = async () => {
    /** @type {{ targets: Target[] }} */
    const { targets } = await admin("GET", "targets", {}, { signal });
    const held = await Promise.all(targets.map((target) => mayAct && target.held > 0 && heldEvents(target, signal, draw)));
    const cards = targets.map((target, index) => targetCard(target, held[index], mayAct, draw));
    patch(shown, cards.length ? cards : h("div", { class: "card" }, empty("bell", "No targets yet", withCode(advice))));
  };
  await draw();
  repeat(2000, signal, () => draw().catch((error) => patch(shown, notice("bad", name(messageOf(error) ?? "")))));
  const add = mayAct && button("Add a webhook", () => addWebhook(draw), { icon: "plus", kind: "primary" });
  show("Events", heading("Events", add), shown);
}

/** The oldest events that a target has refused. @param {Target} target @param {AbortSignal} signal @param {() => Promise<void>} changed */
async function heldEvents({ id, held }, signal, changed) {
  /** @type {{ failures: Failure[] }} */
  const { failures } = await admin("GET", "target-failures", { name: id, limit: String(SHOWN_FAILURES) }, { signal });
  const retry = () => admin("POST", "retry-target-failures", { name: id }).then(() => toast("Retrying the refused events."));
  const drop = (/** @type {Record<string, string>} */ which) => {
    const action = () => admin("POST", "drop-target-failures", { name: id, ...which }).then(changed);
    const title = which.key
      ? ["Drop the refused event of ", name(which.key), "?"]
      : `Drop all refused events, of ${counted(held, "event")} held back?`;
    const effect = "The target never gets a dropped event. Later events of the same object are still sent.";
    ask({ title, submit: "Drop", action, isDangerous: true }, h("p", {}, effect));
  };
  const rows = failures.map(({ bucket, key, event, error }) => {
    const path = `${bucket}/${key}`;
    const options = { kind: "small", key: `${id} ${path}`, about: `the event of ${path}` };
    const dropButton = error && button("Drop", () => drop({ key: path }), options);
    return [name(path), event, error ? name(sentence(error)) : "Waits for an earlier event.", dropButton];
  });
  const tool = { kind: "small", key: id, about: `refused events of ${id}` };
  return h(
    "div",
    { class: "stack" },
    h(
      "p",
      { class: "actions" },
      `${counted(held, "event")} held back${held > SHOWN_FAILURES ? `; these are the oldest ${SHOWN_FAILURES}` : ""}.`,
      button("Retry all", retry, tool),
      button("Drop all", () => drop({ all: "true" }), tool),
    ),
    table([["Object"], ["Event", "wide"], ["Last error", "wide"], ["", "tools"]], rows),
  );
}

/** @param {Target} target @param {import("../lib/dom.js").Content} held @param {boolean} mayAct @param {() => Promise<void>} changed */
function targetCard(target, held, mayAct, changed) {
  const { id, arn, address, source, backlog, oldest, error, gap, resending } = target;
  const test = () => admin("POST", "test-target", { name: id }).then(() => toast([name(id), " accepted the test event."]));
  const clear = () => admin("POST", "clear-target-gap", { name: id }).then(changed);
  const isMissing = source === "missing";
  const tool = { kind: "small", key: id };
  // A target from the server's environment variables can only be removed there.
  const mayRemove = mayAct && source !== "variables";
  const state =
    error || isMissing
      ? badge("Failing", "bad")
      : backlog
        ? badge("Sending", "busy")
        : gap
          ? badge("Event gap", "warning")
          : badge("Up to date", "good");
  const missed = gap && [
    h("strong", {}, "This target may have missed events during ", exactly(Date.parse(gap.since), Date.parse(gap.until)), "."),
    h(
      "p",
      { class: "actions" },
      `Events for objects written in that period ${resending ? "are being" : "were"} sent again. Deletion events may be missing.`,
      mayAct && !resending && button("Dismiss", clear, { ...tool, about: `the event gap of ${id}` }),
    ),
  ];
  return card(
    id,
    {
      about: address && name(address),
      actions: [
        state,
        mayAct && !isMissing && button("Send a test event", test, { ...tool, about: `to ${id}` }),
        mayRemove && button("Remove", () => askToRemove(target, changed), { icon: "trash", kind: "bare", key: id, about: id }),
      ],
    },
    facts([
      ["Backlog", [counted(backlog, "event"), oldest && [", since ", moment(oldest)]]],
      ["Last error", error && name(sentence(error))],
      ["ARN", h("span", { class: "mono" }, arn)],
    ]),
    isMissing &&
      notice("bad", "This target is not configured on this server. Add it again, or remove the notification rules that use it."),
    missed && notice("warning", missed),
    held,
  );
}

/** @param {Target} target @param {() => Promise<void>} changed */
function askToRemove({ id, backlog }, changed) {
  const action = () => admin("DELETE", "remove-target", { name: id }).then(changed);
  ask(
    { title: ["Remove the target ", name(id), "?"], submit: "Remove", isDangerous: true, action },
    h("p", {}, `This drops ${counted(backlog, "waiting event")}. If a bucket has a rule for the target, delete that rule first.`),
  );
}
