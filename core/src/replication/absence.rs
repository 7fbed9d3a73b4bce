//! Finds out with a single listing which of many object keys are missing at the target.
//!
//! Otherwise the first copy of a bucket would list the target once for each key, and providers charge as much for a listing as for
//! a write.

use alloc::collections::BTreeSet;
use alloc::string::String;

use super::Mirror;
use super::listing::{PAGE_SIZE, latest_version};
use crate::s3::client::Error;

impl Mirror {
    /// Returns those of `keys` for which one page of the target's listing proves that the target has no version.
    ///
    /// A key that is not returned may be missing as well, because the page may not cover it. The result stays true only as long as
    /// nothing else copies these keys, and the caller must ensure that.
    pub(crate) async fn absent_at_target(&self, mut keys: BTreeSet<String>) -> Result<BTreeSet<String>, Error> {
        // The page begins after the first key, so it says nothing about that key.
        let Some(first) = keys.pop_first() else { return Ok(keys) };
        if keys.is_empty() {
            return Ok(keys);
        }
        let cursor = self.target.cursor_after(&first);
        let page = self.target.list(&self.rules.prefix, Some(&cursor), PAGE_SIZE, false).await?;
        let is_last_page = page.next.is_none();
        let is_before_end_of_page =
            |key: &str| is_last_page || page.versions.last().is_some_and(|last| is_listed_before(key, &last.key));
        keys.retain(|key| is_listed_before(&first, key) && is_before_end_of_page(key));
        for version in &page.versions {
            keys.remove(&version.key);
        }
        if self.is_target_lode() {
            return Ok(keys);
        }
        // MinIO leaves `a/b` out of a listing if there is an object `a`. If the source has `a`, the target may have it too, and
        // then the page proves nothing about the keys below it.
        let parents: BTreeSet<String> = keys.iter().flat_map(|key| parent_keys(key)).map(String::from).collect();
        for parent in parents {
            if latest_version(&self.source, &parent).await?.is_some() {
                keys.retain(|key| parent_keys(key).all(|other| other != parent));
            }
        }
        Ok(keys)
    }
}

/// Whether every kind of store lists `one` before `other`. S3 sorts by bytes, which puts `a.b` before `a/b`, but stores that keep
/// directories list `a/b` first.
fn is_listed_before(one: &str, other: &str) -> bool {
    one < other && one.split('/').lt(other.split('/'))
}

/// For `a/b/c`, these are `a` and `a/b`.
fn parent_keys(key: &str) -> impl Iterator<Item = &str> {
    key.match_indices('/').map(|(end, _)| &key[..end])
}
