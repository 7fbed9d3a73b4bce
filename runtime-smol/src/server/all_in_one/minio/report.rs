//! What reading MinIO's variables leaves to do once the disks are known: a check that encryption does not end by accident, and
//! the marker files for the next start.

use super::AUTO_ENCRYPTION;
use crate::server::all_in_one::folder::{ALL_VARIABLES, Dir, ENCRYPTS_ALL};
use crate::startup::failure::Failure;

/// The outcome of reading MinIO's variables, apart from the settings themselves.
pub(in crate::server::all_in_one) struct MinioReport {
    /// These lines go to the log once it has started.
    pub(in crate::server::all_in_one) warnings: Vec<String>,
    /// Whether any variable is ignored because the store comes from an earlier release.
    pub(in crate::server::all_in_one) is_any_withheld: bool,
    /// Whether MinIO's variable makes this run encrypt all new objects.
    pub(in crate::server::all_in_one) encrypts_all: bool,
    /// The errors that do not stop this start, although they may have cost it a setting.
    /// Examples are a missing `MINIO_CONFIG_ENV_FILE`, or an invalid variable in a store of an earlier release.
    pub(super) tolerated_errors: Vec<String>,
}

impl MinioReport {
    /// Warns if the last run has encrypted all new objects, and this one does not.
    ///
    /// # Errors
    /// If that may be the effect of a tolerated error, and not the operator's choice.
    pub(in crate::server::all_in_one) fn check_encryption_continues(&self, dirs: &[Dir]) -> Result<(), Failure> {
        let encryption_ends = !self.encrypts_all && dirs.iter().any(|dir| dir.file(ENCRYPTS_ALL).exists());
        if !encryption_ends {
            return Ok(());
        }
        if !self.tolerated_errors.is_empty() {
            return Err(Failure::Usage(format!(
                "this store encrypts all new objects, but would stop doing so: {}. Fix that, or set {AUTO_ENCRYPTION}=off",
                self.tolerated_errors.join("; ")
            )));
        }
        tracing::warn!(
            "this store no longer encrypts all new objects because of {AUTO_ENCRYPTION}, which is not on: `lode encryption` \
             shows whether its own setting does"
        );
        Ok(())
    }

    /// Records what the next start must know. Errors are ignored, because the server must start even if a disk is full, and a
    /// marker on one disk is enough.
    pub(in crate::server::all_in_one) fn write_markers(&self, dirs: &[Dir]) {
        for dir in dirs {
            _ = if self.encrypts_all { dir.write(ENCRYPTS_ALL, "") } else { dir.remove(ENCRYPTS_ALL) };
            if !self.is_any_withheld {
                _ = dir.write(ALL_VARIABLES, "");
            }
        }
    }
}
