//! The JSON in which an API server leaves its [count of all blobs](super::census) in the catalog for the other API servers.
//!
//! The servers may run different releases, so the names of the fields and the order within the arrays must not change.

use alloc::vec::Vec;

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::verdict::BlobStatus;
use crate::api_server::upkeep::report::Amount;
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::base::json::{self, Extensible, Text, array_struct};
use crate::object::BlobId;
use crate::redundancy::erasure::Code;
use crate::redundancy::placement::domains::Domains;

/// All that another API server would have learned from a count of its own.
pub(super) struct Findings {
    /// How many blobs have each status. No count is zero.
    pub(super) statuses: Vec<(BlobStatus, u64)>,
    /// The blobs that need a repair.
    pub(super) suspects: Vec<BlobId>,
    /// Those of the suspects that have too few copies.
    pub(super) short: Vec<(BlobId, BlobStatus)>,
    /// The servers that have confirmed copies.
    pub(super) holders: Vec<ServerAddress>,
    pub(super) absent_holders: Vec<ServerAddress>,
    pub(super) uploaders: Vec<Incarnation>,
    /// The blobs that are not in their wanted form.
    pub(super) to_convert: Amount,
    /// Those of them that lack room.
    pub(super) blocked: Amount,
}

impl Findings {
    pub(super) fn into_json(self) -> Value {
        let count = |(status, blobs)| Extensible(StatusCount { status: StoredStatus::new(status), blobs });
        let short = |(blob, status)| Extensible(ShortBlob { blob: Text(blob), status: StoredStatus::new(status) });
        let amount = |Amount { blobs, bytes }| StoredAmount { blobs, bytes };
        json::to_value(&StoredFindings {
            sightings: self.statuses.into_iter().map(count).collect(),
            suspects: to_texts(self.suspects),
            short: self.short.into_iter().map(short).collect(),
            holders: to_texts(self.holders),
            absent: to_texts(self.absent_holders),
            uploaders: to_texts(self.uploaders),
            conversion: Conversion { to_convert: amount(self.to_convert), blocked: amount(self.blocked) },
        })
    }

    /// Returns `None` if the findings are malformed.
    pub(super) fn from_json(value: &Value) -> Option<Self> {
        let stored: StoredFindings = json::read(value).ok()?;
        if stored.sightings.iter().any(|Extensible(count)| count.blobs == 0) {
            return None;
        }
        let count = |Extensible(StatusCount { status, blobs })| (status.into_status(), blobs);
        let short = |Extensible(ShortBlob { blob: Text(blob), status })| (blob, status.into_status());
        let amount = |StoredAmount { blobs, bytes }| Amount { blobs, bytes };
        Some(Self {
            statuses: stored.sightings.into_iter().map(count).collect(),
            suspects: from_texts(stored.suspects),
            short: stored.short.into_iter().map(short).collect(),
            holders: from_texts(stored.holders),
            absent_holders: from_texts(stored.absent),
            uploaders: from_texts(stored.uploaders),
            to_convert: amount(stored.conversion.to_convert),
            blocked: amount(stored.conversion.blocked),
        })
    }
}

#[derive(Serialize, Deserialize)]
struct StoredFindings {
    sightings: Vec<Extensible<StatusCount>>,
    suspects: Vec<Text<BlobId>>,
    short: Vec<Extensible<ShortBlob>>,
    holders: Vec<Text<ServerAddress>>,
    absent: Vec<Text<ServerAddress>>,
    uploaders: Vec<Text<Incarnation>>,
    conversion: Conversion,
}

array_struct! {
    struct StatusCount {
        status: StoredStatus,
        blobs: u64,
    }
}

array_struct! {
    struct ShortBlob {
        blob: Text<BlobId>,
        status: StoredStatus,
    }
}

array_struct! {
    struct Conversion {
        to_convert: StoredAmount,
        blocked: StoredAmount,
    }
}

array_struct! {
    struct StoredAmount {
        blobs: u64,
        bytes: u64,
    }
}

array_struct! {
    struct StoredStatus {
        copies: usize,
        wanted: usize,
        awaits_others: bool,
        disks: usize,
        machines: usize,
        zones: usize,
        code: Option<Text<Code>>,
        lacks_room: bool,
    }
}

impl StoredStatus {
    fn new(status: BlobStatus) -> Self {
        let BlobStatus { copies, wanted, awaits_others, spread, code, lacks_room } = status;
        let Domains { disks, machines, zones } = spread;
        Self { copies, wanted, awaits_others, disks, machines, zones, code: code.map(Text), lacks_room }
    }

    fn into_status(self) -> BlobStatus {
        let Self { copies, wanted, awaits_others, disks, machines, zones, code, lacks_room } = self;
        let spread = Domains { disks, machines, zones };
        BlobStatus { copies, wanted, awaits_others, spread, code: code.map(|Text(code)| code), lacks_room }
    }
}

fn to_texts<T>(values: Vec<T>) -> Vec<Text<T>> {
    values.into_iter().map(Text).collect()
}

fn from_texts<T>(texts: Vec<Text<T>>) -> Vec<T> {
    texts.into_iter().map(|Text(value)| value).collect()
}

#[cfg(test)]
mod tests {
    use alloc::string::ToString as _;

    use super::*;

    const STORED: &str = r#"{"absent":["10.0.0.2:7501"],"conversion":[[1,2],[3,4]],"holders":["10.0.0.1:7501"],"short":[["0000000000000001-0000000000000002",[1,2,false,1,1,1,null,true]]],"sightings":[[[5,6,true,4,3,2,"4+2",false],7]],"suspects":["0000000000000001-0000000000000002"],"uploaders":["0000000000000001"]}"#;

    fn read(text: &str) -> Option<Findings> {
        Findings::from_json(&text.parse().unwrap())
    }

    #[test]
    fn findings_keep_their_bytes() {
        let findings = read(STORED).unwrap();
        let spread = Domains { disks: 4, machines: 3, zones: 2 };
        let code = "4+2".parse().ok();
        let status = BlobStatus { copies: 5, wanted: 6, awaits_others: true, spread, code, lacks_room: false };
        assert_eq!(findings.statuses, [(status, 7)]);
        assert_eq!(findings.to_convert, Amount { blobs: 1, bytes: 2 });
        assert_eq!(findings.blocked, Amount { blobs: 3, bytes: 4 });
        assert_eq!(findings.into_json().to_string(), STORED);
    }

    #[test]
    fn a_count_may_have_further_items_but_must_not_be_zero() {
        assert!(read(&STORED.replace("],7]", "],7,null]")).is_some());
        assert!(read(&STORED.replace("],7]", "],0]")).is_none());
    }
}
