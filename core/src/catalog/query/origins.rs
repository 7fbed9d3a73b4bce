//! The queries that return versions together with their [origins](crate::catalog::origins).
//!
//! A catalog gives the ordinary answer if no version in it has an origin, so each query accepts both forms. A catalog that another
//! program implements answers `Done`, and the API server's state machine then repeats the request without origins.

use alloc::vec::Vec;

use super::{Answer, Query};
use crate::catalog::failure::CatalogFailure;
use crate::catalog::interface::{self, ListAnswer, VersionAnswer};
use crate::catalog::listing::ListQuery;
use crate::catalog::origins::request::{ObjectPage, OriginAnswer, OriginRequest, Wanted};
use crate::catalog::version_listing::{ListedVersion, OriginPage, VersionQuery, WhichVersion, WithOrigin};
use crate::object::ObjectPath;
use crate::object::origin::OriginId;

/// A page of versions and delete markers; `None` if there is no such bucket.
pub fn list(query: VersionQuery) -> Query<Option<OriginPage>> {
    query!(
        OriginRequest::List(query),
        interface::Answer::Origins(OriginAnswer::Listed(page)) => Some(*page),
        interface::Answer::List(ListAnswer::Versions(page)) => page.map(|page| {
            let origins = alloc::vec![None; page.versions.len()];
            (page, origins)
        }),
    )
}

/// A page of objects, and whether each has an origin. That list may be empty if none has. `None` if there is no such bucket.
pub fn list_objects(query: ListQuery) -> Query<Option<ObjectPage>> {
    query!(
        OriginRequest::Objects(query),
        interface::Answer::Origins(OriginAnswer::Objects(page)) => Some(*page),
        interface::Answer::List(ListAnswer::TaggedObjects(page)) => page.map(|page| (page, Vec::new())),
    )
}

/// One version as S3 shows it.
pub fn find(path: ObjectPath, which: WhichVersion) -> Query<Option<WithOrigin<ListedVersion>>> {
    find_wanted(path, Wanted::Which(which))
}

/// The version that clients know by this id: `null`, that of an origin, or a number of this store.
pub fn find_id(path: ObjectPath, id: OriginId) -> Query<Option<WithOrigin<ListedVersion>>> {
    let wanted = if id.is_null() { Wanted::Which(WhichVersion::Null) } else { Wanted::Id(id) };
    find_wanted(path, wanted)
}

fn find_wanted(path: ObjectPath, wanted: Wanted) -> Query<Option<WithOrigin<ListedVersion>>> {
    query!(
        OriginRequest::Find(path, wanted),
        interface::Answer::Origins(OriginAnswer::Found(found)) => Some(*found),
        interface::Answer::Version(VersionAnswer::FoundListed(found)) => found.map(|found| (found, None)),
        // The catalog of another program has no origins.
        interface::Answer::Done => None,
    )
}
