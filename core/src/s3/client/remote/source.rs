//! What only an import asks of a bucket.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;

use roxmltree::Node;

use super::{At, Make, Remote, Role, URL_ENCODING};
use crate::base::time::WallTime;
use crate::catalog::Versioning;
use crate::s3::client::document::{self, all, value};
use crate::s3::client::listing::has_ambiguous_marker;
use crate::s3::client::store::Call;
use crate::s3::client::{Error, Headers, Store};
use crate::s3::origin::{LOCATE, REDUNDANCY, VersionRedundancy};

/// It differs from the page size of [`Remote::list`], so that the pages of the two listings end at different keys.
const SECOND_PAGE: &str = "997";

const MAX_REDUNDANCY_BYTES: usize = 4096;

/// 2023-06-22. Until the day before, R2 computed multipart ETags in another way.
const R2_MD5_SINCE: WallTime = WallTime::from_millis(1_687_392_000_000);

/// A page of the keys that have a current object, in the store's order.
pub(crate) struct KeyPage {
    pub(crate) keys: Vec<String>,
    pub(crate) next: Option<String>,
}

impl Store {
    /// Opens the source of an import. If only current objects are wanted, an access key that may just list and read will do.
    pub(crate) async fn open_source(&self, bucket: &str, is_current_only: bool) -> Result<Remote, Error> {
        let opened = async {
            let source = Remote { role: Role::Source, ..self.open(bucket).await? };
            // Such an access key would not see the locks of objects either.
            if let Some(error) = source.lock_denial {
                return Err(error);
            }
            if is_current_only {
                source.check_full_access().await?;
            }
            source.with_lost_versioning().await
        };
        match Box::pin(opened).await {
            Err(error) if error.is_denied() && is_current_only => {
                let mut store = self.clone();
                let head = store.bucket_headers(bucket).await?;
                Ok(Remote { role: Role::LimitedSource, ..Remote::new(store, bucket, &head) })
            }
            opened => opened,
        }
    }
}

impl Remote {
    /// If a bucket's directory is renamed, MinIO loses its settings, but still serves its versions and enforces their locks. Any
    /// key may be the only one that shows this, so the whole bucket is listed. A volume finds it out by itself.
    async fn with_lost_versioning(self) -> Result<Self, Error> {
        if self.make != Make::Minio || self.versioning.is_some() {
            return Ok(self);
        }
        let suspended = Self { versioning: Some(Versioning::Suspended), ..self.clone() };
        let mut has_versions = false;
        let mut has_locks = false;
        let mut after = None;
        loop {
            let page = match suspended.list("", after.as_ref(), usize::MAX, true).await {
                Ok(page) => page,
                Err(error) if error.is_transient() || after.is_some() => return Err(error),
                // A bucket without versioning needs no permission to list versions.
                Err(_) => return Ok(self),
            };
            has_versions |= page.versions.iter().any(|version| version.id != "null" || version.is_marker);
            let mut attributes = page.versions.iter().filter_map(|version| version.attributes.as_ref());
            has_locks |= attributes.any(|attributes| attributes.legal_hold || attributes.retention.is_some());
            after = page.next;
            if after.is_none() || (has_versions && has_locks) {
                break;
            }
        }
        if !has_versions {
            return Ok(self);
        }
        self.check_versioning().await?;
        if has_locks {
            return Ok(Self { versioning: Some(Versioning::Enabled), has_locks: true, ..self });
        }
        Ok(suspended)
    }

    /// Fails with a denial unless the access key may list and read versions, and read their tags and locks.
    async fn check_full_access(&self) -> Result<(), Error> {
        let page = self.list("", None, 10, false).await?;
        let Some(first) = page.versions.iter().find(|version| !version.is_marker) else { return Ok(()) };
        let at = At { key: &first.key, id: Some(&first.id) };
        let read = async { self.attributes(at, &self.head(at, None).await?).await };
        // The copy reports any other problem with this object.
        read.await.err().filter(Error::is_denied).map_or(Ok(()), Err)
    }

    pub(crate) fn is_google(&self) -> bool {
        self.make == Make::Google
    }

    /// Whether the access key may only list and read current objects.
    pub(crate) const fn is_limited(&self) -> bool {
        matches!(self.role, Role::LimitedSource)
    }

