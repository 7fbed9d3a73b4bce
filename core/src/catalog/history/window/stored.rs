//! The text of a bucket's setting `undo`. It is a JSON object, in which all numbers are milliseconds.
//!
//! `Window` explains the fields. `array_struct!` stores a struct as an array, in the order of its fields, and an `Extensible`
//! array may have further elements, which are ignored. A field with `or_default` counts as missing if it has the wrong type.

use alloc::collections::BTreeMap;
use alloc::string::{String, ToString as _};
use core::time::Duration;

use serde::{Deserialize, Serialize};

use super::setting::{Hold, MAX_WINDOW, Moment, Window};
use crate::base::json::{self, Extensible, Text, array_struct, or_default};
use crate::base::time::WallTime;
use crate::redundancy::erasure::Redundancy;

#[derive(Serialize, Deserialize)]
struct StoredWindow {
    length: u64,
    since: u64,
    #[serde(default, deserialize_with = "or_default")]
    shorter: Option<Extensible<StoredShortening>>,
    #[serde(default, deserialize_with = "or_default")]
    deleted: Option<Extensible<StoredMoment>>,
    purged: BTreeMap<String, u64>,
    #[serde(default, deserialize_with = "or_default", skip_serializing_if = "Option::is_none")]
    redundancy_hold: Option<StoredHold>,
}

#[derive(Serialize, Deserialize)]
struct StoredHold {
    #[serde(default, deserialize_with = "or_default")]
    keeps: Option<Text<Redundancy>>,
    asked: Extensible<StoredMoment>,
}

array_struct! {
    struct StoredShortening {
        length: u64,
        asked: Extensible<StoredMoment>,
    }
}

array_struct! {
    struct StoredMoment {
        time: u64,
        ran: u64,
    }
}

impl Window {
    /// Returns `None` if the text is damaged.
    pub(in crate::catalog::history) fn read(text: &str) -> Option<Self> {
        let stored: StoredWindow = json::read(&text.parse().ok()?).ok()?;
        let mut purged = BTreeMap::new();
        for (prefix, until) in stored.purged {
            purged.insert(prefix, WallTime::from_millis(until));
        }
        Some(Self {
            length: Duration::from_millis(stored.length).min(MAX_WINDOW),
            since: WallTime::from_millis(stored.since),
            shorter: stored
                .shorter
                .map(|Extensible(shorter)| (Duration::from_millis(shorter.length), read_moment(shorter.asked))),
            deleted: stored.deleted.map(read_moment),
            purged,
            hold: stored
                .redundancy_hold
                .map(|hold| Hold { keeps: hold.keeps.map(|Text(keeps)| keeps), asked: read_moment(hold.asked) }),
        })
    }

    /// Returns the setting's text. It leaves out the purges that the beginning of the history has passed.
    pub(crate) fn text(&self) -> String {
        let purged = self.purged.iter().filter(|(_, until)| **until > self.since);
        let stored = StoredWindow {
            length: to_millis(self.length),
            since: self.since.as_millis(),
            shorter: self.shorter.map(|(length, asked)| {
                Extensible(StoredShortening { length: to_millis(length), asked: store_moment(asked) })
            }),
            deleted: self.deleted.map(store_moment),
            purged: purged.map(|(prefix, until)| (prefix.clone(), until.as_millis())).collect(),
            redundancy_hold: self
                .hold
                .map(|hold| StoredHold { keeps: hold.keeps.map(Text), asked: store_moment(hold.asked) }),
        };
        json::to_value(&stored).to_string()
    }
}

fn read_moment(Extensible(stored): Extensible<StoredMoment>) -> Moment {
    Moment { time: WallTime::from_millis(stored.time), ran: Duration::from_millis(stored.ran) }
}

fn store_moment(moment: Moment) -> Extensible<StoredMoment> {
    Extensible(StoredMoment { time: moment.time.as_millis(), ran: to_millis(moment.ran) })
}

/// Saturates, as the addition to a time does.
fn to_millis(length: Duration) -> u64 {
    (WallTime::EPOCH + length).as_millis()
}
