// The list of access keys.

import { createKey } from "../keys/create.js";
import { PERMISSIONS } from "../keys/permissions.js";
import { readKeys } from "../keys/stored.js";
import { readBackupWarnings } from "../keys/warnings.js";
import { isInPerson } from "../lib/admin.js";
import { h, name } from "../lib/dom.js";
import { moment, sentence } from "../lib/format.js";
import { ask } from "../lib/forms.js";
import { isOperator } from "../lib/http.js";
import { badge, button, empty, heading, notice, withCode } from "../lib/widgets.js";
import { askToDelete, listing } from "../team/parts.js";
import { changeOwnSecret } from "../team/secrets.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {import("../keys/stored.js").AccessKey} AccessKey */

/** @param {Page} page */
export async function open(page) {
  const { session, show } = page;
  const [keys, warnings] = await Promise.all([readKeys(page), readBackupWarnings(page)]);
  const warningsByKey = Map.groupBy(warnings, ({ key }) => key);
  const row = (/** @type {AccessKey} */ key) => {
    const notices = warningsByKey.get(key.id)?.map(({ message }) => notice("warning", withCode(sentence(message))));
    const validity = key.expires ? ["Until ", moment(key.expires)] : "Never expires";
    return [titleOf(key), [...permissionsOf(key), ...(notices ?? [])], validity, tools(page, key)];
  };
  const listed = listing("access keys", keys, {
    columns: [["Access key"], ["Permissions"], ["Valid", "when"], ["", "tools"]],
    row,
    words: (key) => [key.id, key.name, key.owner ?? "", ...key.buckets],
    none: empty("key", "No access keys yet", "Give each application its own access key, with only the permissions it needs."),
  });
  const change = session.member?.kind === "user" && button("Change your secret", () => changeOwnSecret(session.key.id));
  const mayCreate = isOperator(session) || isInPerson(session);
  const create = mayCreate && button("Create an access key", () => createKey(page), { icon: "plus", kind: "primary" });
  const note = isOperator(session) && h("p", { class: "hint" }, "The root key is not listed: it is set when the server starts.");
  show("Access keys", heading("Access keys", change, create), listed, note);
}

/** @param {AccessKey} key */
function titleOf({ id, name: title, isEnabled, expires = Infinity }) {
  return [
    h("strong", {}, name(title || "Unnamed")),
    " ",
    !isEnabled && [badge("Disabled", "warning"), " "],
    expires < Date.now() && badge("Expired", "warning"),
    h("p", { class: "hint mono" }, name(id)),
  ];
}

/** @param {AccessKey} key */
function permissionsOf(key) {
  const reach = reachOf(key);
  return [
    key.permissions === "full" ? badge("Full access", "busy") : PERMISSIONS[key.permissions],
    reach && h("p", { class: "hint" }, name(reach)),
    key.deletesBuckets && h("p", { class: "hint" }, "Can delete buckets"),
    key.owner && h("p", { class: "hint" }, "Belongs to ", name(key.owner)),
  ];
}

/** What the permissions apply to, if that is known. @param {AccessKey} key */
function reachOf({ permissions, buckets, prefixes }) {
  if (permissions === "full") return "Can manage access keys and servers";
  if (permissions === "metrics") return "Sees the names and sizes of all buckets";
  if (permissions === "owner" || permissions === "policy") return null;
  return (buckets.join(", ") || "All buckets") + (prefixes.length ? `, below ${prefixes.join(" or ")}` : "");
}

/** @param {Page} page @param {AccessKey} key */
function tools({ session, refresh }, { id, name: title, isEnabled, setEnabled, remove }) {
  const own = session.key.id === id && notice("warning", "You are logged in with this access key, so you will be logged out.");
  const change = async () => setEnabled?.(!isEnabled).then(refresh);
  const toggle = () =>
    own ? ask({ title: "Disable your own access key?", submit: "Disable", isDangerous: true, action: change }, own) : change();
  const effect = "Applications, presigned URLs and sessions that use it stop working within ten seconds.";
  const erase = () => askToDelete("access key", title || id, async () => remove?.().then(refresh), effect, own);
  return [
    setEnabled && button(isEnabled ? "Disable" : "Enable", toggle, { kind: "small", about: id }),
    remove && button("Delete", erase, { icon: "trash", kind: "bare", about: id }),
  ];
}
