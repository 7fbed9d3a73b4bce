// The access keys and the service accounts.

import { isInPerson } from "../lib/admin.js";
import { fill, h, name } from "../lib/dom.js";
import { moment } from "../lib/format.js";
import { ask, field, input, lines, select } from "../lib/forms.js";
import { call, isOperator, isUnlimited, query } from "../lib/http.js";
import { badge, button, empty, heading, notice, table } from "../lib/widgets.js";
import { accountList, createAccount } from "../team/accounts.js";
import { changeOwnSecret, randomText, showMetricsSecret, showSecret } from "../team/secrets.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {import("../lib/http.js").Key} Key */

const RIGHTS = { "read-write": "Read and write", "read-only": "Read only", "write-only": "Write only", metrics: "Metrics only" };

/** @param {Page} page */
export async function open(page) {
  const { session, show } = page;
  const [keys, accounts] = await Promise.all([isOperator(session) && keyList(page), accountList(page)]);
  const change = session.member?.kind === "user" && button("Change your secret", () => changeOwnSecret(session.key.id));
  const create =
    (isOperator(session) || isInPerson(session)) &&
    button("Create a service account", () => createAccount(page), { icon: "plus", kind: keys ? "" : "primary" });
  if (!keys) return show("Access keys", heading("Access keys", change, create), accounts);
  const about =
    "Access keys that belong to a user or to the root key. They can expire, have their own policy, or be limited to writing backups that they cannot destroy.";
  const between = h(
    "header",
    { class: "heading later" },
    h("div", {}, h("h2", {}, "Service accounts"), h("p", { class: "muted" }, about)),
    create,
  );
  show("Access keys", heading("Access keys", change, keys.create), keys.shown, between, accounts);
}

/** @param {Page} page */
async function keyList(page) {
  /** @type {{ keys: Key[] }} */
  const { keys } = await call("GET", "keys", { signal: page.signal });
  keys.sort((one, other) => other.created.localeCompare(one.created));
  const create = () => button("Create an access key", () => createKey(page), { icon: "plus", kind: "primary" });
  const rows = keys.map((key) => [
    [
      h("strong", {}, name(key.name || "Unnamed")),
      " ",
      !key.enabled && badge("Disabled", "warning"),
      h("p", { class: "hint mono" }, key.id),
    ],
    rightsOf(key),
    moment(key.created),
    tools(page, key),
  ]);
  const listed = keys.length
    ? table([["Access key"], ["Permissions"], ["Created", "wide when"], ["", "tools"]], rows)
    : empty(
        "key",
        "No access keys yet",
        "Give each application its own access key, with only the permissions it needs.",
        create(),
      );
  const note = h("p", { class: "hint" }, "The root key is not listed: it is set when the server starts.");
  return { create: keys.length > 0 && create(), shown: [h("div", { class: "card flush keys" }, listed), note] };
}

/** @param {Key} key */
function rightsOf(key) {
  if (isUnlimited(key)) return [badge("Full access", "busy"), h("p", { class: "hint" }, "Can manage access keys and servers")];
  if (key.metrics === "only") return [RIGHTS.metrics, h("p", { class: "hint" }, "Sees the names and sizes of all buckets")];
  const where = (key.buckets.join(", ") || "All buckets") + (key.prefixes.length ? `, below ${key.prefixes.join(" or ")}` : "");
  return [RIGHTS[key.rights], h("p", { class: "hint" }, name(where))];
}

/** @param {Page} page @param {Key} key */
function tools({ session, refresh }, { id, name: title, enabled }) {
  const address = `keys/${encodeURIComponent(id)}`;
  const own = session.key.id === id && notice("warning", "You are logged in with this access key, so you will be logged out.");
  const change = () => call("PUT", `${address}?enabled=${!enabled}`).then(refresh);
  const toggle = () =>
    own ? ask({ title: "Disable your own access key?", submit: "Disable", isDangerous: true, action: change }, own) : change();
  const remove = () =>
    ask(
      {
        title: ["Delete the access key ", name(title || id), "?"],
        submit: "Delete",
        isDangerous: true,
        action: () => call("DELETE", address).then(refresh),
      },
      h("p", {}, "Applications, presigned URLs and sessions that use it stop working within ten seconds. You cannot undo this."),
      own,
    );
  return [
    button(enabled ? "Disable" : "Enable", toggle, { kind: "small", about: id }),
    button("Delete", remove, { icon: "trash", kind: "bare", about: id }),
  ];
}

/** @param {Page} page */
async function createKey(page) {
  /** @type {{ buckets: { name: string }[] }} */
  const { buckets: known } = await call("GET", "buckets?sizes", { signal: page.signal });
  const [title, rights] = [
    input("", { required: true, maxlength: 100, placeholder: "nightly-backup" }),
    select(RIGHTS, "read-write"),
  ];
  const [buckets, prefixes] = [input("", { placeholder: "All buckets" }), lines([], { placeholder: "All objects" })];
  const isForMetrics = () => rights.value === "metrics";
  const named = () => (isForMetrics() ? [] : buckets.value.split(/[\s,]+/).filter(Boolean));
  const warning = h("div");
  const warn = () => {
    buckets.disabled = isForMetrics();
    prefixes.control.disabled = isForMetrics();
    const hasNoLimit = rights.value === "read-write" && !named().length && !prefixes.read().length;
    const missing = named().filter((bucket) => !known.some((other) => other.name === bucket));
    fill(
      warning,
      hasNoLimit &&
        notice(
          "warning",
          "Without restrictions, this access key has full permissions: it can also create access keys and drain servers.",
        ),
      missing.length > 0 && notice("busy", "These buckets do not exist yet: ", name(missing.join(", "))),
    );
  };
  // They stay the same if the form is sent again, so an answer that got lost leaves no second key.
  const [id, secret] = [`LODE${randomText(16)}`, randomText(40)];
  const action = async () => {
    const given = (/** @type {string} */ parameter, /** @type {string[]} */ values) =>
      values.map((value) => query([[parameter, value]]));
    const parameters = [
      ...given("rights", [rights.value]),
      ...given("bucket", named()),
      ...given("prefix", isForMetrics() ? [] : prefixes.read()),
      ...given("name", [title.value]),
    ];
    await call("PUT", `keys/${id}?${parameters.join("&")}`, { headers: { "x-lode-secret": secret } });
    page.refresh();
    if (isForMetrics()) {
      setTimeout(() => showMetricsSecret(id, secret));
      return;
    }
    setTimeout(() =>
      showSecret(page.session, {
        id,
        secret,
        bucket: named()[0] ?? "BUCKET",
        prefix: prefixes.read()[0] ?? "",
        mayRead: rights.value !== "write-only",
      }),
    );
  };
  const fields = h(
    "div",
    { class: "stack", oninput: warn },
    field("Name", title, "What the access key is for."),
    field("Permissions", rights),
    field("Buckets", buckets, "Separated by commas."),
    field(
      "Prefixes",
      prefixes.control,
      "One per line, such as reports/2026/. Access is limited to objects under these prefixes.",
    ),
  );
  warn();
  ask({ title: "Create an access key", submit: "Create", action }, fields, warning);
}
