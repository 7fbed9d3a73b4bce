//! The calls that a replication target needs: a prefix for all object keys, and probes that leave no object behind.
//!
//! A probe is a multipart upload that is aborted. An object would not do, because Object Lock or the access key's policy can forbid
//! its removal.

use alloc::string::{String, ToString};
use alloc::vec::Vec;
use alloc::{format, vec};

use roxmltree::Node;

use super::{At, Make, Remote};
use crate::catalog::lock::{DefaultRetention, LockPeriod};
use crate::object::origin::Site;
use crate::s3::client::document::{all, text, value};
use crate::s3::client::{Body, Cursor, Error, Headers};
use crate::s3::origin::{ORIGINS, REPLICATES_TO, VIA};

const ENCRYPTION: &str = "x-amz-server-side-encryption";

/// The response to CreateMultipartUpload.
pub(super) struct Upload {
    pub(super) id: String,
    /// The object key as the store has understood it.
    key: Option<String>,
    encryption: Option<String>,
    was_encryption_demanded: bool,
}

impl Remote {
    /// Treats one folder as the whole bucket. A missing slash at its end is added.
    #[must_use]
    pub fn below(self, folder: &str) -> Self {
        let slash = if folder.is_empty() || folder.ends_with('/') { "" } else { "/" };
        Self { key_prefix: format!("{folder}{slash}"), ..self }
    }

    /// Empty for the whole bucket.
    pub(crate) fn folder(&self) -> &str {
        &self.key_prefix
    }

    /// The object key that the store sees.
    pub(crate) fn full_key(&self, key: &str) -> String {
        format!("{}{key}", self.key_prefix)
    }

    /// Returns false unless the key is within the folder.
    pub(super) fn strip_prefix(&self, key: &mut String) -> bool {
        let is_within = key.len() > self.key_prefix.len() && key.starts_with(&self.key_prefix);
        if is_within {
            key.replace_range(..self.key_prefix.len(), "");
        }
        is_within
    }

    pub(crate) fn cursor_after(&self, key: &str) -> Cursor {
        Cursor::after_key(&self.full_key(key))
    }

    pub(super) async fn begin_upload(&self, key: &str, headers: Headers) -> Result<Upload, Error> {
        let call = self.object("POST", At { key, id: None }, headers).about("uploads");
        let answer = self.store.send(&call, Body::Bytes(Vec::new())).await?;
        let encryption = answer.response.headers.get(ENCRYPTION).map(String::from);
        self.store.read(&answer.body, "InitiateMultipartUpload", |root| {
            Ok(Upload {
                id: value(root, "UploadId")?,
                key: text(root, "Key"),
                encryption,
                was_encryption_demanded: false,
            })
        })
    }

    /// Begins an upload for a probe. A common bucket policy at Amazon denies it unless it asks for encryption.
    async fn begin_probe(&self, key: &str, mut headers: Headers) -> Result<Upload, Error> {
        match self.begin_upload(key, headers.clone()).await {
            Err(error) if error.is_denied() && self.is_amazon() => {
                headers.push(ENCRYPTION, "AES256");
                let upload = self.begin_upload(key, headers).await?;
                Ok(Upload { was_encryption_demanded: true, ..upload })
            }
            outcome => outcome,
        }
    }

    /// Returns the ID of an upload that the caller must abort.
    pub(crate) async fn create_probe(&self, key: &str, headers: Headers) -> Result<String, Error> {
        Ok(self.begin_probe(key, headers).await?.id)
    }

    async fn try_upload(&self, key: &str, headers: Headers) -> Result<Upload, Error> {
        let upload = self.begin_probe(key, headers).await?;
        // The operator was warned if the access key cannot abort uploads.
        _ = self.abort(key, &upload.id).await;
        Ok(upload)
    }

    /// Whether the store accepts only writes that ask for encryption. Fails if it accepts none.
    pub(crate) async fn probe_demands_encryption(&self, key: &str) -> Result<bool, Error> {
        Ok(self.try_upload(key, Headers::default()).await?.was_encryption_demanded)
    }

    /// Whether the bucket encrypts with a KMS key by default.
    pub(crate) async fn probe_default_kms(&self, key: &str) -> Result<bool, Error> {
        let upload = self.try_upload(key, Headers::default()).await?;
        Ok(upload.encryption.is_some_and(|kind| kind.starts_with("aws:kms")))
    }

    /// Whether the store may take this key for one with another Unicode normalization, as R2 does.
    pub(crate) fn may_normalize(&self, key: &str) -> bool {
        self.is_at_cloudflare && self.versioning.is_none() && !key.is_ascii()
    }

    /// Fails unless the store accepts an ordinary upload.
    pub(crate) async fn probe_write(&self, key: &str) -> Result<(), Error> {
        self.try_upload(key, Headers::default()).await.map(drop)
    }

