//! The key for S3: from the environment, or from a file that can also be sourced by a shell.

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use lode_smol::s3::RootKey;

use super::failure::Failure;
use super::secret_file::value_of;
use super::{client_key, key};

const KEY: &str = "LODE_ROOT_KEY";
const SECRET: &str = "LODE_ROOT_SECRET";

/// The names of the two lines of a file with a root key.
pub(super) const LINES: [&str; 2] = [KEY, SECRET];

/// The names that the two lines of any file with a key may have.
const NAMES: [[&str; 2]; 3] = [client_key::LINES, LINES, key::LINES];

/// Returns the key from the environment, or else from this file.
///
/// # Errors
/// If there is no key, or it is invalid.
pub(super) fn required(file: Option<&Path>) -> Result<RootKey, Failure> {
    given(file)?
        .ok_or_else(|| Failure::Usage(format!("--s3 needs a key: set {KEY} and {SECRET}, or use --s3-key-file")))
}

/// Returns the key from the environment, or else from this file, if there is one.
///
/// # Errors
/// If the key is invalid, or the file cannot be read.
pub(super) fn given(file: Option<&Path>) -> Result<Option<RootKey>, Failure> {
    match (of_environment()?, file) {
        (None, Some(file)) => {
            let text = fs::read_to_string(file).map_err(local("read the key in", file))?;
            of_text(&text, &file.display().to_string(), LINES).map(Some)
        }
        (key, _) => Ok(key),
    }
}

/// Returns the key from the environment, or else from this file. Creates the file if it does not exist.
///
/// # Errors
/// If the key is invalid, or the file cannot be used.
pub(super) fn kept_in(file: &Path) -> Result<RootKey, Failure> {
    if let Some(key) = of_environment()? {
        return Ok(key);
    }
    match fs::read_to_string(file) {
        Ok(text) => of_text(&text, &file.display().to_string(), LINES),
        Err(error) if error.kind() == io::ErrorKind::NotFound => create(file).map_err(local("save a new key in", file)),
        Err(error) => Err(local("read the key in", file)(error)),
    }
}

fn create(file: &Path) -> io::Result<RootKey> {
    let key = RootKey::random()?;
    // Write to another file and rename it, so that the key file is always complete.
    let unfinished = file.with_extension("new");
    let mut into = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&unfinished)?;
    write!(into, "{KEY}={}\n{SECRET}={}\n", key.access_key(), key.secret().expose())?;
    into.sync_all()?;
    fs::rename(&unfinished, file)?;
    Ok(key)
}

/// Returns the key from the environment, if there is one.
///
/// # Errors
/// If it is invalid, or only half of it is there.
pub(super) fn of_environment() -> Result<Option<RootKey>, Failure> {
    of_variables(LINES)
}

/// Like [`of_environment`], for a key in these two variables.
pub(super) fn of_variables([id, secret]: [&str; 2]) -> Result<Option<RootKey>, Failure> {
    let value = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    match (value(id), value(secret)) {
        (None, None) => Ok(None),
        (Some(id), Some(secret)) => parse(id, secret, "the environment").map(Some),
        (Some(_), None) => Err(Failure::Usage(format!("{id} is set, but {secret} is not"))),
        (None, Some(_)) => Err(Failure::Usage(format!("{secret} is set, but {id} is not"))),
    }
}

/// Reads a key from two lines, `NAME=ID` and `NAME=SECRET`. If the file has several keys, the one with the `usual` names
/// counts.
///
/// # Errors
/// If a line is missing, or the key is invalid.
pub(super) fn of_text(text: &str, place: &str, usual: [&str; 2]) -> Result<RootKey, Failure> {
    let value = |name: &str| text.lines().find_map(|line| value_of(line, name)).map(str::to_owned);
    let is_there = |[id, _]: &[&str; 2]| value(id).is_some();
    let [id, secret] = [usual].into_iter().chain(NAMES).find(is_there).unwrap_or(usual);
    let required = |name: &str| value(name).ok_or_else(|| Failure::Usage(format!("{place} has no line {name}=…")));
    parse(required(id)?, required(secret)?, place)
}

fn parse(key: String, secret: String, place: &str) -> Result<RootKey, Failure> {
    RootKey::new(key, secret).map_err(|error| Failure::Usage(format!("the key in {place} is invalid: {error}")))
}

fn local(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Failure {
    let path = path.to_owned();
    move |error| Failure::Local { action, path, error }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn a_key_that_was_made_is_there_again_and_nobody_else_can_read_it() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("key");
        let key = kept_in(&file).unwrap();
        assert_eq!(kept_in(&file).unwrap(), key);
        assert_eq!(required(Some(&file)).unwrap(), key);
        assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn a_file_may_have_any_of_the_names() {
        for [id, secret] in NAMES {
            let text = format!("\u{feff}export {id} = tester\r\n{secret}='tester-secret'\r\n");
            for usual in NAMES {
                assert_eq!(of_text(&text, "a file", usual).unwrap().access_key(), "tester", "{text}");
            }
        }
        let both =
            "LODE_ROOT_KEY=root\nLODE_ROOT_SECRET=root-secret\nLODE_ACCESS_KEY=user\nLODE_SECRET_KEY=user-secret";
        assert_eq!(of_text(both, "a file", LINES).unwrap().access_key(), "root");
        assert_eq!(of_text(both, "a file", client_key::LINES).unwrap().access_key(), "user");
    }

    #[test]
    fn a_file_without_a_key_is_refused_and_not_overwritten() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("key");
        for text in ["", "LODE_ROOT_KEY=lode", "LODE_ROOT_KEY=lode\nLODE_ROOT_SECRET=short"] {
            fs::write(&file, text).unwrap();
            assert!(matches!(kept_in(&file), Err(Failure::Usage(_))), "{text}");
            assert_eq!(fs::read_to_string(&file).unwrap(), text);
        }
    }
}
