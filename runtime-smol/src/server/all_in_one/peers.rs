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

/// The content of the file: the address of each disk, by its ID.
type PeersJson = BTreeMap<String, String>;

/// Adds the addresses in the newest `peers.json` of these disks to `addresses`. Invalid entries are skipped.
pub(super) fn recall(dirs: &[Dir], addresses: &Directory) {
    for (disk, address) in read_newest(dirs).unwrap_or_default() {
        if let Ok(disk) = disk.parse()
            && let Ok(address) = address.parse()
        {
            addresses.insert(disk, address);
        }
    }
}

fn read_newest(dirs: &[Dir]) -> Option<PeersJson> {
    let files = dirs.iter().map(|dir| dir.file(PEERS));
    let (_modified, newest) =
        files.filter_map(|file| Some((fs::metadata(&file).ok()?.modified().ok()?, file))).max()?;
    serde_json::from_slice(&fs::read(newest).ok()?).ok()
}

/// Returns the missing disks that have moved to another machine. Their last address is one that no disk in `here` had.
pub(super) fn moved_away(
    missing: &BTreeSet<DiskId>,
    here: &BTreeSet<DiskId>,
    recalled: &Directory,
) -> BTreeSet<DiskId> {
    let entries = recalled.entries();
    let own_addresses: BTreeSet<_> =
        entries.iter().filter(|(disk, _)| here.contains(disk)).map(|(_, address)| address).collect();
    let moved = entries.iter().filter(|(disk, address)| missing.contains(disk) && !own_addresses.contains(address));
    moved.map(|(disk, _)| *disk).collect()
}

/// Writes the addresses to all disks whenever they change. This never returns.
pub(super) async fn remember(dirs: &[Dir], addresses: &Directory) {
    let mut files: Vec<_> =
        dirs.iter().map(|dir| PeersFile { dir, last_text: String::new(), last_write: None }).collect();
    loop {
        let entries = addresses.entries().into_iter();
        let peers: PeersJson = entries.map(|(disk, address)| (disk.to_string(), address.to_string())).collect();
        let text = serde_json::to_string_pretty(&peers).unwrap_or_default() + "\n";
        for file in &mut files {
            file.update(&text);
        }
        Timer::after(PERIOD).await;
    }
}

/// The `peers.json` of one disk.
struct PeersFile<'a> {
    dir: &'a Dir,
    last_text: String,
    last_write: Option<smol::Task<()>>,
}

impl PeersFile<'_> {
    /// Begins to write the text if it has changed. Only one write is in progress at a time, so a frozen disk takes only one thread.
    fn update(&mut self, text: &str) {
        let is_writing = self.last_write.as_ref().is_some_and(|write| !write.is_finished());
        if is_writing || self.last_text == text {
            return;
        }
        text.clone_into(&mut self.last_text);
        let dir = self.dir.clone();
        let text = text.to_owned();
        // An error is ignored, because the data server reports a disk that fails or hangs.
        self.last_write = Some(smol::unblock(move || _ = dir.write(PEERS, &text)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_that_another_machine_serves_is_not_missing() {
        let directory = Directory::default();
        let [here, dead, moved, unheard] = [1, 2, 3, 4].map(DiskId::new);
        for (disk, endpoint) in [(here, "a:1"), (dead, "a:1"), (moved, "b:1")] {
            directory.insert(disk, endpoint.parse().unwrap());
        }
        assert_eq!(moved_away(&[dead, moved, unheard].into(), &[here].into(), &directory), [moved].into());
    }
}
