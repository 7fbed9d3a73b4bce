//! Commits and finds versions that have an [`Origin`], which means that an import or a replication has copied them.
//!
//! An origin may contain the version's ID at its source, by which clients then know the version here too. That ID and the
//! bucket's versioning decide how the version is written:
//!
//! | the id of the origin | without versioning  | enabled or suspended | is refused if the key has                       |
//! |----------------------|---------------------|----------------------|-------------------------------------------------|
//! | none                 | an ordinary write   | an ordinary write    | -                                               |
//! | `null`               | replaces the object | as if suspended      | a locked `null`; for a replica, any `null`      |
//! | another one          | is refused          | as if enabled        | that id                                         |
//!
//! An object has its origin among its properties, and so on the data servers. That of a delete marker is in the catalog and the
//! [change log](super::changes). All listings show the time and the entity tag of the origin.

pub(super) mod request;

use alloc::string::ToString;
use alloc::vec::Vec;

pub use self::request::{ObjectPage, OriginAnswer, OriginRequest, Wanted};
use super::history::rows::Row;
use super::history::tables::Tables;
use super::interface::{Answer, Commit, ListAnswer, ListRequest, Request, VersionAnswer, VersionRequest};
use super::record::State;
use super::removal::Remover;
use super::version_listing::ListedVersion;
pub use super::version_listing::{OriginPage, WithOrigin};
use super::versioning::{BucketVersioning, VersionRules, Versioning};
use crate::base::time::WallTime;
use crate::object::origin::{Origin, Way};
use crate::object::{ObjectPath, Properties, Version};

impl OriginRequest {
    /// The same request without origins. It serves where no version has an ID from another store: in a view of a bucket's past,
    /// and in a catalog that another program implements.
    #[must_use]
    pub fn plain(&self) -> Request {
        match self {
            Self::List(query) => Request::List(ListRequest::Versions(query.clone())),
            Self::Objects(query) => Request::List(ListRequest::TaggedObjects(query.clone())),
            Self::Find(path, wanted) => {
                Request::Version(VersionRequest::Find { path: path.clone(), which: wanted.which(None) })
            }
        }
    }
}

/// The answer to a listing of versions. It is the plain one unless there are origins, and the request asks for them.
#[must_use]
pub fn listed(page: Option<OriginPage>, tells_origins: bool) -> Answer {
    match page {
        Some(page) if tells_origins && page.1.iter().any(Option::is_some) => {
            Answer::Origins(OriginAnswer::Listed(page.into()))
        }
        page => Answer::List(ListAnswer::Versions(page.map(|(page, _)| page))),
    }
}

/// Like [`listed`], for objects.
#[must_use]
pub fn objects(page: Option<ObjectPage>, tells_origins: bool) -> Answer {
    match page {
        Some(page) if tells_origins && page.1.contains(&true) => Answer::Origins(OriginAnswer::Objects(page.into())),
        page => Answer::List(ListAnswer::TaggedObjects(page.map(|(page, _)| page))),
    }
}

/// Like [`listed`], for one version.
#[must_use]
pub fn found(found: Option<WithOrigin<ListedVersion>>, tells_origins: bool) -> Answer {
    match found {
        Some(found @ (_, Some(_))) if tells_origins => Answer::Origins(OriginAnswer::Found(found.into())),
        found => Answer::Version(VersionAnswer::FoundListed(found.map(|(found, _)| found))),
    }
}

impl VersionRules {
    /// The rules that a write with this origin follows in a bucket with these.
    #[doc(hidden)]
    #[must_use]
    pub fn for_origin(self, origin: Option<&Origin>) -> Self {
        let Some(id) = origin.and_then(|origin| origin.id.as_ref()).filter(|_| self.mode().is_some()) else {
            return self;
        };
        let mode = if id.is_null() { Versioning::Suspended } else { Versioning::Enabled };
        let since = self.versioning.map_or(WallTime::EPOCH, |versioning| versioning.since);
        Self { versioning: Some(BucketVersioning { mode, since }), ..self }
    }
}

impl Commit {
    /// The origin of the object or delete marker that this commit writes, if it has one.
    #[doc(hidden)]
    #[must_use]
    pub fn origin(&self) -> Option<Origin> {
        match &self.state {
            State::Object(stored) => stored.metadata.properties().origin(),
            State::Tombstone => self.options.marker_origin().cloned(),
        }
    }

    /// What the catalog stores with the tombstone that this writes by [these rules](VersionRules::for_origin), if anything.
    #[doc(hidden)]
    #[must_use]
    pub fn marker_properties(&self, rules: VersionRules) -> Option<Properties> {
        // `keeps(1)` asks whether the bucket keeps any old versions. If not, clients see no delete marker. It is `null` all the
        // same, because they see it once the limit is raised.
        let origin = self.options.marker_origin().filter(|_| rules.retention.keeps(1));
        (self.state == State::Tombstone).then(|| of_marker(rules.replaces_null(), origin))?
    }

    /// Whether this writes a delete marker that is `null` or has an origin. Its blob lacks these facts, so the change log gets them.
    #[doc(hidden)]
    #[must_use]
    pub fn logs_marker(&self, rules: VersionRules) -> bool {
        self.marker_properties(rules).is_some()
    }
}

/// The properties of a tombstone, if it has any.
#[must_use]
pub fn of_marker(is_null: bool, origin: Option<&Origin>) -> Option<Properties> {
    let mut properties = Properties::default().with_versioning(is_null.then_some(Versioning::Suspended));
    let _has_room = properties.change(Properties::ORIGIN, origin.map(ToString::to_string).as_deref());
    (!properties.is_empty()).then_some(properties)
}

/// Whether a tombstone takes this [change of a property](crate::catalog::CatalogRequest::ChangeProperty).
#[must_use]
pub fn is_for_marker(name: &str, value: Option<&str>) -> bool {
    super::versioning::makes_null(name, value) || (name == Properties::ORIGIN && value.and_then(Origin::read).is_some())
}

/// The requests that give a restored tombstone [its properties](of_marker) back.
pub(crate) fn restore_marker(path: &ObjectPath, version: Version, properties: &Properties) -> Vec<Request> {
    let change = |name| {
        let value = Some(properties.get(name)?.into());
        Some(Request::Version(VersionRequest::ChangeProperty { path: path.clone(), version, name, value }))
    };
    [Properties::VERSIONING, Properties::ORIGIN].into_iter().filter_map(change).collect()
}

/// Whether a write with this origin must be refused because of a version that the key has. See the table at the top.
///
/// # Errors
/// If the tables fail.
pub async fn is_taken<T: Tables>(
    tables: &mut T,
    now: WallTime,
    path: &ObjectPath,
    origin: &Origin,
    rules: VersionRules,
) -> Result<bool, T::Error> {
    let Some(id) = origin.id.as_ref().filter(|_| rules.mode().is_some()) else { return Ok(false) };
    if id.is_null() {
        let stays =
            |row: &Row| origin.way == Way::Replica || Remover::Client.is_locked_out(path, &row.held.record, now);
        let is_shown = |row: &Row| row.is_object() || rules.is_delete_marker(row.held.record.written);
        return Ok(tables.live(path, None).await?.iter().any(|row| row.is_null(rules) && is_shown(row) && stays(row)));
    }
    if tables.number_of(path, id).await?.is_some() {
        return Ok(true);
    }
    // A version that was written here has its number as its ID, and that may equal the ID from the other store.
    let Ok(number) = id.as_str().parse() else { return Ok(false) };
    Ok(tables.live(path, Some(number)).await?.iter().any(|row| row.id(rules).as_deref() == Some(id.as_str())))
}
