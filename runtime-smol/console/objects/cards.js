// The cards on the page of an object: its tags, its lock, its versions, and where its copies lie.

import { formOf } from "../cluster/redundancy.js";
import { readCluster, serversOf } from "../cluster/state.js";
import { objectPage } from "../lib/address.js";
import { fill, h, name } from "../lib/dom.js";
import { counted, moment, number, size } from "../lib/format.js";
import { ask, checkbox, field, input, select, tagFields } from "../lib/forms.js";
import { isOperator } from "../lib/http.js";
import { icon } from "../lib/icons.js";
import { group, leaf, list, s3, tagXml, targetOf } from "../lib/s3.js";
import { badge, button, card, facts, messageOf, notice, report, table, withCode } from "../lib/widgets.js";
import { restore } from "./copy.js";

/** @typedef {import("../app.js").Page} Page */
/** @typedef {import("../lib/s3.js").Place} Place */
/** @typedef {import("../lib/s3.js").Listing} Listing */

/** @param {Page} page @param {Place} place @param {[string, string][]} stored @param {boolean} mayChange */
export function tagsCard({ refresh }, place, stored, mayChange) {
  const edit = () => {
    const { shown, read } = tagFields(stored.length ? stored : [["", ""]]);
    const body = () => `<Tagging><TagSet>${read().map(tagXml).join("")}</TagSet></Tagging>`;
    ask(
      {
        title: "Edit the tags",
        submit: "Save",
        action: () => s3("PUT", targetOf(place, { tagging: "" }), { body: body() }).then(refresh),
      },
      shown,
    );
  };
  const content = stored.length
    ? facts(stored.map(([key, value]) => [name(key), name(value)]))
    : h("p", { class: "muted" }, "No tags.");
  return card("Tags", { actions: mayChange && button("Edit", edit, { kind: "small", about: "the tags" }) }, content);
}

/** @param {Page} page @param {Place} place @param {XMLHttpRequest} head @param {{ retain: boolean, hold: boolean }} may */
export function lockCard({ refresh }, place, head, may) {
  const [mode, until] = [
    head.getResponseHeader("x-amz-object-lock-mode") ?? "",
    head.getResponseHeader("x-amz-object-lock-retain-until-date"),
  ];
  const isHeld = head.getResponseHeader("x-amz-object-lock-legal-hold") === "ON";
  const isRetained = until !== null && new Date(until) > new Date();
  const hold = () =>
    s3("PUT", targetOf(place, { "legal-hold": "" }), { body: group("LegalHold", leaf("Status", isHeld ? "OFF" : "ON")) }).then(
      refresh,
    );
  const retain = () => {
    const chosen = select(
      { GOVERNANCE: "Governance: can be bypassed with permission", COMPLIANCE: "Compliance: nobody can bypass it" },
      mode,
    );
    const date = input(isRetained ? until.slice(0, 10) : "", { type: "date", required: true });
    const bypass = checkbox("Bypass the current retention period to shorten it", false);
    const action = () => {
      const body = group("Retention", leaf("Mode", chosen.value), leaf("RetainUntilDate", `${date.value}T23:59:59Z`));
      const headers = { "x-amz-bypass-governance-retention": String(bypass.control.checked) };
      return s3("PUT", targetOf(place, { retention: "" }), { body, headers }).then(refresh);
    };
    const fields = [
      field("Mode", chosen),
      field("Until the end of this day (UTC)", date),
      isRetained && mode === "GOVERNANCE" && bypass.shown,
    ];
    ask({ title: "Lock this version", submit: "Lock", action }, fields);
  };
  const retention = isRetained ? [mode === "COMPLIANCE" ? "Compliance" : "Governance", " until ", moment(until)] : "None";
  const tools = [
    may.retain && button("Set retention", retain, { kind: "small" }),
    may.hold && button(isHeld ? "Lift the legal hold" : "Place a legal hold", hold, { kind: "small" }),
  ];
  const state = isRetained || isHeld ? badge("Locked", "busy") : badge("Not locked");
  return card(
    "Lock",
    { actions: state },
    facts([
      ["Retention", retention],
      ["Legal hold", isHeld ? "On" : "Off"],
    ]),
    h("div", { class: "actions" }, tools),
  );
}

/** One page of the versions of an object. @param {Place} place @param {import("../lib/s3.js").Parameters} start @param {AbortSignal} signal */
export async function versionsOf({ bucket, key }, start, signal) {
  const { entries, next } = await list(bucket, "versions", { prefix: key, "max-keys": 20, ...start }, signal);
  // Longer names come behind the last version of this one.
  return {
    entries: entries.filter((entry) => entry.key === key),
    folders: [],
    next: entries.at(-1)?.key === key ? next : undefined,
  };
}