    /// Whether the provider encrypts everything, whatever the bucket's owner has asked for.
    pub(crate) fn always_encrypts(&self) -> bool {
        self.is_amazon() || self.is_at_cloudflare
    }

    pub(crate) fn is_amazon(&self) -> bool {
        self.make == Make::Amazon
    }

    pub(crate) fn is_minio(&self) -> bool {
        self.make == Make::Minio
    }

    /// Whether it is read from local directories.
    pub(crate) const fn is_volume(&self) -> bool {
        matches!(self.make, Make::MinioVolume | Make::PlainFolder)
    }

    pub(crate) fn is_plain_folder(&self) -> bool {
        self.make == Make::PlainFolder
    }

    /// Asks a Lode how well a version or a delete marker is protected.
    pub(crate) async fn redundancy_of(&self, at: At<'_>) -> Result<VersionRedundancy, Error> {
        let call = self.object("GET", at, Headers::default()).query(LOCATE, Some(REDUNDANCY));
        let mut response = self.ask(Call { is_download: true, ..call }).await?.response;
        // An earlier release ignores the parameter, and sends the object.
        if response.headers.get("etag").is_some() {
            return Err(Error::broken("this server runs an earlier release: upgrade it first"));
        }
        let body = response.whole(MAX_REDUNDANCY_BYTES).await?;
        serde_json::from_slice(&body).map_err(|_| document::invalid("redundancy"))
    }

    /// Whether its listings leave out `a/b` if there is an object `a`.
    pub(crate) fn hides_keys(&self) -> bool {
        self.is_minio()
    }

    /// Whether the ETag of a multipart object from this time is computed from the MD5s of its parts.
    pub(crate) fn has_md5_of_parts(&self, written: WallTime) -> bool {
        self.make != Make::Google && (!self.is_at_cloudflare || written >= R2_MD5_SINCE)
    }

    /// Fails if the bucket had no versioning when it was opened, and has it now. It can never go back to having none.
    pub(crate) async fn check_versioning(&self) -> Result<(), Error> {
        if self.versioning.is_some() || self.is_limited() {
            return Ok(());
        }
        match Box::pin(self.store.clone().versioning_of(&self.name)).await? {
            Some(_) => Err(Error::broken("the source has just enabled versioning; try again")),
            None => Ok(()),
        }
    }

    /// How many versions Ceph counts, without delete markers, but with the parts of unfinished uploads.
    pub(crate) async fn counted_versions(&self) -> Result<Option<u64>, Error> {
        let head = self.store.clone().bucket_headers(&self.name).await?;
        Ok(head.get("x-rgw-object-count").and_then(|count| count.parse().ok()))
    }

    /// Lists with another operation than [`list`](Self::list) does, so that the two are unlikely to share a fault.
    pub(crate) async fn current_keys(&self, after: Option<&str>) -> Result<KeyPage, Error> {
        let plain = self.unescaped_listing(self.bucket("GET"), "").query("max-keys", Some(SECOND_PAGE));
        let plain = if self.has_versions() {
            plain.query("list-type", Some("2")).query("continuation-token", after)
        } else {
            plain.query("marker", after)
        };
        let mut encoding = URL_ENCODING;
        loop {
            let answer = self.ask(plain.clone().query("encoding-type", encoding)).await?;
            let page = self.store.read(&answer.body, "ListBucketResult", |root| {
                if encoding.is_some() && has_ambiguous_marker(root, "NextMarker") {
                    return Ok(None);
                }
                self.read_key_page(root).map(Some)
            });
            match page? {
                Some(page) => return Ok(page),
                None => encoding = None,
            }
        }
    }

    fn read_key_page(&self, root: Node<'_, '_>) -> Result<KeyPage, Error> {
        let is_escaped = document::is_escaped(root);
        let keys = all(root, "Contents").map(|node| document::key(node, "Key", is_escaped));
        let mut keys = keys.collect::<Result<Vec<_>, _>>()?;
        let next = if !value::<bool>(root, "IsTruncated")? {
            None
        } else if self.has_versions() {
            Some(document::key(root, "NextContinuationToken", false)?)
        } else if keys.is_empty() || self.make == Make::Minio {
            // Without its own marker, MinIO reads its directories again for each page.
            Some(document::key(root, "NextMarker", is_escaped)?)
        } else {
            keys.last().cloned()
        };
        keys.retain_mut(|key| self.strip_prefix(key));
        Ok(KeyPage { keys, next })
    }
}
