// Service accounts: the keys that belong to a user, or to the root key.

import { admin, isInPerson, may } from "../lib/admin.js";
import { h, name } from "../lib/dom.js";
import { policyEditor } from "../lib/editor.js";
import { moment } from "../lib/format.js";
import { ask, field, input, lines, select } from "../lib/forms.js";
import { isOperator } from "../lib/http.js";
import { badge, button, empty, notice, toast } from "../lib/widgets.js";
import { askToDelete, listing } from "./parts.js";
import { showSecret } from "./secrets.js";

/** @typedef {import("../app.js").Page} Page */

/**
 * @typedef {object} Account
 * @property {string} accessKey
 * @property {string} parentUser
 * @property {"on" | "off"} accountStatus
 * @property {boolean} impliedPolicy Whether it has no policy of its own.
 * @property {boolean} backup
 * @property {string} name
 * @property {string} expiration 1970 stands for none.
 */

const RIGHTS = {
  all: "Same permissions as its owner",
  backup: "For backups: cannot destroy data",
  policy: "Limited by a policy",
};

const BACKUPS =
  "It can read, list and upload objects, but cannot remove a version or change a setting. Without versioning it cannot overwrite or delete.";

/** The table of all service accounts that the session may see. @param {Page} page */
export async function accountList(page) {
  const { session, signal } = page;
  const seesAll = may(session, "ListServiceAccounts");
  /** @type {Record<string, { serviceAccounts: Account[] }>} */
  const owners = await admin("GET", "list-access-keys-bulk", { all: String(seesAll) }, { signal });
  const accounts = Object.values(owners).flatMap(({ serviceAccounts }) => serviceAccounts);
  const asksForNames = seesAll && may(session, "ListUsers") && Object.keys(owners).some((id) => id.startsWith("oidc-"));
  /** @type {Record<string, { signsOnAs: string | null }>} */
  const users = asksForNames ? await admin("GET", "list-users", {}, { signal }) : {};
  const ownerOf = (/** @type {Account} */ { parentUser }) => users[parentUser]?.signsOnAs ?? parentUser;
  const row = (/** @type {Account} */ account) => {
    const end = Date.parse(account.expiration);
    return [
      [
        h("strong", {}, name(account.name || "Unnamed")),
        " ",
        account.accountStatus === "off" && [badge("Disabled", "warning"), " "],
        end > 0 && end < Date.now() && badge("Expired", "warning"),
        h("p", { class: "hint mono" }, name(account.accessKey)),
      ],
      [
        RIGHTS[account.backup ? "backup" : account.impliedPolicy ? "all" : "policy"],
        seesAll && h("p", { class: "hint" }, "Belongs to ", name(ownerOf(account))),
      ],
      end > 0 ? ["Until ", moment(end)] : "Never expires",
      tools(page, account),
    ];
  };
  return listing("service accounts", accounts, {
    columns: [["Access key"], ["Permissions"], ["Valid", "when"], ["", "tools"]],
    row,
    words: (account) => [account.accessKey, account.name, account.parentUser, ownerOf(account)],
    none: empty(
      "key",
      "No service accounts yet",
      "A service account is an access key for an application. It never has more permissions than its owner.",
    ),
  });
}

/** @param {Page} page @param {Account} account */
function tools({ session, refresh }, { accessKey, parentUser, accountStatus, name: title }) {
  const isOwn = isInPerson(session) && parentUser === session.user;
  const own =
    session.key.id === accessKey && notice("warning", "You are logged in with this access key, so you will be logged out.");
  const body = { newStatus: accountStatus === "on" ? "off" : "on" };
  const change = () => admin("POST", "update-service-account", { accessKey }, { body }).then(refresh);
  const toggle = () =>
    own ? ask({ title: "Disable your own access key?", submit: "Disable", isDangerous: true, action: change }, own) : change();
  const erase = () => admin("DELETE", "delete-service-account", { accessKey }).then(refresh);
  const remove = () =>
    askToDelete("key", title || accessKey, erase, "Applications, presigned URLs and sessions that use it stop working.", own);
  return [
    (isOwn || may(session, "UpdateServiceAccount")) &&
      button(accountStatus === "on" ? "Disable" : "Enable", toggle, { kind: "small", about: accessKey }),
    (isOwn || may(session, "RemoveServiceAccount")) &&
      button("Delete", remove, { icon: "trash", kind: "bare", about: accessKey }),
  ];
}

/** @param {Page} page */
export function createAccount({ session, refresh }) {
  const title = input("", { required: true, maxlength: 100, placeholder: "nightly-backup" });
  const [owner, end] = [
    input("", { placeholder: session.member?.name ?? "The root key" }),
    input("", { type: "datetime-local" }),
  ];
  const [buckets, prefixes] = [input("", { placeholder: "All buckets" }), lines([], { placeholder: "All objects" })];
  const editor = policyEditor(
    "",
    "Paste a policy. The service account can do only what both this policy and its owner's permissions allow.",
  );
  const places = h(
    "div",
    { class: "stack" },
    notice("busy", BACKUPS),
    field("Buckets", buckets, "Separated by commas."),
    field("Prefixes", prefixes.control, "One per line, such as laptop/."),
  );
  const reveal = () => ([places.hidden, editor.shown.hidden] = [rights.value !== "backup", rights.value !== "policy"]);
  const rights = select(RIGHTS, "all", { onchange: reveal });
  const action = async () => {
    const named = buckets.value.split(/[\s,]+/).filter(Boolean);
    const backup = rights.value === "backup" ? { buckets: named, prefixes: prefixes.read() } : undefined;
    const policy = rights.value === "policy" ? editor.read() : undefined;
    // The server takes an empty text for no policy, and the key would get all rights.
    if (policy === "") throw new Error("The policy is missing.");
    const expiration = end.value && new Date(end.value).toISOString();
    const body = { name: title.value, targetUser: owner.value.trim(), expiration, backup, policy };
    /** @type {Promise<{ credentials: { accessKey: string, secretKey: string }, warnings?: string[] }>} */
    const added = admin("PUT", "add-service-account", {}, { body });
    const { credentials, warnings } = await added.catch(editor.blame);
    const { accessKey: id, secretKey: secret } = credentials;
    if (warnings) toast(`Check the policy: ${warnings.join("; ")}.`, "bad");
    refresh();
    const [bucket, prefix] = [backup?.buckets[0] ?? "BUCKET", backup?.prefixes[0] ?? ""];
    setTimeout(() => showSecret(session, { id, secret, bucket, prefix, mayRead: true }));
  };
  reveal();
  ask(
    { title: "Create a service account", submit: "Create", action },
    field("Name", title, "What the access key is for."),
    isOperator(session) &&
      field("Owner", owner, "The user whose permissions it inherits. It stops working if that user is disabled."),
    field("Permissions", rights),
    places,
    editor.shown,
    field("Expires", end, "Leave it empty for an access key that never expires."),
  );
}
