// A real provider of OpenID Connect for test_sign_on.py: node provider.cjs PORT REDIRECT_URI. Each start has a new signing key.
// Its people are in people.json, with their claims. NODE_PATH leads to the package.
const { generateKeyPairSync, randomUUID } = require("node:crypto");
const { readFileSync } = require("node:fs");
const { createServer } = require("node:http");

const [port, redirect] = process.argv.slice(2);

// The package's own page for logins loads a font from another host.
const PAGE = `<!doctype html><title>Provider</title><link rel="icon" href="data:,">
<form><label>Person <input name="person"></label><button>Continue</button><button name="refuse">Refuse</button></form>`;

async function interact(provider, request, response) {
  const answer = new URL(request.url, provider.issuer).searchParams;
  const { params } = await provider.interactionDetails(request, response);
  if (!answer.has("person")) return response.setHeader("content-type", "text/html").end(PAGE);
  if (answer.has("refuse")) {
    return provider.interactionFinished(request, response, { error: "access_denied", error_description: "<b>not today</b>" });
  }
  const accountId = answer.get("person");
  const grant = new provider.Grant({ accountId, clientId: params.client_id });
  grant.addOIDCScope(params.scope);
  return provider.interactionFinished(request, response, { login: { accountId }, consent: { grantId: await grant.save() } });
}

import(require.resolve("oidc-provider")).then(({ Provider }) => {
  const key = generateKeyPairSync("rsa", { modulusLength: 2048 }).privateKey.export({ format: "jwk" });
  const provider = new Provider(`http://127.0.0.1:${port}`, {
    clients: ["by-claim", "by-role"].map((id) => ({ client_id: id, client_secret: `secret of ${id}`, redirect_uris: [redirect] })),
    jwks: { keys: [{ ...key, kid: randomUUID() }] },
    pkce: { required: () => true },
    claims: { openid: ["sub"], profile: ["preferred_username", "policy"], email: ["email"] },
    conformIdTokenClaims: false,
    features: { devInteractions: { enabled: false } },
    findAccount: (_, sub) => ({ accountId: sub, claims: () => ({ sub, ...JSON.parse(readFileSync("people.json", "utf8"))[sub] }) }),
  });
  const others = provider.callback();
  createServer((request, response) =>
    request.url.startsWith("/interaction/") ? interact(provider, request, response) : others(request, response),
  ).listen(port, "127.0.0.1");
});
