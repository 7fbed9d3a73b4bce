//! Large objects as shards: lost and damaged disks, and conversions.

mod cluster;
mod one_machine;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;

use lode_core::object::BlobId;
use lode_core::redundancy::erasure::{CODED_FROM_BYTES, Redundancy, Shard};
use lode_tests::base::wait;
use lode_tests::disks::folder;

pub(crate) const LIMIT: Duration = Duration::from_secs(180);

/// What the folders of data servers hold of each blob that is large enough for a code: shards or copies, and their disks.
pub(crate) fn large_blobs(roots: &[PathBuf]) -> BTreeMap<BlobId, BTreeSet<(Option<Shard>, usize)>> {
    let mut blobs = BTreeMap::<_, BTreeSet<_>>::new();
    for (disk, root) in roots.iter().enumerate() {
        for (stored, (_, bytes)) in folder::blobs(root) {
            let (blob, shard) = stored.split_shard();
            if shard.is_some() || bytes.len() as u64 >= CODED_FROM_BYTES {
                blobs.entry(blob).or_default().insert((shard, disk));
            }
        }
    }
    blobs
}

/// The large blobs that do not have exactly this form, with each shard or copy on a disk of its own.
fn not_in_form(roots: &[PathBuf], form: &str) -> Vec<String> {
    let form: Redundancy = form.parse().expect("it is a setting");
    let wanted = form.code().map_or_else(|| vec![None; form.copies()], |code| code.shards().map(Some).collect());
    let mut blobs = large_blobs(roots);
    assert!(!blobs.is_empty());
    blobs.retain(|_, held| {
        let disks: BTreeSet<_> = held.iter().map(|(_, disk)| disk).collect();
        disks.len() != held.len() || held.iter().map(|(shard, _)| shard).ne(&wanted)
    });
    blobs.iter().map(|blob| format!("{blob:?}")).collect()
}

#[track_caller]
pub(crate) fn await_form(roots: &[PathBuf], form: &str) {
    let mut before = None;
    wait::until_true(LIMIT, &format!("all large blobs have the form {form}"), || {
        let others = not_in_form(roots, form);
        if before.replace(others.len()) != Some(others.len()) {
            println!("{} blobs are not {form}, such as {:?}", others.len(), others.first());
        }
        others.is_empty()
    });
}
