//! The cluster key: from a file or from the environment.

use std::fs;
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use lode_core::cluster::cluster_key::{ClusterGuard, ClusterKey, ClusterKeys, KeyMode};
use lode_smol::http::cluster_key::{Credentials, random_secret};

use super::args::{ClusterKeyArgs, KeyFileArgs};
use super::failure::Failure;
use super::output::{print, remark};
use super::secret_file::{self, keys_in};

const VARIABLE: &str = "LODE_CLUSTER_KEY";

/// `lode cluster-key`: prints a new key.
pub(crate) fn print_new() -> Result<(), Failure> {
    let secret = random_secret().map_err(no_random_bytes)?;
    print(&format!("{}\n", ClusterKey::text_of(&secret)))
}

/// The key of a server, if it has one.
///
/// # Errors
/// If the key cannot be read or is invalid.
pub(crate) fn of_server(args: &ClusterKeyArgs) -> Result<Option<Credentials>, Failure> {
    let Some(keys) = keys(args.file.as_deref())? else {
        return match args.mode {
            Some(_) => {
                Err(Failure::Usage(format!("--cluster-key-mode needs a cluster key: use --cluster-key or {VARIABLE}")))
            }
            None => Ok(None),
        };
    };
    credentials(keys, args.mode.map(KeyMode::from).unwrap_or_default()).map(Some)
}

/// The key of a command that talks to data servers, if it has one. The command also talks to data servers without one.
///
/// # Errors
/// If the key cannot be read or is invalid.
pub(crate) fn of_command(args: &KeyFileArgs) -> Result<Option<Credentials>, Failure> {
    let keys = keys(args.file.as_deref())?;
    if let Some(warning) = args.file.as_deref().and_then(exposed) {
        remark(&format!("warning: {warning}"));
    }
    keys.map(|keys| credentials(keys, KeyMode::Offer)).transpose()
}

/// Logs what the key means for this server. Call it once the log is started.
pub(crate) fn log(args: &ClusterKeyArgs, credentials: Option<&Credentials>) {
    if let Some(warning) = args.file.as_deref().and_then(exposed) {
        tracing::warn!("{warning}");
    }
    match credentials.map(|credentials| credentials.guard().is_strict()) {
        Some(true) => tracing::info!(
            "only servers that know the cluster key can join; the Go implementation and earlier releases cannot"
        ),
        Some(false) => tracing::warn!(
            "this server knows the cluster key, but also accepts servers without it: once all servers have the key, restart them \
             without --cluster-key-mode offer"
        ),
        None => {}
    }
}

fn credentials(keys: ClusterKeys, mode: KeyMode) -> Result<Credentials, Failure> {
    Credentials::new(ClusterGuard::new(keys, mode)).map_err(no_random_bytes)
}

fn keys(file: Option<&Path>) -> Result<Option<ClusterKeys>, Failure> {
    let (text, place) = match file {
        Some(file) => {
            let failed = |error| Failure::Local { action: "read the cluster key in", path: file.to_owned(), error };
            (secret_file::read(file).map_err(failed)?, file.display().to_string())
        }
        None => match std::env::var(VARIABLE).ok().filter(|text| !text.is_empty()) {
            Some(text) => (text, VARIABLE.to_owned()),
            None => return Ok(None),
        },
    };
    parse(&text, &place).map(Some)
}

fn parse(text: &str, place: &str) -> Result<ClusterKeys, Failure> {
    let keys = keys_in(text, VARIABLE, |key| key.parse::<ClusterKey>().map(drop));
    let keys = keys.and_then(|keys| keys.parse::<ClusterKeys>().map_err(|error| error.to_string()));
    keys.map_err(|error| Failure::Usage(format!("the cluster key in {place} is invalid: {error}")))
}

/// A warning if other users of this machine can read the file.
fn exposed(file: &Path) -> Option<String> {
    let advice = format!("other users can read the cluster key in {0}: run chmod 600 {0}", file.display());
    is_readable_by_others(file).then_some(advice)
}

/// Whether other users of this machine can read the file.
pub(crate) fn is_readable_by_others(file: &Path) -> bool {
    fs::metadata(file).is_ok_and(|metadata| metadata.permissions().mode() & 0o044 != 0)
}

pub(crate) fn no_random_bytes(error: std::io::Error) -> Failure {
    Failure::Start(format!("the system provides no random bytes: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn args(file: &Path) -> ClusterKeyArgs {
        ClusterKeyArgs { file: Some(file.to_owned()), mode: None }
    }

    #[test]
    fn a_key_comes_from_a_file_that_others_should_not_read() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("key");
        assert!(matches!(of_server(&args(&file)), Err(Failure::Local { .. })));
        fs::write(&file, format!("{}\n", ClusterKey::text_of(&[7; 32]))).unwrap();
        assert!(of_server(&args(&file)).unwrap().unwrap().guard().is_strict());
        fs::set_permissions(&file, fs::Permissions::from_mode(0o640)).unwrap();
        assert!(exposed(&file).unwrap().contains("chmod 600"));
        fs::set_permissions(&file, fs::Permissions::from_mode(0o600)).unwrap();
        assert_eq!(exposed(&file), None);
    }

    #[test]
    fn a_malformed_key_is_refused_without_being_shown() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("key");
        fs::write(&file, "s3cret").unwrap();
        let refused = of_server(&args(&file)).unwrap_err().to_string();
        assert!(refused.contains("lode cluster-key") && !refused.contains("s3cret"), "{refused}");
    }
}
