//! The key for another store.

use std::path::Path;

use lode_core::s3::client::Credentials;

use crate::startup::failure::Failure;
use crate::startup::output::remark;
use crate::startup::{root_key, secret_file};

/// # Errors
/// If there is no valid key in the file.
pub(super) fn read(file: &Path) -> Result<Credentials, Failure> {
    let (key, token) = root_key::of_foreign_file(file)?;
    if let Some(warning) = secret_file::exposed(file, "access key") {
        remark(&format!("warning: {warning}"));
    }
    Ok(Credentials { id: key.access_key().to_owned(), secret: key.secret().clone(), token })
}
