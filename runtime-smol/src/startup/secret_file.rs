//! Files with secrets, as people and their editors write them.

pub(crate) mod shell;

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::{fs, io};

use self::shell::assignments;
use super::cluster_key::is_readable_by_others;
use super::text_file;

/// Reads the text of a file with a secret.
pub(crate) fn read(file: &Path) -> io::Result<String> {
    Ok(text_file::decode(&fs::read(file)?))
}

/// Finds the keys in a text that has them alone, or as values of this variable. Returns one key in each line. A text with the
/// variable may also set others.
///
/// # Errors
/// The line and the cause, if `check` refuses something.
pub(crate) fn keys_in<E: std::fmt::Display>(
    text: &str,
    variable: &str,
    check: impl Fn(&str) -> Result<(), E>,
) -> Result<String, String> {
    let has_variable = text.lines().flat_map(assignments).any(|found| found.name == variable);
    let mut keys = String::new();
    for (line, number) in text.lines().zip(1..).filter(|(line, _)| !line.trim_start().starts_with(';')) {
        let found = assignments(line);
        let without_comment = line.split('#').next().unwrap_or_default();
        let written = if found.is_empty() || !has_variable {
            without_comment.to_owned()
        } else {
            // A list of keys may lack its quotes, or go on in the next line.
            let list = without_comment.rsplit_once('=').map_or("", |(_, list)| list);
            let own = found.iter().filter(|found| found.name == variable);
            own.map(|own| own.value.as_ref().map_or(list, |value| value.text.as_str())).collect::<Vec<_>>().join(" ")
        };
        let is_between = |character: char| character.is_whitespace() || matches!(character, ',' | ';' | '"' | '\'');
        for key in written.split(is_between).filter(|word| !["", "export", variable].contains(word)) {
            check(key).map_err(|error| format!("line {number}: {error}"))?;
            keys.extend([key, "\n"]);
        }
    }
    Ok(keys)
}

/// A warning if other users of this machine can read the file with this secret.
pub(crate) fn exposed(file: &Path, secret: &str) -> Option<String> {
    let advice = || format!("other users can read the {secret} in {0}: run chmod 600 {0}", file.display());
    is_readable_by_others(file).then(advice)
}

/// A warning if all users of this machine can read the key of a certificate. It often belongs to root, and to a group that
/// the server is in.
pub(crate) fn exposed_tls_key(file: &Path) -> Option<String> {
    let is_exposed = fs::metadata(file).is_ok_and(|metadata| metadata.permissions().mode() & 0o004 != 0);
    is_exposed.then(|| format!("all users can read the TLS private key in {0}: run chmod o-r {0}", file.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_may_be_values_of_the_variable() {
        let keys = |text| keys_in(text, "KEY", |key| key.parse::<u8>().map(drop).map_err(|_| "no key"));
        for text in [
            "12 # new\n# old\n; 56\n'34'",
            "export KEY=\"12\";\nKEY=34",
            "KEY=12 34 # both",
            "KEY=12, 34",
            "KEY='12\n34'",
            "OTHER=a b\nKEY=\"12,34\"; export KEY",
        ] {
            assert_eq!(keys(text).as_deref(), Ok("12\n34\n"), "{text}");
        }
        for text in ["12\nOTHER=34", "KEY=12\nKEY=$OTHER", "12\n345"] {
            assert_eq!(keys(text), Err("line 2: no key".to_owned()), "{text}");
        }
    }

    #[test]
    fn a_file_that_others_can_read_is_told() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("key");
        std::fs::write(&file, "secret").unwrap();
        for (mode, is_exposed) in [(0o600, [false, false]), (0o640, [true, false]), (0o644, [true, true])] {
            std::fs::set_permissions(&file, std::fs::Permissions::from_mode(mode)).unwrap();
            let told = [exposed(&file, "root key"), exposed_tls_key(&file)];
            assert_eq!(told.map(|warning| warning.is_some()), is_exposed, "{mode:o}");
        }
    }
}
