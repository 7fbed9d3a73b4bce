//! The record of the [`Owners`]: the IDs by which data servers name this store as the owner of their disks.

use alloc::string::String;
use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::procedure::{Procedure, parse_set, to_texts};
use crate::base::json::{self, Text, or_default};
use crate::catalog::interface::{Answer, ServerAnswer};
use crate::catalog::upkeep::Owners;
use crate::cluster::wire::OwnerId;

const KEY: &str = "owners";

#[derive(Serialize, Deserialize)]
struct StoredOwners {
    ids: Vec<String>,
    /// Whether the store may use all disks, whatever their owner IDs.
    shares_all: bool,
    /// The owner ID that new disks get.
    #[serde(default, deserialize_with = "or_default")]
    for_new_disks: Option<Text<OwnerId>>,
}

/// Adds owners to the record, and answers with those that it had before.
#[must_use]
pub fn add_owners(more: &Owners) -> Procedure<'_, Answer> {
    Procedure::new("store", Some(KEY), move |records| {
        let before = records.all(|_, value| read_owners(value))?.pop().unwrap_or_default();
        let mut all = before.clone();
        all.add(more);
        let stored = StoredOwners {
            ids: to_texts(&all.ids),
            shares_all: all.shares_all,
            for_new_disks: all.for_new_disks.map(Text),
        };
        records.write(KEY, Some(json::to_value(&stored)));
        Some(Answer::Server(ServerAnswer::Owners(before)))
    })
}

fn read_owners(value: &Value) -> Option<Owners> {
    let stored: StoredOwners = json::read(value).ok()?;
    Some(Owners {
        ids: parse_set(&stored.ids)?,
        shares_all: stored.shares_all,
        for_new_disks: stored.for_new_disks.map(|Text(id)| id),
    })
}
