//! Folders with ranges in their names, such as `/mnt/d{1...6}`.

use std::path::{Path, PathBuf};

use crate::startup::failure::Failure;

/// No machine has more disks, so a longer list is a mistake.
const MOST_FOLDERS: usize = 256;

const NO_URLS: &str = "a URL was given instead of a directory: give each machine only its own directories, and join them \
     with --bus and --catalog, which take one URL each";

/// The folders that these arguments stand for.
///
/// # Errors
/// If a range is invalid, if there are too many folders, or if an argument is a URL.
pub(super) fn expand(arguments: &[PathBuf]) -> Result<Vec<PathBuf>, Failure> {
    let mut folders = Vec::new();
    for argument in arguments {
        let refused = |reason| Failure::Usage(format!("the directory {} cannot be used: {reason}", argument.display()));
        match argument.to_str() {
            // It is not repeated: it may be a value of --bus or --catalog, with its password.
            Some(text) if text.contains("://") || text.contains("password=") => {
                return Err(Failure::Usage(NO_URLS.to_owned()));
            }
            Some(text) => add("", text, &mut folders).map_err(refused)?,
            None => folders.push(argument.clone()),
        }
    }
    Ok(folders)
}

/// Adds `done` followed by each text that `rest` stands for.
fn add(done: &str, rest: &str, folders: &mut Vec<PathBuf>) -> Result<(), &'static str> {
    let braces = rest.split_once('{').and_then(|(before, behind)| Some((before, behind.split_once('}')?)));
    let Some((before, (inside, behind))) = braces else {
        if folders.len() >= MOST_FOLDERS {
            return Err("a server takes at most 256 directories");
        }
        folders.push(Path::new(&[done, rest].concat()).to_owned());
        return Ok(());
    };
    // Bash expands two dots by itself. Without a shell, they would become one folder with an odd name.
    let Some((first, last)) = inside.split_once("...").or_else(|| inside.split_once("..")) else {
        return add(&format!("{done}{before}{{{inside}}}"), behind, folders);
    };
    let range = range(first, last).filter(|range| !range.is_empty());
    let range = range.ok_or("write a range with two ascending numbers or letters, such as {1...6} or {a...d}")?;
    range.iter().try_for_each(|item| add(&format!("{done}{before}{item}"), behind, folders))
}

/// Numbers, letters, or hexadecimal numbers as in MinIO. Ends after one too many.
fn range(first: &str, last: &str) -> Option<Vec<String>> {
    let width = if first.len() > 1 && first.starts_with('0') { first.len().max(last.len()) } else { 0 };
    let numbers = |radix| {
        let (from, to) = (u32::from_str_radix(first, radix).ok()?, u32::from_str_radix(last, radix).ok()?);
        Some((from..=to).take(MOST_FOLDERS + 1))
    };
    if let ([from @ b'a'..=b'z'], [to @ b'a'..=b'z']) = (first.as_bytes(), last.as_bytes()) {
        Some((*from..=*to).map(|letter| char::from(letter).to_string()).collect())
    } else if let Some(decimal) = numbers(10) {
        Some(decimal.map(|number| format!("{number:0width$}")).collect())
    } else {
        Some(numbers(16)?.map(|number| format!("{number:0width$x}")).collect())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn expanded(text: &str) -> Option<String> {
        let folders = expand(&[text.into()]).ok()?;
        Some(folders.iter().map(|folder| folder.display().to_string()).collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn ranges_are_expanded() {
        for (text, folders) in [
            ("/data", "/data"),
            ("/mnt/d{1...3}/lode", "/mnt/d1/lode /mnt/d2/lode /mnt/d3/lode"),
            ("d{09...11}", "d09 d10 d11"),
            ("sd{e...g}", "sde sdf sdg"),
            ("d{09...0b}", "d09 d0a d0b"),
            ("d{9..10}", "d9 d10"),
            ("{1...2}-{0...1}", "1-0 1-1 2-0 2-1"),
            ("{a}{1...2}{", "{a}1{ {a}2{"),
        ] {
            assert_eq!(expanded(text).as_deref(), Some(folders));
        }
        for text in ["d{3...1}", "d{1...}", "d{c...a}", "d{0...4000000000}", "http://minio{1...4}/data"] {
            assert_eq!(expanded(text), None, "{text}");
        }
    }

    #[test]
    fn a_url_that_has_lost_its_option_is_not_repeated() {
        for text in ["postgres://lode:hunter2@db/lode", "amqp://lode:hunter2@two", "host=db password=hunter2"] {
            let message = expand(&["/data".into(), text.into()]).unwrap_err().to_string();
            assert!(message.contains("--catalog") && !message.contains("hunter2"), "{message}");
        }
    }

    proptest! {
        #[test]
        fn any_text_gives_a_bounded_list(text in r"([{}a/]|\.{2,3}|[0-9]{1,10}){0,20}") {
            prop_assert!(expand(&[text.into()]).map_or(true, |folders| (1..=MOST_FOLDERS).contains(&folders.len())));
        }
    }
}
