// The named policies, and one policy in the editor.

import { admin, may, refuseExisting } from "../lib/admin.js";
import { h, name, plainName } from "../lib/dom.js";
import { policyEditor } from "../lib/editor.js";
import { field, form, input } from "../lib/forms.js";
import { badge, button, card, heading, toast } from "../lib/widgets.js";
import { askToDelete, headingBelow, linkTo, listing } from "../team/parts.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {import("../lib/admin.js").Policy} Policy */
/** @typedef {{ Policy: Policy, CreateDate?: string }} Stored */

const BUILT_IN = ["consoleAdmin", "diagnostics", "readonly", "readwrite", "writeonly"];

const WHOLE = ["arn:aws:s3:::BUCKET", "arn:aws:s3:::BUCKET/*"];

const EXAMPLES = {
  "Read a bucket": { Effect: "Allow", Action: ["s3:GetObject", "s3:ListBucket"], Resource: WHOLE },
  "Everything in a bucket": { Effect: "Allow", Action: ["s3:*"], Resource: WHOLE },
  "Keep old versions": { Effect: "Deny", Action: ["s3:DeleteObjectVersion"], Resource: ["arn:aws:s3:::*"] },
};

/** @param {Page} page */
export async function open(page) {
  const { session, signal, parameters } = page;
  const chosen = parameters.get("name");
  if (chosen) return edit(page, chosen, await read(chosen, signal));
  if (parameters.has("new")) return edit(page, "", null);
  /** @type {Record<string, Policy>} */
  const policies = await admin("GET", "list-canned-policies", {}, { signal });
  const listed = listing("policies", Object.entries(policies), {
    columns: [["Policy"], ["Allowed actions"]],
    row: ([label, policy]) => [
      [h("strong", {}, linkTo(page, "policies", label)), " ", BUILT_IN.includes(label) && badge("Built in")],
      h("span", { class: "muted" }, name(summary(policy))),
    ],
    words: ([label]) => [label],
    none: null,
  });
  const create = button("Create a policy", () => location.assign("#/policies?new"), { icon: "plus", kind: "primary" });
  page.show("Policies", heading("Policies", may(session, "CreatePolicy") && create), listed);
}

/** @param {Policy} policy */
function summary({ Statement = [] }) {
  const all = [
    ...new Set(Statement.flatMap(({ Effect, Action = ["all, with exceptions"] }) => (Effect === "Allow" ? Action : []))),
  ];
  return (all.slice(0, 3).join(", ") || "None") + (all.length > 3 ? ` and ${all.length - 3} more` : "");
}

/** @param {string} label @param {AbortSignal} [signal] @returns {Promise<Stored>} */
function read(label, signal) {
  return admin("GET", "info-canned-policy", { name: label, v: "2" }, { signal });
}

/** @param {Page} page @param {string} label @param {Stored | null} stored Null for a new one. */
function edit({ session, show, refresh }, label, stored) {
  const mayChange = may(session, "CreatePolicy");
  const textOf = (/** @type {Stored} */ { Policy }) => JSON.stringify(Policy, null, 2);
  const title = input("", { required: true });
  const editor = policyEditor(stored ? textOf(stored) : "", "Paste a policy, or begin with an example.");
  const action = async () => {
    const saved = label || title.value.trim();
    if (!stored)
      await refuseExisting(
        admin("GET", "list-canned-policies").then((all) => Object.hasOwn(Object(all), saved)),
        "policy",
      );
    else if (textOf(await read(label)) !== textOf(stored)) {
      throw new Error("Somebody else has changed the policy since you opened it. Copy your text, then reload the page.");
    }
    /** @type {Promise<{ warnings?: string[] } | undefined>} */
    const added = admin("PUT", "add-canned-policy", { name: saved }, { body: editor.read() });
    const warnings = (await added.catch(editor.blame))?.warnings;
    toast("The policy is saved.");
    if (warnings) toast(`Check the policy: ${warnings.join("; ")}.`, "bad");
    if (stored) refresh();
    else location.assign("#/policies");
  };
  const erase = () => admin("DELETE", "remove-canned-policy", { name: label }).then(() => location.assign("#/policies"));
  const effect = `The policy must not be attached to any user or group.${BUILT_IN.includes(label) ? " The built-in policy with this name will be restored." : ""}`;
  // A built-in policy has no date until somebody replaces it.
  const mayDelete = Boolean(stored?.CreateDate) && may(session, "DeletePolicy");
  const remove = button("Delete", () => askToDelete("policy", label, erase, effect), { icon: "trash", kind: "danger" });
  const offered = Object.entries(EXAMPLES).map(([example, statement]) =>
    button(example, () => editor.add(statement), { icon: "plus", kind: "small" }),
  );
  const fields = form(
    { submit: "Save the policy", action, isLocked: !mayChange },
    !stored && field("Name", title),
    mayChange && h("div", { class: "actions" }, h("span", { class: "muted" }, "Add an example:"), offered),
    editor.shown,
  );
  const about = "An IAM policy in JSON. ${aws:username} is replaced with the user's name. A Deny overrides any Allow.";
  const shown = label || "New policy";
  show(plainName(shown), headingBelow("Policies", shown, mayDelete && remove), card("Rules", { about }, fields));
}
