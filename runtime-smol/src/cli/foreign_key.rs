//! The access key for another store.

mod formats;

use std::env;
use std::path::{Path, PathBuf};

use lode_core::s3::client::Credentials;

use crate::startup::failure::Failure;
use crate::startup::output::remark;
use crate::startup::{root_key, secret_file};

/// Reads the access key that the options name, if any. It never uses a profile that was not asked for.
///
/// # Errors
/// If there is no valid access key in that place.
pub(super) fn find(file: Option<&Path>, profile: Option<&str>) -> Result<Option<Credentials>, Failure> {
    match (file, profile) {
        (Some(file), _) => read(file, profile).map(Some),
        (None, Some(profile)) => read_aws_profile(profile).map(Some),
        (None, None) => Ok(None),
    }
}

/// Looks in the same files as the AWS CLI.
fn read_aws_profile(profile: &str) -> Result<Credentials, Failure> {
    let file_in = |variable: &str, name: &str| {
        let usual = || env::home_dir().unwrap_or_else(|| "/".into()).join(".aws").join(name);
        env::var_os(variable).map_or_else(usual, PathBuf::from)
    };
    let credentials = file_in("AWS_SHARED_CREDENTIALS_FILE", "credentials");
    let config = file_in("AWS_CONFIG_FILE", "config");
    // The AWS CLI merges both files, so a role in one overrules the access key in the other.
    if secret_file::read(&config).is_ok_and(|text| formats::has_role(&text, profile)) {
        return read(&config, Some(profile));
    }
    read(&credentials, Some(profile))
        .or_else(|first| read(&config, Some(profile)).map_err(|second| Failure::Usage(format!("{first}; {second}"))))
}

fn read(file: &Path, profile: Option<&str>) -> Result<Credentials, Failure> {
    let unreadable = |error| Failure::Local { action: "read the access key in", path: file.to_owned(), error };
    let text = secret_file::read(file).map_err(unreadable)?;
    let place = file.display().to_string();
    let credentials = match formats::parse(&text, profile) {
        Some(parsed) => parsed.map_err(|reason| Failure::Usage(format!("{place} {reason}")))?,
        None => {
            let (key, token) = root_key::of_foreign_text(&text, &place)?;
            Credentials { id: key.access_key().to_owned(), secret: key.secret().clone(), token }
        }
    };
    if let Some(warning) = secret_file::exposed(file, "access key") {
        remark(&format!("warning: {warning}"));
    }
    Ok(credentials)
}
