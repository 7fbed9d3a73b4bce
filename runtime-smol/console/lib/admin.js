// The calls of administration, and what they tell about a user's own rights.

import { Failure, isOperator, query } from "./http.js";
import { s3, unless } from "./s3.js";

/** @typedef {import("./http.js").Session} Session */
/** @typedef {{ Effect: string, Action?: string[], Resource?: string[] }} Statement */
/** @typedef {{ Statement?: Statement[] }} Policy */

/**
 * Sends a call, and returns the JSON of its answer.
 * @template [Answer=unknown]
 * @param {string} method
 * @param {string} name
 * @param {Record<string, string | undefined>} [parameters]
 * @param {{ body?: object | string, signal?: AbortSignal }} [options]
 * @returns {Promise<Answer>}
 */
export async function admin(method, name, parameters = {}, { body, signal } = {}) {
  const given = query(Object.entries(parameters));
  const sent = typeof body === "object" ? JSON.stringify(body) : body;
  const answer = await s3(method, `/-/admin/${name}${given && `?${given}`}`, { body: sent, signal });
  return JSON.parse(answer.responseText || "null");
}

/** @param {Session} session @param {string} action Such as `CreateUser`. */
export function may(session, action) {
  return isOperator(session) || Boolean(session.member?.actions.includes(`admin:${action}`));
}

/** Whether this is a user, and not one of their keys. @param {Session} session */
export function isInPerson({ member }) {
  return member?.kind === "user" || member?.kind === "signed on";
}

/** The calls that add something also replace it. @param {Promise<unknown>} found @param {string} what */
export async function refuseExisting(found, what) {
  if (await unless(found, 403, 404)) throw new Failure(409, "", `A ${what} with this name already exists.`);
}

/**
 * The places that the policies of a user and of their access key name, such as `homes/ada/*`. They are only guesses to ask the server about.
 * @param {Session} session
 * @param {AbortSignal} signal
 */
export async function placesOf({ member }, signal) {
  if (!member) return [];
  /** @type {{ Policy: Policy | null } | null} */
  const account = await unless(admin("GET", "accountinfo", {}, { signal }), 403, 404);
  const allowed = account?.Policy?.Statement?.flatMap(({ Effect, Resource = [] }) => (Effect === "Allow" ? Resource : []));
  const places = [...(allowed ?? []), ...(member.places ?? [])].map((resource) =>
    resource
      .replace("arn:aws:s3:::", "")
      .replace(/\$\{aws:user(name|id)\}/g, () => member.principal)
      .replace(/\$\{jwt:(preferred_username|email)\}/g, () => member.name),
  );
  return [...new Set(places)];
}