/** @param {Page} page @param {Place} place @param {Listing} first @param {{ write: boolean, purge: boolean }} may */
export function versionsCard({ refresh, signal }, place, first, may) {
  const toCurrent = () =>
    place.version && !signal.aborted ? location.assign(objectPage({ ...place, version: undefined })) : refresh();
  const row = (/** @type {import("../lib/s3.js").Entry} */ { version, modified, bytes, isLatest, isMarker }) => {
    const one = { ...place, version };
    const about = `version ${version}`;
    const remove = () => {
      const action = () => s3("DELETE", targetOf(one)).then(toCurrent);
      const told = isMarker
        ? "This is a delete marker. If it is the latest version, removing it makes the previous version current."
        : "Its content will be deleted permanently, unless the bucket has an undo window.";
      ask({ title: `Remove ${about}?`, submit: "Remove", isDangerous: true, action }, h("p", {}, told));
    };
    const link = h("a", { href: objectPage(isLatest ? { ...place, version: undefined } : one) }, moment(modified));
    const marks = [
      isMarker && badge("Deleted", "warning"),
      isLatest && !isMarker && badge("Current", "good"),
      version === place.version && badge("Shown", "busy"),
    ];
    const tools = [
      may.write && !isLatest && !isMarker && button("Restore", () => restore(one, toCurrent), { kind: "small", about }),
      may.purge && button("Remove", remove, { icon: "trash", kind: "bare", about }),
    ];
    return [h("div", { class: "entry" }, isMarker ? moment(modified) : link, marks), version, isMarker ? "" : size(bytes), tools];
  };
  const shown = h("div");
  const draw = (/** @type {Listing} */ { entries, next }) => {
    const more = async () => {
      const page = await versionsOf(place, next ?? {}, signal);
      draw({ ...page, entries: [...entries, ...page.entries] });
    };
    const listed = table([["Written"], ["Version", "wide"], ["Size", "number"], ["", "tools"]], entries.map(row));
    fill(
      shown,
      listed,
      next &&
        h(
          "div",
          { class: "paging" },
          button("Show older versions", () => more().catch(report)),
        ),
    );
  };
  draw(first);
  return card("Versions", {}, shown);
}

/**
 * @typedef {object} Holders
 * @property {number} parts
 * @property {number} searched
 * @property {number} fewest_copies For shards, one more than are spare.
 * @property {string[]} [codes]
 * @property {{ address: string, parts: number }[]} holders
 * @property {string[]} unanswered
 */

/** The data servers are asked, so this fills in a moment later. @param {Page} page @param {Place} place */
export function copiesCard({ session, signal }, place) {
  const shown = h("div", { class: "stack" }, h("p", { class: "muted" }, "Checking the disks…"));
  const draw = async () => {
    const [answer, cluster] = await Promise.all([
      s3("GET", targetOf(place, { "x-lode-locate": "parts" }), { signal }),
      isOperator(session) ? readCluster(signal) : null,
    ]);
    /** @type {Holders} */
    const { parts, searched, fewest_copies, codes = [], holders, unanswered } = JSON.parse(answer.responseText);
    const servers = new Map((cluster ? serversOf(cluster) : []).map((server) => [server.address, server]));
    const label = (/** @type {string} */ address) => servers.get(address)?.label ?? address;
    const hasMachines = new Set([...servers.values()].map(({ endpoint }) => endpoint).filter(Boolean)).size > 1;
    const holder = (/** @type {Holders["holders"][0]} */ { address, parts: held }) => {
      const details = [hasMachines && servers.get(address)?.host, parts > 1 && counted(held, "part")].filter(Boolean).join(" · ");
      return h("li", {}, icon("server"), name(label(address)), h("span", { class: "muted" }, details));
    };
    const own = new Map(Object.entries(cluster?.redundancy?.buckets ?? {})).get(place.bucket);
    const wanted = formOf(own ?? cluster?.redundancy?.effective ?? "1").spare + 1;
    const shards = (/** @type {number} */ worth) => (worth ? counted(worth - 1, "spare shard") : "too few shards");
    const copies = codes.length
      ? `erasure coding ${codes.join(" or ")}, with ${shards(fewest_copies)}`
      : counted(fewest_copies, "copy", "copies");
    const advice = cluster ? `It should have ${codes.length ? shards(wanted) : wanted}.` : "";
    const sample = searched < parts ? `${number(searched)} sampled from ` : "";
    const told = parts > 1 ? `Each of ${sample}its ${number(parts)} parts has ${copies} or more.` : `It has ${copies}.`;
    fill(
      shown,
      fewest_copies >= wanted ? h("p", {}, told) : notice(fewest_copies ? "warning" : "bad", `${told} ${advice}`),
      h(
        "ul",
        { class: "holders" },
        holders.toSorted((one, other) => label(one.address).localeCompare(label(other.address))).map(holder),
      ),
      unanswered.length > 0 && h("p", { class: "hint" }, name(`No answer from ${unanswered.map(label).join(", ")}.`)),
    );
  };
  draw().catch((error) => fill(shown, notice("bad", withCode(messageOf(error) ?? ""))));
  return card("Copies", {}, shown);
}
