//! Recognizes the files that file systems, NAS devices, desktops and tools put into a directory that people consider empty.

use std::ffi::OsStr;
use std::fs;
use std::path::Path;

/// These names are ignored at any depth. All patterns are in lower case, and a star at the end matches any text.
const ANYWHERE: [&[&str]; 4] = [
    &["lost+found", ".snapshot", ".zfs", "@eadir", ".@*", ".streams", ".wdmc"],
    &[".ds_store", "._*", ".appledouble", ".localized", "icon\r"],
    &["thumbs.db", "desktop.ini", ".directory"],
    &[".gitignore", ".gitkeep", ".keep"],
];

/// These names are ignored only at the top of a volume. Further down, they are somebody's objects.
const AT_THE_TOP: [&[&str]; 5] = [
    &[".snapshots", ".snap", "aquota.user", "aquota.group", ".stfolder", ".stignore"],
    &["#recycle", "#snapshot", "@tmp", "@sharebin", ".synologyworkingdirectory"],
    &["@recycle", "@recently-snapshot", ".recycle*", ".windows", ".apple*", ".com.apple.*"],
    &[".spotlight-v100", ".fseventsd", ".temporaryitems", ".documentrevisions-v100", ".metadata_never_index"],
    &["$recycle.bin", "system volume information", ".trash*", ".volumeicon.icns"],
];

/// A tree with more entries is somebody's data, even if all of them are directories.
const MAX_ENTRIES: usize = 10_000;

/// Whether this entry at the top of a data directory can be ignored.
pub(crate) fn is_system_file(name: &OsStr) -> bool {
    matches_any(&ANYWHERE, name) || matches_any(&AT_THE_TOP, name)
}

fn matches_any(pattern_groups: &[&[&str]], name: &OsStr) -> bool {
    let name = name.to_string_lossy().to_ascii_lowercase();
    let mut patterns = pattern_groups.iter().copied().flatten();
    patterns.any(|pattern| match pattern.strip_suffix('*') {
        Some(prefix) => name.starts_with(prefix),
        None => name == *pattern,
    })
}

/// Whether this is a directory with nothing below it but directories and system files. Anything unreadable may hold data, and
/// makes the result false.
pub(crate) fn is_empty_tree(root: &Path) -> bool {
    let mut unread = vec![root.to_owned()];
    let mut entry_count = 0;
    while let Some(directory) = unread.pop() {
        let Ok(entries) = fs::read_dir(directory) else { return false };
        for entry in entries {
            let Ok(entry) = entry else { return false };
            entry_count += 1;
            if entry_count > MAX_ENTRIES {
                return false;
            }
            if matches_any(&ANYWHERE, &entry.file_name()) {
                continue;
            }
            if !entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                return false;
            }
            unread.push(entry.path());
        }
    }
    true
}
