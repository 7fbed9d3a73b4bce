//! The requests that read versions together with their origins, and their answers.

use alloc::boxed::Box;
use alloc::vec::Vec;

use crate::catalog::listing::{ListQuery, TaggedPage};
use crate::catalog::version_listing::{
    ListedVersion, OriginPage, VersionQuery, VersionRow, WhichVersion, WithOrigin, shown,
};
use crate::catalog::versioning::VersionRules;
use crate::object::origin::OriginId;
use crate::object::{ObjectPath, Version};

/// A page with whether each of its objects has an origin. That list may be empty if none has.
pub type ObjectPage = (TaggedPage, Vec<bool>);

/// A read that also tells origins. [`query::origins`](crate::catalog::query::origins) pairs it with its answer.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OriginRequest {
    /// Lists versions and delete markers.
    List(VersionQuery),
    /// Lists current objects. The answer only says whether each has an origin.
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

/// An answer that contains at least one origin. If there is none, the catalog gives the ordinary answer instead.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OriginAnswer {
    Listed(Box<OriginPage>),
    Objects(Box<ObjectPage>),
    Found(Box<WithOrigin<ListedVersion>>),
}

impl Wanted {
    /// Which version to read. `indexed` is the version whose origin has the wanted ID, if the catalog has found one. Otherwise
    /// the ID is read as a version number, and an ID that is no number becomes one that no version has.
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
