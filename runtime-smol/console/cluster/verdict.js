// One sentence about the whole store: the worst that is wrong with it, and what to do.

import { h } from "../lib/dom.js";
import { counted, sentence, size } from "../lib/format.js";
import { icon } from "../lib/icons.js";
import { withCode } from "../lib/widgets.js";

/** @typedef {import("./state.js").Cluster} Cluster */
/** @typedef {import("./state.js").Server} Server */
/** @typedef {[tone: import("../lib/widgets.js").Tone, finding: string, advice: string]} Verdict */

/**
 * @param {Cluster} cluster
 * @param {Server[]} servers
 * @param {import("../lib/http.js").Failure | null} failure Why the state is not the current one.
 */
export function verdict(cluster, servers, failure) {
  const [tone, finding, advice] = failure
    ? ofFailure(failure)
    : (ofService(cluster, servers) ?? ofServers(cluster, servers) ?? ofUpkeep(cluster, servers) ?? ofHealthy(cluster, servers));
  const told = h("div", {}, h("h2", { "aria-live": "polite" }, withCode(finding)), h("p", {}, withCode(advice)));
  return h("section", { class: `verdict ${tone}` }, icon(tone), told);
}

/** @param {import("../lib/http.js").Failure} failure @returns {Verdict} */
function ofFailure({ code, message }) {
  return code.includes("catalog")
    ? ["bad", "The catalog does not answer, so requests fail.", "Your key is in it, too. Log in with the root key to see more."]
    : ["bad", "The console has lost its server.", `${sentence(message)} Check that it runs. This page keeps trying.`];
}

/** What clients feel now. @param {Cluster} cluster @param {Server[]} servers @returns {Verdict | undefined} */
function ofService({ catalog, api, bus, upkeep }, servers) {
  const lost = upkeep?.counted?.without_copy;
  const back = having(servers, "Gone").length ? " Bring back the disks that are gone." : "";
  if (catalog?.trouble)
    return ["bad", "The catalog does not answer, so requests fail.", `Check ${catalog.place}: ${catalog.trouble}.`];
  if (catalog?.is_lost || catalog?.is_stale) {
    const finding = catalog.is_lost
      ? "The catalog is lost, so no object is served."
      : "The catalog is behind the disks, so requests fail.";
    return ["bad", finding, sentence(api.obstacle ?? "see `lode catalog --help`")];
  }
  if (!servers.length && bus.state !== "up")
    return ["bad", "The message broker is down, so no disk is found.", "Check RabbitMQ."];
  if (!servers.length)
    return ["bad", "There is no disk yet.", "Start a data server with `lode data`. It joins within five seconds."];
  if (lost) {
    const advice = back || "Check the sick disks. If there are none, restore the objects from a backup.";
    const age = upkeep.counted?.outdated ? " This is the last count; the next one may find them." : "";
    return [
      "bad",
      `Some data cannot be read: ${counted(lost, "piece has", "pieces have")} no copy or too few shards on working disks.`,
      advice.trim() + age,
    ];
  }
  const full = having(servers, "Full");
  if (api.obstacle && full[0])
    return ["bad", `${subject(full)} full, so new objects are refused.`, `Delete objects, or add a disk.${back}`];
  if (api.obstacle) return ["bad", "New objects are refused.", sentence(api.obstacle) + back];
  if (catalog?.warning) return ["warning", "The disks hold data that the catalog does not know.", sentence(catalog.warning)];
  return undefined;
}

