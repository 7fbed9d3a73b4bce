// The groups, and one group with its members.

import { admin, may } from "../lib/admin.js";
import { h, name, plainName } from "../lib/dom.js";
import { ask, field, input, lines } from "../lib/forms.js";
import { Failure } from "../lib/http.js";
import { button, card, empty, heading, notice } from "../lib/widgets.js";
import { askToDelete, changeMembers, headingBelow, linkTo, links, listing, namesIn, policyChooser } from "../team/parts.js";

/** @typedef {import("../app.js").Page} Page */

/** @param {Page} page */
export async function open(page) {
  const { session, signal, parameters } = page;
  const chosen = parameters.get("name");
  if (chosen) return openGroup(page, chosen);
  /** @type {string[]} */
  const groups = await admin("GET", "groups", {}, { signal });
  const create = () => createGroup(page, groups);
  const listed = listing("groups", groups, {
    columns: [["Group"]],
    row: (group) => [h("strong", {}, linkTo(page, "groups", group))],
    words: (group) => [group],
    none: empty("group", "No groups yet", "All members of a group have its policies."),
  });
  const add = may(session, "AddUserToGroup") && button("Create a group", create, { icon: "plus", kind: "primary" });
  page.show("Groups", heading("Groups", add), listed);
}

function membersField() {
  const { control } = lines([], { rows: 3 });
  const shown = field("Members", control, "Names of users, separated by commas or lines.");
  return { control, shown, read: () => control.value.split(/[\s,]+/).filter(Boolean) };
}

/** @param {Page} page @param {string[]} existing */
async function createGroup(page, existing) {
  const [title, members, policies] = [input("", { required: true }), membersField(), await policyChooser(page, [])];
  const action = async () => {
    const group = title.value.trim();
    if (existing.includes(group)) throw new Failure(409, "", "A group with this name already exists.");
    await changeMembers(group, members.read(), false);
    await policies.save({ group }).finally(page.refresh);
  };
  ask({ title: "Create a group", submit: "Create", action }, field("Name", title), members.shown, policies.shown);
}

/** @param {Page} page @param {string} group */
async function openGroup(page, group) {
  const { session, signal, refresh } = page;
  /** @type {{ status: string, members: string[], policy: string }} */
  const { status, members, policy } = await admin("GET", "group", { group }, { signal });
  const [isEnabled, mayChange] = [status === "enabled", may(session, "AddUserToGroup")];
  const change = () => admin("PUT", "set-group-status", { group, status: isEnabled ? "disabled" : "enabled" }).then(refresh);
  const disable = () =>
    ask(
      { title: ["Disable the group ", name(group), "?"], submit: "Disable", isDangerous: true, action: change },
      h("p", {}, "Its members lose all their permissions, even those that do not come from this group."),
    );
  const erase = () => changeMembers(group, [], true).then(() => location.assign("#/groups"));
  const remove = () => askToDelete("group", group, erase, "Only a group without members can be deleted.");
  const edit = async () => {
    const { shown, save } = await policyChooser(page, namesIn(policy));
    ask({ title: ["Permissions for ", name(group)], submit: "Save", action: () => save({ group }).finally(refresh) }, shown);
  };
  const add = () => {
    const { control, shown, read } = membersField();
    control.required = true;
    ask({ title: "Add members", submit: "Add", action: () => changeMembers(group, read(), false).then(refresh) }, shown);
  };
  const leave = (/** @type {string} */ user) => changeMembers(group, [user], true).then(refresh);
  const editing = may(session, "AttachUserOrGroupPolicy") && button("Edit", edit, { kind: "small", about: "the policies" });
  page.show(
    plainName(group),
    headingBelow(
      "Groups",
      group,
      may(session, "EnableGroup") && (isEnabled ? button("Disable", disable) : button("Enable", change)),
      mayChange && button("Delete", remove, { icon: "trash", kind: "danger" }),
      mayChange && button("Add members", add, { icon: "plus", kind: "primary" }),
    ),
    !isEnabled && notice("warning", "This group is disabled, so its members are denied all access."),
    card("Policies", { actions: editing }, links(page, "policies", namesIn(policy))),
    listing("members", members, {
      columns: [["Member"], ["", "tools"]],
      row: (user) => [
        h("strong", {}, name(user)),
        mayChange && button("Remove", () => leave(user), { kind: "small", about: user }),
      ],
      words: (user) => [user],
      none: empty("user", "No members", "Users who join get the policies of this group."),
    }),
  );
}
