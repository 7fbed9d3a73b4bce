// Single sign-on. The tab keeps the verifier while it is at the provider, so no other tab or browser can end this login.

import { call, logIn } from "./http.js";

const BEGUN = "lode-sign-on";

/**
 * @param {string} provider
 * @param {boolean} isRetry Whether to leave out the scope that the server adds by default.
 */
export async function beginSignOn(provider, isRetry = false) {
  const body = JSON.stringify({ provider, basic_scopes: isRetry });
  /** @type {{ url: string, verifier: string }} */
  const { url, verifier } = await call("POST", "console/sign-on", { body });
  sessionStorage.setItem(BEGUN, JSON.stringify({ provider, verifier, hash: location.hash, isRetry }));
  location.assign(url);
}

/** Logs in with what the provider has put into the address, and removes that from it. */
export async function endSignOn() {
  const back = new URLSearchParams(location.search);
  /** @type {{ provider: string, verifier: string, hash: string, isRetry: boolean } | null} */
  const begun = JSON.parse(sessionStorage.getItem(BEGUN) ?? "null");
  sessionStorage.removeItem(BEGUN);
  history.replaceState(null, "", `./${begun?.hash ?? ""}`);
  // Anybody can make a link with a text of their own in `error`.
  if (!begun) throw new Error("This login was not started in this browser tab. Log in again.");
  // Keycloak refuses a scope that it lists but has not assigned to this client. Its older releases say `invalid_request`.
  const isScopeRefused = ["invalid_scope", "invalid_request"].includes(back.get("error") ?? "");
  if (isScopeRefused && !begun.isRetry) return beginSignOn(begun.provider, true);
  const [code, state] = [back.get("code"), back.get("state") ?? ""];
  if (!code)
    throw new Error(
      `The identity provider refused the login: ${back.get("error_description") ?? back.get("error") ?? "no reason given"}`,
    );
  await logIn({ provider: begun.provider, verifier: begun.verifier, code, state });
}
