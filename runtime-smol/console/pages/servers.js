// The data servers, and what operators do with them: drain, scrub and forget.

import { Picture } from "../cluster/picture.js";
import { formOf } from "../cluster/redundancy.js";
import { serversOf, watchCluster, workOn } from "../cluster/state.js";
import { verdict } from "../cluster/verdict.js";
import { fill, h, name, patch, plainName } from "../lib/dom.js";
import { counted, duration, number, sentence, size } from "../lib/format.js";
import { ask, checkbox, dialog, form } from "../lib/forms.js";
import { call, query, repeat } from "../lib/http.js";
import { badge, bar, button, empty, gauge, heading, messageOf, notice, table, toast, withCode } from "../lib/widgets.js";

/** @typedef {import("../cluster/state.js").Server} Server */
/** @typedef {{ blobs: number, objects: number, kept: boolean }} Drain */
/**
 * @typedef {object} Scrub
 * @property {boolean} running
 * @property {number | null} ended_ms_ago
 * @property {number} folder
 * @property {number} folders
 * @property {number} bytes
 * @property {number} damaged
 * @property {number} unreadable
 */
/**
 * @typedef {object} Losses
 * @property {number} versions
 * @property {number} without_copy
 * @property {{ bucket: string, name: string }[]} examples
 * @property {boolean} content_is_unknown
 * @property {string | null} next
 */

/** A browser has six connections to a server, and the state of the cluster needs one of them. */
const AT_A_TIME = 4;

/** The drains and scrubs of all servers. */
class Work {
  /** @type {Map<string, Drain & { most: number }>} */
  drains = new Map();
  /** @type {Map<string, Scrub>} */
  scrubs = new Map();
  #rounds = 0;

  /** @param {string} method @param {string} address @param {AbortSignal} [signal] */
  async drain(method, address, signal) {
    /** @type {Drain} */
    const drain = await call(method, workOn(address, "drain"), { signal });
    const remembered = `lode-drain ${address}`;
    const most = Math.max(method === "GET" ? Number(sessionStorage.getItem(remembered)) : 0, drain.blobs);
    sessionStorage.setItem(remembered, String(most));
    this.drains.set(address, { ...drain, most });
  }

  /** @param {string} method @param {string} address @param {AbortSignal} [signal] */
  async scrub(method, address, signal) {
    this.scrubs.set(address, await call(method, workOn(address, "scrub"), { signal }));
  }

