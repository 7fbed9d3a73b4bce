//! Finds out what a replication target supports, when the first object needs it.
//!
//! Each feature is tested once with a *probe*, which is a trial request. If the target lacks tags or website redirects, copies are
//! made without them. A copy goes without its encryption or its lock only if the operator has allowed that. Each such *omission* is
//! recorded, so that the operator can see what the replica lacks.

use alloc::boxed::Box;
use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicBool, AtomicU8, Ordering};
use core::time::Duration;

use super::Mirror;
use super::headers::ENCRYPTION;
use crate::object::origin::Way;
use crate::s3::client::{At, Attributes, BoxFuture, Error, Headers};
use crate::s3::verbatim::MINIO_META;

const CANNOT_ENCRYPT: &str = "it is encrypted here, but the target does not confirm SSE-S3. Enable that there, or \
    repeat `lode replicate add` with --allow-unencrypted";
pub(super) const CANNOT_LOCK: &str = "it is locked here, but the target bucket has no Object Lock. Use a bucket that \
    has it, or repeat `lode replicate add` with --allow-unlocked";

const REDIRECT: &str = "x-amz-website-redirect-location";

/// The states of a [`Probe`].
const UNKNOWN: u8 = 0;
const RUNNING: u8 = 1;
const SUPPORTED: u8 = 2;
const UNSUPPORTED: u8 = 3;

/// How often a transfer checks whether another one has finished the probe.
const PROBE_POLL: Duration = Duration::from_millis(50);

/// What is known about a target. All transfers to it share this.
#[derive(Default)]
pub(crate) struct Features {
    encryption: Probe,
    /// Whether a bucket at Amazon encrypts with a KMS key by default.
    default_kms: Probe,
    tags: Probe,
    redirects: Probe,
    /// This and the next two test whether the target keeps an object key as it is if it begins with a slash, has `//`, or both.
    leading_slash: Probe,
    double_slash: Probe,
    both_slashes: Probe,
    /// Whether the target has refused a multipart upload whose parts had different sizes.
    pub(super) needs_equal_parts: AtomicBool,
    /// Whether the target denies writes that do not ask for encryption.
    pub(super) demands_encryption: AtomicBool,
    /// This and the following flags record the omissions. They only serve the report, and decide nothing about later copies.
    omits_encryption: AtomicBool,
    omits_locks: AtomicBool,
    omits_minio_metadata: AtomicBool,
    omits_redirects: AtomicBool,
    omits_tags: AtomicBool,
}

/// The state of the test for one feature.
#[derive(Default)]
struct Probe(AtomicU8);

/// Lets another transfer run the probe if this one fails or is cancelled.
struct Running<'a>(&'a Probe);

impl Probe {
    /// Sets the state to `to` if it is `from`. Otherwise the error is the actual state.
    fn change(&self, from: u8, to: u8) -> Result<u8, u8> {
        self.0.compare_exchange(from, to, Ordering::Relaxed, Ordering::Relaxed)
    }
}

impl Drop for Running<'_> {
    fn drop(&mut self) {
        _ = self.0.change(RUNNING, UNKNOWN);
    }
}

impl Features {
    /// The names of the features that some copies lack.
    pub(crate) fn omitted(&self) -> impl Iterator<Item = String> {
        let all = [
            ("encryption", &self.omits_encryption),
            ("locks", &self.omits_locks),
            ("minio-metadata", &self.omits_minio_metadata),
            ("redirects", &self.omits_redirects),
            ("tags", &self.omits_tags),
        ];
        all.into_iter().filter(|(_, omits)| omits.load(Ordering::Relaxed)).map(|(name, _)| name.into())
    }

    /// Makes the next copy probe for encryption again, because the operator may have enabled it at the target.
    pub(crate) fn forget_missing_encryption(&self) {
        _ = self.encryption.change(UNSUPPORTED, UNKNOWN);
    }
}

