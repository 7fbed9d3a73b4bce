// The event rules of a bucket: which changes are sent to which target.

import { showRules } from "../buckets/rules.js";
import { admin, may } from "../lib/admin.js";
import { h, name, objectName } from "../lib/dom.js";
import { checkbox, field, folderField, input, select } from "../lib/forms.js";
import { children, group, leaf, text } from "../lib/s3.js";
import { notice } from "../lib/widgets.js";

/** @typedef {{ id: string, arn: string }} Target */

/** The elements that can name a rule's target. Lode treats them alike. */
const TARGET_TAGS = ["Queue", "Topic", "CloudFunction"];

const EVENTS = new Map([
  ["s3:ObjectCreated:*", "Object created"],
  ["s3:ObjectRemoved:*", "Object deleted"],
  ["s3:ObjectTagging:*", "Tags changed"],
  ["s3:ObjectAcl:Put", "ACL changed"],
  ["s3:LifecycleExpiration:*", "Expired by a lifecycle rule"],
]);

const USUAL_EVENTS = ["s3:ObjectCreated:*", "s3:ObjectRemoved:*"];

/** @param {import("../app.js").Page} page */
export async function open(page) {
  /** @type {{ targets: Target[] } | null} */
  const known = may(page.session, "ServerInfo") ? await admin("GET", "targets", {}, { signal: page.signal }) : null;
  return showRules(page, {
    tab: "events",
    setting: "notification",
    rootTag: "NotificationConfiguration",
    ruleTags: ["QueueConfiguration", "TopicConfiguration", "CloudFunctionConfiguration"],
    title: "Event rules",
    about: "Each rule sends the selected changes to a webhook or an AMQP exchange.",
    icon: "bell",
    advice: "A rule tells a webhook or an AMQP exchange when objects in this bucket change.",
    describe,
    edit: (rule) => edit(rule, known?.targets),
  });
}

/** @param {Element | undefined} rule */
function parse(rule) {
  const [target] = children(rule, ...TARGET_TAGS);
  const filters = [...(rule?.getElementsByTagName("FilterRule") ?? [])];
  const filter = (/** @type {string} */ which) => {
    const found = filters.find((element) => text(element, "Name").toLowerCase() === which);
    return text(found, "Value");
  };
  return {
    targetTag: target?.localName ?? "Queue",
    arn: target?.textContent ?? "",
    events: rule ? children(rule, "Event").map((event) => event.textContent ?? "") : USUAL_EVENTS,
    prefix: filter("prefix"),
    suffix: filter("suffix"),
  };
}

/** The end of an ARN, such as `thumbnails:webhook`. Its region does not matter. @param {string} arn */
function targetId(arn) {
  return arn.split(":").slice(4).join(":");
}

/** @param {Element} rule */
function describe(rule) {
  const { arn, events, prefix, suffix } = parse(rule);
  const labels = events.map((event) => EVENTS.get(event) ?? event);
  return [
    h("strong", {}, name(targetId(arn))),
    h(
      "p",
      { class: "muted" },
      name(labels.join(", ")),
      prefix && [" · prefix ", objectName(prefix)],
      suffix && [" · suffix ", objectName(suffix)],
    ),
  ];
}

/** @param {Element | undefined} rule @param {Target[] | undefined} targets Undefined if the user may not list them. */
function edit(rule, targets) {
  const stored = parse(rule);
  const target = targetField(stored.arn, targets);
  // An event without a label of ours gets a checkbox too, so that an edit does not lose it.
  const offered = new Set([...EVENTS.keys(), ...stored.events]);
  const events = [...offered].map((event) =>
    checkbox(EVENTS.get(event) ?? name(event), stored.events.includes(event), { value: event }),
  );
  const prefix = input(stored.prefix, { placeholder: "uploads/" });
  const folder = folderField("Folder", prefix, "Optional.");
  const suffix = input(stored.suffix, { placeholder: ".jpg" });
  const read = () => {
    const chosen = events.filter(({ control }) => control.checked).map(({ control }) => leaf("Event", control.value));
    if (!chosen.length) throw new Error("Choose at least one event.");
    const filter = group(
      "Filter",
      group("S3Key", filterXml("prefix", folder.prefixOf(prefix.value)), filterXml("suffix", suffix.value)),
    );
    return leaf("Id", text(rule, "Id")) + leaf(stored.targetTag, target.control.value.trim()) + chosen.join("") + filter;
  };
  const shown = [
    target.shown,
    h("fieldset", { class: "chooser" }, h("legend", {}, "Events"), ...events.map((event) => event.shown)),
    h("div", { class: "columns" }, folder.shown, field("Suffix", suffix, "Optional.")),
  ];
  return { shown, read };
}

/** @param {string} which @param {string} value */
function filterXml(which, value) {
  return value && group("FilterRule", leaf("Name", which), leaf("Value", value));
}

/** @param {string} arn The rule's target so far, or an empty string. @param {Target[] | undefined} targets */
function targetField(arn, targets) {
  if (!targets) {
    const control = input(arn, { required: true, placeholder: "arn:minio:sqs::NAME:webhook" });
    return { control, shown: field("Target", control, "Ask an administrator for the target's ARN.") };
  }
  const others = targets.map((target) => target.arn).filter((other) => targetId(other) !== targetId(arn));
  const arns = arn ? [arn, ...others] : others;
  const control = select(Object.fromEntries(arns.map((known) => [known, targetId(known)])), arn, { required: true });
  const advice = notice("warning", "There are no targets yet. Add a webhook under ", h("a", { href: "#/events" }, "Events"), ".");
  return { control, shown: h("div", { class: "stack" }, !arns.length && advice, field("Target", control)) };
}
