//! Finds the TLS certificates of `lode server`, either in two files or in a directory.

use std::collections::BTreeMap;
use std::fs;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use lode_smol::tls::{TlsError, TlsFiles};

use super::minio::Variables;
use crate::startup::args::ServerArgs;
use crate::startup::failure::Failure;

/// What a certificate and its private key are called in a directory.
#[derive(Clone, Copy)]
struct FileNames {
    certificate: &'static str,
    key: &'static str,
}

const OF_MINIO: FileNames = FileNames { certificate: "public.crt", key: "private.key" };
const OF_CERTBOT: FileNames = FileNames { certificate: "fullchain.pem", key: "privkey.pem" };
const OF_KUBERNETES: FileNames = FileNames { certificate: "tls.crt", key: "tls.key" };

/// If a directory has several pairs, the first counts.
const KNOWN_NAMES: [FileNames; 3] = [OF_MINIO, OF_CERTBOT, OF_KUBERNETES];

/// The subdirectory with the certificates that the server trusts.
const CAS: &str = "CAs";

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
/// If the default certificate or its key cannot be used or is missing, unless the directory is only for trusted certificates.
pub(super) fn find(args: &ServerArgs, minio: &mut Variables) -> Result<Option<Certificates>, Failure> {
    if let Some((certificate, key)) = args.tls.certificate.as_ref().zip(args.tls.key.clone()) {
        return Ok(Some(Certificates { files: TlsFiles::read(certificate, &key).map_err(unusable)?, key }));
    }
    if let Some(dir) = &args.tls.certs_dir {
        if !has_only_cas(dir) {
            return read_directory(dir, minio).map(Some);
        }
        minio.warn(format!(
            "this server speaks plain HTTP, because {} has only {CAS} and no certificate (--certs-dir)",
            dir.display()
        ));
    } else if minio.environment.get("MINIO_SCHEME") == Some("https")
        && minio.take_unless_withheld("MINIO_SCHEME").is_some()
    {
        // Bitnami's image turns TLS on with this variable. It is withheld (ignored) for a store of an earlier release.
        return read_directory(BITNAMI_DIR.as_ref(), minio).map(Some);
    } else if let Some(dir) = std::env::home_dir().map(|home| home.join(".minio/certs"))
        && dir.join(OF_MINIO.certificate).exists()
    {
        minio
            .warn(format!("this server speaks plain HTTP: for MinIO's certificate, add --certs-dir {}", dir.display()));
    }
    Ok(None)
}

/// Any other file may be a certificate under an unknown name. Hidden ones, such as those of Kubernetes, do not count.
fn has_only_cas(dir: &Path) -> bool {
    let Ok(entries) = fs::read_dir(dir) else { return false };
    let mut names = entries.flatten().map(|entry| entry.file_name());
    dir.join(CAS).is_dir() && names.all(|name| name == CAS || name.as_encoded_bytes().starts_with(b"."))
}

/// Reads the default certificate from this directory, and further ones from its subdirectories.
fn read_directory(dir: &Path, minio: &mut Variables) -> Result<Certificates, Failure> {
    require_access(dir)?;
    let names = names_in(dir).ok_or_else(|| no_certificate(dir))?;
    let mut others = Vec::new();
    for (subdir, names) in subdirectories(dir) {
        match TlsFiles::read(&subdir.join(names.certificate), &subdir.join(names.key)) {
            Ok(files) => others.push(files),
            Err(error) => minio.warn(format!("the certificate in {} is not served: {error}", subdir.display())),
        }
    }
    let key = dir.join(names.key);
    let files = TlsFiles::read_with_others(&dir.join(names.certificate), &key, others).map_err(|error| {
        if matches!(&error, TlsError::Unreadable { error, .. } if error.kind() == ErrorKind::NotFound) {
            let FileNames { certificate, key } = names;
            Failure::Usage(format!("TLS cannot be used: {error}. The directory needs both {certificate} and {key}"))
        } else {
            unusable(error)
        }
    })?;
    Ok(Certificates { files, key })
}

/// Without access, the names of the files are unknown, and an error about one of them would mislead.
fn require_access(dir: &Path) -> Result<(), Failure> {
    match fs::symlink_metadata(dir.join(OF_MINIO.certificate)) {
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Err(Failure::Usage(format!(
            "TLS cannot be used: this user has no permission to read {}. Give it access, or copy the files to a directory \
             that it can read. With certbot, do that in a --deploy-hook, so that each renewal is copied too",
            dir.display()
        ))),
        Ok(_) | Err(_) => Ok(()),
    }
}

/// The subdirectories that have a certificate or a key, in the order of their names.
fn subdirectories(dir: &Path) -> BTreeMap<PathBuf, FileNames> {
    let mut subdirs = BTreeMap::new();
    for entry in fs::read_dir(dir).into_iter().flatten().flatten() {
        let name = entry.file_name();
        // Kubernetes keeps the files of a secret in directories that begin with two dots.
        let is_reserved = name == CAS || name.as_encoded_bytes().starts_with(b"..");
        let path = entry.path();
        if !is_reserved
            && path.is_dir()
            && let Some(names) = names_in(&path)
        {
            subdirs.insert(path, names);
        }
    }
    subdirs
}

/// The first pair with a file that may exist. A broken link or an unreadable directory must not silently turn TLS off.
fn names_in(dir: &Path) -> Option<FileNames> {
    let is_absent = |name| fs::symlink_metadata(dir.join(name)).is_err_and(|error| error.kind() == ErrorKind::NotFound);
    KNOWN_NAMES.into_iter().find(|names| !is_absent(names.certificate) || !is_absent(names.key))
}

fn no_certificate(dir: &Path) -> Failure {
    let pairs = KNOWN_NAMES.map(|names| format!("{} and {}", names.certificate, names.key)).join(", or ");
    let problem = if dir.exists() { "has no certificate" } else { "does not exist" };
    let advice = match subdirectories(dir).keys().next() {
        Some(subdir) => format!("To use the certificate in {0}, write --certs-dir {0}", subdir.display()),
        None => "For plain HTTP, leave out --certs-dir".to_owned(),
    };
    Failure::Usage(format!("TLS cannot be used: {} {problem}. It needs the files {pairs}. {advice}", dir.display()))
}

fn unusable(error: TlsError) -> Failure {
    Failure::Usage(format!("TLS cannot be used: {error}"))
}
