use alloc::collections::BTreeMap;
use alloc::string::ToString as _;

use proptest::collection::{btree_map, btree_set, vec};
use proptest::prelude::*;

use super::*;
use crate::catalog::BucketVersioning;
use crate::object::Retention;

/// Versions until this time were written before versioning was enabled.
const SINCE: u64 = 3;

/// The versions of each key: whether each is a tombstone. The number is also the time.
type Versions = BTreeMap<String, BTreeMap<u64, bool>>;

fn rules() -> VersionRules {
    let versioning = BucketVersioning { mode: Versioning::Enabled, since: WallTime::from_millis(SINCE) };
    VersionRules { retention: Retention::Unlimited, versioning: Some(versioning) }
}

fn rows(versions: &Versions) -> impl Iterator<Item = VersionRow> {
    versions.iter().flat_map(|(key, versions)| {
        let latest = versions.keys().last().copied();
        versions.iter().rev().map(move |(number, is_tombstone)| VersionRow {
            key: key.parse().unwrap(),
            version: Version::new(*number).unwrap(),
            written: WallTime::from_millis(*number),
            mark: None,
            is_latest: Some(*number) == latest,
            content: (!is_tombstone).then_some(ListedContent {
                size_bytes: *number,
                s3_tag: S3ETag::Content([7; 16]),
                storage_class: "STANDARD",
            }),
        })
    })
}

/// The page, and how many versions were read to build it.
fn page_of(versions: &Versions, query: &VersionQuery) -> (VersionPage, usize) {
    let mut listing = VersionListing::new(query, rules());
    let mut read = 0;
    while let Some(VersionScan { range, most }) = listing.scan().cloned() {
        let belongs = |row: &VersionRow| match &range {
            VersionRange::Within { key, before } => row.key == *key && row.version < *before,
            VersionRange::Keys { from, until } => {
                let is_behind = match from {
                    Bound::Included(from) => row.key.as_str() >= from.as_str(),
                    Bound::Excluded(from) => row.key.as_str() > from.as_str(),
                    Bound::Unbounded => true,
                };
                is_behind && until.as_ref().is_none_or(|until| row.key.as_str() < until.as_str())
            }
        };
        let rows: Vec<_> = rows(versions).filter(belongs).take(most).collect();
        read += rows.len();
        listing.read(rows);
    }
    (listing.page(), read)
}

fn query(delimiter: Option<&str>, limit: usize) -> VersionQuery {
    let delimiter = delimiter.map(str::to_string);
    VersionQuery { bucket: Bucket::objects(), prefix: String::new(), delimiter, after: None, limit }
}

/// Entries as text: a prefix, or a key with its version.
fn entries(page: &VersionPage) -> Vec<String> {
    let versions = page.versions.iter().map(|listed| alloc::format!("{}#{}", listed.key, listed.version));
    versions.chain(page.prefixes.iter().cloned()).collect()
}

#[test]
fn the_latest_version_comes_first_and_hidden_tombstones_not_at_all() {
    let versions = [("a", [(1, false), (2, true)].into()), ("b", [(1, false), (4, true), (5, false)].into())];
    let versions = versions.map(|(key, versions)| (key.to_string(), versions)).into();
    let (page, _) = page_of(&versions, &query(None, 10));
    assert_eq!(entries(&page), ["a#1", "b#5", "b#4", "b#1"]);
    let told: Vec<_> = page.versions.iter().map(|v| (v.is_null, v.is_latest, v.content.is_some())).collect();
    assert_eq!(told, [(true, false, true), (false, true, true), (false, false, false), (true, false, true)]);
}

#[test]
fn folded_keys_are_not_all_read() {
    let folded = (0..1000).map(|key| (alloc::format!("a/{key:04}"), [(4, false), (5, false)].into()));
    let versions: Versions = folded.chain([("b".to_string(), [(4, false)].into())]).collect();
    let (page, read) = page_of(&versions, &query(Some("/"), 1000));
    assert_eq!(entries(&page), ["b#4", "a/"]);
    assert!(read <= 2 * FIRST_BATCH_SIZE, "{read} versions were read");
}

proptest! {
    /// All pages together show each version once, in order, whatever the size of a page.
    #[test]
    fn pages_follow_each_other(
        versions in btree_map("[ab/]{1,3}", btree_map(1_u64..9, any::<bool>(), 1..5), 0..12),
        prefix in "[ab/]{0,2}",
        delimiter in proptest::option::of(Just("/")),
        limit in 1_usize..6,
    ) {
        let mut query = VersionQuery { prefix: prefix.clone(), ..query(delimiter, limit) };
        let whole = page_of(&versions, &VersionQuery { limit: 1000, ..query.clone() }).0;
        prop_assert_eq!(&whole.next, &None);
        let mut expected: Vec<String> = Vec::new();
        let mut prefixes: Vec<String> = Vec::new();
        for row in rows(&versions).filter(|row| row.key.as_str().starts_with(&prefix)) {
            let Some(shown) = row.shown(rules()) else { continue };
            match folded_prefix(&prefix, delimiter, shown.key.as_str()) {
                Some(folded) if prefixes.last().is_some_and(|last| last == folded) => {}
                Some(folded) => prefixes.push(folded.to_string()),
                None => expected.push(alloc::format!("{}#{}", shown.key, shown.version)),
            }
        }
        expected.extend(prefixes);
        prop_assert_eq!(entries(&whole), expected);
        let (mut listed, mut folded) = (Vec::new(), Vec::new());
        loop {
            let (page, _) = page_of(&versions, &query);
            prop_assert!(page.versions.len() + page.prefixes.len() <= limit);
            listed.extend(page.versions);
            folded.extend(page.prefixes);
            let Some(next) = page.next else { break };
            query.after = Some(next);
        }
        prop_assert_eq!((listed, folded), (whole.versions, whole.prefixes));
    }

    /// A client deletes what is on a page and goes on with the next one.
    #[test]
    fn what_was_deleted_in_between_does_no_harm(
        keys in btree_set("[ab]{1,3}", 1..8),
        numbers in vec(4_u64..9, 1..5),
        limit in 1_usize..6,
    ) {
        let of_key = || numbers.iter().map(|number| (*number, false)).collect::<BTreeMap<_, _>>();
        let mut versions: Versions = keys.into_iter().map(|key| (key, of_key())).collect();
        let mut query = query(None, limit);
        loop {
            let (page, _) = page_of(&versions, &query);
            for listed in page.versions {
                versions.get_mut(listed.key.as_str()).unwrap().remove(&listed.version.number());
            }
            let Some(next) = page.next else { break };
            query.after = Some(next);
        }
        prop_assert!(versions.values().all(BTreeMap::is_empty));
    }
}
