// The switch for the website of a bucket. It never makes anything public.

import { bucketPage } from "../lib/address.js";
import { h, name } from "../lib/dom.js";
import { ask } from "../lib/forms.js";
import { group, leaf, rights, setting, target, text, unless } from "../lib/s3.js";
import { badge, button, card, facts, notice } from "../lib/widgets.js";

const [INDEX, ERROR] = ["index.html", "404.html"];

/**
 * Null if the key may not read the setting.
 * @param {import("../app.js").Page} page
 * @param {(body: string) => Promise<void>} save An empty body removes the setting.
 */
export async function websiteCard({ bucket, session, signal }, save) {
  const to = target(bucket, "", { website: "" });
  const [stored, status, may] = await Promise.all([
    unless(setting(bucket, "website", signal), 403),
    unless(setting(bucket, "policyStatus", signal), 403),
    rights({ read: ["GET", to], start: ["PUT", to], end: ["DELETE", to] }, signal),
  ]);
  if (!may.read) return null;
  const [index, error, elsewhere] = [text(stored, "Suffix"), text(stored, "Key"), stored?.querySelector("RedirectAllRequestsTo")];
  const rules = stored?.getElementsByTagName("RoutingRule").length ?? 0;
  const start = () =>
    save(
      group("WebsiteConfiguration", group("IndexDocument", leaf("Suffix", INDEX)), group("ErrorDocument", leaf("Key", ERROR))),
    );
  const end = () => {
    if (index === INDEX && error === ERROR && !rules) return save("");
    const told = h("p", {}, "This removes the redirect rules and the index and error document settings. No objects are deleted.");
    return ask({ title: "Turn the website off?", submit: "Turn off", isDangerous: true, action: () => save("") }, told);
  };
  const access = h("a", { href: bucketPage(bucket, "access") }, "Access");
  const isRefusing = stored && !elsewhere && text(status, "IsPublic") === "false";
  return card(
    "Website",
    { actions: stored ? badge("On", session.website && !isRefusing ? "good" : "warning") : badge("Off") },
    h("p", {}, "A website serves only public objects. Turning it on does not make any object public."),
    isRefusing &&
      notice("warning", "This bucket is private, so visitors get 403. Make it or a folder public under ", access, "."),
    whereabouts(bucket, session, Boolean(stored)),
    stored &&
      facts([
        ["Index document", index && name(index)],
        ["Error document", error && name(error)],
        ["Redirect rules", rules > 0 && String(rules)],
        ["Redirects all requests to", elsewhere && name(text(elsewhere, "HostName"))],
      ]),
    (stored ? may.end : may.start) &&
      h("footer", {}, stored ? button("Turn the website off", end) : button("Turn the website on", start)),
  );
}

/** @param {string} bucket @param {import("../lib/http.js").Session} session @param {boolean} isOn */
function whereabouts(bucket, { website }, isOn) {
  if (!website) {
    const advice = ["This server serves no websites until you start it with ", h("code", {}, "--website-address :9002"), "."];
    return isOn ? notice("warning", advice) : h("p", { class: "hint" }, advice);
  }
  const link = (/** @type {string} */ host) => {
    const href = `${website.scheme}://${host}:${website.port}/`;
    return isOn ? h("a", { href, target: "_blank", rel: "noreferrer" }, name(href)) : name(href);
  };
  return [
    h("p", {}, isOn ? "The website is at " : "The website will be at ", link(bucket)),
    h(
      "p",
      { class: "hint" },
      "The bucket name is the host name, so its DNS record must point to this server. On the server's own machine, use ",
      link(`${bucket}.localhost`),
    ),
  ];
}
