//! Opens local directories as the source of a command.

use std::path::{Path, PathBuf};

use lode_core::replication::adoption::Activity;

use crate::startup::encryption_key;
use crate::startup::environment::Environment;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark};
use crate::volume::{LocalVolume, VolumeOptions, activity};

/// Whether the only source that was given is meant as a URL, even if it lacks the scheme.
pub(super) fn is_url(source: &Path) -> bool {
    let Some(text) = source.to_str() else { return false };
    let looks_like_path = text.starts_with(['/', '.']) || text.contains('{');
    text.contains("://") || (!looks_like_path && !source.exists() && text.contains([':', '.']))
}

/// Adds MinIO's master key from the environment to the options.
pub(in crate::cli) fn open_volume(directories: &[PathBuf], options: VolumeOptions) -> Result<LocalVolume, Failure> {
    let environment = Environment::of_process();
    // A file with variables belongs to the server, and this user may not be allowed to read it.
    let environment = environment.clone().with_files(&mut Vec::new()).unwrap_or(environment);
    let master_keys = encryption_key::keys_of_minio(&environment)?.into_iter().map(|key| key.secret).collect();
    LocalVolume::open(directories, VolumeOptions { master_keys, ..options })
}

/// Waits until it is certain that MinIO has stopped, and returns its activity.
pub(in crate::cli) fn await_quiet(local: &LocalVolume, output: Output) -> Result<Activity, Failure> {
    let mut is_announced = output.is_json() || output.is_quiet();
    let quiet = activity::await_quiet(&local.directories(), &mut |left| {
        if !is_announced {
            remark(&format!(
                "MinIO has run recently. Waiting {} s to make sure that it has stopped",
                left.as_secs() + 1
            ));
            is_announced = true;
        }
        true
    });
    Ok(quiet?.unwrap_or_default())
}