/** @param {Cluster} cluster @param {Server[]} servers @returns {Verdict | undefined} */
function ofServers({ bus, strangers, space, upkeep }, servers) {
  const [gone, sick, silent] = [having(servers, "Gone"), having(servers, "Sick"), having(servers, "Silent")];
  if (gone[0] && upkeep?.repair.blobs_left) {
    return [
      "warning",
      `${subject(gone)} gone.`,
      "The missing copies are being replaced. Bring back what is gone, or forget it under Servers.",
    ];
  }
  if (gone[0]) {
    const next =
      space.copies > 1
        ? "A disk that is lost for good can be forgotten under Servers: its copies are then replaced at once."
        : "Objects have only one copy, so those that are there cannot be read.";
    return [
      "bad",
      `${subject(gone)} gone.`,
      `Bring ${gone[1] ? "them" : "it"} back${gone[0].folder ? ", and restart the server" : ""}. ${next}`,
    ];
  }
  if (sick[0]) return ["bad", `${subject(sick)} sick.`, `${sentence(sick[0].why)} Check its disk, its network and its log.`];
  if (bus.state !== "up")
    return ["warning", "The message broker is down.", "Requests work, but no new server can join. Check RabbitMQ."];
  if (silent[0]) return ["warning", `${subject(silent)} silent.`, `${sentence(silent[0].why)} Check that it runs.`];
  const stranger = strangers?.servers[0];
  return (
    stranger && [
      "warning",
      `${stranger.address} cannot join.`,
      "It lacks the cluster key. Give it the key of the others, or stop it.",
    ]
  );
}

/** @param {Cluster} cluster @param {Server[]} servers @returns {Verdict | undefined} */
function ofUpkeep({ redundancy, shortfall, space, upkeep }, servers) {
  const [full, damaged, doubted] = [having(servers, "Full"), having(servers, "Damaged"), having(servers, "Doubted")];
  const [draining, drained] = [having(servers, "Draining"), having(servers, "Drained")];
  const short = upkeep?.counted?.short;
  if (shortfall) return ["warning", "New objects get fewer copies than usual.", sentence(shortfall.warning)];
  if (full[0]) return ["warning", `${subject(full)} full.`, "Delete objects, or add a disk."];
  if (space.free_bytes < space.usable_bytes / 10) {
    return ["warning", `Only ${size(space.free_bytes)} are left for objects.`, "Delete objects, or add a disk."];
  }
  if (damaged[0])
    return ["warning", `${subject(damaged)} damaged in places.`, "The copies are replaced. If this repeats, replace the disk."];
  if (doubted[0])
    return ["warning", `${subject(doubted)} not reliable now.`, `${sentence(doubted[0].why)} Requests go to the others.`];
  const stuck = redundancy?.stored?.lack_room;
  const widen = "Add a disk, or choose fewer shards with `lode redundancy set`.";
  if (redundancy?.warning) return ["warning", "The code lacks disks.", `${sentence(redundancy.warning)} ${widen}`];
  if (stuck) return ["warning", `Too few disks have room for ${counted(stuck, "piece")}.`, widen];
  if (draining[0])
    return ["busy", `${subject(draining)} being drained.`, "Leave it running until it is empty. Servers shows the progress."];
  if (redundancy?.conversion?.left.blobs && !short)
    return ["busy", "Objects are being converted.", "They can be read all the time. Leave all disks running."];
  if (upkeep?.repair.blobs_left)
    return ["busy", "Missing copies are being replaced.", "There is nothing to do. Leave all disks running."];
  if (short && upkeep.counted?.outdated)
    return ["busy", "The copies are being counted again.", "Some were missing at the last count."];
  if (short)
    return [
      "warning",
      `${counted(short, "piece has", "pieces have")} too few copies.`,
      "No disk can take another copy: add one.",
    ];
  return drained[0] && ["busy", `${subject(drained)} empty.`, "Stop it, or leave its folder out at the next start."];
}

/** @param {Cluster} cluster @param {Server[]} servers @returns {Verdict} */
function ofHealthy({ upkeep }, servers) {
  const disks = servers.length === 1 ? "The disk works" : `All ${servers.length} disks work`;
  return [
    "good",
    "All is well.",
    upkeep?.counted && !upkeep.counted.outdated ? `${disks}, and no copy is missing.` : `${disks}.`,
  ];
}

/** @param {Server[]} servers @param {Server["state"]} state */
function having(servers, state) {
  return servers.filter((server) => server.state === state);
}

/** @param {Server[]} servers At least one. */
function subject(servers) {
  return servers.length === 1 ? `${servers[0]?.label} is` : `${servers.length} disks are`;
}
