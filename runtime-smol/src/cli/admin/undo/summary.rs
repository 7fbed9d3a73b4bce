//! Adds up the pages of an undo or of its plan, and describes the totals.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::cli::lenient_json::{self, Printable, or_default};
use crate::startup::failure::Failure;
use crate::startup::progress::{counted, size};

/// Something that an undo does to an object key.
struct Action {
    /// The server's name for it.
    name: &'static str,
    description: &'static str,
}

/// The actions that change an object key.
const CHANGES: [Action; 3] = [
    Action { name: "restore", description: "restored" },
    Action { name: "delete", description: "deleted: did not exist at that time" },
    Action { name: "amend", description: "updated with earlier versions, tags or an ACL" },
];

/// The actions that leave an object key as it is.
const SKIPS: [Action; 6] = [
    Action { name: "overtaken", description: "skipped: someone else made a later change" },
    Action { name: "blocked", description: "skipped: blocked by a locked version, or by one with the same version ID" },
    Action { name: "purged", description: "skipped: the version to restore was purged" },
    Action { name: "denied", description: "skipped: you have no permission to read the content or the tags" },
    Action {
        name: "unreadable",
        description: "skipped: the data cannot be read now; check `lode status`, and repeat the command",
    },
    Action { name: "present", description: "skipped: already restored" },
];

/// The skips that make the command fail. `overtaken` is not among them, because someone else's later change is meant to win.
const FAILED_SKIPS: [&str; 4] = ["blocked", "purged", "denied", "unreadable"];

/// An object key that becomes public is counted here in addition to its own action.
const MADE_PUBLIC: Action = Action { name: "public", description: "made PUBLIC by a restored ACL" };

/// How many object keys a summary names for each action.
const MAX_EXAMPLES: usize = 5;

/// One response of the server. `--json` passes most fields on, so they stay JSON values.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Page {
    #[serde(flatten)]
    header: Header,
    /// The number of object keys for each action, and the totals `versions` and `bytes`.
    #[serde(deserialize_with = "or_default")]
    counts: BTreeMap<String, Value>,
    /// Each of these is a [`KeyReport`].
    #[serde(deserialize_with = "or_default")]
    pub(super) keys: Vec<Value>,
    #[serde(deserialize_with = "or_default")]
    notes: Vec<Value>,
}

/// The fields that are taken from the first page only.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Header {
    /// The time to which the undo returns.
    pub(super) to: Value,
    /// The server's time when it began.
    pub(super) now: Value,
    /// The catalog's sequence number at the time of the plan, which the client sends back to apply the plan.
    pub(super) plan: Value,
    /// This is a [`BucketPlan`].
    pub(super) bucket: Value,
}

/// What the undo does to one object key.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct KeyReport {
    pub(super) key: Value,
    pub(super) action: Value,
    #[serde(rename = "public", deserialize_with = "or_default")]
    pub(super) becomes_public: bool,
}

/// What the server says about the bucket as a whole.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct BucketPlan {
    /// The bucket name under which S3 clients can read the earlier state.
    pub(super) view: Printable,
    /// Whether the undo recreates a deleted bucket.
    #[serde(deserialize_with = "or_default")]
    revives: bool,
    /// The selected prefixes whose history was purged. Their objects cannot be restored, and appear in no count.
    #[serde(deserialize_with = "or_default")]
    purged_prefixes: Vec<Value>,
    /// This is null unless the objects are restored into another bucket.
    into: Value,
}

/// The sum of all pages so far.
#[derive(Default)]
pub(super) struct Summary {
    has_first_page: bool,
    pub(super) header: Header,
    pub(super) totals: Totals,
    /// The server's warnings, without repetitions.
    pub(super) notes: Vec<Value>,
}

/// Both maps are indexed by the names of actions.
#[derive(Default, Serialize)]
pub(super) struct Totals {
    counts: BTreeMap<String, u64>,
    examples: BTreeMap<String, Vec<Value>>,
}

