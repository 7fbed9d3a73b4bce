// Answers "why 403?": whether somebody may do something, and by which statement.

import { admin, may } from "../lib/admin.js";
import { fill, h, name } from "../lib/dom.js";
import { sentence } from "../lib/format.js";
import { field, form, input } from "../lib/forms.js";
import { card, heading, notice } from "../lib/widgets.js";

const ACTIONS = ["GetObject", "PutObject", "DeleteObject", "DeleteObjectVersion", "ListBucket", "CreateBucket", "DeleteBucket"];

/** @param {import("../app.js").Page} page */
export async function open({ session, show }) {
  const mayAskAboutAll = may(session, "GetUser");
  const who = input(mayAskAboutAll ? "" : session.key.id, { required: true });
  const [what, bucket, key] = [input("", { required: true, list: "actions", placeholder: "s3:GetObject" }), input(""), input("")];
  const answer = h("div", { role: "status" });
  const asked = () => ({ who: who.value.trim(), action: what.value.trim(), bucket: bucket.value.trim(), key: key.value });
  const action = async () => {
    fill(answer);
    const question = asked();
    /** @type {{ allowed: boolean, reason: string }} */
    const { allowed, reason } = await admin("GET", "check-access", question);
    if (JSON.stringify(question) !== JSON.stringify(asked())) return;
    const verdict = h("strong", {}, allowed ? "Allowed" : "Denied");
    fill(answer, notice(allowed ? "good" : "bad", verdict, h("p", {}, name(sentence(reason)))));
  };
  const fields = h(
    "div",
    { class: "columns", oninput: () => fill(answer) },
    field(
      "Who",
      who,
      mayAskAboutAll ? "A user name, an access key ID, root or anonymous." : "Your user name, or one of your access key IDs.",
    ),
    field("Action", what, "A policy action, such as s3:GetObject."),
    field("Bucket", bucket),
    field("Object key", key, "Leave it empty to check access to the bucket itself."),
    h("datalist", { id: "actions" }, ...ACTIONS.map((known) => h("option", { value: `s3:${known}` }))),
  );
  const about = "Shows which policy statement allows or denies a request, without running the request.";
  show(
    "Check access",
    heading("Check access"),
    card("Who may do what?", { about }, form({ submit: "Check", action }, fields)),
    answer,
  );
}
