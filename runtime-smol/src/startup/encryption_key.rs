//! The keys for encrypted objects: from a file or from the environment.

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use lode_core::s3::encryption::{AutoEncryption, OperatorKeys};
use lode_smol::http::cluster_key::{Credentials, random_secret};

use super::args::EncryptionKeyArgs;
use super::cluster_key::is_readable_by_others;
use super::environment::{Environment, SECRETS, is_preset, secret_path};
use super::failure::Failure;
use super::output::print;
use super::secret_file::{self, keys_in};

const VARIABLE: &str = "LODE_ENCRYPTION_KEY";

/// Also with `_FILE`.
pub(crate) const OF_MINIO: &str = "MINIO_KMS_SECRET_KEY";

/// A value of [`OF_MINIO`]. It has no `Debug`, because it is secret.
pub(crate) struct NamedKey {
    name: String,
    pub(crate) secret: [u8; 32],
}

/// `lode encryption-key`: prints a new key.
pub(crate) fn print_new() -> Result<(), Failure> {
    let failed = |error| Failure::Start(format!("the system provides no random bytes: {error}"));
    print(&format!("{}\n", OperatorKeys::text_of(&random_secret().map_err(failed)?)))
}

/// The keys of an API server, if it has any.
///
/// # Errors
/// If the keys cannot be read or are invalid.
pub(crate) fn of_server(args: &EncryptionKeyArgs) -> Result<Option<Arc<OperatorKeys>>, Failure> {
    let keys = read(args.file.as_deref())?;
    Ok(if args.no_auto_encryption { with_auto_encryption(keys, AutoEncryption::Never) } else { keys })
}

/// The same keys, with another rule for the objects for which neither client nor bucket asks for encryption.
pub(crate) fn with_auto_encryption(
    keys: Option<Arc<OperatorKeys>>,
    auto_encryption: AutoEncryption,
) -> Option<Arc<OperatorKeys>> {
    keys.map(|keys| Arc::new(Arc::unwrap_or_clone(keys).with_auto_encryption(auto_encryption)))
}

/// The keys in this file, or else those in the variable.
///
/// # Errors
/// If the keys cannot be read or are invalid.
pub(crate) fn read(file: Option<&Path>) -> Result<Option<Arc<OperatorKeys>>, Failure> {
    let (text, place) = match file {
        Some(file) => {
            let failed = |error| Failure::Local { action: "read the encryption key in", path: file.to_owned(), error };
            (secret_file::read(file).map_err(failed)?, file.display().to_string())
        }
        None => match std::env::var(VARIABLE).ok().filter(|text| !text.is_empty()) {
            Some(text) => (text, VARIABLE.to_owned()),
            None => return Ok(None),
        },
    };
    // An earlier key of MinIO has its place here, too.
    let as_ours = |key: &str| {
        secret_of_minio(key).map_or_else(|| key.to_owned(), |secret| OperatorKeys::text_of(&secret).to_string())
    };
    let keys = keys_in(&text, VARIABLE, |key| as_ours(key).parse::<OperatorKeys>().map(drop));
    let keys = keys.map(|keys| keys.lines().map(as_ours).collect::<Vec<_>>().join("\n"));
    let keys = keys.and_then(|keys| keys.parse::<OperatorKeys>().map(Arc::new).map_err(|error| error.to_string()));
    keys.map(Some).map_err(|error| Failure::Usage(format!("the encryption key in {place} is invalid: {error}")))
}

/// These keys, followed by the one in MinIO's variable and the one in its file.
///
/// # Errors
/// If one of these cannot be read or is invalid.
pub(crate) fn with_key_of_minio(
    mut keys: Option<Arc<OperatorKeys>>,
    environment: &Environment,
) -> Result<Option<Arc<OperatorKeys>>, Failure> {
    for NamedKey { name, secret } in keys_of_minio(environment)? {
        keys = Some(Arc::new(OperatorKeys::with_named(keys.map(Arc::unwrap_or_clone), &name, secret)));
    }
    Ok(keys)
}

