// Links that expire.

import { fill, h, name } from "../lib/dom.js";
import { moment } from "../lib/format.js";
import { count, dialog, field, form, select } from "../lib/forms.js";
import { call, query } from "../lib/http.js";
import { lastName } from "../lib/s3.js";
import { button, copyable } from "../lib/widgets.js";

/** By their seconds. */
const UNITS = { 1: "seconds", 60: "minutes", 3600: "hours", 86400: "days", 31557600: "years" };

/** A hundred years. The server has the same limit. */
const MOST_SECONDS = 100 * 31557600;

/** @param {import("../lib/http.js").Session} session @param {import("../lib/s3.js").Place} place */
export function share({ s3_url, s3_url_is_set, member }, { bucket, key, version }) {
  const { show, close } = dialog(["Share ", name(lastName(key))]);
  const result = h("div", { class: "stack" });
  // A link that stayed would seem to have the new length.
  const oninput = () => fill(result);
  const [length, unit] = [count("1", { required: true, min: 0, step: "any", oninput }), select(UNITS, "86400", { oninput })];
  const action = async () => {
    const seconds = Math.round(length.valueAsNumber * Number(unit.value));
    if (seconds < 1 || seconds > MOST_SECONDS) throw new Error("Choose a time from one second to a hundred years.");
    const parameters = query([
      ["bucket", bucket],
      ["key", key],
      ["versionId", version],
      ["seconds", seconds],
    ]);
    /** @type {{ url: string }} */
    const { url } = await call("POST", `console/link?${parameters}`);
    const elsewhere = !s3_url_is_set && [
      ` If others cannot reach ${s3_url}, start the server with `,
      h("code", {}, "--s3-url"),
      ".",
    ];
    const ends = moment(Date.now() + seconds * 1000);
    const isTemporary = member?.kind === "signed on" || member?.kind === "temporary key";
    const sooner = isTemporary
      ? ", or until this session's temporary credentials expire."
      : ", or until your access key is disabled.";
    fill(result, copyable(url, "Link"), h("p", { class: "hint" }, "It works until ", ends, sooner, elsewhere));
    result.querySelector("button")?.focus();
  };
  const told = h("p", {}, "Anyone with the link (a presigned URL) can download this object without an access key.");
  const fields = h("div", { class: "columns" }, field("Expires after", length), field("Unit", unit));
  show(form({ submit: "Create a link", action, beside: button("Close", close) }, told, fields, result));
}
