//! The versions of an object, page by page: `/versions/KEY?before=…&limit=…`.

use alloc::vec::Vec;

use super::{VersionResourceError, only, parameter};
use crate::catalog::VersionRecord;
use crate::catalog::interface::{ListRequest, Request};
use crate::catalog::listing::MAX_PAGE;
use crate::http::path_and_query;
use crate::object::{ObjectPath, Version};

/// A request for one page of the versions of an object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct VersionsPage {
    /// List only versions before this one, or start with the latest if `None`.
    pub before: Option<Version>,
    /// The maximum number of versions, from 1 to [`MAX_PAGE`].
    pub limit: usize,
}

impl VersionsPage {
    /// Parses a raw request target.
    ///
    /// # Errors
    /// If a parameter is invalid or unknown. With a misspelt `before`, every page would otherwise be the first one.
    pub fn of_target(target: &[u8]) -> Result<Self, VersionResourceError> {
        let (_, query) = path_and_query(target);
        only(query, &["before", "limit"], "the versions of an object accept before and limit")?;
        let before = parameter(query, "before")?.map(|before| before.parse()).transpose()?;
        let limit = match parameter(query, "limit")? {
            None => MAX_PAGE,
            Some(limit) => limit.parse().ok().filter(|limit| *limit > 0).ok_or(VersionResourceError::Limit)?,
        };
        Ok(Self { before, limit: limit.min(MAX_PAGE) })
    }

    /// The request to the catalog. It asks for one version more than the page shows, to find out whether there is
    /// another page.
    #[must_use]
    #[doc(hidden)]
    pub const fn catalog_request(self, path: ObjectPath) -> Request {
        Request::List(ListRequest::VersionsOfKey { path, before: self.before, limit: self.limit + 1 })
    }

    /// Removes the extra version from the catalog's answer to [`request`](Self::request), and returns the next page, if
    /// there is one.
    pub fn cut(self, records: &mut Vec<VersionRecord>) -> Option<Self> {
        let more_follow = records.len() > self.limit;
        records.truncate(self.limit);
        let last = records.last().filter(|_| more_follow)?;
        Some(Self { before: Some(last.version), limit: self.limit })
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::base::checksum::Checksum;
    use crate::base::time::WallTime;
    use crate::catalog::interface::{Answer, BucketRequest, Commit, ListAnswer, Request, VersionRequest};
    use crate::catalog::model::Catalog;
    use crate::catalog::{State, Stored};
    use crate::http::conditions::Conditions;
    use crate::object::{BlobId, Bucket, ParseVersionError, Retention};

    #[test]
    fn a_page_is_read_from_a_target() {
        let page = |before, limit| Ok(VersionsPage { before, limit });
        for (target, expected) in [
            ("/versions/a", page(None, MAX_PAGE)),
            ("/versions/a?before=7", page(Version::new(7), MAX_PAGE)),
            ("http://host/versions/a?limit=3&before=7", page(Version::new(7), 3)),
            ("/versions/a?limit=100000", page(None, MAX_PAGE)),
            ("/versions/a?limit=0", Err(VersionResourceError::Limit)),
            ("/versions/a?limit", Err(VersionResourceError::Limit)),
            ("/versions/a?before=0", Err(VersionResourceError::Version(ParseVersionError))),
            (
                "/versions/a?befor=7",
                Err(VersionResourceError::Parameter { known: "the versions of an object accept before and limit" }),
            ),
        ] {
            assert_eq!(VersionsPage::of_target(target.as_bytes()), expected, "{target}");
        }
    }

    fn catalog_with(versions: u64) -> (Catalog, ObjectPath) {
        let mut catalog = Catalog::new();
        let path = ObjectPath { bucket: Bucket::objects(), key: "a".parse().unwrap() };
        let (bucket, retention) = (Bucket::objects(), Retention::Unlimited);
        catalog.execute(WallTime::EPOCH, &Request::Bucket(BucketRequest::CreateOrUpdate { bucket, retention }));
        for number in 0..versions {
            let blob = BlobId::from_bytes(u128::from(number).to_be_bytes());
            let (checksum, metadata) = (Checksum::new([0; 32]), crate::object::Metadata::default());
            let state = State::Object(Stored { size_bytes: 0, checksum, content_type: None, metadata });
            let (holders, conditions) = (Vec::new(), Conditions::default());
            let commit = Commit { path: path.clone(), blob, state, holders, conditions, options: Default::default() };
            catalog.execute(WallTime::EPOCH, &Request::Version(VersionRequest::Commit(commit)));
        }
        (catalog, path)
    }

    proptest! {
        #[test]
        fn the_pages_are_all_there_is_and_none_is_empty(versions in 1..40_u64, limit in 1..45_usize) {
            let (mut catalog, path) = catalog_with(versions);
            let (mut seen, mut next) = (Vec::new(), Some(VersionsPage { before: None, limit }));
            while let Some(page) = next {
                let answer = catalog.execute(WallTime::EPOCH, &page.catalog_request(path.clone()));
                let Answer::List(ListAnswer::VersionsOfKey(mut records)) = answer else { panic!("{answer:?}") };
                next = page.cut(&mut records);
                prop_assert!((1..=limit).contains(&records.len()));
                seen.extend(records.iter().map(|record| record.version.number()));
            }
            prop_assert_eq!(seen, (1..=versions).rev().collect::<Vec<_>>());
        }
    }
}
