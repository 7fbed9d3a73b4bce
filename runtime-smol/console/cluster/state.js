// The answer to `GET /cluster`, and what it says about each data server.

import { duration } from "../lib/format.js";
import { Failure, call, repeat } from "../lib/http.js";

/** @typedef {import("../lib/widgets.js").Tone} Tone */

/**
 * A data server as the API server tells it. One that is gone has only the first five.
 * @typedef {object} Told
 * @property {string} address
 * @property {number} last_heard_ms
 * @property {boolean} [never_heard]
 * @property {string | null} [endpoint]
 * @property {string | null} [folder]
 * @property {string} [kind]
 * @property {string} [health]
 * @property {string | null} [trouble]
 * @property {boolean} [accepts_writes]
 * @property {boolean} [draining]
 * @property {boolean} [drained]
 * @property {number} [damaged_blobs]
 * @property {string | null} [zone]
 * @property {string | null} [machine]
 * @property {string | null} [disk]
 * @property {number | null} [free_bytes]
 * @property {number | null} [total_bytes]
 * @property {string | null} [software]
 */

/**
 * @typedef {object} Upkeep
 * @property {number} wanted
 * @property {{ blobs: number, short: number, without_copy: number, awaited: number, outdated: boolean, worst_case: boolean } | null} counted
 * @property {{ blobs_left: number, bytes_to_copy: number, time_left_ms: number, time_is_known: boolean }} repair
 * @property {{ state: string, moved_bytes: number, left_bytes: number } | null} [rebalancing]
 */

/**
 * @typedef {object} Cluster
 * @property {{ severity: string, summary: string, remedy: string }[]} verdict
 * @property {{ address: string, uptime_ms: number, obstacle: string | null, heartbeat_period_ms: number, expiry_ms: number }} api
 * @property {{ state: string, broker?: string | null }} bus
 * @property {{ place: string, trouble: string | null, warning: string | null, is_lost: boolean, is_stale: boolean } & import("./catalog.js").CatalogCopies | null} catalog
 * @property {{ used_bytes: number | null, objects: number | null, versions: number | null, uploads: number | null, estimated: boolean, usable_bytes: number, free_bytes: number, copies: number, code: string | null }} space
 * @property {import("./redundancy.js").Redundancy | null} redundancy
 * @property {{ disks: number, machines: number, zones: number | null } | null} survives
 * @property {{ warning: string } | null} shortfall
 * @property {{ servers: Told[] } | null} strangers
 * @property {Upkeep | null} upkeep
 * @property {import("../history/windows.js").UndoWindow[] | null} [undo]
 * @property {Told[]} data_servers
 * @property {Told[]} gone
 * @property {string[]} absent
 */

/**
 * @typedef {object} Condition
 * @property {"Healthy" | "Silent" | "Gone" | "Unhealthy" | "Suspected" | "Draining" | "Drained" | "Full" | "Damaged"} state
 * @property {Tone} tone
 * @property {string} why Empty while it is healthy.
 */

/** @typedef {Told & Condition & { label: string, host: string }} Server */

/** A heartbeat that is this late has not just been slow. */
const GRACE_MS = 1500;

/** The machines of the servers that were seen, by their addresses and hosts. One that is gone no longer tells it. */
const machines = new Map();

/** All data servers in a steady order. @param {Cluster} cluster @returns {Server[]} */
export function serversOf(cluster) {
  for (const { address, endpoint, machine } of cluster.data_servers) {
    if (machine) machines.set(endpoint ?? address, machine).set(hostOf(endpoint ?? address), machine);
  }
  const absent = cluster.absent.map((address) => ({ address, last_heard_ms: 0, never_heard: true }));
  /** @param {Told} told @param {Condition} condition */
  const server = (told, condition) => {
    const reached = told.endpoint ?? told.address;
    const host = told.folder && !told.endpoint ? "" : hostOf(reached);
    return {
      ...told,
      ...condition,
      machine: machines.get(reached) ?? machines.get(host),
      label: told.folder ?? told.address,
      host,
    };
  };
  const all = [
    ...cluster.data_servers.map((told) => server(told, conditionOf(told, cluster))),
    ...[...cluster.gone, ...absent].map((told) => server(told, conditionOfGone(told))),
  ];
  return all.sort(
    (one, other) => one.label.localeCompare(other.label, "en", { numeric: true }) || one.host.localeCompare(other.host),
  );
}

/** @param {string} address */
function hostOf(address) {
  return address.replace(/:\d+$/, "");
}

/** @param {Told} told @returns {Condition} */
function conditionOfGone({ never_heard, last_heard_ms, folder }) {
  const unheard = folder ? "Unusable at startup: see the server log" : "No heartbeat since startup";
  const why = never_heard ? unheard : `Last heartbeat ${duration(last_heard_ms)} ago`;
  return { state: "Gone", tone: "bad", why };
}

/** @param {Told} told @param {Cluster} cluster @returns {Condition} */
function conditionOf(told, { api, bus }) {
  const left = api.expiry_ms - told.last_heard_ms;
  if (told.last_heard_ms > api.heartbeat_period_ms + GRACE_MS) {
    const ending = bus.state === "up" && left > 0 ? `, counts as gone in ${duration(Math.ceil(left / 1000) * 1000)}` : "";
    return { state: "Silent", tone: "warning", why: `No heartbeat for ${duration(told.last_heard_ms)}${ending}` };
  }
  if (told.health === "sick") return { state: "Unhealthy", tone: "bad", why: told.trouble ?? "Requests to it fail" };
  if (told.drained) return { state: "Drained", tone: "busy", why: "It is empty and can be removed" };
  if (told.draining) return { state: "Draining", tone: "busy", why: "Its data is moving to the other disks" };
  if (told.health === "doubted")
    return { state: "Suspected", tone: "warning", why: told.trouble ?? "Requests to it have failed" };
  if (told.damaged_blobs) return { state: "Damaged", tone: "warning", why: `Corrupt copies to repair: ${told.damaged_blobs}` };
  if (!told.accepts_writes) return { state: "Full", tone: "warning", why: "It accepts no new objects" };
  return { state: "Healthy", tone: "good", why: "" };
}

/** @param {AbortSignal} signal @returns {Promise<Cluster>} */
export function readCluster(signal) {
  return call("GET", "cluster", { signal, patienceMs: 6000 });
}

/**
 * Reads the state now, and then every second.
 * @param {AbortSignal} signal
 * @param {(cluster: Cluster, failure: Failure | null) => void} draw With a failure, the state is the last one that was read.
 */
export async function watchCluster(signal, draw) {
  let cluster = await readCluster(signal);
  draw(cluster, null);
  repeat(1000, signal, async () => {
    try {
      cluster = await readCluster(signal);
      draw(cluster, null);
    } catch (error) {
      if (!(error instanceof Failure)) throw error;
      draw(cluster, error);
    }
  });
}

/** The path of a request about one data server. @param {string} address @param {"drain" | "scrub" | "forget"} work */
export function workOn(address, work) {
  return `cluster/${encodeURIComponent(address)}/${work}`;
}