/// The key in MinIO's variable, and the one in its file.
///
/// # Errors
/// If one of these cannot be read or is invalid.
pub(crate) fn keys_of_minio(environment: &Environment) -> Result<Vec<NamedKey>, Failure> {
    let mut texts = Vec::from_iter(environment.get(OF_MINIO).map(|text| (text.to_owned(), OF_MINIO.to_owned())));
    if let Some(name) = environment.get(&format!("{OF_MINIO}_FILE")) {
        let file = secret_path(SECRETS.as_ref(), name);
        let place = format!("{} ({OF_MINIO}_FILE)", file.display());
        match secret_file::read(&file) {
            Ok(text) => texts.push((text, place)),
            Err(error) if error.kind() == ErrorKind::NotFound && (is_preset(name) || !texts.is_empty()) => {}
            Err(error) => return Err(Failure::Usage(format!("cannot read the encryption key in {place}: {error}"))),
        }
    }
    let mut keys = Vec::new();
    for (text, place) in texts {
        let secret = secret_of_minio(&text).ok_or_else(|| {
            Failure::Usage(format!("the encryption key in {place} is invalid: write NAME:KEY, with 32 bytes in Base64"))
        })?;
        let name = text.trim().split(':').next().unwrap_or_default();
        keys.push(NamedKey { name: name.to_owned(), secret });
    }
    Ok(keys)
}

/// The key in `NAME:BASE64`.
fn secret_of_minio(text: &str) -> Option<[u8; 32]> {
    STANDARD.decode(text.trim().split_once(':')?.1).ok()?.try_into().ok()
}

/// Checks that data servers do not know any of these keys.
///
/// # Errors
/// If one of them is also the cluster key.
pub(crate) fn assert_separate(keys: Option<&OperatorKeys>, cluster: Option<&Credentials>) -> Result<(), Failure> {
    if keys.zip(cluster).is_some_and(|(keys, cluster)| keys.are_shared_with(cluster.guard())) {
        let told = "the same key is used as cluster key and as encryption key, so every data server could decrypt the objects: \
                    generate another one with `lode encryption-key`, or with `lode cluster-key` if there are encrypted objects";
        return Err(Failure::Usage(told.to_owned()));
    }
    Ok(())
}

/// Warns if other users of this machine can read the file. Call it once the log is started.
pub(crate) fn log(args: &EncryptionKeyArgs) {
    let is_exposed = |file: &&Path| is_readable_by_others(file);
    if let Some(file) = args.file.as_deref().filter(is_exposed) {
        tracing::warn!("other users can read the encryption key in {0}: run chmod 600 {0}", file.display());
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use lode_core::cluster::cluster_key::{ClusterGuard, KeyMode};

    use super::*;

    #[test]
    fn a_malformed_key_is_refused_without_being_shown() {
        let folder = tempfile::tempdir().unwrap();
        let args = EncryptionKeyArgs { file: Some(folder.path().join("key")), no_auto_encryption: false };
        assert!(matches!(of_server(&args), Err(Failure::Local { .. })));
        fs::write(folder.path().join("key"), "s3cret").unwrap();
        let refused = of_server(&args).unwrap_err().to_string();
        assert!(refused.contains("lode encryption-key") && !refused.contains("s3cret"), "{refused}");
        fs::write(folder.path().join("key"), format!("{}\n", OperatorKeys::text_of(&[7; 32]))).unwrap();
        assert!(of_server(&args).unwrap().is_some());
    }
    #[test]
    fn the_cluster_key_is_no_encryption_key() {
        let keys = |bytes: &[u8]| {
            bytes.iter().map(|byte| format!("{}\n", OperatorKeys::text_of(&[*byte; 32]))).collect::<String>()
        };
        let cluster = ClusterGuard::new(keys(&[1, 2]).parse().unwrap(), KeyMode::Require);
        let cluster = Credentials::new(cluster).unwrap();
        for (bytes, are_separate) in [([3, 4], true), ([3, 2], false), ([1, 3], false)] {
            let keys: OperatorKeys = keys(&bytes).parse().unwrap();
            assert_eq!(assert_separate(Some(&keys), Some(&cluster)).is_ok(), are_separate, "{bytes:?}");
            assert!(assert_separate(Some(&keys), None).is_ok());
        }
    }
}
