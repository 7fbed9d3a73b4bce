//! Reads a certificate and its key as issuers deliver them, or says how to convert them.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use rustls::crypto::ring::sign::any_supported_type;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use x509_parser::certificate::X509Certificate;
use x509_parser::public_key::PublicKey;

use super::pem;
use super::validity::parse;

/// All objects of PKCS #7 have such an id near their start. In PKCS #12 it follows the version.
const PKCS7: &[u8] = b"\x06\x09\x2a\x86\x48\x86\xf7\x0d\x01\x07";

const KEYS: &str = "Lode supports RSA with 2048, 3072 or 4096 bits, ECDSA with the named curves P-256 and P-384, and \
     Ed25519: create a private key with `openssl genrsa 2048`, and get a certificate for it";

/// Why a certificate and a key cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum TlsError {
    #[error("cannot read {}: {error}", file.display())]
    Unreadable { file: PathBuf, error: io::Error },
    #[error("{} has no certificate: it must have lines with BEGIN CERTIFICATE (PEM)", file.display())]
    NoCertificate { file: PathBuf },
    #[error("{} has no readable private key: it must have lines with BEGIN PRIVATE KEY (PEM){hint}", file.display())]
    NoKey { file: PathBuf, hint: &'static str },
    #[error(
        "the private key in {} does not belong to the server's certificate in {}: use the private key that the certificate \
         was issued for",
        key.display(), certificate.display()
    )]
    OtherKey { certificate: PathBuf, key: PathBuf },
    #[error("the certificate in {} cannot be used: {reason}", file.display())]
    Unusable { file: PathBuf, reason: String },
}

/// What two files have given.
#[derive(Debug, Clone)]
pub(super) struct Pair {
    /// The chain, with the server's own certificate first, and its key.
    pub(super) served: Arc<CertifiedKey>,
    /// Whether no certificate of an issuer is damaged.
    pub(super) is_whole: bool,
}

impl Pair {
    pub(super) fn own(&self) -> &CertificateDer<'static> {
        self.served.cert.first().unwrap_or_else(|| unreachable!("a pair has the certificate of its key"))
    }
}

pub(super) fn read(certificate: &Path, key: &Path) -> Result<Pair, TlsError> {
    let unusable = |reason| TlsError::Unusable { file: certificate.to_owned(), reason };
    let (mut chain, is_whole) = chain_in(certificate)?;
    let Some(first) = chain.first().and_then(|first| parse(first)) else {
        return Err(unusable("it is damaged: get the file from its issuer again".to_owned()));
    };
    let signing = any_supported_type(&key_in(key)?).map_err(|_| {
        unusable(format!(
            "the private key in {} is not supported, or damaged{}. {KEYS}",
            key.display(),
            kind_of_key(&first)
        ))
    })?;
    // rustls would compare them, too, but it refuses certificates of version 1.
    let is_own = |one: &CertificateDer<'_>| {
        parse(one).is_some_and(|one| signing.public_key().is_none_or(|public| one.public_key().raw == &*public))
    };
    let other_key = || TlsError::OtherKey { certificate: certificate.to_owned(), key: key.to_owned() };
    let own = chain.iter().position(is_own).ok_or_else(other_key)?;
    if own > 0 {
        let own = chain.remove(own);
        // The key of a CA was given by mistake.
        if chain.iter().any(|other| has_issued(&own, other)) {
            return Err(other_key());
        }
        chain = in_order(own, chain);
    }
    Ok(Pair { served: Arc::new(CertifiedKey::new(chain, signing)), is_whole })
}

/// The certificates, and whether all are whole.
fn chain_in(file: &Path) -> Result<(Vec<CertificateDer<'static>>, bool), TlsError> {
    let bytes = bytes_of(file)?;
    if x509_parser::parse_x509_certificate(&bytes).is_ok_and(|(rest, _)| rest.is_empty()) {
        return Ok((vec![bytes.into()], true));
    }
    let (text, shown) = (pem::tidy(&bytes), file.display());
    let unusable = |reason| Err(TlsError::Unusable { file: file.to_owned(), reason });
    let mut chain = Vec::new();
    for (section, number) in CertificateDer::pem_slice_iter(text.as_bytes()).zip(1..) {
        let Ok(section) = section else {
            return unusable(format!("its section {number} is cut off or damaged: get the file from its issuer again"));
        };
        chain.push(section);
    }
    if !chain.is_empty() {
        let boundaries = text.matches("CERTIFICATE--").count();
        let is_whole = boundaries <= 2 * chain.len() && chain.iter().all(|one| parse(one).is_some());
        return Ok((chain, is_whole));
    }
    let convert = |format, command| {
        unusable(format!("it is {format}: convert it with `openssl {command} -in {shown} -out new.pem`"))
    };
    match bytes.windows(PKCS7.len()).take(16).position(|window| window == PKCS7) {
        Some(..=5) => convert("in PKCS #7", "pkcs7 -inform DER -print_certs"),
        Some(_) => convert("in PKCS #12", "pkcs12 -nodes"),
        None if text.contains("BEGIN PKCS7") => convert("in PKCS #7", "pkcs7 -print_certs"),
        None if text.contains("BEGIN TRUSTED") => convert("in a format of OpenSSL", "x509"),
        None if text.contains("CERTIFICATE REQUEST") => {
            unusable("it is a certificate signing request: give the file that the issuer has sent back".to_owned())
        }
        None => Err(TlsError::NoCertificate { file: file.to_owned() }),
    }
}

fn key_in(file: &Path) -> Result<PrivateKeyDer<'static>, TlsError> {
    let bytes = bytes_of(file)?;
    let text = pem::tidy(&bytes);
    PrivateKeyDer::from_pem_slice(text.as_bytes()).or_else(|_| PrivateKeyDer::try_from(bytes)).map_err(|_| {
        let hint =
            if text.contains("ENCRYPTED") { ". It is encrypted: `openssl pkey -in FILE` decrypts it" } else { "" };
        TlsError::NoKey { file: file.to_owned(), hint }
    })
}

fn bytes_of(file: &Path) -> Result<Vec<u8>, TlsError> {
    fs::read(file).map_err(|error| TlsError::Unreadable { file: file.to_owned(), error })
}

fn kind_of_key(certificate: &X509Certificate<'_>) -> String {
    let key = certificate.public_key().parsed();
    if let Ok(PublicKey::RSA(key)) = key {
        format!(" (the certificate is for RSA with {} bits)", key.key_size())
    } else if let Ok(PublicKey::EC(_)) = key {
        " (the certificate is for an elliptic curve)".to_owned()
    } else {
        String::new()
    }
}

/// Puts each issuer behind what it has issued.
fn in_order(own: CertificateDer<'static>, mut others: Vec<CertificateDer<'static>>) -> Vec<CertificateDer<'static>> {
    let mut chain = vec![own];
    while let Some(at) = chain.last().and_then(|last| others.iter().position(|other| has_issued(other, last))) {
        chain.push(others.remove(at));
    }
    chain.append(&mut others);
    chain
}

fn has_issued(issuer: &[u8], certificate: &[u8]) -> bool {
    parse(issuer)
        .zip(parse(certificate))
        .is_some_and(|(issuer, issued)| issuer.subject().as_raw() == issued.issuer().as_raw())
}
