//! Expands the ranges in the names of data directories, such as `/mnt/d{1...6}`.

use std::path::{Path, PathBuf};

use super::failure::Failure;

/// No machine has more disks, so a longer list is a mistake.
const MAX_DIRECTORIES: usize = 256;

const NO_URLS: &str = "a URL was given instead of a directory: give each machine only its own directories, and join them \
     with --bus and --catalog, which take one URL each";

/// Returns the directories that these arguments stand for.
///
/// # Errors
/// If a range is invalid, if there are too many directories, or if an argument is a URL.
pub(crate) fn expand(arguments: &[PathBuf]) -> Result<Vec<PathBuf>, Failure> {
    let mut folders = Vec::new();
    for argument in arguments {
        let refused = |reason| Failure::Usage(format!("the directory {} cannot be used: {reason}", argument.display()));
        match argument.to_str() {
            // The message does not quote the argument, which may be a value of --bus or --catalog with its password.
            Some(text) if text.contains("://") || text.contains("password=") => {
                return Err(Failure::Usage(NO_URLS.to_owned()));
            }
            Some(text) => expand_into("", text, &mut folders).map_err(refused)?,
            None => folders.push(argument.clone()),
        }
    }
    Ok(folders)
}

/// Adds a directory for each expansion of `rest`. Each begins with `prefix`, which is the part that is expanded already.
fn expand_into(prefix: &str, rest: &str, folders: &mut Vec<PathBuf>) -> Result<(), &'static str> {
    let braces = rest.split_once('{').and_then(|(before, after)| Some((before, after.split_once('}')?)));
    let Some((before, (inside, after))) = braces else {
        if folders.len() >= MAX_DIRECTORIES {
            return Err("a server takes at most 256 directories");
        }
        folders.push(Path::new(&[prefix, rest].concat()).to_owned());
        return Ok(());
    };
    // Two dots are Bash's syntax. They are accepted, too, because without a shell they would make one directory with an odd name.
    let Some((first, last)) = inside.split_once("...").or_else(|| inside.split_once("..")) else {
        return expand_into(&format!("{prefix}{before}{{{inside}}}"), after, folders);
    };
    let range = range_items(first, last).filter(|range| !range.is_empty());
    let range = range.ok_or("write a range with two ascending numbers or letters, such as {1...6} or {a...d}")?;
    range.iter().try_for_each(|item| expand_into(&format!("{prefix}{before}{item}"), after, folders))
}

/// Lists a range of letters, decimal numbers or, as in MinIO, hexadecimal numbers. A huge range is cut off one item above the
/// limit, which is enough for the caller to refuse it.
fn range_items(first: &str, last: &str) -> Option<Vec<String>> {
    // A leading zero asks for numbers of equal width.
    let width = if first.len() > 1 && first.starts_with('0') { first.len().max(last.len()) } else { 0 };
    let numbers = |radix| {
        let from = u32::from_str_radix(first, radix).ok()?;
        let to = u32::from_str_radix(last, radix).ok()?;
        Some((from..=to).take(MAX_DIRECTORIES + 1))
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
            prop_assert!(expand(&[text.into()]).map_or(true, |folders| (1..=MAX_DIRECTORIES).contains(&folders.len())));
        }
    }
}
