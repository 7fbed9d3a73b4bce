//! Finds the certificates of `lode server`: in two files, or in a folder as MinIO has it.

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

/// Where Bitnami's image has them.
const OF_BITNAMI: &str = "/certs";

pub(super) struct Certificates {
    pub(super) files: Arc<TlsFiles>,
    /// The file with the key of the default certificate.
    pub(super) key: PathBuf,
}

/// `None` for plain HTTP.
///
/// # Errors
/// If the default certificate or its key cannot be used, or only one of them is there.
pub(super) fn find(args: &ServerArgs, minio: &mut Variables) -> Result<Option<Certificates>, Failure> {
    if let Some((certificate, key)) = args.tls.certificate.as_ref().zip(args.tls.key.clone()) {
        return Ok(Some(Certificates { files: TlsFiles::read(certificate, &key).map_err(unusable)?, key }));
    }
    if let Some(folder) = &args.tls.certs_dir {
        if has_files(folder) {
            return read(folder, minio).map(Some);
        }
        minio.warn(format!(
            "this server speaks plain HTTP, because {} has no {CERTIFICATE} and {KEY} (--certs-dir): put the default \
             certificate there, and restart",
            folder.display()
        ));
    } else if minio.environment.get("MINIO_SCHEME") == Some("https") && minio.newer("MINIO_SCHEME").is_some() {
        return read(OF_BITNAMI.as_ref(), minio).map(Some);
    } else if let Some(folder) = std::env::home_dir().map(|home| home.join(".minio/certs"))
        && folder.join(CERTIFICATE).exists()
    {
        minio.warn(format!(
            "this server speaks plain HTTP: for MinIO's certificate, add --certs-dir {}",
            folder.display()
        ));
    }
    Ok(None)
}

fn read(folder: &Path, minio: &mut Variables) -> Result<Certificates, Failure> {
    let entries = fs::read_dir(folder).into_iter().flatten().flatten();
    // Kubernetes keeps the files of a secret in folders that begin with two dots.
    let entries =
        entries.filter(|entry| entry.file_name() != "CAs" && !entry.file_name().as_encoded_bytes().starts_with(b".."));
    let mut subfolders: Vec<_> =
        entries.map(|entry| entry.path()).filter(|path| path.is_dir() && has_files(path)).collect();
    subfolders.sort();
    let mut others = Vec::new();
    for subfolder in subfolders {
        match TlsFiles::read(&subfolder.join(CERTIFICATE), &subfolder.join(KEY)) {
            Ok(files) => others.push(files),
            Err(error) => minio.warn(format!("the certificate in {} is not served: {error}", subfolder.display())),
        }
    }
    let key = folder.join(KEY);
    let files = TlsFiles::read_with_others(&folder.join(CERTIFICATE), &key, others).map_err(|error| {
        if matches!(&error, TlsError::Unreadable { error, .. } if error.kind() == ErrorKind::NotFound) {
            Failure::Usage(format!("TLS cannot be used: {error}. The directory needs both {CERTIFICATE} and {KEY}"))
        } else {
            unusable(error)
        }
    })?;
    Ok(Certificates { files, key })
}

/// Whether one of the two may be there. A broken link or a forbidden folder is no reason to do without TLS.
fn has_files(folder: &Path) -> bool {
    let is_absent =
        |name| fs::symlink_metadata(folder.join(name)).is_err_and(|error| error.kind() == ErrorKind::NotFound);
    !(is_absent(CERTIFICATE) && is_absent(KEY))
}

fn unusable(error: TlsError) -> Failure {
    Failure::Usage(format!("TLS cannot be used: {error}"))
}
