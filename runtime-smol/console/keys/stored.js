// Reads and changes access keys. The server has two kinds: ordinary access keys, and service accounts, which have an owner.
// This module gives both one shape, so that pages need not tell them apart.

import { admin, isInPerson, may } from "../lib/admin.js";
import { call, isOperator } from "../lib/http.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {import("../lib/http.js").Key} Key */
/** @typedef {import("./permissions.js").Permissions} Permissions */

/** @typedef {{ rights: Permissions, level?: Key["level"], buckets: string[], prefixes: string[] }} Scope */

/**
 * @typedef {object} AccessKey
 * @property {string} id
 * @property {string} name
 * @property {boolean} isEnabled
 * @property {Permissions | "full"} permissions
 * @property {boolean} deletesBuckets
 * @property {string[]} buckets Empty for all.
 * @property {string[]} prefixes Empty for all.
 * @property {string} [owner]
 * @property {number} [expires]
 * @property {(isEnabled: boolean) => Promise<unknown>} [setEnabled] Missing if the session may not do this.
 * @property {() => Promise<unknown>} [remove] Missing if the session may not do this.
 */

/**
 * @typedef {object} Account
 * @property {string} accessKey
 * @property {string} parentUser
 * @property {"on" | "off"} accountStatus
 * @property {boolean} impliedPolicy Whether it has no policy of its own.
 * @property {Scope | null} scope Null if its policy is hand-written.
 * @property {string} name
 * @property {string} expiration 1970 stands for none.
 */

/** All access keys that the session may see, sorted by name. @param {Page} page */
export async function readKeys(page) {
  const lists = await Promise.all([readOrdinaryKeys(page), readAccounts(page)]);
  const { compare } = new Intl.Collator();
  return lists.flat().sort((one, other) => compare(one.name, other.name) || compare(one.id, other.id));
}

/** @param {Page} page @returns {Promise<AccessKey[]>} */
async function readOrdinaryKeys({ session, signal }) {
  if (!isOperator(session)) return [];
  /** @type {{ keys: Key[] }} */
  const { keys } = await call("GET", "keys", { signal });
  return keys.map((key) => {
    const address = `keys/${encodeURIComponent(key.id)}`;
    return {
      id: key.id,
      name: key.name,
      isEnabled: key.enabled,
      permissions: key.metrics === "only" ? "metrics" : permissionsOf(key),
      deletesBuckets: deletesBuckets(key),
      buckets: key.buckets,
      prefixes: key.prefixes,
      setEnabled: (isEnabled) => call("PUT", `${address}?enabled=${isEnabled}`),
      remove: () => call("DELETE", address),
    };
  });
}

/** @param {Scope} scope */
function permissionsOf({ rights, level }) {
  if (level === "admin") return "full";
  return level === "buckets" && rights === "read-write" ? "settings" : rights;
}

/** @param {Scope} scope */
function deletesBuckets({ level, buckets }) {
  return level === "buckets" && buckets.length === 0;
}

/** @param {Page} page @returns {Promise<AccessKey[]>} */
async function readAccounts({ session, signal }) {
  const seesAll = may(session, "ListServiceAccounts");
  /** @type {Record<string, { serviceAccounts: Account[] }>} */
  const owners = await admin("GET", "list-access-keys-bulk", { all: String(seesAll) }, { signal });
  // A user of single sign-on has a generated ID, and only the list of users has their name.
  const needsNames = seesAll && may(session, "ListUsers") && Object.keys(owners).some((id) => id.startsWith("oidc-"));
  /** @type {Record<string, { signsOnAs: string | null }>} */
  const users = needsNames ? await admin("GET", "list-users", {}, { signal }) : {};
  const accounts = Object.values(owners).flatMap(({ serviceAccounts }) => serviceAccounts);
  return accounts.map(({ accessKey, parentUser, accountStatus, impliedPolicy, scope, name, expiration }) => {
    const isOwn = isInPerson(session) && parentUser === session.user;
    const setEnabled = (/** @type {boolean} */ isEnabled) =>
      admin("POST", "update-service-account", { accessKey }, { body: { newStatus: isEnabled ? "on" : "off" } });
    const remove = () => admin("DELETE", "delete-service-account", { accessKey });
    return {
      id: accessKey,
      name,
      isEnabled: accountStatus === "on",
      permissions: scope ? permissionsOf(scope) : impliedPolicy ? "owner" : "policy",
      deletesBuckets: scope ? deletesBuckets(scope) : false,
      buckets: scope?.buckets ?? [],
      prefixes: scope?.prefixes ?? [],
      owner: seesAll ? (users[parentUser]?.signsOnAs ?? parentUser) : undefined,
      expires: Date.parse(expiration) || undefined,
      setEnabled: isOwn || may(session, "UpdateServiceAccount") ? setEnabled : undefined,
      remove: isOwn || may(session, "RemoveServiceAccount") ? remove : undefined,
    };
  });
}
