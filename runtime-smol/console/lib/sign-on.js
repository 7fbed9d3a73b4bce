// Single sign-on. The tab keeps the verifier while it is at the provider, so no other tab or browser can end this login.

import { call, logIn } from "./http.js";

const BEGUN = "lode-sign-on";

/** @param {string} provider */
export async function beginSignOn(provider) {
  /** @type {{ url: string, verifier: string }} */
  const { url, verifier } = await call("POST", "console/sign-on", { body: JSON.stringify({ provider }) });
  sessionStorage.setItem(BEGUN, JSON.stringify({ provider, verifier, hash: location.hash }));
  location.assign(url);
}

/** Logs in with what the provider has put into the address, and removes that from it. */
export async function endSignOn() {
  const back = new URLSearchParams(location.search);
  /** @type {{ provider: string, verifier: string, hash: string } | null} */
  const begun = JSON.parse(sessionStorage.getItem(BEGUN) ?? "null");
  sessionStorage.removeItem(BEGUN);
  history.replaceState(null, "", `./${begun?.hash ?? ""}`);
  // Anybody can make a link with a text of their own in `error`.
  if (!begun) throw new Error("This login was not started in this browser tab. Log in again.");
  const [code, state] = [back.get("code"), back.get("state") ?? ""];
  if (!code)
    throw new Error(
      `The identity provider refused the login: ${back.get("error_description") ?? back.get("error") ?? "no reason given"}`,
    );
  await logIn({ provider: begun.provider, verifier: begun.verifier, code, state });
}
