//! The record in which a catalog remembers its recoveries, until it is accepted as complete.
//!
//! A *reading* is the set of data servers that the last recovery has read. Any other data server may hold versions that the
//! catalog lacks, and may remember commits under one of the catalog's former IDs. Both are compared with the catalog when it
//! comes back.

use alloc::collections::BTreeSet;
use alloc::string::String;
use alloc::vec::Vec;
use core::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::procedure::{Procedure, parse_set, to_texts};
use crate::base::address::ServerAddress;
use crate::base::json;
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, RecoveryAnswer};
use crate::catalog::stale::{CatalogId, Reading};

const KEY: &str = "last";

#[derive(Clone, PartialEq)]
struct LastRecovery {
    /// The data servers that the recovery has read completely.
    servers: BTreeSet<ServerAddress>,
    at: WallTime,
    /// The IDs that the catalog has given up since its first recovery.
    former_ids: BTreeSet<CatalogId>,
}

#[derive(Serialize, Deserialize)]
struct StoredRecovery {
    servers: Vec<String>,
    at: u64,
    former_ids: Vec<String>,
}

impl LastRecovery {
    fn from_json(value: &Value) -> Option<Self> {
        let stored: StoredRecovery = json::read(value).ok()?;
        Some(Self {
            servers: parse_set(&stored.servers)?,
            at: WallTime::from_millis(stored.at),
            former_ids: parse_set(&stored.former_ids)?,
        })
    }

    fn to_json(&self) -> Value {
        json::to_value(&StoredRecovery {
            servers: to_texts(&self.servers),
            at: self.at.as_millis(),
            former_ids: to_texts(&self.former_ids),
        })
    }
}

/// Returns a procedure that reads the record, and writes it if `change` has changed it.
fn with_recovery<'a, T>(change: impl FnOnce(WallTime, &mut Option<LastRecovery>) -> T + Send + 'a) -> Procedure<'a, T> {
    Procedure::new("recovery", Some(KEY), move |records| {
        let before = records.all(|_, value| LastRecovery::from_json(value))?.pop();
        let mut after = before.clone();
        let answer = change(records.now, &mut after);
        if after != before {
            records.write(KEY, after.as_ref().map(LastRecovery::to_json));
        }
        Some(answer)
    })
}

/// Carries out [`NoteReading`](crate::catalog::CatalogRequest::NoteReading). Without servers, it removes the record.
#[must_use]
pub fn store_reading(servers: &[ServerAddress]) -> Procedure<'_, Answer> {
    with_recovery(|at, last| {
        let former_ids = last.take().map(|last| last.former_ids).unwrap_or_default();
        if !servers.is_empty() {
            *last = Some(LastRecovery { servers: servers.iter().cloned().collect(), at, former_ids });
        }
        Answer::Done
    })
}

/// Answers [`Reading`](crate::catalog::CatalogRequest::Reading).
#[must_use]
pub fn read_reading() -> Procedure<'static, Answer> {
    with_recovery(|now, last| {
        Answer::Recovery(RecoveryAnswer::Reading(last.clone().map(|LastRecovery { servers, at, .. }| Reading {
            servers,
            ago: Duration::from_millis(now.as_millis().saturating_sub(at.as_millis())),
        })))
    })
}

/// Answers [`FormerIds`](crate::catalog::CatalogRequest::FormerIds).
#[must_use]
pub fn read_former_ids() -> Procedure<'static, Answer> {
    with_recovery(|_, last| {
        Answer::Recovery(RecoveryAnswer::FormerIds(last.iter().flat_map(|last| last.former_ids.clone()).collect()))
    })
}

/// Remembers the ID that a catalog loses with [`Renew`](crate::catalog::CatalogRequest::Renew), if it was recovered.
#[must_use]
pub fn add_former_id(id: CatalogId) -> Procedure<'static, Answer> {
    with_recovery(move |_, last| {
        if let Some(last) = last {
            last.former_ids.insert(id);
        }
        Answer::Done
    })
}
