// The overview: whether all is well, the main figures, the cluster at work, and its traffic.

import { besideObjects, objectCount } from "../buckets/contents.js";
import { catalogTolerance } from "../cluster/catalog.js";
import { charts } from "../cluster/charts.js";
import { Picture, machinesOf } from "../cluster/picture.js";
import { serversOf, watchCluster } from "../cluster/state.js";
import { verdict } from "../cluster/verdict.js";
import { backupNotices, readBackupWarnings } from "../keys/warnings.js";
import { fill, h, patch } from "../lib/dom.js";
import { counted, size } from "../lib/format.js";
import { isOperator, isPlainInterfaceOpen } from "../lib/http.js";
import { card, figure, gauge, heading, notice, withCode } from "../lib/widgets.js";

/** @typedef {import("../cluster/state.js").Cluster} Cluster */

/** @param {import("../app.js").Page} page */
export async function open(page) {
  const { session, signal, show } = page;
  const top = h("div", { class: "stack" });
  const traffic = card("Traffic", { about: "Client requests to this API server." });
  const details = detailCards(session, traffic);
  const isOpen = session.has_catalog && (await isPlainInterfaceOpen(signal));
  /** @type {import("../keys/warnings.js").BackupWarning[]} */
  let warnings = [];
  // The overview must appear even if the catalog hangs, so it does not wait for these.
  if (session.has_catalog) readBackupWarnings(page).then((found) => (warnings = found));
  const watched = watchCluster(signal, (cluster, failure) => {
    const servers = serversOf(cluster);
    patch(top, verdict(cluster, servers, failure), isOpen && openDoor(cluster), backupNotices(warnings), figures(cluster));
    details.draw(cluster, servers);
    [top, details.shown].forEach((part) => part.classList.toggle("stale", Boolean(failure)));
  });
  const [plots] = await Promise.all([charts(signal), watched]);
  traffic.append(plots);
  show("Overview", heading("Overview"), top, details.shown);
}

/**
 * The cards below the figures. Heartbeats show whether machines reach each other, so on one machine they come last.
 * @param {import("../lib/http.js").Session} session
 * @param {HTMLElement} traffic
 */
function detailCards(session, traffic) {
  const picture = new Picture();
  const machines = h("div");
  const disks = h("div");
  const heartbeats = h("div");
  const about = "Each spike is a heartbeat.";
  const manage = () => isOperator(session) && h("a", { href: "#/servers" }, "Manage servers");
  const forOneMachine = [card("Disks", { actions: manage() }, disks), traffic, card("Heartbeats", { about }, heartbeats)];
  const forCluster = [card("Cluster", { about, actions: manage() }, machines), traffic];
  const shown = h("div", { class: "stack" });
  /** @param {Cluster} cluster @param {import("../cluster/state.js").Server[]} servers */
  const draw = (cluster, servers) => {
    const isOneMachine = machinesOf(servers).length === 1;
    if (isOneMachine) {
      patch(disks, picture.drawDisks(cluster, servers));
      patch(heartbeats, picture.drawHeartbeats(cluster, servers));
    } else {
      patch(machines, picture.draw(cluster, servers));
    }
    const cards = isOneMachine ? forOneMachine : forCluster;
    // Inserting the same cards again would take the focus from their links.
    if (shown.firstChild !== cards[0]) fill(shown, cards);
  };
  return { shown, draw };
}

/** @param {Cluster} cluster */
function openDoor({ api: { address } }) {
  const warning = `Anyone who can reach ${address} can use the bucket \`objects\` and create access keys. Run \`lode key require on\` to require an access key.`;
  return !/^(127\.|\[::1\])/.test(address) && notice("warning", withCode(warning));
}

/** @param {Cluster} cluster */
function figures(cluster) {
  const { used_bytes, objects, versions, uploads, estimated, usable_bytes, free_bytes, copies, code } = cluster.space;
  const note = (/** @type {import("../lib/dom.js").Content} */ text) => h("span", { class: "muted" }, text);
  const [survived, limit] = survival(cluster);
  const ofCatalog = catalogTolerance(cluster.catalog);
  const full = usable_bytes && 1 - free_bytes / usable_bytes;
  const kept = cluster.undo?.reduce((sum, { kept }) => sum + kept.bytes, 0) ?? 0;
  const contents = objects === null ? null : { objects, versions: versions ?? 0, uploads: uploads ?? 0, estimated };
  const others = contents ? besideObjects(contents) : [];
  const begin = h("a", { href: "#/buckets" }, "Upload the first one");
  return h(
    "ul",
    { class: "figures" },
    figure(
      "Used",
      used_bytes === null ? "–" : size(used_bytes),
      kept > 0 && note(`${size(kept)} kept for undo`),
      note(code ? `new objects use erasure coding ${code}` : `new objects get ${counted(copies, "copy", "copies")}`),
    ),
    figure(
      "Free",
      size(free_bytes),
      gauge(full, "Space used"),
      note(`of ${size(usable_bytes)} usable · ${Math.round(100 * full)}% full`),
    ),
    figure(
      "Objects",
      contents ? objectCount(contents) : "–",
      note(others.length ? `+ ${others.join(", ")}` : objects === 0 && !cluster.api.obstacle ? begin : "in all buckets"),
    ),
    figure("May fail without data loss", survived, note(limit), ofCatalog !== null && note(ofCatalog)),
  );
}

/** The largest loss that costs no data, and a remark on it. @param {Cluster} cluster @returns {[string, string]} */
function survival({ survives, catalog, space }) {
  if (!survives) return catalog ? ["–", "the copies are being counted"] : ["No disk", "each object has one copy"];
  const { disks, machines, zones } = survives;
  const any = (/** @type {number} */ count, /** @type {string} */ what) => `Any ${counted(count, what)}`;
  if (!disks) return ["No disk", space.copies > 1 ? "some data depends on one device" : "each object has one copy"];
  if (!machines) return [any(disks, "disk"), "but not a whole machine"];
  return [any(disks, "disk"), `or ${any(machines, "machine")}${zones ? `, or ${any(zones, "zone")}` : ""}`.toLowerCase()];
}
