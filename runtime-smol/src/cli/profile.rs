//! Access keys in the profiles that `aws configure` writes.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use lode_smol::catalog::root_key::RootKey;

use crate::startup::failure::Failure;
use crate::startup::secret_file;

const KEY: &str = "aws_access_key_id";
const SECRET: &str = "aws_secret_access_key";

/// The files in `~/.aws`, in the order in which aws-cli reads them, and the variables that name others in their place.
const FILES: [(&str, &str); 2] = [("credentials", "AWS_SHARED_CREDENTIALS_FILE"), ("config", "AWS_CONFIG_FILE")];

/// Returns the key of a profile, and the file that has it.
///
/// # Errors
/// If a file cannot be read, or the profile has no valid key.
pub(super) fn key_of(profile: &str) -> Result<(RootKey, PathBuf), Failure> {
    let home = std::env::home_dir().unwrap_or_else(|| "~".into());
    let files = FILES.map(|(name, variable)| match std::env::var_os(variable).filter(|path| !path.is_empty()) {
        Some(path) => Path::new(&path).strip_prefix("~").map_or_else(|_| PathBuf::from(&path), |rest| home.join(rest)),
        None => home.join(".aws").join(name),
    });
    for file in &files {
        let text = match secret_file::read(file) {
            Ok(text) => text,
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            Err(error) => return Err(Failure::Local { action: "read the profiles in", path: file.clone(), error }),
        };
        if text.contains('\0') {
            return Err(Failure::Usage(format!("{} seems to be UTF-16: save it as UTF-8", file.display())));
        }
        let wrong = |what: String| Failure::Usage(format!("the profile {profile} in {} has {what}", file.display()));
        let Some(id) = setting(&text, profile, KEY).map_err(wrong)? else { continue };
        let secret = setting(&text, profile, SECRET).map_err(wrong)?.ok_or_else(|| wrong(format!("no {SECRET}")))?;
        let key = RootKey::new(id.to_owned(), secret.to_owned());
        return Ok((key.map_err(|error| wrong(format!("an invalid access key: {error}")))?, file.clone()));
    }
    let [credentials, config] = files.each_ref().map(|file| file.display());
    Err(Failure::Usage(format!(
        "neither {credentials} nor {config} has a profile {profile} with an {KEY}: `aws configure --profile NAME` writes one"
    )))
}

/// The value of a setting in the section `[NAME]` or `[profile NAME]`.
///
/// # Errors
/// If it has two different values, or quotes or a comment, which aws-cli would take for a part of it.
fn setting<'a>(text: &'a str, profile: &str, name: &str) -> Result<Option<&'a str>, String> {
    let (mut is_inside, mut first) = (false, None);
    for (line, number) in text.lines().map(str::trim).zip(1_usize..) {
        if let Some(rest) = line.strip_prefix('[') {
            let section = rest.split(']').next().unwrap_or_default().trim();
            is_inside = section.strip_prefix("profile ").unwrap_or(section).trim().trim_matches(['"', '\'']) == profile;
        } else if is_inside
            && let Some((found, value)) = line.split_once(['=', ':'])
            && found.trim().eq_ignore_ascii_case(name)
        {
            let value = value.trim();
            let is_quoted = ['"', '\''].into_iter().any(|quote| value.starts_with(quote) && value.ends_with(quote));
            if is_quoted || value.contains(char::is_whitespace) {
                return Err(format!("quotes or a comment in line {number}: write only the value after {name} ="));
            }
            let (earlier, known) = *first.get_or_insert((number, value));
            if known != value {
                return Err(format!("two values for {name}, in the lines {earlier} and {number}: remove one"));
            }
        }
    }
    Ok(first.map(|(_, value)| value))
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
