//! Finds the TLS certificates of `lode server`, either in two files or in a directory with MinIO's layout.

use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use lode_smol::tls::{TlsError, TlsFiles};

use super::minio::Variables;
use crate::startup::args::ServerArgs;
use crate::startup::failure::Failure;

const CERTIFICATE: &str = "public.crt";
const KEY: &str = "private.key";

/// Where Bitnami's MinIO image keeps its certificates.
const BITNAMI_DIR: &str = "/certs";

pub(super) struct Certificates {
    pub(super) files: Arc<TlsFiles>,
    /// The file with the key of the default certificate.
    pub(super) key: PathBuf,
}

/// Reads the certificates. Returns `None` if the server is to use plain HTTP.
///
/// # Errors
/// If the default certificate or its key cannot be used, or only one of them is there.
pub(super) fn find(args: &ServerArgs, minio: &mut Variables) -> Result<Option<Certificates>, Failure> {
    if let Some((certificate, key)) = args.tls.certificate.as_ref().zip(args.tls.key.clone()) {
        return Ok(Some(Certificates { files: TlsFiles::read(certificate, &key).map_err(unusable)?, key }));
    }
    if let Some(dir) = &args.tls.certs_dir {
        if may_have_certificate(dir) {
            return read_directory(dir, minio).map(Some);
        }
        minio.warn(format!(
            "this server speaks plain HTTP, because {} has no {CERTIFICATE} and {KEY} (--certs-dir): put the default \
             certificate there, and restart",
            dir.display()
        ));
    } else if minio.environment.get("MINIO_SCHEME") == Some("https")
        && minio.take_unless_withheld("MINIO_SCHEME").is_some()
    {
        // Bitnami's image turns TLS on with this variable. It is withheld (ignored) for a store of an earlier release.
        return read_directory(BITNAMI_DIR.as_ref(), minio).map(Some);
    } else if let Some(dir) = std::env::home_dir().map(|home| home.join(".minio/certs"))
        && dir.join(CERTIFICATE).exists()
    {
        minio
            .warn(format!("this server speaks plain HTTP: for MinIO's certificate, add --certs-dir {}", dir.display()));
    }
    Ok(None)
}

/// Reads the default certificate from this directory, and further ones from its subdirectories.
fn read_directory(dir: &Path, minio: &mut Variables) -> Result<Certificates, Failure> {
    let mut subdirs = Vec::new();
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let name = entry.file_name();
        // `CAs` holds trusted certificates, and Kubernetes keeps the files of a secret in directories that begin with two dots.
        let is_reserved = name == "CAs" || name.as_encoded_bytes().starts_with(b"..");
        let path = entry.path();
        if !is_reserved && path.is_dir() && may_have_certificate(&path) {
            subdirs.push(path);
        }
    }
    subdirs.sort();
    let mut others = Vec::new();
    for subdir in subdirs {
        match TlsFiles::read(&subdir.join(CERTIFICATE), &subdir.join(KEY)) {
            Ok(files) => others.push(files),
            Err(error) => minio.warn(format!("the certificate in {} is not served: {error}", subdir.display())),
        }
    }
    let key = dir.join(KEY);
    let files = TlsFiles::read_with_others(&dir.join(CERTIFICATE), &key, others).map_err(|error| {
        if matches!(&error, TlsError::Unreadable { error, .. } if error.kind() == ErrorKind::NotFound) {
            Failure::Usage(format!("TLS cannot be used: {error}. The directory needs both {CERTIFICATE} and {KEY}"))
        } else {
            unusable(error)
        }
    })?;
    Ok(Certificates { files, key })
}

/// Whether the certificate or its key may exist. A broken link or an unreadable directory must not silently turn TLS off.
fn may_have_certificate(dir: &Path) -> bool {
    let is_absent = |name| fs::symlink_metadata(dir.join(name)).is_err_and(|error| error.kind() == ErrorKind::NotFound);
    !(is_absent(CERTIFICATE) && is_absent(KEY))
}

fn unusable(error: TlsError) -> Failure {
    Failure::Usage(format!("TLS cannot be used: {error}"))
}
