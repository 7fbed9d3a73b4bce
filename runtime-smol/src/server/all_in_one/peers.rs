//! Remembers where the disks of other machines are, so that a server that starts while the broker is down finds them.
//!
//! The file `peers.json` has one JSON object, with the address for the id of each disk. It is only a hint.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::time::Duration;

use async_io::Timer;
use lode_core::base::address::DiskId;
use lode_smol::http::client::Directory;

use super::folder::{Dir, PEERS};

const PERIOD: Duration = Duration::from_secs(1);

/// Adds the addresses that the last of these folders to be written remembers.
pub(super) fn recall(dirs: &[Dir], directory: &Directory) {
    let files = dirs.iter().map(|dir| dir.file(PEERS));
    let latest = files.filter_map(|file| Some((fs::metadata(&file).ok()?.modified().ok()?, file))).max();
    let peers = latest.and_then(|(_, file)| serde_json::from_slice(&fs::read(file).ok()?).ok());
    let peers: BTreeMap<String, String> = peers.unwrap_or_default();
    for (disk, endpoint) in peers.iter().filter_map(|(disk, endpoint)| disk.parse().ok().zip(endpoint.parse().ok())) {
        directory.insert(disk, endpoint);
    }
}

/// Those of the missing disks that were last heard on another machine than all that are here.
pub(super) fn moved_away(
    missing: &BTreeSet<DiskId>,
    here: &BTreeSet<DiskId>,
    recalled: &Directory,
) -> BTreeSet<DiskId> {
    let entries = recalled.entries();
    let own: BTreeSet<_> =
        entries.iter().filter(|(disk, _)| here.contains(disk)).map(|(_, endpoint)| endpoint).collect();
    let moved = entries.iter().filter(|(disk, endpoint)| missing.contains(disk) && !own.contains(endpoint));
    moved.map(|(disk, _)| *disk).collect()
}

/// Writes the addresses to the folders whenever they change. Never returns.
pub(super) async fn remember(dirs: &[Dir], directory: &Directory) {
    // Each folder has at most one write in progress, so a frozen disk takes only one thread.
    let mut folders: Vec<(&Dir, String, Option<smol::Task<()>>)> =
        dirs.iter().map(|dir| (dir, String::new(), None)).collect();
    loop {
        let entries = directory.entries().into_iter().map(|(disk, endpoint)| (disk.to_string(), endpoint.to_string()));
        let text = format!("{:#}\n", serde_json::json!(entries.collect::<BTreeMap<_, _>>()));
        for (dir, written, writing) in &mut folders {
            if *written != text && writing.as_ref().is_none_or(smol::Task::is_finished) {
                written.clone_from(&text);
                let (dir, text) = (dir.clone(), text.clone());
                // A disk that fails or hangs is reported by its data server.
                *writing = Some(smol::unblock(move || _ = dir.write(PEERS, &text)));
            }
        }
        Timer::after(PERIOD).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_that_another_machine_serves_is_not_missing() {
        let (directory, [here, dead, moved, unheard]) = (Directory::default(), [1, 2, 3, 4].map(DiskId::new));
        for (disk, endpoint) in [(here, "a:1"), (dead, "a:1"), (moved, "b:1")] {
            directory.insert(disk, endpoint.parse().unwrap());
        }
        assert_eq!(moved_away(&[dead, moved, unheard].into(), &[here].into(), &directory), [moved].into());
    }
}
