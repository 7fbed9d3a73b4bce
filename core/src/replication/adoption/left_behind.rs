//! The list of what an adoption cannot import. The operator must accept it before the store serves, or frees anything.

use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::{String, ToString as _};
use core::fmt;

use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::base::hex;
use crate::replication::import::Report;
use crate::replication::settings::State;
use crate::replication::volume::VersionName;
use crate::replication::{Difference, Kind};
use crate::s3::client::Error;

/// The list is kept in memory and on each disk. A longer one has a common cause, which should be fixed.
pub const MAX_ITEMS: usize = 100_000;

/// One thing that is not imported.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Item {
    /// With an empty key, this is a whole bucket. It is `None` for a setting or a user.
    version: Option<VersionName>,
    subject: String,
    cause: String,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(transparent)]
pub struct LeftBehind(BTreeSet<Item>);

/// Builds the list from what an import reports.
#[derive(Debug)]
pub struct Collector {
    /// The address of the store that is imported into. It is private and changes at each start, so causes do not name it.
    target_host: String,
    list: LeftBehind,
    /// The first version that is missing although nothing is wrong with its key.
    unexplained: Option<Item>,
    /// The first failure that another attempt may not have.
    temporary_failure: Option<Error>,
}

impl Item {
    /// An item about something other than a version.
    #[must_use]
    pub fn about(subject: &str, cause: &str) -> Self {
        Self { version: None, subject: subject.into(), cause: cause.into() }
    }

    fn for_difference(bucket: &str, Difference { key, id, kind }: &Difference) -> Self {
        let has_id = !matches!(id.as_str(), "" | "null" | "unknown");
        Self {
            version: Some(VersionName { bucket: bucket.into(), key: key.clone(), id: id.clone() }),
            subject: if has_id { format!("{bucket}/{key} (version {id})") } else { format!("{bucket}/{key}") },
            cause: kind.to_string(),
        }
    }
}

impl fmt::Display for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.subject, self.cause)
    }
}

impl LeftBehind {
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn items(&self) -> impl ExactSizeIterator<Item = &Item> {
        self.0.iter()
    }

    /// A version is listed once, even if two attempts at it have failed in different ways.
    pub fn add(&mut self, item: Item) {
        if !self.has(&item) && self.0.len() <= MAX_ITEMS {
            self.0.insert(item);
        }
    }

    pub(super) fn extend(&mut self, other: &Self) {
        other.items().for_each(|item| self.add(item.clone()));
    }

    pub(super) fn covers(&self, other: &Self) -> bool {
        // The wording of a cause may differ between two starts, and the operator must still be able to accept it.
        let subjects: BTreeSet<_> =
            self.items().filter(|item| item.version.is_none()).map(|item| &item.subject).collect();
        other.items().all(|item| if item.version.is_some() { self.has(item) } else { subjects.contains(&item.subject) })
    }

    /// The short text with which the operator accepts this very list.
    #[must_use]
    pub fn code(&self) -> String {
        let hash = self.items().fold(Sha256::new(), |hash, item| hash.chain_update(format!("{item:?}\n")));
        let mut digits = hex::text(&hash.finalize());
        digits.truncate(10);
        digits
    }

    /// The versions on the list.
    #[must_use]
    pub fn versions(&self) -> BTreeSet<VersionName> {
        self.items().filter_map(|item| item.version.clone()).collect()
    }

    /// Whether the list has a version of this key, or its whole bucket.
    #[must_use]
    pub fn has_key(&self, bucket: &str, key: &str) -> bool {
        [key, ""].into_iter().any(|key| {
            let first = self.first_from(VersionName { bucket: bucket.into(), key: key.into(), id: String::new() });
            first.is_some_and(|first| first.bucket == bucket && first.key == key)
        })
    }

    fn has(&self, item: &Item) -> bool {
        match &item.version {
            Some(version) => self.first_from(version.clone()) == Some(version),
            None => self.0.contains(item),
        }
    }

    fn first_from(&self, version: VersionName) -> Option<&VersionName> {
        let start = Item { version: Some(version), ..Item::about("", "") };
        self.0.range(start..).next()?.version.as_ref()
    }
}

impl Collector {
    #[must_use]
    pub fn new(target_host: String) -> Self {
        Self { target_host, list: LeftBehind::default(), unexplained: None, temporary_failure: None }
    }

    fn add(&mut self, item: Item) {
        let cause = item.cause.replace(&format!("{}: ", self.target_host), "");
        self.list.add(Item { cause, ..item });
    }

    /// Takes a difference that a plan or a copy has found. What the import has yet to copy is normal at that stage.
    pub fn add_early(&mut self, bucket: &str, difference: &Difference) {
        let is_temporary = matches!(&difference.kind, Kind::Failed(error) if error.is_transient());
        // A version that waits for an older one is imported once that one is skipped.
        let is_left_behind = !difference.kind.is_pending() && difference.kind != Kind::BLOCKED;
        if is_left_behind && !is_temporary && !matches!(difference.kind, Kind::Altered(_)) {
            self.add(Item::for_difference(bucket, difference));
        }
    }

    /// Takes a difference that the final comparison has found.
    pub fn add_final(&mut self, bucket: &str, difference: &Difference) {
        self.add_early(bucket, difference);
        if !self.list.has_key(bucket, &difference.key) {
            self.unexplained.get_or_insert_with(|| Item::for_difference(bucket, difference));
        }
    }

    /// Takes the settings, users and buckets that a report names.
    pub fn add_report(&mut self, report: &Report) {
        for note in report.buckets.iter().flat_map(|bucket| &bucket.notes).chain(&report.notes) {
            if matches!(note.state, State::Differs | State::Lacking | State::Unchecked) {
                self.add(Item::about(&note.subject, &note.text));
            }
        }
        for bucket in &report.buckets {
            let Some(error) = &bucket.error else { continue };
            if error.is_transient() || (error.is_general() && error.code != "InvalidBucketName") {
                self.temporary_failure.get_or_insert_with(|| error.clone());
            } else {
                let version = VersionName { bucket: bucket.source.clone(), key: String::new(), id: String::new() };
                let subject = format!("the bucket {}", bucket.source);
                self.add(Item { version: Some(version), subject, cause: error.to_string() });
            }
        }
    }

    /// The same for a report from after the copy, in which nothing should be pending any more.
    pub fn add_final_report(&mut self, report: &Report) {
        self.add_report(report);
        let notes = report.buckets.iter().flat_map(|bucket| &bucket.notes).chain(&report.notes);
        for note in notes.filter(|note| note.state == State::Pending) {
            self.add(Item::about(&note.subject, "it still differs after the import"));
        }
    }

    /// Returns the list so far.
    ///
    /// # Errors
    /// If something is missing that a later attempt may import. The operator must not be asked to give that up.
    pub fn list(&self) -> Result<LeftBehind, String> {
        if let Some(error) = &self.temporary_failure {
            return Err(error.to_string());
        }
        if let Some(item) = &self.unexplained {
            return Err(item.to_string());
        }
        match self.list.items().nth(MAX_ITEMS) {
            Some(item) => Err(format!("more than {MAX_ITEMS} versions cannot be imported, such as {item}")),
            None => Ok(self.list.clone()),
        }
    }
}
