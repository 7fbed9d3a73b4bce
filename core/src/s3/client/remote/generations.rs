//! Makes Google's generations look like versions.
//!
//! Google lists a key's oldest generation first, and has no delete markers: a deleted key just has no live generation. So a
//! page here has only whole keys, and a deleted key gets a made-up marker.

use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::vec::Vec;
use core::cmp::Reverse;

use roxmltree::Node;

use super::{At, Make, Remote};
use crate::s3::client::document::{all, invalid, is_escaped, text, value};
use crate::s3::client::listing::next_key;
use crate::s3::client::{Cursor, Error, Listed, Page};

/// A made-up marker has the ID of the last generation, followed by this.
const DELETED: &str = "-deleted";

struct Generation {
    version: Listed,
    number: u64,
    is_live: bool,
}

impl Remote {
    pub(super) async fn list_generations(
        &self,
        prefix: &str,
        after: Option<&Cursor>,
        limit: usize,
    ) -> Result<Page, Error> {
        let mut found = Vec::new();
        let mut cursors: Vec<_> = after.into_iter().cloned().collect();
        let mut limit = limit.clamp(1, 1000);
        loop {
            let call = self
                .listing(self.bucket("GET").query("versions", Some("true")), prefix)
                .query("max-keys", Some(&limit.to_string()))
                .query("marker", cursors.last().and_then(|cursor| cursor.key.as_deref()))
                .query("generation-marker", cursors.last().and_then(|cursor| cursor.mark.as_deref()));
            let body = self.ask(call).await?.body;
            let Some(next) = self.store.read(&body, "ListBucketResult", |root| read_page(root, &mut found))? else {
                return Ok(Page { versions: as_versions(found), next: None, first_guess: None });
            };
            if cursors.contains(&next) {
                return Err(self.store.blame(Error::broken("its listing does not advance")));
            }
            // The last key may continue, so the next page reads it again.
            let last_key = found.last().map(|last| &last.version.key);
            if let Some(index) = found.iter().rposition(|one| Some(&one.version.key) != last_key) {
                let next = Cursor::after_key(&found[index].version.key);
                found.truncate(index + 1);
                return Ok(Page { versions: as_versions(found), next: Some(next), first_guess: None });
            }
            cursors.push(next);
            limit = 1000;
        }
    }

    pub(super) fn is_made_up_marker(&self, at: At<'_>) -> bool {
        self.make == Make::Google && at.id.is_some_and(|id| id.ends_with(DELETED))
    }
}

/// Adds a page to `found`, and returns where the listing continues.
fn read_page(root: Node<'_, '_>, found: &mut Vec<Generation>) -> Result<Option<Cursor>, Error> {
    // A listing of plain objects has the same root, and must not pass for an empty one.
    if all(root, "Contents").next().is_some() {
        return Err(invalid("Version"));
    }
    let is_escaped = is_escaped(root);
    for node in all(root, "Version") {
        let number: u64 = value(node, "Generation")?;
        let version = Listed { id: number.to_string(), ..Listed::read(node, is_escaped)? };
        found.push(Generation { version, number, is_live: value(node, "IsLatest")? });
    }
    if !value::<bool>(root, "IsTruncated")? {
        return Ok(None);
    }
    let key = next_key(root, "NextMarker", found.last().map(|last| &last.version))?;
    Ok(Some(Cursor { key: Some(key), mark: text(root, "NextGenerationMarker") }))
}

/// Sorted by key, and each key's newest first.
fn as_versions(mut found: Vec<Generation>) -> Vec<Listed> {
    found.sort_by_cached_key(|one| (one.version.key.clone(), !one.is_live, Reverse(one.number)));
    let mut versions: Vec<Listed> = Vec::new();
    for Generation { version, number, is_live } in found {
        let is_newest = versions.last().is_none_or(|last| last.key != version.key);
        if is_newest && !is_live {
            let id = format!("{number}{DELETED}");
            versions.push(Listed { id, is_marker: true, size_bytes: 0, etag: String::new(), ..version.clone() });
        }
        versions.push(version);
    }
    versions
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::s3::client::document;

    proptest! {
        #[test]
        fn only_a_key_without_a_live_generation_gets_a_marker(count in 1..12_usize, is_live: bool) {
            let mut body = String::from("<ListBucketResult><IsTruncated>false</IsTruncated>");
            for number in 1..=count {
                body += &format!(
                    "<Version><Key>k</Key><Generation>{number}</Generation><IsLatest>{}</IsLatest><Size>1</Size>\
                     <LastModified>2027-01-01T00:00:00Z</LastModified></Version>",
                    is_live && number == count
                );
            }
            body += "</ListBucketResult>";
            let mut found = Vec::new();
            document::read(body.as_bytes(), "ListBucketResult", |root| read_page(root, &mut found)).unwrap();
            let versions = as_versions(found);
            prop_assert_eq!(versions[0].is_marker, !is_live);
            let ids = versions.into_iter().skip(usize::from(!is_live)).map(|version| version.id);
            prop_assert!(ids.eq((1..=count).rev().map(|number| number.to_string())));
        }
    }
}
