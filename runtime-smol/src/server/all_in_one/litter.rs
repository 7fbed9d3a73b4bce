//! What file systems, NAS boxes, desktops and tools put into a folder that people call empty.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;

/// In lower case. A star at the end stands for any text.
const ANYWHERE: [&[&str]; 4] = [
    &["lost+found", ".snapshot", ".zfs", "@eadir", ".@*", ".streams", ".wdmc"],
    &[".ds_store", "._*", ".appledouble", ".localized", "icon\r"],
    &["thumbs.db", "desktop.ini", ".directory"],
    &[".gitignore", ".gitkeep", ".keep"],
];

/// These lie at the top of a volume. Further down, they are somebody's objects.
const AT_THE_TOP: [&[&str]; 5] = [
    &[".snapshots", ".snap", "aquota.user", "aquota.group", ".stfolder", ".stignore"],
    &["#recycle", "#snapshot", "@tmp", "@sharebin", ".synologyworkingdirectory"],
    &["@recycle", "@recently-snapshot", ".recycle*", ".windows", ".apple*", ".com.apple.*"],
    &[".spotlight-v100", ".fseventsd", ".temporaryitems", ".documentrevisions-v100", ".metadata_never_index"],
    &["$recycle.bin", "system volume information", ".trash*", ".volumeicon.icns"],
];

/// A tree with more entries is somebody's data, even if all of them are folders.
const MOST_ENTRIES: usize = 10_000;

/// For a name right in the folder of a disk.
pub(super) fn is_litter(name: &OsStr) -> bool {
    is_among(&ANYWHERE, name) || is_among(&AT_THE_TOP, name)
}

fn is_among(names: &[&[&str]], name: &OsStr) -> bool {
    let name = name.to_string_lossy().to_ascii_lowercase();
    let fits = |known: &&str| known.strip_suffix('*').map_or(name == *known, |start| name.starts_with(start));
    names.iter().copied().flatten().any(fits)
}

/// Whether this is a folder with nothing below it but folders and litter. What cannot be read may be a file.
pub(super) fn is_empty_tree(folder: &Path) -> bool {
    let (mut unread, mut count) = (vec![folder.to_owned()], 0);
    while let Some(folder) = unread.pop() {
        let Ok(entries) = fs::read_dir(folder) else { return false };
        for entry in entries {
            count += 1;
            match entry.ok().filter(|_| count <= MOST_ENTRIES) {
                Some(entry) if is_among(&ANYWHERE, &entry.file_name()) => {}
                Some(entry) if entry.file_type().is_ok_and(|kind| kind.is_dir()) => unread.push(entry.path()),
                Some(_) | None => return false,
            }
        }
    }
    true
}
