//! `lode undo`.

use std::collections::BTreeMap;

use http_types::Method;
use lode_core::s3::timestamp::Timestamp;
use serde_json::{Value, json};

use super::history::{Pages, items, text};
use crate::cli::confirm::confirm;
use crate::startup::args::{UndoArgs, WhichChanges};
use crate::startup::failure::Failure;
use crate::startup::local_time;
use crate::startup::output::{Output, print, remark};
use crate::startup::progress::{Counting, size};

/// What an undo does to a key, and what that means. The first three change it.
const ACTIONS: [(&str, &str); 9] = [
    ("restore", "restored"),
    ("delete", "deleted: did not exist at that time"),
    ("amend", "updated with earlier versions, tags or an ACL"),
    ("overtaken", "skipped: someone else made a later change"),
    ("blocked", "skipped: blocked by a locked version, or by one with the same version ID"),
    ("purged", "skipped: the version to restore was purged"),
    ("denied", "skipped: you have no permission to read the content or the tags"),
    ("unreadable", "skipped: the data cannot be read now; check `lode status`, and repeat the command"),
    ("present", "skipped: already restored"),
];

/// How many keys of each kind a summary names.
const EXAMPLES: usize = 5;

/// The pages of a plan or an undo together.
#[derive(Default)]
struct Tally {
    /// The first page.
    head: Value,
    counts: BTreeMap<String, u64>,
    examples: BTreeMap<String, Vec<Value>>,
    notes: Vec<Value>,
}

/// Carries out the command.
pub(in crate::cli) async fn run(args: &UndoArgs, output: Output) -> Result<(), Failure> {
    let (mut plan, mut planning) = (Tally::default(), pages(args, Method::Get)?.with("to", Some(Timestamp(args.to))));
    let bar = (!args.dry_run).then(|| Counting::without_end(output, "planning", "keys"));
    while let Some(page) = planning.next().await? {
        for key in items(&page["keys"]).filter(|_| args.dry_run) {
            output.answer(&format!("{:9}  {}\n", text(&key["action"]), text(&key["key"])), key)?;
        }
        plan.add(page);
        bar.iter().for_each(|bar| bar.done(plan.sum(&ACTIONS)));
    }
    drop(bar);
    let (told, mut json) = (plan.as_plan(args), json!({ "to": plan.head["to"], "bucket": plan.head["bucket"] }));
    (json["plan"], json["notes"], json["done"]) = (plan.to_json(), json!(plan.notes), Value::Null);
    if plan.sum(&ACTIONS[..3]) == 0 && plan.head["bucket"]["revives"] != true {
        let end = match (plan.sum(&ACTIONS) == 0 && plan.outcome().is_ok(), &args.which.by) {
            (true, None) if args.into.is_some() => {
                "There is nothing to restore: no such objects existed at that time.\n"
            }
            (true, None) => "There is nothing to undo.\n",
            (true, Some(_)) => {
                "There is nothing to undo. Check the name after --by: `lode history` shows who has made changes.\n"
            }
            (false, _) => "",
        };
        return output.done(&(told + end), &json).and(plan.outcome());
    }
    match (args.dry_run, args.yes) {
        (true, _) => return output.answer(&told, &json).and(plan.outcome()),
        (false, true) if output.is_json() => {}
        (false, true) => output.done(&told, &json)?,
        (false, false) => {
            if output.is_json() {
                remark(told.trim_end())
            } else {
                print(&told)?
            }
            confirm(if args.into.is_some() { "Restore this?" } else { "Undo this?" })?;
        }
    }

    let mut applying =
        pages(args, Method::Post)?.with("to", plan.head["to"].as_str()).with("plan", plan.head["plan"].as_str());
    let (mut done, bar) = (Tally::default(), Counting::new(output, "undoing", plan.sum(&ACTIONS), "objects"));
    let advise = |_: &Failure| {
        bar.remark(&format!(
            "The undo may be incomplete. To continue, repeat the command with --to {}",
            text(&json["to"])
        ))
    };
    while let Some(page) = applying.next().await.inspect_err(advise)? {
        done.add(page);
        bar.done(done.sum(&ACTIONS));
    }
    drop(bar);
    json["done"] = done.to_json();
    let last_line = if let Some(into) = &args.into {
        format!("The restored objects are in s3://{into}")
    } else {
        json["undo_to"] = done.head["now"].clone();
        format!("To undo this undo: lode undo {} --to {}", as_typed(&args.which), text(&json["undo_to"]))
    };
    output.done(&format!("Done:\n{}{last_line}\n", done.lines("", &ACTIONS[3..])), &json)?;
    plan.outcome().and(done.outcome())
}

