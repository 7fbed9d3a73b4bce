//! Tests of the catalogs in databases. They are compared with the model in `lode-core` ([`sequences`]), used by many
//! clients at once ([`races`], [`garbage`]), reset to an older state ([`setback`]), and killed ([`crashes`]). Each
//! suite works with any catalog, and the file of each database runs them all.

mod buckets;
mod crashes;
mod garbage;
mod history;
mod origins;
mod postgres;
mod races;
mod released;
mod requests;
mod sequences;
mod setback;
mod shards;
mod sharing;
mod sqlite;
mod tombstones;
mod traps;
mod uploads;

use lode_core::base::checksum::Checksum;
use lode_core::catalog::interface::{Answer, Commit, Request, VersionRequest};
use lode_core::catalog::{State, Stored};
use lode_core::http::conditions::Conditions;
use lode_core::object::{BlobId, Bucket, Metadata, ObjectPath};
use lode_smol::catalog::Catalog;

/// Sends a request to the catalog and returns the answer.
///
/// # Panics
/// If the catalog fails.
fn ask(catalog: &dyn Catalog, request: Request) -> Answer {
    let asked = format!("{request:?}");
    smol::block_on(catalog.execute(request)).unwrap_or_else(|failure| panic!("{asked}: {failure}"))
}

/// The blob id of upload `number` of this incarnation.
fn blob(incarnation: u64, number: u64) -> BlobId {
    format!("{incarnation:016x}-{number:016x}").parse().expect("the id of a blob")
}

fn path(key: &str) -> ObjectPath {
    ObjectPath { bucket: Bucket::objects(), key: key.parse().expect("a key") }
}

/// An object whose size, checksum and tag depend on `content`.
fn object(content: u64) -> State {
    let mut checksum = [0; 32];
    checksum[24..].copy_from_slice(&content.to_be_bytes());
    let (content_type, metadata) = (None, Metadata::default());
    State::Object(Stored { size_bytes: content, checksum: Checksum::new(checksum), content_type, metadata })
}

fn commit(path: &ObjectPath, blob: BlobId, state: State, conditions: &[(&str, &str)]) -> Request {
    let holders = ["10.0.0.1:1", "10.0.0.2:1", "10.0.0.3:1"].map(|text| text.parse().expect("an address")).into();
    let conditions = Conditions::from_headers(conditions.iter().copied()).expect("conditions");
    Request::Version(VersionRequest::Commit(Commit {
        path: path.clone(),
        blob,
        state,
        holders,
        conditions,
        options: Default::default(),
    }))
}