impl Mirror {
    /// Returns the result of the probe. It runs `test` only if no other transfer has done so, or is doing so.
    async fn supports(&self, probe: &Probe, test: BoxFuture<'_, Result<bool, Error>>) -> Result<bool, Error> {
        while let Err(state) = probe.change(UNKNOWN, RUNNING) {
            if state != RUNNING {
                return Ok(state == SUPPORTED);
            }
            self.target.store().transport().sleep(PROBE_POLL).await;
        }
        let _running = Running(probe);
        let is_supported = test.await?;
        _ = probe.change(RUNNING, if is_supported { SUPPORTED } else { UNSUPPORTED });
        Ok(is_supported)
    }

    /// The object key for probes. It has the rule's prefix, because the access key may be limited to that.
    fn probe_key(&self) -> String {
        format!("{}lode-probe", self.rules.prefix)
    }

    /// Whether the target would take this key for another one, as a file system takes `a//b` for `a/b`.
    pub(super) async fn collapses_slashes(&self, key: &str) -> Result<bool, Error> {
        if self.is_target_lode() {
            return Ok(false);
        }
        let full_key = self.target.full_key(key);
        let has_leading_slash = full_key.starts_with('/');
        let has_double_slash = full_key.contains("//");
        let probe = match (has_leading_slash, has_double_slash) {
            (false, false) => return Ok(false),
            (true, false) => &self.features.leading_slash,
            (false, true) => &self.features.double_slash,
            (true, true) => &self.features.both_slashes,
        };
        let keeps_slashes = self.supports(probe, Box::pin(self.target.probe_slashes(key))).await?;
        Ok(!keeps_slashes)
    }

    /// Adds the attributes and the storage class to the headers of a new replica, and leaves out what the target lacks.
    ///
    /// # Errors
    /// A refusal if the copy would lose its encryption or its lock without the operator's consent.
    pub(super) async fn fit_to_target(&self, headers: &mut Headers, mut original: Attributes) -> Result<(), Error> {
        if self.lacks_required_lock(&original) {
            return Err(self.refusal("TargetCannotLock", CANNOT_LOCK));
        }
        self.fit_encryption(headers).await?;
        if self.omits_redirect(headers).await? {
            headers.0.retain(|(name, _)| name != REDIRECT);
        }
        if self.omits_minio_metadata(headers) {
            headers.0.retain(|(name, _)| !name.starts_with(MINIO_META));
        }
        self.omit_unsupported_tags(&mut original).await?;
        self.initial_attributes(&original).add_to(headers);
        if let Some(class) = &self.rules.target.storage_class {
            headers.0.retain(|(name, _)| name != "x-amz-storage-class");
            headers.push("x-amz-storage-class", class);
        }
        // The omissions are recorded before the write, because after a crash nobody would look at the copy again.
        let omitted: Vec<_> = self.features.omitted().collect();
        if !omitted.is_empty()
            && let Some(ledger) = &self.ledger
        {
            ledger.record_omissions(omitted).await?;
        }
        Ok(())
    }

    /// Adds the request for SSE-S3 if the target demands it, and removes it if the target cannot or should not get it.
    async fn fit_encryption(&self, headers: &mut Headers) -> Result<(), Error> {
        if headers.get(ENCRYPTION).is_none() {
            if self.features.demands_encryption.load(Ordering::Relaxed) {
                headers.push(ENCRYPTION, "AES256");
            }
            return Ok(());
        }
        let key = self.probe_key();
        // The header would override the KMS key that the bucket's owner has chosen.
        let has_default_kms = self.target.is_amazon()
            && self.supports(&self.features.default_kms, Box::pin(self.target.probe_default_kms(&key))).await?;
        if !has_default_kms {
            if self.supports(&self.features.encryption, Box::pin(self.target.probe_encryption(&key))).await? {
                return Ok(());
            }
            self.omit_encryption()?;
        }
        headers.0.retain(|(name, _)| name != ENCRYPTION);
        Ok(())
    }

