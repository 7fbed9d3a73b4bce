// The lifecycle rules of a bucket.

import { showRules } from "../buckets/rules.js";
import { h, name } from "../lib/dom.js";
import { counted, size } from "../lib/format.js";
import { checkbox, count, field, folderField, input, sizeField, tagFields } from "../lib/forms.js";
import { group, leaf, tagXml, tagsIn, text } from "../lib/s3.js";
import { badge } from "../lib/widgets.js";

/** @param {import("../app.js").Page} page */
export function open(page) {
  return showRules(page, {
    tab: "lifecycle",
    setting: "lifecycle",
    rootTag: "LifecycleConfiguration",
    ruleTags: ["Rule"],
    title: "Lifecycle rules",
    about: "Lode applies these rules shortly after midnight (UTC).",
    icon: "clock",
    advice: "A rule removes old objects, old versions or unfinished uploads automatically.",
    describe,
    edit,
  });
}

/** @param {Element} rule */
function describe(rule) {
  const value = (/** @type {string} */ tag) => text(rule, tag);
  const days = (/** @type {string} */ tag) => counted(Number(value(tag)), "day");
  const filters = [
    value("Prefix") && `the prefix ${value("Prefix")}`,
    ...tagsIn(rule).map(([key, wanted]) => `the tag ${key}=${wanted}`),
    value("ObjectSizeGreaterThan") && `more than ${size(Number(value("ObjectSizeGreaterThan")))}`,
    value("ObjectSizeLessThan") && `less than ${size(Number(value("ObjectSizeLessThan")))}`,
  ].filter(Boolean);
  const kept = value("NewerNoncurrentVersions") && `, except the latest ${value("NewerNoncurrentVersions")}`;
  const age = value("NoncurrentDays") && ` after ${days("NoncurrentDays")}`;
  const versions = value("ExpiredObjectAllVersions") === "true" ? ", with all their versions" : "";
  const actions = [
    value("Days") && `Deletes objects after ${days("Days")}${versions}.`,
    value("Date") && `Deletes objects from ${value("Date").slice(0, 10)} on.`,
    (age || kept) && `Removes old versions${age}${kept}.`,
    value("ExpiredObjectDeleteMarker") === "true" && "Removes delete markers with no versions left.",
    value("DaysAfterInitiation") && `Aborts unfinished uploads after ${days("DaysAfterInitiation")}.`,
  ];
  return [
    h("strong", {}, name(value("ID") || "Rule")),
    value("Status") !== "Enabled" && [" ", badge("Disabled", "warning")],
    h("p", {}, actions.filter(Boolean).join(" ")),
    h("p", { class: "muted" }, name(filters.length ? `For objects with ${filters.join(" and ")}.` : "For the whole bucket.")),
  ];
}

/** @param {Element | undefined} rule */
function edit(rule) {
  const value = (/** @type {string} */ tag) => text(rule, tag);
  const bytes = (/** @type {string} */ tag) => (value(tag) ? Number(value(tag)) : undefined);
  const [id, prefix] = [
    input(value("ID"), { required: true, maxlength: 255 }),
    input(value("Prefix"), { placeholder: "The whole bucket" }),
  ];
  const folder = folderField("Folder", prefix);
  const [above, below] = [
    sizeField("Larger than", bytes("ObjectSizeGreaterThan")),
    sizeField("Smaller than", bytes("ObjectSizeLessThan")),
  ];
  const [days, date] = [count(value("Days")), input(value("Date").slice(0, 10), { type: "date" })];
  const [oldDays, kept, abortDays] = [
    count(value("NoncurrentDays")),
    count(value("NewerNoncurrentVersions")),
    count(value("DaysAfterInitiation")),
  ];
  const markers = checkbox("Remove delete markers with no versions left", value("ExpiredObjectDeleteMarker") === "true");
  const allVersions = checkbox(
    "When an object is deleted by its age, remove all its versions too",
    value("ExpiredObjectAllVersions") === "true",
  );
  const [tags, enabled] = [tagFields(tagsIn(rule)), checkbox("The rule is enabled", value("Status") !== "Disabled")];
  const sure = checkbox("I know that this rule is for the whole bucket, or that its date has passed", false);
  const askIfSweeping = () => {
    const isUnlimited =
      !prefix.value && !tags.read().length && !above.read() && !below.read() && Boolean(days.value || date.value);
    sure.control.required = enabled.control.checked && (isUnlimited || date.valueAsNumber < Date.now());
    sure.shown.hidden = !sure.control.required;
  };
  askIfSweeping();
  const read = () => {
    askIfSweeping();
    if (sure.control.required && !sure.control.checked) throw new Error("Tick the checkbox to confirm what this rule deletes.");
    const sizes = [leaf("ObjectSizeGreaterThan", above.read()), leaf("ObjectSizeLessThan", below.read())];
    const filters = [leaf("Prefix", folder.prefixOf(prefix.value)), ...tags.read().map(tagXml), ...sizes].filter(Boolean);
    const expiry = [
      leaf("Days", days.value),
      leaf("Date", date.value && `${date.value}T00:00:00Z`),
      leaf("ExpiredObjectDeleteMarker", markers.control.checked ? "true" : ""),
    ];
    const actions =
      group("Expiration", ...expiry, leaf("ExpiredObjectAllVersions", allVersions.control.checked ? "true" : "")) +
      group("NoncurrentVersionExpiration", leaf("NoncurrentDays", oldDays.value), leaf("NewerNoncurrentVersions", kept.value)) +
      group("AbortIncompleteMultipartUpload", leaf("DaysAfterInitiation", abortDays.value));
    if (!actions) throw new Error("The rule has no action. Enter a number of days.");
    if (expiry.filter(Boolean).length > 1)
      throw new Error(
        "Choose only one: delete objects after a number of days, delete them from a date, or remove delete markers.",
      );
    if (allVersions.control.checked && !days.value)
      throw new Error("To remove all versions, enter after how many days objects are deleted.");
    const filter = `<Filter>${filters.length > 1 ? group("And", ...filters) : filters.join("")}</Filter>`;
    return leaf("ID", id.value) + filter + leaf("Status", enabled.control.checked ? "Enabled" : "Disabled") + actions;
  };
  const hasMore = tagsIn(rule).length > 0 || Boolean(value("ObjectSizeGreaterThan") || value("ObjectSizeLessThan"));
  const more = h("div", { class: "stack" }, h("div", { class: "columns" }, above.shown, below.shown), tags.shown);
  const shown = [
    h("div", { class: "columns" }, field("Name", id), folder.shown),
    h("details", { open: hasMore }, h("summary", {}, "Only certain sizes or tags"), more),
    h("div", { class: "columns" }, field("Delete objects after (days)", days), field("Or from this date on", date)),
    allVersions.shown,
    h("div", { class: "columns" }, field("Remove old versions after (days)", oldDays), field("Old versions to keep", kept)),
    field("Abort unfinished uploads after (days)", abortDays),
    markers.shown,
    enabled.shown,
    sure.shown,
  ];
  return { shown: h("div", { class: "stack", oninput: askIfSweeping }, shown), read };
}
