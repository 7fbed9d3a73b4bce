//! Commits and finds versions that have an [`Origin`].
//!
//! | the id of the origin | without versioning  | enabled or suspended | is refused if the key has                       |
//! |----------------------|---------------------|----------------------|-------------------------------------------------|
//! | none                 | an ordinary write   | an ordinary write    | -                                               |
//! | `null`               | replaces the object | as if suspended      | a locked `null`; for a replica, any `null`      |
//! | another one          | is refused          | as if enabled        | that id                                         |
//!
//! An object has its origin among its properties, and so on the data servers. That of a delete marker is in the catalog and the
//! [change log](super::changes). All listings show the time and the entity tag of the origin.

use alloc::boxed::Box;
use alloc::string::ToString;
use alloc::vec::Vec;

use super::history::{Row, Tables};
use super::listing::{ListQuery, TaggedPage};
use super::removal::Remover;
use super::version_listing::{ListedVersion, VersionPage, VersionQuery, VersionRow, WhichVersion};
use super::{BucketVersioning, State, VersionRules, Versioning};
use crate::base::time::WallTime;
use crate::catalog::interface::{Answer, Commit, ListAnswer, ListRequest, Request, VersionAnswer, VersionRequest};
use crate::object::origin::{Origin, OriginId, Way};
use crate::object::{ObjectPath, Properties, Version};

/// A version with its origin. The public types of listings cannot grow.
pub type WithOrigin<T> = (T, Option<Origin>);

/// A page with the origin of each of its versions.
pub type OriginPage = (VersionPage, Vec<Option<Origin>>);

/// A page with whether each of its objects has an origin. That list may be empty if none has.
pub type ObjectPage = (TaggedPage, Vec<bool>);

/// A read that also tells origins. [`query::origins`](super::query::origins) pairs it with its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OriginRequest {
    List(VersionQuery),
    Objects(ListQuery),
    Find(ObjectPath, Wanted),
}

/// Which version of a key to find.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Wanted {
    Which(WhichVersion),
    /// The one that clients know by this id, which is not `null`.
    Id(OriginId),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OriginAnswer {
    Listed(Box<OriginPage>),
    Objects(Box<ObjectPage>),
    Found(Box<WithOrigin<ListedVersion>>),
}

impl OriginRequest {
    /// The same question where there are no foreign ids: in a view, and in the catalog of another program.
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

impl Wanted {
    /// Where to look. `indexed` is the version that has the id from its origin.
    #[must_use]
    pub fn which(&self, indexed: Option<Version>) -> WhichVersion {
        match self {
            Self::Which(which) => *which,
            Self::Id(id) => {
                WhichVersion::Number(indexed.or_else(|| id.as_str().parse().ok()).unwrap_or(Version::UNUSED))
            }
        }
    }

    /// Picks the version from these, which come latest first.
    pub fn among(
        &self,
        rows: impl IntoIterator<Item = WithOrigin<VersionRow>>,
        rules: VersionRules,
    ) -> Option<WithOrigin<ListedVersion>> {
        let mut all = rows.into_iter().filter_map(|row| shown(row, rules));
        all.find(|(listed, origin)| match self {
            Self::Which(WhichVersion::Latest) => listed.is_latest,
            Self::Which(WhichVersion::Null) => listed.is_null,
            Self::Which(WhichVersion::Number(number)) => listed.version == *number,
            Self::Id(id) => {
                // An undo may have given the version `null` its number as its id.
                let given =
                    origin.as_ref().and_then(|origin| origin.id.as_ref()).filter(|id| listed.is_null || !id.is_null());
                given.map_or_else(|| id.as_str().parse() == Ok(listed.version), |given| given == id)
            }
        })
    }
}

/// Like [`VersionRow::shown`]. Our own time decides what the version is, and clients see that of the origin.
pub(super) fn shown((row, origin): WithOrigin<VersionRow>, rules: VersionRules) -> Option<WithOrigin<ListedVersion>> {
    let written = origin.as_ref().map_or(row.written, |origin| origin.time);
    Some((ListedVersion { written, ..row.shown(rules)? }, origin))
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
        let origin = self.options.marker_origin().filter(|_| rules.retention.keeps(1));
        (self.state == State::Tombstone).then(|| of_marker(rules.replaces_null(), origin))?
    }

    /// Whether this writes a delete marker that is `null` or has an origin. Its blob lacks these facts, so the change log gets them.
    #[doc(hidden)]
    #[must_use]
    pub fn logs_marker(&self, rules: VersionRules) -> bool {
        rules.makes_null_marker(&self.state) || (rules.retention.keeps(1) && self.marker_properties(rules).is_some())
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

/// Whether the key has a version that keeps one with this origin out.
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
    let Ok(number) = id.as_str().parse() else { return Ok(false) };
    Ok(tables.live(path, Some(number)).await?.iter().any(|row| row.id(rules).as_deref() == Some(id.as_str())))
}