  /** Asks about what is running, and now and then about scrubs that others may have begun. @param {Server[]} servers @param {AbortSignal} signal */
  async follow(servers, signal) {
    this.#rounds++;
    const questions = servers
      .filter(isReachable)
      .flatMap(({ address, draining }) => [
        ...(draining ? [() => this.drain("GET", address, signal)] : []),
        ...(this.scrubs.get(address)?.running === false && this.#rounds % 10 ? [] : [() => this.scrub("GET", address, signal)]),
      ]);
    for (let at = 0; at < questions.length; at += AT_A_TIME) {
      await Promise.allSettled(questions.slice(at, at + AT_A_TIME).map((question) => question()));
    }
  }
}

/** @param {import("../app.js").Page} page */
export async function open({ signal, show }) {
  const [shown, work, picture] = [h("div", { class: "stack" }), new Work(), new Picture()];
  /** @type {Server[]} */
  let servers = [];
  let needed = 0;
  const hasRoom = (/** @type {string} */ address) =>
    servers.filter((other) => other.accepts_writes && other.address !== address).length >= needed;
  await watchCluster(signal, (cluster, failure) => {
    servers = serversOf(cluster);
    const settings = cluster.redundancy ? [cluster.redundancy.effective, ...Object.values(cluster.redundancy.buckets)] : [];
    needed = Math.max(0, ...settings.map((setting) => formOf(setting).disks));
    const rows = servers.map((server) => [
      title(server),
      condition(server, work, hasRoom(server.address)),
      space(server),
      tools(server, work, hasRoom),
    ]);
    const listed = servers.length
      ? table([["Server"], ["State"], ["Space", "wide space"], ["", "tools"]], rows)
      : empty("server", "No data server yet", withCode("Start one with `lode data`. It joins within five seconds."));
    patch(shown, verdict(cluster, servers, failure), h("div", { class: "card flush servers" }, listed, picture.repair(cluster)));
  });
  work.follow(servers, signal).then(() => repeat(1000, signal, () => work.follow(servers, signal)));
  show("Servers", heading("Servers"), shown);
}

/** Nodes of the seed know neither drain nor scrub. @param {Server} server */
function isReachable({ state, kind }) {
  return kind === "lode" && !["Gone", "Silent", "Unhealthy", "Drained"].includes(state);
}

/** @param {Server} server */
function title({ label, address, endpoint, folder, zone, software }) {
  const isLocal = endpoint?.startsWith("127.");
  const details = [folder && address, !isLocal && endpoint, zone, software].filter(Boolean).join(" · ");
  return [h("strong", {}, name(label)), h("p", { class: "hint" }, name(details))];
}

/** @param {Server} server */
function space({ free_bytes, total_bytes, label }) {
  if (!total_bytes) return "–";
  const told = h("p", { class: "hint" }, `${size(free_bytes ?? 0)} free of ${size(total_bytes)}`);
  return [gauge(1 - (free_bytes ?? 0) / total_bytes, `Space used on ${plainName(label)}`), told];
}

/** @param {Server} server @param {Work} work @param {boolean} hasRoom */
function condition(server, { drains, scrubs }, hasRoom) {
  const hint = (/** @type {string} */ text) => h("p", { class: "hint" }, name(text));
  const [drain, scrub] = [
    server.state === "Draining" && drains.get(server.address),
    isReachable(server) && scrubs.get(server.address),
  ];
  const found =
    scrub && (scrub.damaged || scrub.unreadable ? `${scrub.damaged} corrupt, ${scrub.unreadable} unreadable` : "no corruption");
  return [
    badge(server.state, server.tone),
    !drain && server.why && hint(sentence(server.why)),
    drain && [bar(drain.most ? 1 - drain.blobs / drain.most : 1, "Progress of the drain"), hint(drainText(drain))],
    drain &&
      drain.blobs > 0 &&
      !hasRoom &&
      notice("warning", "Too few other disks can accept the data. Add one, or cancel the drain."),
    scrub &&
      scrub.running && [
        bar(scrub.folder / scrub.folders, "Progress of the scrub"),
        hint(`Scrubbing: ${size(scrub.bytes)} read, ${found}.`),
      ],
    scrub && !scrub.running && scrub.ended_ms_ago !== null && hint(`The last scrub read ${size(scrub.bytes)}: ${found}.`),
  ];
}

/** @param {Drain} drain */
function drainText({ blobs, objects, kept }) {
  if (blobs) return `${counted(blobs, "copy", "copies")} left to move.${kept ? "" : " A restart would cancel the drain."}`;
  return objects
    ? `${counted(objects, "object")} without a catalog entry cannot be moved.`
    : "It is empty, and leaves the cluster in a moment.";
}

/** @param {Server} server @param {Work} work @param {(address: string) => boolean} hasRoom */
function tools(server, work, hasRoom) {
  const { address, label, state, draining, drained } = server;
  /** @param {string} text @param {() => unknown} action @param {string} [kind] */
  const tool = (text, action, kind = "") =>
    button(text, action, { kind: `small ${kind}`, key: `${text} ${address}`, about: plainName(label) });
  if (state === "Gone") return tool("Forget", () => forget(server), "danger");
  if (server.kind !== "lode" || drained) return null;
  return [
    tool("Scrub", () => work.scrub("POST", address)),
    draining
      ? tool("Cancel drain", () => work.drain("DELETE", address))
      : tool("Drain", () => beginDrain(server, work, hasRoom(address))),
  ];
}

/** @param {Server} server @param {Work} work @param {boolean} hasRoom */
function beginDrain({ address, label }, work, hasRoom) {
  ask(
    { title: ["Drain ", name(label), "?"], submit: "Drain", action: () => work.drain("POST", address) },
    h(
      "p",
      {},
      "The disk stops accepting new objects, and its data moves to the other disks. Clients are not affected. You can cancel at any time.",
    ),
    !hasRoom &&
      notice("warning", "There are not enough other disks for all copies and shards. The drain cannot finish until you add one."),
  );
}

/** Finds out what only this server has, and then asks. @param {Server} server */
async function forget({ address, label }) {
  const { show, close, signal } = dialog(["Forget ", name(label), "?"]);
  const progress = h("p", { role: "status" }, "Checking what is on it…");
  show(progress, h("footer", {}, button("Cancel", close)));
  const began = Date.now();
  /** @type {Losses} */
  const all = { versions: 0, without_copy: 0, examples: [], content_is_unknown: false, next: null };
  try {
    do {
      /** @type {Losses} */
      const page = await call("GET", workOn(address, "forget") + (all.next ? `?${query([["after", all.next]])}` : ""), {
        signal,
      });
      all.versions += page.versions;
      all.without_copy += page.without_copy;
      all.content_is_unknown ||= page.content_is_unknown;
      all.examples = [...all.examples, ...page.examples].slice(0, 10);
      all.next = page.next;
      progress.textContent = `Checking what is on it: ${number(all.versions)} in ${duration(Date.now() - began)}…`;
    } while (all.next);
  } catch (error) {
    return fill(progress, notice("bad", withCode(messageOf(error) ?? "")));
  }
  const isSafe = !all.without_copy && !all.content_is_unknown;
  const action = async () => {
    await call("POST", workOn(address, "forget"));
    toast([name(label), " was removed from the cluster."]);
    close();
  };
  const loss = all.content_is_unknown
    ? "Lode cannot determine everything that this disk holds, so data may be lost."
    : `${number(all.without_copy)} of its ${counted(all.versions, "blob")} would be lost: the working disks have no copy and too few shards.`;
  const examples = h(
    "ul",
    {},
    [...new Set(all.examples.map((example) => `${example.bucket}/${example.name}`))].map((path) => h("li", {}, name(path))),
  );
  show(
    form(
      { submit: "Forget", action, isDangerous: true, beside: button("Cancel", close) },
      h(
        "p",
        {},
        "Do this only if the disk is permanently lost. Lode immediately starts to rebuild its data from the other disks.",
      ),
      isSafe
        ? notice(
            "good",
            `No data will be lost: everything on this disk (${counted(all.versions, "blob")}) can be read without it.`,
          )
        : [notice("bad", loss, examples), checkbox("I accept the loss", false, { required: true }).shown],
    ),
  );
}