/// Which object keys a description gives examples of. It always gives examples of those that become public.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Examples {
    PublicKeysOnly,
    SkippedKeys,
    AllKeys,
}

impl Summary {
    pub(super) fn add(&mut self, page: Page) {
        for (name, count) in page.counts {
            *self.totals.counts.entry(name).or_default() += count.as_u64().unwrap_or(0);
        }
        for entry in &page.keys {
            let report: KeyReport = lenient_json::read(entry);
            if let Some(action) = report.action.as_str() {
                self.add_example(action, &report.key);
            }
            if report.becomes_public {
                self.add_example(MADE_PUBLIC.name, &report.key);
            }
        }
        for note in page.notes {
            if !self.notes.contains(&note) {
                self.notes.push(note);
            }
        }
        if !self.has_first_page {
            self.header = page.header;
            self.has_first_page = true;
        }
    }

    fn add_example(&mut self, action: &str, key: &Value) {
        let examples = self.totals.examples.entry(action.to_owned()).or_default();
        if examples.len() < MAX_EXAMPLES {
            examples.push(key.clone());
        }
    }

    pub(super) fn bucket(&self) -> BucketPlan {
        lenient_json::read(&self.header.bucket)
    }

    fn count(&self, name: &str) -> u64 {
        self.totals.counts.get(name).copied().unwrap_or(0)
    }

    /// Counts the changed and the skipped object keys.
    pub(super) fn key_count(&self) -> u64 {
        CHANGES.iter().chain(&SKIPS).map(|action| self.count(action.name)).sum()
    }

    pub(super) fn changes_anything(&self) -> bool {
        CHANGES.iter().any(|action| self.count(action.name) > 0) || self.bucket().revives
    }

    /// Whether everything that the user asked for can be restored.
    pub(super) fn is_complete(&self) -> bool {
        let has_failed_skips = FAILED_SKIPS.iter().any(|name| self.count(name) > 0);
        let has_purged_prefixes = self.bucket().purged_prefixes.first().is_some_and(|prefix| !prefix.is_null());
        !has_failed_skips && !has_purged_prefixes
    }

    pub(super) fn require_complete(&self) -> Result<(), Failure> {
        if self.is_complete() { Ok(()) } else { Err(Failure::NotAllUndone) }
    }

    /// Writes a line for each action that occurs. `tense` is `"to be "` for a plan, and empty for a finished undo.
    pub(super) fn describe_counts(&self, tense: &str, examples: Examples) -> String {
        let mut text = String::new();
        for action in &CHANGES {
            text += &self.count_line(action, tense);
            if examples == Examples::AllKeys {
                text += &self.example_lines(action);
            }
        }
        for action in &SKIPS {
            text += &self.count_line(action, tense);
            if examples != Examples::PublicKeysOnly {
                text += &self.example_lines(action);
            }
        }
        text += &self.count_line(&MADE_PUBLIC, tense);
        text += &self.example_lines(&MADE_PUBLIC);
        let versions = self.count("versions");
        if versions > self.count("restore") {
            let ids = if self.bucket().into.is_null() { "their original" } else { "new" };
            text += &format!("  versions {tense}restored with {ids} IDs: {versions}\n");
        }
        text
    }

    fn count_line(&self, action: &Action, tense: &str) -> String {
        let count = self.count(action.name);
        if count == 0 {
            return String::new();
        }
        let bytes = if action.name == "restore" { format!(", {}", size(self.count("bytes"))) } else { String::new() };
        format!("  {} {tense}{}{bytes}\n", counted(count, "object", "objects"), action.description)
    }

    fn example_lines(&self, action: &Action) -> String {
        let count = self.count(action.name);
        if count == 0 {
            return String::new();
        }
        let Some(keys) = self.totals.examples.get(action.name) else { return String::new() };
        let mut text = String::new();
        for key in keys {
            text += &format!("      {}\n", Printable::new(key));
        }
        if count > keys.len() as u64 {
            text += "      … (--dry-run lists all)\n";
        }
        text
    }
}
