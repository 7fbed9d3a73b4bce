// An undo in a dialog: the plan, the question, and the progress.

import { admin } from "../lib/admin.js";
import { h, name, objectName } from "../lib/dom.js";
import { counted, exactly, iso, number, sentence, size } from "../lib/format.js";
import { checkbox, dialog, field, form, input } from "../lib/forms.js";
import { badge, button, notice, withCode } from "../lib/widgets.js";
import { countIn, nothingToDo, offer } from "../objects/job.js";

/** @typedef {{ key: string, action: keyof typeof ACTIONS, size: number | null, public: boolean }} Step */
/** @typedef {{ plan: string, cursor: string | null, keys: Step[], notes?: string[], bucket?: { revives: boolean } }} Sheet */
/** @typedef {{ bucket: string, prefix?: string, key?: string, by?: string, into?: string, "all-versions"?: string }} Selection */

/** Those with a reason leave the key as it is. */
const ACTIONS = /** @type {const} */ ({
  restore: { title: "Restore", tone: "good", about: "to the content at that time", why: "" },
  delete: { title: "Delete", tone: "bad", about: "that did not exist then", why: "" },
  amend: { title: "Update", tone: "busy", about: "whose older versions, tags or ACLs will be restored", why: "" },
  overtaken: { title: "Skip", tone: "warning", about: "that others have changed since", why: "Somebody has changed it since." },
  blocked: {
    title: "Skip",
    tone: "warning",
    about: "blocked by Object Lock or a conflicting version",
    why: "Object Lock or a conflicting version prevents the restore.",
  },
  purged: { title: "Skip", tone: "warning", about: "whose old content was purged", why: "Its old content was purged." },
  present: { title: "Skip", tone: "good", about: "already restored", why: "" },
  denied: { title: "Skip", tone: "warning", about: "that you may not read", why: "You have no permission to read it." },
  unreadable: { title: "Skip", tone: "bad", about: "that cannot be read now", why: "Its data cannot be read now." },
});

/** How many keys the plan names for each action. It counts all. */
const NAMED = 100;

/** @param {(cursor: string | undefined) => Promise<Sheet>} read */
async function* stepsOf(read) {
  for (let sheet = await read(undefined); ; sheet = await read(sheet.cursor)) {
    yield sheet.keys;
    if (!sheet.cursor) return;
  }
}

/** Asks for the destination first. @param {Selection} selection @param {number} to @param {() => void} done */
export function undoInto(selection, to, done) {
  const shown = dialog("Restore into a new bucket");
  const into = input("", { required: true });
  const versions = checkbox("Also restore old versions", false);
  const action = async () => {
    shown.close();
    await undo({ ...selection, into: into.value.trim(), "all-versions": String(versions.control.checked) }, to, done);
  };
  const hint = "It is created if it does not exist. Otherwise it must be empty and private.";
  const options = { submit: "Show the plan", action, beside: button("Cancel", shown.close) };
  shown.show(form(options, field("Destination bucket", into, hint), versions.shown));
}

/** @param {Selection} selection @param {number} to @param {() => void} done It is also called if only some are restored. */
export async function undo(selection, to, done) {
  const { bucket, prefix, key, by, into } = selection;
  const call = into === undefined ? "undo" : "undo-into";
  const shown = dialog(["Restore ", objectName(key || prefix || `all of ${bucket}`), "?"]);
  const asked = { ...selection, to: iso(to) };
  const groups = Object.entries(ACTIONS).map(([action, told]) => ({ action, ...told, count: 0, bytes: 0, named: h("ul") }));
  let [first, exposed] = [/** @type {Sheet | undefined} */ (undefined), 0];
  /** @type {Set<string>} */
  const notes = new Set();
  const plan = stepsOf(async (cursor) => {
    /** @type {Sheet} */
    const sheet = await admin("GET", call, { ...asked, cursor }, { signal: shown.signal });
    first ??= sheet;
    sheet.notes?.forEach((note) => notes.add(note));
    return sheet;
  });
  let left = await countIn(shown, plan, (step) => {
    exposed += Number(step.public);
    for (const group of groups.filter(({ action }) => action === step.action)) {
      group.bytes += step.size ?? 0;
      if (++group.count <= NAMED)
        group.named.append(h("li", {}, objectName(step.key), " ", step.public && badge("Public", "warning")));
    }
  });
  if (left === null) return;
  const revives = first?.bucket?.revives;
  if (!left && !revives) return nothingToDo(shown, ["The history has nothing to undo here.", ...notes].join(" "));
  const work = async (/** @type {import("../objects/job.js").Job} */ job) => {
    job.total = left ?? 0;
    const applied = stepsOf((cursor) => {
      job.signal.throwIfAborted();
      return job.send(() => admin("POST", call, { ...asked, cursor, plan: first?.plan }));
    });
    for await (const steps of applied) {
      for (const { key, action } of steps) {
        if (ACTIONS[action].why) job.fail(key, ACTIONS[action].why);
        else job.done++;
      }
      left = job.total - job.done;
    }
    if (into) return `Restored ${counted(job.done, "object")} into ${into}.`;
    return `${revives ? `The bucket ${bucket} was restored. ` : ""}The changes to ${counted(job.done, "object")} were undone.`;
  };
  const parts = groups.map(({ title, tone, about, count, bytes, named }) => {
    const told = ` ${counted(count, "object")}${bytes ? ` (${size(bytes)})` : ""} ${about}`;
    const keys = h("div", { class: "choices", tabindex: 0 }, named, count > NAMED && `and ${number(count - NAMED)} more`);
    return count > 0 && h("details", { open: count <= 5 }, h("summary", {}, badge(title, tone), told), keys);
  });
  const summary = into
    ? ["This fills ", h("strong", {}, name(into)), " with the objects as they were on "]
    : ["This undoes the changes made by ", by ? h("strong", {}, name(by)) : "anybody", " since "];
  const hint = into
    ? `The bucket ${bucket} does not change. The copies do not keep their ACLs and locks.`
    : "Objects that this restore overwrites or deletes are kept, so you can undo it too.";
  offer(
    shown,
    { submit: "Restore", verb: "restored", work, done },
    h("p", {}, summary, h("strong", {}, exactly(to)), "."),
    parts,
    exposed > 0 && notice("warning", `${counted(exposed, "object becomes", "objects become")} public through an ACL.`),
    [...notes].map((note) => notice("warning", withCode(sentence(note)))),
    h("p", { class: "hint" }, hint),
  );
}
