// Shows the server's verdict: what is wrong with the store, the worst first, and what to do.

import { h } from "../lib/dom.js";
import { sentence } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { withCode } from "../lib/widgets.js";

/** @typedef {import("./state.js").Cluster} Cluster */
/** @typedef {import("./state.js").Server} Server */
/** @typedef {[tone: import("../lib/widgets.js").Tone, finding: string, advice: string]} Verdict */

/** @type {Record<string, Verdict[0]>} */
const TONES = { critical: "bad", warning: "warning", notice: "busy" };

/**
 * @param {Cluster} cluster
 * @param {Server[]} servers
 * @param {import("../lib/http.js").Failure | null} failure Why the state is not the current one.
 */
export function verdict(cluster, servers, failure) {
  /** @type {Verdict[]} */
  const found = cluster.verdict.map(({ severity, summary, remedy }) => [TONES[severity] ?? "warning", summary, remedy]);
  const [[tone, finding, advice] = ofHealthy(cluster, servers), ...others] = failure ? [ofFailure(failure)] : found;
  const more = others.map(([, summary, remedy]) => h("p", {}, h("strong", {}, withCode(summary)), " ", withCode(remedy)));
  const told = h("div", {}, h("h2", { "aria-live": "polite" }, withCode(finding)), h("p", {}, withCode(advice)), ...more);
  return h("section", { class: `verdict ${tone}` }, icon(tone), told);
}

/** @param {import("../lib/http.js").Failure} failure @returns {Verdict} */
function ofFailure({ code, message }) {
  return code.includes("catalog")
    ? [
        "bad",
        "The catalog does not answer, so requests fail.",
        "Your access key cannot be verified without it. Log in with the root key to see more.",
      ]
    : ["bad", "The console cannot reach the server.", `${sentence(message)} Check that it is running. This page keeps trying.`];
}

/** @param {Cluster} cluster @param {Server[]} servers @returns {Verdict} */
function ofHealthy({ upkeep }, servers) {
  const disks = servers.length === 1 ? "The disk works" : `All ${servers.length} disks work`;
  const count = upkeep?.counted;
  const isComplete = count && !count.outdated && !count.worst_case && count.short === 0;
  return ["good", "All is well.", isComplete ? `${disks}, and no copy is missing.` : `${disks}.`];
}
