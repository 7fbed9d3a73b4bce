//! The key for S3: from the environment, or from a file that can also be sourced by a shell.

mod server_environment;

use std::fs::{self, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;
use std::sync::Once;

use lode_smol::catalog::root_key::{RootKey, RootKeyError};

pub(crate) use self::server_environment::{of_server, of_server_environment};
use super::failure::Failure;
use super::output::remark;
use super::secret_file;
use super::secret_file::shell::{Doubt, Value, assignments};

const KEY: &str = "LODE_ROOT_KEY";
const SECRET: &str = "LODE_ROOT_SECRET";

/// The names of the two lines of a file with a root key.
pub(crate) const LINES: [&str; 2] = [KEY, SECRET];

/// The names that the two lines of any file with a key may have.
const NAMES: [[&str; 2]; 3] = [CLIENT_LINES, LINES, AWS_LINES];

/// Some commands read the key twice.
static WARNED: Once = Once::new();

/// Returns the key from the file that an option names, or else from the environment.
///
/// # Errors
/// If there is no key, or it is invalid.
pub(crate) fn required(file: Option<&Path>) -> Result<RootKey, Failure> {
    given(file)?
        .ok_or_else(|| Failure::Usage(format!("--s3 needs a root key: set {KEY} and {SECRET}, or use --s3-key-file")))
}

/// Returns the key from the file that an option names, or else from the environment, if there is one.
///
/// # Errors
/// If the key is invalid, or the file cannot be read.
pub(crate) fn given(file: Option<&Path>) -> Result<Option<RootKey>, Failure> {
    match file {
        Some(file) => of_file(file, LINES).map(Some),
        None => of_environment(),
    }
}

/// Returns the key from the environment, or else from this file. Creates the file if it does not exist.
///
/// # Errors
/// If the key is invalid, or the file cannot be used.
pub(crate) fn kept_in(file: &Path) -> Result<RootKey, Failure> {
    if let Some(key) = of_environment()? {
        return Ok(key);
    }
    match of_file(file, LINES) {
        Err(Failure::Local { error, .. }) if error.kind() == io::ErrorKind::NotFound => {
            create(file).map_err(local("save a new root key in", file))
        }
        read => read,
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
pub(crate) fn of_environment() -> Result<Option<RootKey>, Failure> {
    of_variables(LINES)
}

/// Like [`of_environment`], for a key in these two variables.
pub(crate) fn of_variables([id, secret]: [&str; 2]) -> Result<Option<RootKey>, Failure> {
    let value = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
    match (value(id), value(secret)) {
        (None, None) => Ok(None),
        (Some(id), Some(secret)) => parse(id, secret, "the environment").map(Some),
        (Some(_), None) => Err(Failure::Usage(format!("{id} is set, but {secret} is not"))),
        (None, Some(_)) => Err(Failure::Usage(format!("{secret} is set, but {id} is not"))),
    }
}

/// Reads a key from two lines, `NAME=ID` and `NAME=SECRET`. If the file has keys under several names, the one with the
/// `usual` names counts. Warns if the file may mean another key.
///
/// # Errors
/// If the file cannot be read, if a line is missing or unclear, or if the key is invalid.
pub(crate) fn of_file(file: &Path, usual: [&str; 2]) -> Result<RootKey, Failure> {
    let text = secret_file::read(file).map_err(local("read the access key in", file))?;
    of_file_text(&text, file, usual)
}

/// Like [`of_file`], for a file that was read already.
///
/// # Errors
/// If a line is missing or unclear, or if the key is invalid.
pub(crate) fn of_file_text(text: &str, file: &Path, usual: [&str; 2]) -> Result<RootKey, Failure> {
    let (key, warnings) = of_text(text, &file.display().to_string(), usual).map_err(Failure::Usage)?;
    if !warnings.is_empty() {
        WARNED.call_once(|| warnings.iter().for_each(|warning| remark(&format!("warning: {warning}"))));
    }
    Ok(key)
}

/// Reads the key for another store as [`of_file`] does, and its session token. MinIO's file of variables has a key, too.
pub(crate) fn of_foreign_text(text: &str, place: &str) -> Result<(RootKey, Option<String>), Failure> {
    const MINIO_LINES: [&str; 2] = ["MINIO_ROOT_USER", "MINIO_ROOT_PASSWORD"];
    const TOKEN: &str = "AWS_SESSION_TOKEN";
    let has = |name: &str| text.lines().flat_map(assignments).any(|found| found.name == name);
    let usual = if has(MINIO_LINES[0]) { MINIO_LINES } else { AWS_LINES };
    let (key, warnings) = of_text(text, place, usual).map_err(Failure::Usage)?;
    warnings.iter().for_each(|warning| remark(&format!("warning: {warning}")));
    let token = has(TOKEN).then(|| value_in(text, place, TOKEN)).transpose().map_err(Failure::Usage)?;
    Ok((key, token.map(|(_, token)| token.text).filter(|token| !token.is_empty())))
}

/// Returns the key and the warnings, or the reason why there is none. No message has a part of a value.
fn of_text(text: &str, place: &str, usual: [&str; 2]) -> Result<(RootKey, Vec<String>), String> {
    let is_there = |[id, _]: &[&str; 2]| text.lines().flat_map(assignments).any(|found| found.name == *id);
    let present: Vec<_> = NAMES.into_iter().filter(is_there).collect();
    let names @ [id_name, secret_name] = present.first().copied().filter(|_| !is_there(&usual)).unwrap_or(usual);
    let ((id_line, id), (line, secret)) = (value_in(text, place, id_name)?, value_in(text, place, secret_name)?);
    // Hardly any id ends with a semicolon, so that line tells whether the writer ends lines with one.
    if secret.doubt == Some(Doubt::Semicolon) && id.doubt != Some(Doubt::Semicolon) {
        return Err(format!(
            "{place}, line {line}: {secret_name} ends with a semicolon, which may be part of the secret or not: put the \
             secret in single quotes"
        ));
    }
    if id.doubt == Some(Doubt::Literal) {
        return Err(format!("{place}, line {id_line}: {id_name} has special characters: put it in single quotes"));
    }
    let mut warnings = Vec::new();
    if secret.doubt == Some(Doubt::Literal) {
        warnings.push(format!(
            "{place}, line {line}: {secret_name} is read literally, but a shell would read another secret: put it in \
             single quotes"
        ));
    }
    if names != usual && present.len() > 1 {
        warnings.push(format!("{place} has several access keys; using {id_name} in line {id_line}"));
    }
    // Outside of quotes, other characters are more likely a slip than a part of the id.
    let is_quoted = ['\'', '"'].iter().any(|quote| text.contains(&format!("{quote}{}{quote}", id.text)));
    let key = if is_quoted { RootKey::with_any_id(&id.text, secret.text) } else { RootKey::new(id.text, secret.text) };
    let key = key.map_err(|error| {
        let line = if error == RootKeyError::AccessKey { id_line } else { line };
        format!("the access key in {place} is invalid: line {line}: {error}")
    })?;
    Ok((key, warnings))
}

/// The value of a variable, and the number of its line. Of two values, a shell takes the last and other programs the first,
/// so that is an error.
fn value_in(text: &str, place: &str, name: &str) -> Result<(usize, Value), String> {
    let mut first: Option<(usize, Value)> = None;
    for (line, number) in text.lines().zip(1..) {
        for found in assignments(line).into_iter().filter(|found| found.name == name) {
            let value = found.value.map_err(|fault| format!("{place}, line {number}: {name} {fault}"))?;
            match &first {
                None => first = Some((number, value)),
                Some((_, earlier)) if earlier.text == value.text => {}
                Some((earlier, _)) => {
                    return Err(format!(
                        "{place}, line {number}: {name} has another value in line {earlier}: keep only one access key in the file"
                    ));
                }
            }
        }
    }
    first.ok_or_else(|| {
        format!(
            "{place} has no line {name}=…; an access key file needs an ID and a secret, such as the lines \
             AWS_ACCESS_KEY_ID=… and AWS_SECRET_ACCESS_KEY=… that `lode key create` prints"
        )
    })
}

fn parse(key: String, secret: String, place: &str) -> Result<RootKey, Failure> {
    RootKey::with_any_id(&key, secret)
        .map_err(|error| Failure::Usage(format!("the access key in {place} is invalid: {error}")))
}

fn local(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> Failure {
    let path = path.to_owned();
    move |error| Failure::Local { action, path, error }
}

/// The names of the two lines that `lode key create` prints. Many S3 clients read these variables.
pub(crate) const AWS_LINES: [&str; 2] = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY"];

/// The names of the two variables with a client's key, which a file may have as well.
pub(crate) const CLIENT_LINES: [&str; 2] = ["LODE_ACCESS_KEY", "LODE_SECRET_KEY"];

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
            let text = format!("export {id} = tester\n{secret}='tester-secret'\n");
            for usual in NAMES {
                assert_eq!(of_text(&text, "a file", usual).unwrap().0.access_key(), "tester", "{text}");
            }
        }
        let both =
            "LODE_ROOT_KEY=root\nLODE_ROOT_SECRET=root-secret\nLODE_ACCESS_KEY=user\nLODE_SECRET_KEY=user-secret";
        assert_eq!(of_text(both, "a file", LINES).unwrap().0.access_key(), "root");
        assert_eq!(of_text(both, "a file", CLIENT_LINES).unwrap().0.access_key(), "user");
        assert_eq!(
            of_text(both, "f", AWS_LINES).unwrap().1,
            ["f has several access keys; using LODE_ACCESS_KEY in line 3"]
        );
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