fn pages(args: &UndoArgs, method: Method) -> Result<Pages, Failure> {
    // An older server would ignore a new parameter of `undo`, and change the source.
    let call = if args.into.is_some() { "undo-into" } else { "undo" };
    let pages = Pages::new(&args.common.cluster, (method, call), &args.which)?;
    Ok(pages.with("into", args.into.as_ref()).with("all-versions", args.all_versions.then_some(true)))
}

impl Tally {
    fn add(&mut self, page: Value) {
        for (name, count) in page["counts"].as_object().into_iter().flatten() {
            *self.counts.entry(name.clone()).or_default() += count.as_u64().unwrap_or(0);
        }
        for key in items(&page["keys"]) {
            for kind in key["action"].as_str().into_iter().chain((key["public"] == true).then_some("public")) {
                let examples = self.examples.entry(kind.to_owned()).or_default();
                examples.extend((examples.len() < EXAMPLES).then(|| key["key"].clone()));
            }
        }
        for note in items(&page["notes"]) {
            self.notes.extend((!self.notes.contains(note)).then(|| note.clone()));
        }
        if self.head.is_null() {
            self.head = page;
        }
    }

    fn count(&self, name: &str) -> u64 {
        self.counts.get(name).copied().unwrap_or(0)
    }

    fn sum(&self, actions: &[(&str, &str)]) -> u64 {
        actions.iter().map(|(name, _)| self.count(name)).sum()
    }

    /// A later change of somebody else is meant to win, so that is no failure.
    fn outcome(&self) -> Result<(), Failure> {
        let has_skipped = ["blocked", "purged", "denied", "unreadable"].iter().any(|name| self.count(name) > 0);
        let is_whole = !has_skipped && self.head["bucket"]["purged_prefixes"][0].is_null();
        if is_whole { Ok(()) } else { Err(Failure::NotAllUndone) }
    }

    fn to_json(&self) -> Value {
        json!({ "counts": self.counts, "examples": self.examples })
    }

    fn as_plan(&self, args: &UndoArgs) -> String {
        let [to, now] =
            ["to", "now"].map(|name| text(&self.head[name]).parse().map_or(args.to, |Timestamp(time)| time));
        let by = args.which.by.as_ref().map(|who| format!(" --by {}", quoted(who))).unwrap_or_default();
        let into = args.into.as_ref().map(|bucket| format!(" --into {bucket}")).unwrap_or_default();
        let mut told =
            format!("Plan for {}{by}{into}, back to {}:\n", as_typed(&args.which), local_time::told(to, now));
        told += &self.lines("to be ", if args.dry_run { &[] } else { &ACTIONS });
        told.extend(self.notes.iter().map(|note| text(note) + "\n"));
        told + &format!(
            "S3 clients can read the bucket as it was at that time from s3://{}\n",
            text(&self.head["bucket"]["view"])
        )
    }

    /// A line for each count, with examples of these actions and of what becomes public.
    fn lines(&self, tense: &str, with_examples: &[(&str, &str)]) -> String {
        let mut told = String::new();
        for row @ (name, meaning) in ACTIONS.into_iter().chain([("public", "made PUBLIC by a restored ACL")]) {
            let count @ 1.. = self.count(name) else { continue };
            let bytes = if name == "restore" { format!(", {}", size(self.count("bytes"))) } else { String::new() };
            told += &format!("  {count} object{} {tense}{meaning}{bytes}\n", if count == 1 { "" } else { "s" });
            if let Some(keys) = self.examples.get(name).filter(|_| name == "public" || with_examples.contains(&row)) {
                told.extend(keys.iter().map(|key| format!("      {}\n", text(key))));
                told.extend((count > keys.len() as u64).then_some("      … (--dry-run lists all)\n"));
            }
        }
        if self.count("versions") > self.count("restore") {
            let ids = if self.head["bucket"]["into"].is_null() { "their original" } else { "new" };
            told += &format!("  versions {tense}restored with {ids} IDs: {}\n", self.count("versions"));
        }
        told
    }
}

fn as_typed(WhichChanges { folder: (bucket, prefix), exact, .. }: &WhichChanges) -> String {
    quoted(&format!("s3://{bucket}{}{prefix}", if prefix.is_empty() { "" } else { "/" }))
        + if *exact { " --exact" } else { "" }
}

/// One word for a shell, without control characters.
fn quoted(word: &str) -> String {
    if word.contains(char::is_control) {
        format!("$'{}'", word.as_bytes().escape_ascii())
    } else if word.chars().all(|one| one.is_alphanumeric() || "/:._-@".contains(one)) {
        word.to_owned()
    } else {
        format!("'{}'", word.replace('\'', r"'\''"))
    }
}