    /// Whether the target has an object under another Unicode normalization of this key. Call it only if the target does not list
    /// the key: if a request for the key then finds an object, that object has the other spelling.
    pub(super) async fn has_other_spelling(&self, key: &str) -> Result<bool, Error> {
        if !self.target.may_normalize(key) {
            return Ok(false);
        }
        match self.target.head(At { key, id: None }, None).await {
            Err(error) if error.status == 404 => Ok(false),
            outcome => outcome.map(|_| true),
        }
    }

    /// Checks the response to a write that has asked for encryption, because the target may have changed since the probe.
    pub(super) async fn confirm_encryption(&self, key: &str, response: &Headers) -> Result<(), Error> {
        if self.is_target_lode() || response.get(ENCRYPTION).is_some() {
            return Ok(());
        }
        let head = self.target.head(At { key, id: None }, None).await?;
        if head.get(ENCRYPTION).is_some() {
            return Ok(());
        }
        _ = self.features.encryption.change(SUPPORTED, UNSUPPORTED);
        self.omit_encryption()
    }

    /// Records that a copy is not encrypted, or fails if the rule does not allow that.
    pub(super) fn omit_encryption(&self) -> Result<(), Error> {
        if !self.rules.target.allows_unencrypted {
            return Err(self.refusal("TargetCannotEncrypt", CANNOT_ENCRYPT));
        }
        self.features.omits_encryption.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// Clears the tags if the target cannot store any, and records the omission.
    pub(super) async fn omit_unsupported_tags(&self, attributes: &mut Attributes) -> Result<(), Error> {
        if attributes.tags.is_empty() {
            return Ok(());
        }
        let key = self.probe_key();
        if !self.supports(&self.features.tags, Box::pin(self.target.probe_tags(&key))).await? {
            self.features.omits_tags.store(true, Ordering::Relaxed);
            attributes.tags.clear();
        }
        Ok(())
    }

    /// Whether these headers have a website redirect that the target would not keep. The omission is recorded.
    pub(super) async fn omits_redirect(&self, headers: &Headers) -> Result<bool, Error> {
        if headers.get(REDIRECT).is_none() || self.is_target_lode() {
            return Ok(false);
        }
        let key = self.probe_key();
        // MinIO accepts the header, and drops it.
        let is_supported = !self.target.is_minio()
            && self.supports(&self.features.redirects, Box::pin(self.target.probe_header(&key, REDIRECT, "/"))).await?;
        self.features.omits_redirects.store(!is_supported, Ordering::Relaxed);
        Ok(!is_supported)
    }

    /// Whether the target keeps `x-minio-meta-*`, and values that are not UTF-8.
    pub(super) fn keeps_any_header(&self) -> bool {
        self.is_target_lode() || self.target.is_minio()
    }

    /// Whether these headers have `x-minio-meta-*` that the target would ignore. The omission is recorded.
    pub(super) fn omits_minio_metadata(&self, headers: &Headers) -> bool {
        let omits = !self.keeps_any_header() && headers.0.iter().any(|(name, _)| name.starts_with(MINIO_META));
        self.features.omits_minio_metadata.fetch_or(omits, Ordering::Relaxed);
        omits
    }

    /// Whether the target cannot lock this version's copy, and the rule does not allow that. An allowed omission is recorded.
    pub(super) fn lacks_required_lock(&self, original: &Attributes) -> bool {
        let is_locked = original.legal_hold || self.active_retention(original).is_some();
        // An import gives its bucket Object Lock before it copies anything, and fails if it cannot.
        if !is_locked || self.target.has_locks || self.rules.way == Way::Import {
            return false;
        }
        self.features.omits_locks.store(self.rules.target.allows_unlocked, Ordering::Relaxed);
        !self.rules.target.allows_unlocked
    }

    /// Whether a replication target objects to this very request, so that sending it again would not help.
    pub(super) fn is_refused_by_target(&self, error: &Error) -> bool {
        self.rules.way == Way::Replica && error.is_refusal() && error.host == self.target.store().endpoint().host
    }

    /// An error of our own that is treated like a refusal by the target.
    fn refusal(&self, code: &str, message: &str) -> Error {
        Error::refused(400, code, message).at(&self.target.store().endpoint().host)
    }
}
