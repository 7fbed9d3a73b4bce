// Who has access to a bucket, and grants of read or write access to users and groups.

import { admin, may } from "../lib/admin.js";
import { fill, h, name } from "../lib/dom.js";
import { ask, field, input, select } from "../lib/forms.js";
import { badge, button, cardHeader, toast } from "../lib/widgets.js";
import { linkTo, listing } from "../team/parts.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {{ kind: string, id: string, name: string }} Holder A user, a group or an access key. */

/**
 * @typedef {object} Entry
 * @property {keyof typeof KINDS} kind
 * @property {string} id
 * @property {string} name
 * @property {boolean} enabled
 * @property {keyof typeof ACCESS} access From all sources.
 * @property {"read" | "write" | null} granted The part that was granted here, and so can be changed here.
 */

const KINDS = { user: "User", group: "Group", key: "Access key" };
const GRANTS = { read: "Read only", write: "Read and write" };
const ACCESS = { ...GRANTS, "write-only": "Write only", backup: "Read and add", partial: "Some prefixes or actions" };

/** The card, or null if the session may neither list nor grant access. @param {Page} page */
export async function grantsCard(page) {
  const { bucket, session, signal } = page;
  const mayList = may(session, "ListUsers");
  const mayGrant = may(session, "AttachUserOrGroupPolicy");
  if (!mayList && !mayGrant) return null;
  /** @type {{ entries: Entry[] }} */
  const { entries } = mayList ? await admin("GET", "bucket-access", { bucket }, { signal }) : { entries: [] };
  const grant = mayGrant && button("Grant access", () => askToGrant(page), { icon: "plus", kind: "primary" });
  const none = mayList ? "No user, group or access key has access yet." : "You do not have permission to see who has access.";
  return listing("users, groups and access keys", entries, {
    header: cardHeader("Who has access", { about: "The root key always has access.", actions: grant }),
    columns: [["Name"], ["Access"], ["", "tools"]],
    row: (entry) => [titleOf(page, entry), accessOf(entry), mayGrant && entry.granted && tools(page, entry)],
    words: (entry) => [entry.id, entry.name],
    none: h("p", { class: "paging muted" }, none),
  });
}

/** @param {Page} page @param {Entry} entry */
function titleOf(page, { kind, id, name: title, enabled }) {
  return [
    h("strong", {}, kind === "group" ? linkTo(page, "groups", id) : name(title || id)),
    " ",
    !enabled && badge("Disabled", "warning"),
    h("p", { class: "hint" }, KINDS[kind], kind === "key" && [" ", h("span", { class: "mono" }, name(id))]),
  ];
}

/** @param {Entry} entry */
function accessOf(entry) {
  return [ACCESS[entry.access], h("p", { class: "hint" }, sourceOf(entry))];
}

/** @param {Entry} entry */
function sourceOf({ kind, access, granted }) {
  if (granted === access) return "Granted here";
  if (granted) return `Granted here: ${GRANTS[granted].toLowerCase()}. Other policies also apply.`;
  if (kind === "key") return "From the access key's permissions";
  return kind === "user" ? "From a group or a policy" : "From a policy";
}

/** @param {Page} page @param {Entry} entry */
function tools(page, entry) {
  const label = entry.name || entry.id;
  const about = `the access of the ${entry.kind} ${label}`;
  const change = () => {
    const access = select(GRANTS, entry.granted ?? "read");
    const action = () => setAccess(page, entry, access.value);
    ask({ title: ["Change the access of ", name(label)], submit: "Save", action }, field("Access", access));
  };
  const revoke = () => {
    const action = () => setAccess(page, entry, "none");
    ask(
      { title: ["Revoke the access of ", name(label), "?"], submit: "Revoke", isDangerous: true, action },
      h("p", {}, "This removes the access that was granted here. Access from other policies remains."),
    );
  };
  return [button("Change", change, { kind: "small", about }), button("Revoke", revoke, { kind: "small", about })];
}

/** @param {Page} page */
async function askToGrant(page) {
  const known = await knownNames(page);
  const suggestions = h("datalist", { id: "holders" });
  const suggest = () =>
    fill(
      suggestions,
      (kind.value === "user" ? known.users : known.groups).map((id) => new Option("", id)),
    );
  const kind = select({ user: "A user", group: "A group" }, "user", { onchange: suggest });
  const who = input("", { required: true, list: suggestions.id });
  const access = select(GRANTS, "read");
  const action = () => setAccess(page, { kind: kind.value, id: who.value.trim(), name: "" }, access.value);
  suggest();
  ask(
    { title: ["Grant access to ", name(page.bucket)], submit: "Grant", action },
    h("div", { class: "columns" }, field("Grant to", kind), field("Name", who), suggestions),
    field("Access", access, "Writing includes overwriting and deleting objects."),
  );
  who.focus();
}

/** The names to suggest. @param {Page} page */
async function knownNames({ session, signal }) {
  /** @type {Record<string, { signsOnAs: string | null }>} */
  const users = may(session, "ListUsers") ? await admin("GET", "list-users", {}, { signal }) : {};
  /** @type {string[]} */
  const groups = may(session, "ListGroups") ? await admin("GET", "groups", {}, { signal }) : [];
  // Users of single sign-on get their policies from their provider.
  return { users: Object.keys(users).filter((id) => users[id]?.signsOnAs === null), groups };
}

/** @param {Page} page @param {Holder} holder @param {string} wanted `read`, `write` or `none`. */
async function setAccess({ bucket, refresh }, holder, wanted) {
  /** @type {{ access: keyof typeof ACCESS | "none" }} */
  const { access } = await admin("PUT", "bucket-access", { bucket, [holder.kind]: holder.id, access: wanted });
  const who = name(holder.name || holder.id);
  if (access === wanted) {
    toast(["The access of ", who, wanted === "none" ? " is revoked." : " is saved."]);
  } else {
    const actual = access === "none" ? "none" : ACCESS[access].toLowerCase();
    // This tone keeps the message until it is closed.
    toast(["This is saved, but because of other policies the access of ", who, ` is: ${actual}.`], "bad");
  }
  refresh();
}
