//! Finds out with one listing which of many keys a target lacks. Providers charge as much for a listing as for a write.

use alloc::collections::BTreeSet;
use alloc::string::String;

use super::Mirror;
use super::listing::{PAGE, history};
use crate::s3::client::Error;

impl Mirror {
    /// Returns some of these keys, of which the target has no version. Nothing else may copy them meanwhile.
    pub(crate) async fn absent_at_target(&self, mut keys: BTreeSet<String>) -> Result<BTreeSet<String>, Error> {
        let Some(first) = keys.pop_first().filter(|_| !keys.is_empty()) else { return Ok(keys) };
        let page = self.target.list(&self.rules.prefix, Some(&self.target.cursor_after(&first)), PAGE, false).await?;
        let is_covered =
            |key: &str| page.next.is_none() || page.versions.last().is_some_and(|last| is_before(key, &last.key));
        keys.retain(|key| is_before(&first, key) && is_covered(key));
        for version in &page.versions {
            keys.remove(&version.key);
        }
        if self.keeps_origins() {
            return Ok(keys);
        }
        // MinIO leaves `a/b` out of a listing if there is an object `a`.
        let parents: BTreeSet<String> = keys.iter().flat_map(|key| parents_of(key)).map(String::from).collect();
        for parent in parents {
            if !history(&self.source, &parent, false, &|_| true).await?.is_empty() {
                keys.retain(|key| parents_of(key).all(|other| other != parent));
            }
        }
        Ok(keys)
    }
}

/// Whether all stores list the keys in this order. Those that keep folders list `a/b` before `a.b`.
fn is_before(one: &str, other: &str) -> bool {
    one < other && one.split('/').lt(other.split('/'))
}

fn parents_of(key: &str) -> impl Iterator<Item = &str> {
    key.match_indices('/').map(|(end, _)| &key[..end])
}
