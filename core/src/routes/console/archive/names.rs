//! The names of objects as those of files. On Linux, macOS and Windows, each stays in the folder into which the archive is
//! unpacked, and replaces no other.

use alloc::collections::BTreeMap;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

/// The longest name that file systems take, in bytes.
const MAX_PART_BYTES: usize = 255;

/// A longer end behind the last dot is no extension.
const MAX_EXTENSION_BYTES: usize = 16;

/// Gives out the paths of one archive. Names must come in their order, so that a folder can be forgotten when it is left.
#[derive(Debug, Default)]
pub struct Names {
    top: Taken,
    /// The folders around the last name, from the outside in.
    open: Vec<Folder>,
}

#[derive(Debug)]
struct Folder {
    stored: String,
    name: String,
    taken: Taken,
}

/// The names in one folder, in upper case. Each has the last number that was given to another of that name.
#[derive(Debug, Default)]
struct Taken(BTreeMap<String, u64>);

impl Names {
    /// The path for an object with this name. That of an empty object whose name ends with a slash ends with one, too.
    pub fn path_of(&mut self, name: &str, is_empty: bool) -> String {
        let mut parts = name.split('/');
        let (last, mut path) = (parts.next_back().unwrap_or_default(), String::new());
        let shared = self.open.iter().zip(parts.clone()).take_while(|(open, part)| open.stored == *part).count();
        self.open.truncate(shared);
        for part in parts.skip(shared) {
            let name = self.innermost().add(part);
            self.open.push(Folder { stored: part.into(), name, taken: Taken::default() });
        }
        path.extend(self.open.iter().flat_map(|folder| [&folder.name, "/"]));
        if last.is_empty() && is_empty { path } else { path + self.innermost().add(last).as_str() }
    }

    fn innermost(&mut self) -> &mut Taken {
        self.open.last_mut().map_or(&mut self.top, |folder| &mut folder.taken)
    }
}

impl Taken {
    fn add(&mut self, part: &str) -> String {
        let mut name = safe(part, 1);
        let first = name.to_uppercase();
        while self.0.contains_key(&name.to_uppercase()) {
            let number = self.0.entry(first.clone()).or_default();
            *number += 1;
            name = safe(part, *number);
        }
        self.0.insert(name.to_uppercase(), 1);
        name
    }
}

/// The name for one part of a path. From 2 on, it has the number before its extension.
pub(super) fn safe(part: &str, number: u64) -> String {
    let mut name = part.replace(|letter: char| letter.is_control() || r#"/\:*?"<>|"#.contains(letter), "_");
    if is_device(&name) {
        name.insert(0, '_');
    }
    let dot = name.rfind('.').filter(|at| *at > 0 && name.len() - at <= MAX_EXTENSION_BYTES);
    let (stem, extension) = name.split_at(dot.unwrap_or(name.len()));
    let end = if number > 1 { format!(" ({number}){extension}") } else { extension.into() };
    let name = [stem.split_at(stem.floor_char_boundary(MAX_PART_BYTES - end.len())).0, &end].concat();
    // Windows drops dots and spaces at the end. This also takes care of `.` and `..`.
    let kept = name.trim_end_matches(['.', ' ']);
    [kept, &"_".repeat(name.len().max(1) - kept.len())].concat()
}

/// Whether Windows takes this name for a device.
fn is_device(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default().trim_end().to_ascii_uppercase();
    matches!(
        stem.as_bytes(),
        b"CON" | b"PRN" | b"AUX" | b"NUL" | [b'C', b'O', b'M', b'1'..=b'9'] | [b'L', b'P', b'T', b'1'..=b'9']
    )
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn paths_stay_inside_and_apart(
            all in prop::collection::btree_set(r"([aA_./\\: ]| \(2\)|é{130}){1,5}", 1..30)
        ) {
            let mut names = Names::default();
            let paths: Vec<_> = all.iter().map(|name| names.path_of(name, false).to_lowercase()).collect();
            for path in &paths {
                for part in path.split('/') {
                    prop_assert!((1..=255).contains(&part.len()) && !part.ends_with(['.', ' ']) && !part.contains(['\\', ':']));
                }
                let meets = |other: &&String| format!("{other}/").starts_with(&format!("{path}/"));
                prop_assert_eq!(paths.iter().filter(meets).count(), 1, "{}", path);
            }
        }

        #[test]
        fn ordinary_names_stay(all in prop::collection::btree_set(r"([abé]/){0,3}\.?[ab ]{1,3}\.txt", 1..30)) {
            let mut names = Names::default();
            for name in all {
                prop_assert_eq!(names.path_of(&name, false), name);
            }
        }
    }
}
