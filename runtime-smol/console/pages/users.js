// The users, with their policies and groups.

import { admin, may, refuseExisting } from "../lib/admin.js";
import { h, name } from "../lib/dom.js";
import { ask, dialog, field, input } from "../lib/forms.js";
import { badge, button, copyable, empty, facts, heading, notice } from "../lib/widgets.js";
import { askToDelete, changeMembers, chooser, links, listing, namesIn, policyChooser } from "../team/parts.js";
import { randomText } from "../team/secrets.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {{ id: string, policyName: string, status: string, memberOf: string[], signsOnAs: string | null }} User */

/** @param {Page} page */
export async function open(page) {
  /** @type {Record<string, Omit<User, "id">>} */
  const found = await admin("GET", "list-users", {}, { signal: page.signal });
  const users = Object.entries(found).map(([id, user]) => ({ ...user, id }));
  const { compare } = new Intl.Collator();
  users.sort((one, other) => compare(one.signsOnAs ?? one.id, other.signsOnAs ?? other.id));
  const add =
    may(page.session, "CreateUser") && button("Add a user", () => addUser(page, users), { icon: "plus", kind: "primary" });
  const listed = listing("users", users, {
    columns: [["User"], ["Policies"], ["Groups"], ["", "tools"]],
    row: (user) => [
      [
        h("strong", {}, name(user.signsOnAs ?? user.id)),
        " ",
        user.signsOnAs !== null && [badge("Single sign-on", "busy"), " "],
        user.status !== "enabled" && badge("Disabled", "warning"),
        user.signsOnAs !== null && h("p", { class: "hint mono" }, name(user.id)),
      ],
      links(page, "policies", namesIn(user.policyName)),
      links(page, "groups", user.memberOf),
      tools(page, user),
    ],
    words: (user) => [user.id, user.signsOnAs ?? "", user.policyName, ...user.memberOf],
    none: empty("user", "No users yet", "Give each person a login of their own. Policies say what they may do."),
  });
  page.show("Users", heading("Users", add), listed);
}

/** @param {Page} page @param {User} user */
function tools(page, user) {
  const { session, refresh } = page;
  const { id: accessKey, signsOnAs } = user;
  const [isEnabled, isOther, isLocal] = [user.status === "enabled", accessKey !== session.user, signsOnAs === null];
  const small = { kind: "small", about: accessKey };
  const edit = async () => {
    const { shown, save } = await rightsFields(page, namesIn(user.policyName), user.memberOf);
    ask({ title: `Permissions for ${accessKey}`, submit: "Save", action: () => save(accessKey).finally(refresh) }, shown);
  };
  const renew = () => {
    const secretKey = randomText(40);
    const action = async () => {
      // The call also sets the status, which may have changed since the list was read.
      /** @type {{ status: string }} */
      const { status } = may(session, "GetUser") ? await admin("GET", "user-info", { accessKey }) : user;
      await admin("PUT", "add-user", { accessKey }, { body: { secretKey, status } });
      setTimeout(() => showLogin("The new secret is ready", accessKey, secretKey));
    };
    const effect = h(
      "p",
      {},
      "The old secret stops working, and so do their sessions and presigned URLs. Their access keys keep working.",
    );
    ask({ title: `Give ${accessKey} a new secret?`, submit: "Replace the secret", isDangerous: true, action }, effect);
  };
  const toggle = () => admin("PUT", "set-user-status", { accessKey, status: isEnabled ? "disabled" : "enabled" }).then(refresh);
  const remove = () =>
    askToDelete(
      "user",
      signsOnAs ?? accessKey,
      () => admin("DELETE", "remove-user", { accessKey }).then(refresh),
      "Their sessions end, and their access keys are deleted. Their objects are kept.",
      !isLocal && notice("warning", "They can log in again with single sign-on. To keep them out, disable them instead."),
    );
  const mayEdit = may(session, "AttachUserOrGroupPolicy") || may(session, "AddUserToGroup");
  return [
    isLocal && mayEdit && button("Edit", edit, small),
    isLocal && isOther && may(session, "CreateUser") && button("New secret", renew, { ...small, about: `for ${accessKey}` }),
    isOther && may(session, "EnableUser") && button(isEnabled ? "Disable" : "Enable", toggle, small),
    isOther && may(session, "DeleteUser") && button("Delete", remove, { icon: "trash", kind: "bare", about: accessKey }),
  ];
}

/** @param {Page} page @param {string[]} policyNames @param {string[]} groupNames */
async function rightsFields(page, policyNames, groupNames) {
  const { session, signal } = page;
  const mayJoin = may(session, "AddUserToGroup");
  /** @type {string[]} */
  const known = mayJoin && may(session, "ListGroups") ? await admin("GET", "groups", {}, { signal }) : [];
  const [policies, groups] = [await policyChooser(page, policyNames), chooser("Groups", known, groupNames)];
  const save = async (/** @type {string} */ user) => {
    for (const group of groups.added()) await changeMembers(group, [user], false);
    await policies.save({ user });
    for (const group of groups.removed()) await changeMembers(group, [user], true);
  };
  return { shown: [policies.shown, mayJoin && groups.shown], save };
}

/** @param {Page} page @param {User[]} users */
async function addUser(page, users) {
  const title = input("", { required: true, minlength: 3, maxlength: 128 });
  const [rights, secretKey] = [await rightsFields(page, [], []), randomText(40)];
  const action = async () => {
    const accessKey = title.value.trim();
    // If only the rights have failed, the form can be sent again.
    if (!title.readOnly) {
      const listed = users.find(({ id }) => id === accessKey);
      await refuseExisting(listed ? Promise.resolve(listed) : admin("GET", "user-info", { accessKey }), "user");
      await admin("PUT", "add-user", { accessKey }, { body: { secretKey } });
      title.readOnly = true;
    }
    await rights.save(accessKey).finally(page.refresh);
    setTimeout(() => showLogin("The user is ready", accessKey, secretKey));
  };
  ask(
    { title: "Add a user", submit: "Add", action },
    field("Name", title, "3 to 128 letters, digits, spaces and punctuation, except , * ?"),
    rights.shown,
  );
}

/** @param {string} title @param {string} id @param {string} secret */
function showLogin(title, id, secret) {
  const { show, close } = dialog(title);
  const login = facts([
    ["Access key", copyable(id, "Access key")],
    ["Secret key", copyable(secret, "Secret key")],
  ]);
  const use = h(
    "p",
    { class: "muted" },
    "These work in the console and in S3 clients. The user can change the secret under Access keys.",
  );
  const content = h(
    "div",
    { class: "stack roomy" },
    notice("warning", "Copy the secret now. It is never shown again."),
    login,
    use,
  );
  show(content, h("footer", {}, button("Done", close, { kind: "primary" })));
}
