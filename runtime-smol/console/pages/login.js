// The login. The secret goes to the server once, and is kept nowhere.

import { fill, h, name } from "../lib/dom.js";
import { sentence } from "../lib/format.js";
import { field, form, input } from "../lib/forms.js";
import { call, logIn } from "../lib/http.js";
import { beginSignOn } from "../lib/sign-on.js";
import { notice } from "../lib/widgets.js";

/** @param {Element} frame @param {string | undefined} reason Why the last session has ended. @param {() => Promise<void>} done */
export function showLogin(frame, reason, done) {
  const id = input("", { required: true, name: "username", autocomplete: "username" });
  const secret = input("", { required: true, name: "password", type: "password", autocomplete: "current-password" });
  // No key begins or ends with a space, but what is pasted often does.
  const action = () => logIn({ id: id.value.trim(), secret: secret.value.trim() }).then(done);
  const isExposed = !isSecureContext;
  const others = h("div", { class: "providers" });
  const box = h(
    "div",
    { class: "card" },
    h("img", { src: "console/files/icon.svg", alt: "" }),
    h("h1", {}, "Log in to Lode"),
    h("p", { class: "muted" }, "Use your user name or an access key."),
    reason && notice("warning", name(sentence(reason))),
    form({ submit: "Log in", action }, field("Access key", id), field("Secret key", secret)),
    others,
    h("p", { class: "hint" }, "New here? The server printed its root key when it first started."),
    isExposed && h("p", { class: "hint" }, "This connection is not encrypted: others on the network can read your secret key."),
  );
  fill(frame, h("main", { class: "login" }, box));
  id.focus();
  offerProviders(others);
}

/** The login by key neither waits for this, nor fails with it. @param {Element} place */
async function offerProviders(place) {
  /** @type {Promise<{ providers: { name: string, display_name: string }[] }>} */
  const asked = call("GET", "console/sign-on");
  const { providers } = await asked.catch(() => ({ providers: [] }));
  fill(
    place,
    ...providers.map((one) => form({ submit: `Log in with ${one.display_name}`, action: () => beginSignOn(one.name) })),
  );
}
