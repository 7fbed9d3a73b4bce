//! Reads the access key for `--profile` from the files that `aws configure` writes.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use lode_smol::catalog::root_key::RootKey;

use crate::startup::failure::Failure;
use crate::startup::secret_file;

const ID_SETTING: &str = "aws_access_key_id";
const SECRET_SETTING: &str = "aws_secret_access_key";

/// Returns the access key of a profile, and the file in which it was found.
///
/// # Errors
/// If a file cannot be read, or the profile has no valid key.
pub(super) fn key_of(profile: &str) -> Result<(RootKey, PathBuf), Failure> {
    // The AWS CLI reads the files in this order.
    let files = [aws_file("credentials", "AWS_SHARED_CREDENTIALS_FILE"), aws_file("config", "AWS_CONFIG_FILE")];
    for file in &files {
        let text = match secret_file::read(file) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            Err(error) => return Err(Failure::Local { action: "read the profiles in", path: file.clone(), error }),
        };
        if text.contains('\0') {
            return Err(Failure::Usage(format!("{} seems to be UTF-16: save it as UTF-8", file.display())));
        }
        let invalid_profile =
            |what: String| Failure::Usage(format!("the profile {profile} in {} has {what}", file.display()));
        let Some(id) = setting(&text, profile, ID_SETTING).map_err(invalid_profile)? else { continue };
        let Some(secret) = setting(&text, profile, SECRET_SETTING).map_err(invalid_profile)? else {
            return Err(invalid_profile(format!("no {SECRET_SETTING}")));
        };
        let key = RootKey::new(id.to_owned(), secret.to_owned())
            .map_err(|error| invalid_profile(format!("an invalid access key: {error}")))?;
        return Ok((key, file.clone()));
    }
    let [credentials, config] = files.each_ref().map(|file| file.display());
    Err(Failure::Usage(format!(
        "neither {credentials} nor {config} has a profile {profile} with an {ID_SETTING}: `aws configure --profile NAME` writes one"
    )))
}

/// Returns the path in the environment variable, or else the file with this name in `~/.aws`.
fn aws_file(name: &str, variable: &str) -> PathBuf {
    let home = std::env::home_dir().unwrap_or_else(|| "~".into());
    let Some(path) = std::env::var_os(variable).filter(|path| !path.is_empty()) else {
        return home.join(".aws").join(name);
    };
    match Path::new(&path).strip_prefix("~") {
        Ok(rest) => home.join(rest),
        Err(_) => PathBuf::from(&path),
    }
}

/// A line that sets the wanted setting.
struct Assignment<'a> {
    line_number: usize,
    value: &'a str,
}

/// Finds the value of a setting in the section `[NAME]` or `[profile NAME]`.
///
/// # Errors
/// If the setting has two different values. Also if it has quotes or a comment, which the AWS CLI would take as part of the value.
fn setting<'a>(text: &'a str, profile: &str, name: &str) -> Result<Option<&'a str>, String> {
    let mut is_in_profile = false;
    let mut first = None;
    for (line, line_number) in text.lines().map(str::trim).zip(1_usize..) {
        if let Some(rest) = line.strip_prefix('[') {
            let section = rest.split(']').next().unwrap_or_default().trim();
            let section_profile = section.strip_prefix("profile ").unwrap_or(section).trim().trim_matches(['"', '\'']);
            is_in_profile = section_profile == profile;
        } else if is_in_profile
            && let Some((found, value)) = line.split_once(['=', ':'])
            && found.trim().eq_ignore_ascii_case(name)
        {
            let value = value.trim();
            let is_quoted = ['"', '\''].into_iter().any(|quote| value.starts_with(quote) && value.ends_with(quote));
            if is_quoted || value.contains(char::is_whitespace) {
                return Err(format!("quotes or a comment in line {line_number}: write only the value after {name} ="));
            }
            let earlier = first.get_or_insert(Assignment { line_number, value });
            if earlier.value != value {
                return Err(format!(
                    "two values for {name}, in the lines {} and {line_number}: remove one",
                    earlier.line_number
                ));
            }
        }
    }
    Ok(first.map(|assignment| assignment.value))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_setting_belongs_to_its_section() {
        let text = "[default]\r\nkey = 1\r\n[empty]\n# key = 2\n[profile a] ; ours\n KEY=3=\n[profile 'b c']\nkey: 4";
        let found = ["default", "empty", "a", "b c", "b"].map(|profile| setting(text, profile, "key").unwrap());
        assert_eq!(found, [Some("1"), None, Some("3="), Some("4"), None]);
        assert!(setting("[a]\nkey=1\n[a]\nkey=2", "a", "key").unwrap_err().contains("lines 2 and 4"));
        for text in ["[a]\nkey = '1'", "[a]\nkey = 1 # mine"] {
            assert!(setting(text, "a", "key").unwrap_err().contains("quotes or a comment in line 2"), "{text}");
        }
    }
}