    /// Whether the store confirms SSE-S3. Some stores accept the header and ignore it.
    pub(crate) async fn probe_encryption(&self, key: &str) -> Result<bool, Error> {
        let upload = match self.begin_upload(key, header(ENCRYPTION, "AES256")).await {
            Err(error) if is_unknown_feature(&error) => return self.probe_write(key).await.map(|()| false),
            upload => upload?,
        };
        let mut is_confirmed = Ok(true);
        if upload.encryption.is_none() {
            // MinIO confirms it only for parts.
            let part = self.put_part(key, &upload.id, 1, Headers::default(), Body::Bytes(vec![0])).await;
            is_confirmed = part.map(|answer| answer.get(ENCRYPTION).is_some());
        }
        _ = self.abort(key, &upload.id).await;
        is_confirmed
    }

    /// Whether the store keeps tags. Some stores refuse the header, and others ignore it and lack GetObjectTagging.
    pub(crate) async fn probe_tags(&self, key: &str) -> Result<bool, Error> {
        if self.make != Make::Other {
            return Ok(self.make != Make::Google);
        }
        let read = self.ask(self.object("GET", At { key, id: None }, Headers::default()).about("tagging")).await;
        // A store that knows the call says that the object is missing, or denies it. A missing bucket or a wrong key says nothing.
        let knows_call = |error: &Error| matches!(error.status, 403 | 404) && !error.is_general();
        match read {
            Err(error) if !knows_call(&error) => self.is_supported(key, Err(error)).await,
            Ok(_) | Err(_) => self.probe_header(key, "x-amz-tagging", "lode=probe").await,
        }
    }

    /// Whether the store accepts this header in a write.
    pub(crate) async fn probe_header(&self, key: &str, name: &str, value: &str) -> Result<bool, Error> {
        let outcome = self.try_upload(key, header(name, value)).await;
        self.is_supported(key, outcome.map(drop)).await
    }

    /// A missing permission does not count as a missing feature.
    async fn is_supported(&self, key: &str, outcome: Result<(), Error>) -> Result<bool, Error> {
        match outcome {
            // The second probe shows that the store does not refuse everything.
            Err(error) if is_unknown_feature(&error) => self.probe_write(key).await.map(|()| false),
            Err(error) if error.status != 403 || error.is_general() => Err(error),
            Ok(()) | Err(_) => Ok(true),
        }
    }

    /// Whether the store keeps each slash of this key, which begins with one or has two in a row.
    pub(crate) async fn probe_slashes(&self, key: &str) -> Result<bool, Error> {
        if self.make == Make::Seaweed {
            return Ok(false);
        }
        let slashes = |key: &str| key.matches('/').count() + key.matches("%2F").count();
        let understood = self.try_upload(key, Headers::default()).await?.key;
        Ok(understood.is_none_or(|understood| slashes(&understood) >= slashes(&self.full_key(key))))
    }

    /// Whether the store has no versioning at all.
    pub(crate) async fn lacks_versioning(&self) -> bool {
        let call = self.bucket("GET").about("versions").query("max-keys", Some("1"));
        self.make == Make::Other && self.ask(call).await.is_err_and(|error| error.is_unsupported())
    }

    /// The sites that this bucket's objects reach, also through other targets. `via` are the sites that lead here.
    pub(crate) async fn downstream_sites(&self, via: &[Site]) -> Result<Vec<Site>, Error> {
        if self.replicates_to.is_empty() {
            return Ok(Vec::new());
        }
        let via = via.iter().map(ToString::to_string).collect::<Vec<_>>().join(",");
        let answer = self.ask(self.bucket("HEAD").header(ORIGINS, Some("1")).header(VIA, Some(&via))).await?;
        Ok(answer.response.headers.get(REPLICATES_TO).unwrap_or_default().split(',').filter_map(Site::read).collect())
    }
}

fn header(name: &str, value: &str) -> Headers {
    Headers(vec![(name.into(), value.into())])
}

fn is_unknown_feature(error: &Error) -> bool {
    error.is_refusal() && error.status != 403
}

/// Reads an `ObjectLockConfiguration`.
pub(super) fn default_retention(root: Node<'_, '_>) -> Result<Option<DefaultRetention>, Error> {
    let Some(default) = all(root, "Rule").flat_map(|rule| all(rule, "DefaultRetention")).next() else {
        return Ok(None);
    };
    // Some stores send the unused period as 0.
    let count = |name| value::<u32>(default, name).ok().filter(|count| *count > 0);
    let period = count("Days").map(LockPeriod::Days).or(count("Years").map(LockPeriod::Years));
    period.map(|period| Ok(DefaultRetention { mode: value(default, "Mode")?, period })).transpose()
}
