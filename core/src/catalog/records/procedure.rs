//! What all procedures on records have in common: what they read, what they write, and how they report damage.

use alloc::boxed::Box;
use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use serde_json::Value;

use crate::base::time::WallTime;
use crate::catalog::admin_record::UnreadableRecord;

/// Reads some records of one kind, and decides what to write and what to answer.
pub struct Procedure<'a, T> {
    /// The kind of the records, such as `access key`. The parent module lists all kinds.
    pub kind: &'static str,
    /// The key of the record that it reads. With `None`, it reads all of the kind.
    pub key: Option<&'a str>,
    /// If this is set, it needs only the identities whose member `owner` has this JSON text. A catalog without an index for that
    /// may read all of the kind.
    #[doc(hidden)]
    pub owner: Option<&'a str>,
    pub(super) decide: Decide<'a, T>,
}

type Decide<'a, T> = Box<dyn FnOnce(&mut Records) -> Result<T, DamageReport> + Send + 'a>;

/// Replaces the value of a record, if it still is `old`. `None` stands for no record.
///
/// If the last write of a procedure finds another value, the procedure must begin again. Its earlier writes only remove what has
/// expired, so they need no transaction. There is no `Debug`, because values have secrets.
#[non_exhaustive]
pub struct Write {
    pub key: String,
    pub old: Option<String>,
    pub new: Option<String>,
}

/// A record of this kind is not as Lode writes it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the catalog has a damaged record of the kind `{0}`")]
pub struct DamagedRecord(&'static str);

/// A [`DamagedRecord`], with the name of the record and its invalid field if the procedure knows them.
#[doc(hidden)]
#[derive(Debug)]
pub struct DamageReport {
    kind: DamagedRecord,
    record: Option<UnreadableRecord>,
}

impl DamageReport {
    pub(super) const fn new(kind: &'static str, record: Option<UnreadableRecord>) -> Self {
        Self { kind: DamagedRecord(kind), record }
    }
}

impl fmt::Display for DamageReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.record {
            Some(record) => write!(f, "{}: {record}", self.kind),
            None => write!(f, "{}", self.kind),
        }
    }
}

impl core::error::Error for DamageReport {}

impl<'a, T> Procedure<'a, T> {
    /// `decide` returns `None` if a record is damaged.
    pub(super) fn new(
        kind: &'static str,
        key: Option<&'a str>,
        decide: impl FnOnce(&mut Records) -> Option<T> + Send + 'a,
    ) -> Self {
        Self::reporting_damage(kind, key, move |records| decide(records).ok_or_else(|| DamageReport::new(kind, None)))
    }

    pub(super) fn reporting_damage(
        kind: &'static str,
        key: Option<&'a str>,
        decide: impl FnOnce(&mut Records) -> Result<T, DamageReport> + Send + 'a,
    ) -> Self {
        Self { kind, key, owner: None, decide: Box::new(decide) }
    }

    /// A procedure that writes nothing, and always gives this answer.
    pub(crate) fn answering(answer: T) -> Self
    where
        T: Send + 'a,
    {
        // A procedure always reads something, so this one names a record that does not exist.
        Self::new("upkeep", Some(""), |_| Some(answer))
    }

    /// The same procedure, with its answer converted.
    pub(crate) fn map<U: 'a>(self, convert: fn(T) -> U) -> Procedure<'a, U>
    where
        T: 'a,
    {
        let Self { kind, key, owner, decide } = self;
        Procedure { kind, key, owner, decide: Box::new(move |records| decide(records).map(convert)) }
    }

    /// Returns the writes, in their order, and the answer. `found` has the values that were read, by key.
    ///
    /// # Errors
    /// If one of them is damaged.
    pub fn decide(self, now: WallTime, found: BTreeMap<String, String>) -> Result<(Vec<Write>, T), DamagedRecord> {
        self.decide_or_report(now, found).map_err(|report| report.kind)
    }

    /// Like [`decide`](Self::decide), with a more detailed error. [`DamagedRecord`] is `Copy`, so it cannot hold a record's name.
    ///
    /// # Errors
    /// If a record is damaged.
    #[doc(hidden)]
    pub fn decide_or_report(
        self,
        now: WallTime,
        found: BTreeMap<String, String>,
    ) -> Result<(Vec<Write>, T), DamageReport> {
        let mut records = Records { now, found, writes: Vec::new() };
        let answer = (self.decide)(&mut records)?;
        Ok((records.writes, answer))
    }
}

/// What a procedure has read, and what it is going to write.
pub(super) struct Records {
    pub(super) now: WallTime,
    pub(super) found: BTreeMap<String, String>,
    writes: Vec<Write>,
}

impl Records {
    /// Parses the records that were read, in the order of their keys. Returns `None` if one is damaged.
    pub(super) fn all<T>(&self, read: fn(&str, &Value) -> Option<T>) -> Option<Vec<T>> {
        self.found.iter().map(|(key, text)| read(key, &text.parse().ok()?)).collect()
    }

    /// Replaces a record, or removes it if `new` is `None`. Nothing is written if its text stays the same.
    pub(super) fn write(&mut self, key: &str, new: Option<Value>) {
        let old = self.found.get(key).cloned();
        let new = new.as_ref().map(Value::to_string);
        if old != new {
            self.writes.push(Write { key: key.into(), old, new });
        }
    }
}

pub(super) fn parse_set<T: FromStr + Ord>(texts: &[String]) -> Option<BTreeSet<T>> {
    texts.iter().map(|text| text.parse().ok()).collect()
}

pub(super) fn to_texts<T: ToString>(values: &BTreeSet<T>) -> Vec<String> {
    values.iter().map(ToString::to_string).collect()
}
