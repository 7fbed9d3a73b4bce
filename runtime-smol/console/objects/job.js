// Work on many objects, in a dialog: the count, the progress, and the report. The report has only what the server has confirmed.

import { fill, h, name, objectName, patch } from "../lib/dom.js";
import { counted, number } from "../lib/format.js";
import { form } from "../lib/forms.js";
import { Failure } from "../lib/http.js";
import { pages, persist } from "../lib/s3.js";
import { bar, button, messageOf, notice, toast } from "../lib/widgets.js";

/** @typedef {import("../lib/dom.js").Content} Content */
/** @typedef {import("./scan.js").Item} Item */
/** @typedef {ReturnType<typeof import("../lib/forms.js").dialog>} Dialog */

const AT_A_TIME = 4;

/** How many failures the report names. It counts all. */
const NAMED = 100;

/** After one of these statuses, every other object would fail in the same way. */
const HOPELESS = [0, 401, 502, 504];

export class Job {
  done = 0;
  failed = 0;
  total = 0;
  /** A sentence for the end of the report. */
  remark = "";
  /** @type {HTMLElement[]} */
  #failures = [];
  #delay = "";
  #isUnsure = false;

  /** @param {string} verb Such as "moved". @param {AbortSignal} signal It must end no request that changes something. */
  constructor(verb, signal) {
    this.verb = verb;
    this.signal = signal;
  }

  /** @param {string} key @param {string} why */
  fail(key, why) {
    if (++this.failed <= NAMED) this.#failures.push(h("li", {}, objectName(key), ": ", name(why)));
  }

  /** Sends a request, and repeats it while its failure may pass. @template Answer @param {() => Promise<Answer>} attempt */
  async send(attempt) {
    try {
      return await persist(attempt, this.signal, (failure) => (this.#delay = ` · ${failure.message} Trying again…`));
    } catch (error) {
      this.#isUnsure ||= error instanceof Failure && error.isPassing;
      throw error;
    } finally {
      this.#delay = "";
    }
  }

  /** One object that fails does not stop the others. @param {string[]} keys @param {(key: string) => Promise<void>} work */
  async each(keys, work) {
    const [left, hopeless] = [keys.values(), new AbortController()];
    const signal = AbortSignal.any([this.signal, hopeless.signal]);
    const lane = async () => {
      for (const key of left) {
        signal.throwIfAborted();
        try {
          await work(key);
          this.done++;
        } catch (error) {
          this.fail(key, messageOf(error) ?? "");
          if (error instanceof Failure && (HOPELESS.includes(error.status) || error.code === "NoSuchBucket"))
            hopeless.abort(error);
        }
      }
    };
    const lanes = await Promise.allSettled(Array.from({ length: AT_A_TIME }, lane));
    if (lanes.some(({ status }) => status === "rejected")) throw signal.reason;
  }

  progress() {
    const { done, failed, total, verb } = this;
    const told = `${number(done)} of ${number(Math.max(total, done + failed))} ${verb}${failed ? ` · ${number(failed)} failed` : ""}`;
    return [bar((done + failed) / total, "Progress"), h("p", { class: "hint" }, told, this.#delay)];
  }

  /** @param {string} ending Why it has ended early; empty if it has not. */
  report(ending) {
    const { done, failed, total, verb } = this;
    const left = total - done - failed;
    const sentences = [
      ending,
      done ? `${counted(done, "object was", "objects were")} ${verb}.` : `Nothing was ${verb}.`,
      failed && `${number(failed)} could not be ${verb}.`,
      ending && left > 0 && `${counted(left, "is", "are")} left.`,
      this.#isUnsure && "The server may have carried out requests that it did not confirm.",
      this.remark,
    ];
    return name(sentences.filter(Boolean).join(" "));
  }

  failures() {
    const more = this.failed > NAMED && h("li", {}, `and ${number(this.failed - NAMED)} more`);
    return this.failed > 0 && h("ul", { class: "failures", tabindex: 0, "aria-label": "Failures" }, this.#failures, more);
  }
}

/**
 * Shows a form that starts a job. The dialog closes if all has worked. Else it has the report, and the job can start again.
 * @param {Dialog} shown
 * @param {object} options
 * @param {string} options.submit
 * @param {string} options.verb
 * @param {boolean} [options.isDangerous]
 * @param {(job: Job) => Promise<Content | void>} options.work It may return a better message for a full success.
 * @param {(isComplete: boolean) => void} options.done
 * @param {...Content} content
 */
export function offer(shown, { submit, verb, isDangerous, work, done }, ...content) {
  /** @type {AbortController | null} */
  let running = null;
  const [fields, progress, outcome] = [h("fieldset", {}, ...content), h("div"), h("div", { role: "status" })];
  const beside = button("Cancel", () => (running ? running.abort() : shown.close()));
  const action = async () => {
    running = new AbortController();
    const job = new Job(verb, AbortSignal.any([running.signal, shown.signal]));
    const timer = setInterval(() => patch(progress, job.progress()), 150);
    const focused = document.activeElement;
    addEventListener("beforeunload", (event) => event.preventDefault(), { signal: running.signal });
    [beside.textContent, fields.disabled] = ["Stop", true];
    fill(outcome);
    let ending = "";
    const success = await work(job).catch((error) => void (ending = messageOf(error) ?? "You stopped the operation."));
    clearInterval(timer);
    fill(progress);
    running.abort();
    [running, beside.textContent, fields.disabled] = [null, "Close", false];
    const isComplete = !ending && !job.failed && Boolean(job.done || success);
    if (isComplete) {
      toast(success || job.report(""));
      shown.close();
    } else if (shown.signal.aborted) {
      toast(job.report(ending), "bad");
    } else {
      fill(outcome, notice(job.done ? "warning" : "bad", job.report(ending), job.failures()));
      if (focused instanceof HTMLElement) focused.focus({ preventScroll: true });
      beside.scrollIntoView({ block: "nearest" });
    }
    if (isComplete || job.total || !ending) done(isComplete);
  };
  shown.show(form({ submit, action, isDangerous, beside }, fields, progress, outcome));
}

/**
 * Counts while the dialog shows how far it is. Null if that has failed or was cancelled.
 * @template Counted
 * @param {Dialog} shown
 * @param {AsyncIterable<Counted[]>} all
 * @param {(one: Counted) => void} note
 */
export async function countIn(shown, all, note) {
  const progress = h("div", { role: "status" }, "Counting…");
  shown.show(progress, h("footer", {}, button("Cancel", shown.close)));
  let count = 0;
  try {
    for await (const some of all) {
      some.forEach(note);
      progress.textContent = `Counting: ${number((count += some.length))}…`;
    }
    return count;
  } catch (error) {
    fill(progress, notice("bad", name(messageOf(error) ?? "")));
    return null;
  }
}

/** @param {Dialog} shown @param {string} why */
export function nothingToDo(shown, why) {
  shown.show(h("p", {}, why), h("footer", {}, button("Close", shown.close)));
}

/** The objects of a selection that are not deleted. @param {string} bucket @param {Item[]} items @param {AbortSignal} signal */
export async function* objectsOf(bucket, items, signal) {
  const objects = items.flatMap(({ entry }) => (entry && !entry.isMarker ? [{ ...entry, version: undefined }] : []));
  while (objects.length) yield objects.splice(0, 1000);
  for (const { key } of items.filter(({ entry }) => !entry)) yield* pages(bucket, "objects", key, signal);
}

/** What a title calls a selection. @param {Item[]} items */
export function titleOf(items) {
  return items.length === 1 ? objectName(items[0]?.key ?? "") : counted(items.length, "item");
}
