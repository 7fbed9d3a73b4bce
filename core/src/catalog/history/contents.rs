//! Lists all versions that a bucket had at some time, so that they can be restored into another bucket.

use alloc::vec::Vec;
use core::ops::Bound;

use super::request::{ContentsPage, ContentsQuery, PastKey};
use super::rows::{Keys, Row};
use super::tables::Tables;
use super::view::{self, Highest};
use super::window;
use crate::catalog::listing::{MAX_PAGE, Scan};
use crate::object::{Key, after_all_with};

/// Reads one page. Returns `None` if the bucket has no *view* at that time, which means that its undo window does not cover the
/// time, or that another bucket had its name then.
pub(super) async fn page<T: Tables>(tables: &mut T, query: &ContentsQuery) -> Result<Option<ContentsPage>, T::Error> {
    // The content is read through the view, so that must show the same bucket.
    let viewed = window::find_at(tables, &query.id.bucket, query.at).await?;
    let Some((id, window)) = viewed.filter(|(id, _)| *id == query.id) else { return Ok(None) };
    let Highest { all, last } = view::highest_versions(tables, &id, &query.scan(), query.at).await?;
    let mut keys = Vec::new();
    for (key, highest) in all {
        // A purge has erased this key's history of that time.
        if query.at < window.since_for(&key) {
            continue;
        }
        let present = view::present_versions(tables, &id, &key, None, query.at).await?;
        // These are the later changes of tags and ACLs, which are reverted in the result.
        let amendments = tables.amendments(&id, &key, query.at).await?;
        let objects = present.into_iter().filter(Row::is_object);
        let versions: Vec<_> = objects.map(|row| view::before_amendments(&amendments, row.held.record)).collect();
        if !versions.is_empty() {
            keys.push(PastKey { key, versions, is_deleted: highest.stored().is_none() });
        }
    }
    Ok(Some(ContentsPage { keys, next: last }))
}

impl ContentsQuery {
    fn scan(&self) -> Scan {
        let (first, until) = match &self.keys {
            Keys::Prefix(prefix) => (prefix.as_str(), after_all_with(prefix)),
            Keys::One(key) => (key.as_str(), view::only(key).until),
        };
        let after = self.after.as_ref().map(Key::as_str).filter(|after| *after >= first);
        let from = after.map_or_else(|| Bound::Included(first.into()), |after| Bound::Excluded(after.into()));
        Scan { from, until, most: self.limit.clamp(1, MAX_PAGE) }
    }
}
