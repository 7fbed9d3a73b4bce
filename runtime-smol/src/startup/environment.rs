//! The variables of the process, and those that MinIO also takes from files.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use super::failure::Failure;
use super::text_file;

/// Where Docker puts secrets.
pub(crate) const SECRETS: &str = "/run/secrets";

/// The secrets that MinIO's image reads unasked, and their variables.
const PRESETS: [(&str, &str); 3] = [
    ("access_key", "MINIO_ROOT_USER"),
    ("secret_key", "MINIO_ROOT_PASSWORD"),
    ("kms_master_key", "MINIO_KMS_SECRET_KEY"),
];

pub(crate) const ENV_FILE: &str = "MINIO_CONFIG_ENV_FILE";

/// The file with variables that MinIO's image reads unasked.
const PRESET_ENV_FILE: &str = "/config.env";

/// Variables by their names. An empty one counts as not set. There is no `Debug`, because many are secrets.
#[derive(Clone, Default)]
pub(crate) struct Environment(BTreeMap<String, String>);

impl Environment {
    pub(crate) fn of_process() -> Self {
        // A secret that is no UTF-8 must not become another secret.
        let all = std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
        let mut environment = Self::default();
        all.for_each(|(name, value)| environment.set(&name, &value));
        environment
    }

    /// Adds Docker's secrets, and then the file with variables. As in MinIO, both win over the process.
    ///
    /// # Errors
    /// If that file exists, and cannot be read or has an invalid line.
    pub(crate) fn with_files(mut self, warnings: &mut Vec<String>) -> Result<Self, Failure> {
        self.add_secrets(Path::new(SECRETS));
        let named = self.get(ENV_FILE);
        let file = named.unwrap_or(PRESET_ENV_FILE).to_owned();
        let invalid = |fault| Failure::Usage(format!("{file} ({ENV_FILE}) {fault}"));
        let bytes = match fs::read(&file) {
            Err(_) if named.is_none() => return Ok(self),
            Err(error) if error.kind() == ErrorKind::NotFound => return Ok(self),
            read => read.map_err(|error| {
                let user = rustix::process::geteuid().as_raw();
                invalid(format!("cannot be read: {error}. It must be a file that user {user} may read"))
            })?,
        };
        let text = text_file::decode(&bytes);
        let mut variables = assignments(&text).map_err(invalid)?;
        // A value in the file also wins over a secret that the process names.
        variables.sort_by_key(|(name, _)| name.ends_with("_FILE"));
        for (name, value) in variables {
            if name.starts_with("MINIO_") {
                self.set(&format!("{name}_FILE"), "");
                self.set(name, value);
            } else if name.starts_with("LODE_") && self.get(name).is_none() {
                warnings.push(format!("{name} in {file} is ignored: set Lode's variables in the environment"));
            }
        }
        Ok(self)
    }

    /// The file with variables, if the operator has named one that does not exist.
    pub(crate) fn missing_file(&self) -> Option<&str> {
        let is_missing = |file: &&str| Path::new(file).try_exists().is_ok_and(|exists| !exists);
        self.get(ENV_FILE).filter(|file| Some(*file) != PRESET_ENV_FILE.strip_prefix('/')).filter(is_missing)
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str)
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }

    pub(crate) fn set(&mut self, name: &str, value: &str) {
        // MinIO does so, and many secrets of Kubernetes end with a line break.
        let value = if name.starts_with("MINIO_") { value.trim() } else { value };
        if value.is_empty() {
            self.0.remove(name);
        } else {
            self.0.insert(name.to_owned(), value.to_owned());
        }
    }

    fn add_secrets(&mut self, folder: &Path) {
        let is_known = |(secret, name): &(&str, &str)| {
            folder.join(secret).is_file() || self.get(name).or(self.get(&format!("{name}_FILE"))).is_some()
        };
        // One half of a root key is meant for another program.
        let skipped = if PRESETS.iter().take(2).all(is_known) { 0 } else { 2 };
        for (secret, name) in PRESETS.into_iter().skip(skipped).filter(|(secret, _)| folder.join(secret).is_file()) {
            self.0.entry(format!("{name}_FILE")).or_insert_with(|| secret.to_owned());
        }
    }
}

/// Whether MinIO's image has this value in a variable that names a file. People copy these, and the file need not exist.
pub(crate) fn is_preset(file: &str) -> bool {
    PRESETS.iter().any(|(secret, _)| *secret == file)
}

/// The file that a variable names: among the secrets, or else in the working directory.
pub(crate) fn secret_path(secrets: &Path, file: &str) -> PathBuf {
    let among_secrets = secrets.join(file);
    if !among_secrets.exists() && Path::new(file).is_file() { file.into() } else { among_secrets }
}

/// The lines `NAME=VALUE`. As in MinIO, a value is the rest of its line without the quotes around it: no shell reads it.
fn assignments(text: &str) -> Result<Vec<(&str, &str)>, String> {
    let lines = text.lines().map(str::trim).zip(1..).filter(|(line, _)| !line.is_empty() && !line.starts_with('#'));
    let mut found = Vec::new();
    for (line, number) in lines {
        let Some((name, value)) = line.strip_prefix("export").unwrap_or(line).split_once('=') else {
            return Err(format!("is invalid in line {number}: write NAME=VALUE, or begin a comment with #"));
        };
        if value.contains(char::REPLACEMENT_CHARACTER) {
            return Err(format!("is invalid in line {number}: save the file as UTF-8"));
        }
        let value = value.trim();
        let inside = ['"', '\''].into_iter().find_map(|quote| value.strip_prefix(quote)?.strip_suffix(quote));
        found.push((name.trim(), inside.unwrap_or(value)));
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn an_invalid_line_is_named_and_not_shown() {
        let message = assignments("# a comment\nA=b\nhunter2\n").unwrap_err();
        assert!(message.contains("line 3") && !message.contains("hunter2"), "{message}");
    }

    #[test]
    fn half_a_root_key_among_the_secrets_is_left_alone() {
        let (folder, mut environment) = (tempfile::tempdir().unwrap(), Environment::default());
        fs::write(folder.path().join("secret_key"), "of a web application").unwrap();
        environment.add_secrets(folder.path());
        assert_eq!(environment.iter().count(), 0);
        environment.set("MINIO_ROOT_USER", "admin");
        environment.add_secrets(folder.path());
        assert_eq!(environment.get("MINIO_ROOT_PASSWORD_FILE"), Some("secret_key"));
    }

    proptest! {
        #[test]
        fn a_value_is_taken_as_it_stands(value in "[a-z$#=][ -~é]{0,20}[!-~]", quote in "['\"]?", export in "(export )?") {
            let line = format!(" {export}NAME={quote}{value}{quote} ");
            prop_assert_eq!(assignments(&line), Ok(vec![("NAME", &*value)]));
        }
    }
}
