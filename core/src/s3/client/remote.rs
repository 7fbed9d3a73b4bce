//! The calls on one bucket.

mod generations;
mod google;
mod source;
mod target;

use alloc::boxed::Box;
use alloc::format;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::sync::atomic::{AtomicBool, Ordering};

use super::document::{self, all, child, invalid, text, value};
use super::store::{Answer, Call};
use super::{Attributes, Body, Cursor, Error, Headers, Page, Response, Store, listing};
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::base::time::WallTime;
use crate::catalog::Versioning;
use crate::catalog::lock::{DefaultRetention, LockMode};
use crate::object::origin::{Origin, Site};
use crate::s3::origin::{ORIGINS, REPLICATES_TO, SITE};
use crate::s3::tags::Tags;
use crate::s3::time::XmlTime;
use crate::s3::xml::{Element, NAMESPACE};

/// Listings are asked to escape their keys, because XML cannot hold every character.
const URL_ENCODING: Option<&str> = Some("url");

/// A volume marks its responses with this. The value is `minio` or `folder`. No real header can have this name.
pub(crate) const VOLUME_HEADER: &str = ":volume";

const MAX_PARTS: usize = 10_000;
/// A page of 1,000 parts is shorter than this, and an object with two parts is longer.
const MAX_PART_LIST_BYTES: usize = 2 << 20;
const LOCK_RIGHT: &str = "s3:GetBucketObjectLockConfiguration, which B2 calls readBucketRetentions";
const TAG_RIGHTS: &str = "s3:GetObjectTagging and s3:GetObjectVersionTagging";

/// A bucket of a [`Store`], as it was when it was opened.
///
/// A call is repeated after transient errors, four times within 3 s. One that would add a second version or upload is not.
#[derive(Clone)]
pub struct Remote {
    pub name: String,
    pub versioning: Option<Versioning>,
    pub has_locks: bool,
    pub(crate) default_retention: Option<DefaultRetention>,
    /// Why it is unknown whether the bucket has locks. It then counts as having none.
    pub(crate) lock_denial: Option<Error>,
    /// Only a Lode that keeps origins has one.
    pub site: Option<Site>,
    pub replicates_to: Vec<Site>,
    /// Requests put this before each object key, and listings remove it.
    key_prefix: String,
    store: Store,
    make: Make,
    role: Role,
    /// Whether Cloudflare answers, which usually means R2.
    is_at_cloudflare: bool,
    /// Whether the key has shown that it may read tags and locks.
    sees_attributes: Arc<AtomicBool>,
}

/// The stores whose habits save requests.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Make {
    Lode,
    Minio,
    Amazon,
    Seaweed,
    Google,
    /// The disks of a stopped MinIO.
    MinioVolume,
    PlainFolder,
    Other,
}

/// What a bucket was opened for.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Role {
    General,
    /// The source of an import.
    Source,
    /// The same, with an access key that may only list and read current objects. Versioning and locks are unknown.
    LimitedSource,
}

/// A version, or without an id the current one.
#[derive(Debug, Clone, Copy)]
pub struct At<'a> {
    pub key: &'a str,
    pub id: Option<&'a str>,
}

impl Store {
    /// Finds out the region of a bucket, and what it keeps. A key that may not ask this is refused: a guess could lose
    /// versions or locks.
    pub async fn open(&self, bucket: &str) -> Result<Remote, Error> {
        let mut store = self.clone();
        // This comes first, because the answer to a HEAD cannot say what is wrong.
        let versioning = store.versioning_of(bucket).await?;
        let head = store.bucket_headers(bucket).await?;
        let mut remote = Remote { versioning, ..Remote::new(store, bucket, &head) };
        // Google has its own headers for retention, and no legal holds.
        if versioning.is_none() || remote.make == Make::Google {
            return Ok(remote);
        }
        let locks = if_set(remote.ask(remote.bucket("GET").about("object-lock")).await);
        match locks.map_err(|error| error.needing(LOCK_RIGHT)) {
            Ok(None) => {}
            Ok(Some(body)) => {
                let status = self.read(&body, "ObjectLockConfiguration", |root| Ok(text(root, "ObjectLockEnabled")))?;
                remote.has_locks = status.is_some_and(|status| status.trim() == "Enabled");
                remote.default_retention = self.read(&body, "ObjectLockConfiguration", target::default_retention)?;
            }
            // B2's usual application key for a bucket without locks may not ask.
            Err(error) if error.is_denied() && remote.make == Make::Other => remote.lock_denial = Some(error),
            Err(error) => return Err(error),
        }
        Ok(remote)
    }

    async fn versioning_of(&mut self, bucket: &str) -> Result<Option<Versioning>, Error> {
        let get = Call { method: "GET", bucket, ..Call::default() };
        let answer = if_set(self.find(&get.clone().about("versioning")).await);
        // R2's tokens for one bucket may not read its settings. A denial proves nothing, but a store that does not even
        // implement the listing of versions has none.
        if answer.as_ref().is_err_and(Error::is_denied) {
            let versions = self.find(&get.about("versions").query("max-keys", Some("1"))).await;
            let is_r2 = self.endpoint().host.ends_with(".r2.cloudflarestorage.com");
            if versions.is_err_and(|error| error.status == 501 || (is_r2 && error.is_denied())) {
                return Ok(None);
            }
        }
        let Some(body) = answer.map_err(|error| error.needing("s3:GetBucketVersioning"))? else { return Ok(None) };
        self.read(&body, "VersioningConfiguration", |root| match text(root, "Status").as_deref().map(str::trim) {
            Some("Enabled") => Ok(Some(Versioning::Enabled)),
            Some("Suspended") => Ok(Some(Versioning::Suspended)),
            None | Some("Disabled" | "Off") => Ok(None),
            Some(_) => Err(invalid("Status")),
        })
    }

    /// The answer to HeadBucket. B2's keys for one bucket may be denied that, so a short listing can take its place.
    async fn bucket_headers(&mut self, bucket: &str) -> Result<Headers, Error> {
        let call = |method| Call { method, bucket, ..Call::default() };
        let mut answer = self.find(&call("HEAD").header(ORIGINS, Some("1"))).await;
        if answer.as_ref().is_err_and(Error::is_denied) {
            answer = self.find(&call("GET").query("list-type", Some("2")).query("max-keys", Some("1"))).await;
        }
        Ok(answer.map_err(of_bucket)?.response.headers)
    }
}

impl Remote {
    /// A bucket without versions or locks. `head` is the answer to HeadBucket.
    fn new(store: Store, bucket: &str, head: &Headers) -> Self {
        let [site, targets, server, node] =
            [SITE, REPLICATES_TO, "server", "x-amz-id-2"].map(|name| head.get(name).unwrap_or_default());
        let site = Site::read(site);
        let make = match server {
            _ if site.is_some() => Make::Lode,
            _ if head.get(VOLUME_HEADER) == Some("folder") => Make::PlainFolder,
            _ if head.get(VOLUME_HEADER).is_some() => Make::MinioVolume,
            "AmazonS3" => Make::Amazon,
            "UploadServer" => Make::Google,
            _ if server.starts_with("SeaweedFS") => Make::Seaweed,
            // A proxy replaces the name, but not the hash by which MinIO names its node.
            _ if server.starts_with("MinIO") || crate::base::hex::read::<32>(node).is_some() => Make::Minio,
            _ => Make::Other,
        };
        Self {
            name: bucket.into(),
            versioning: None,
            has_locks: false,
            default_retention: None,
            lock_denial: None,
            site,
            key_prefix: String::new(),
            replicates_to: targets.split(',').filter_map(|site| Site::read(site.trim())).collect(),
            store,
            make,
            role: Role::General,
            is_at_cloudflare: make == Make::Other && server == "cloudflare",
            sees_attributes: Arc::default(),
        }
    }

    #[must_use]
    pub const fn store(&self) -> &Store {
        &self.store
    }

    /// Has a Lode make durable all versions that it has listed, also those whose writes it did not acknowledge.
    pub(crate) async fn flush(&self) -> Result<(), Error> {
        self.ask(self.bucket("HEAD").header(crate::s3::origin::FLUSH, Some("1"))).await.map(drop).map_err(of_bucket)
    }

    /// Fails with `NoSuchBucket` if it is gone.
    pub async fn exists(&self) -> Result<(), Error> {
        Box::pin(self.store.clone().bucket_headers(&self.name)).await.map(drop)
    }

    /// At most `limit` versions, and at most 1,000. Only a page without `next` is the last one: others may be empty.
    pub async fn list(
        &self,
        prefix: &str,
        after: Option<&Cursor>,
        limit: usize,
        with_attributes: bool,
    ) -> Result<Page, Error> {
        if self.make == Make::Google && self.has_versions() {
            let mut page = Box::pin(self.list_generations(prefix, after, limit)).await?;
            page.versions.retain_mut(|listed| self.strip_prefix(&mut listed.key));
            return Ok(page);
        }
        let (call, key, mark, root, right) = if self.has_versions() {
            let call = self.bucket("GET").about("versions");
            (call, "key-marker", "version-id-marker", "ListVersionsResult", "s3:ListBucketVersions")
        } else {
            let call = self.bucket("GET").query("list-type", Some("2"));
            (call, "start-after", "continuation-token", "ListBucketResult", "s3:ListBucket")
        };
        let plain = self
            .unescaped_listing(call, prefix)
            .query(key, after.and_then(|after| after.key.as_deref()))
            .query(mark, after.and_then(|after| after.mark.as_deref()))
            .header("x-amz-optional-object-attributes", (self.make == Make::Amazon).then_some("RestoreStatus"));
        let is_own_kind = matches!(self.make, Make::Lode | Make::Minio) || self.is_volume();
        let mut metadata = (with_attributes && is_own_kind && !self.is_limited()).then_some("true");
        let mut limit = limit.clamp(1, 1000);
        let mut encoding = URL_ENCODING;
        let mut page = loop {
            let call = plain.clone().query("max-keys", Some(&limit.to_string())).query("metadata", metadata);
            let answer = self.ask(call.query("encoding-type", encoding)).await.map_err(|error| error.needing(right))?;
            let page = self.store.read(&answer.body, root, |root| {
                if encoding.is_some() && listing::has_ambiguous_marker(root, "NextKeyMarker") {
                    return Ok(None);
                }
                Page::read(root, self.has_versions(), after).map(Some)
            });
            let Some(page) = page.transpose() else {
                encoding = None;
                continue;
            };
            match page {
                // MinIO makes elements of the names of metadata, also of those that XML forbids.
                Err(_) if metadata.is_some() => metadata = None,
                // B2's times have only seconds. A page that ends with the first of the tied entries shows which one that is.
                Ok(Page { first_guess: Some(place), .. }) if self.make == Make::Other && place + 1 < limit => {
                    limit = place + 1
                }
                page => break page?,
            }
        };
        // If the bucket has got versions meanwhile, the page may lack older ones, which cannot be put in later.
        if self.role == Role::Source {
            self.check_versioning().await?;
        }
        page.versions.retain_mut(|listed| self.strip_prefix(&mut listed.key) && listed.key.starts_with(prefix));
        let is_told_all = match page.versions.iter().find(|listed| listed.attributes.is_some()) {
            Some(listed) => self.check_rights(At { key: &listed.key, id: Some(&listed.id) }).await.is_ok(),
            None => true,
        };
        for listed in &mut page.versions {
            listed.attributes.take_if(|_| !is_told_all);
            // For these, a storage class is only a name.
            listed.is_archived &= !is_own_kind;
        }
        Ok(page)
    }

    /// The headers of a version or of one of its parts, with checksums.
    pub async fn head(&self, at: At<'_>, part: Option<u16>) -> Result<Headers, Error> {
        let call = self.reading("HEAD", at, Headers::default());
        Ok(self.as_stored(call.query("partNumber", part.map(|part| part.to_string()).as_deref())).await?.headers)
    }

    /// The bytes as they are stored, with checksums.
    pub async fn get(&self, at: At<'_>, headers: Headers) -> Result<Response, Error> {
        if self.is_made_up_marker(at) {
            return Err(Error::refused(404, "NoSuchVersion", "Google stores no delete markers"));
        }
        self.as_stored(Call { is_download: true, ..self.reading("GET", at, headers) }).await
    }

    /// Reads a version with the bytes and headers that its writer has sent.
    async fn as_stored(&self, call: Call<'_>) -> Result<Response, Error> {
        let mut response = self.undecoded(call).await?;
        if self.make == Make::Google {
            google::translate_headers(&mut response.headers);
        }
        Ok(response)
    }

    /// Google and R2 decompress an object with `Content-Encoding: gzip` unless the client accepts gzip. Accepting it always
    /// would make proxies compress other objects.
    async fn undecoded(&self, call: Call<'_>) -> Result<Response, Error> {
        let accepting = |encoding| call.clone().header("accept-encoding", Some(encoding));
        let response = self.ask(accepting("identity")).await?.response;
        let header = |name| response.headers.get(name);
        let is_transformed = header("x-goog-stored-content-encoding") == Some("gzip")
            || (self.is_at_cloudflare && header("content-length").is_none());
        if !is_transformed || header("content-encoding").is_some() {
            return Ok(response);
        }
        let compressed = self.ask(accepting("gzip")).await?.response;
        // Only what is compressed on the fly has no length.
        Ok(if compressed.headers.get("content-length").is_some() { compressed } else { response })
    }

    /// Empty if the store does not tell them. MinIO tells the sizes after compression and encryption.
    pub async fn part_sizes(&self, at: At<'_>) -> Result<Vec<u64>, Error> {
        let (mut sizes, mut last) = (Vec::new(), 0_u16);
        loop {
            let before = last;
            let call = self
                .object("GET", at, Headers::default())
                .about("attributes")
                .header("x-amz-object-attributes", Some("ObjectParts"))
                .header("x-amz-part-number-marker", (last > 0).then(|| last.to_string()).as_deref());
            let mut response = self.ask(Call { is_download: true, ..call }).await?.response;
            // Ceph 16 ignores the parameter, and sends the object.
            let length_bytes = response.headers.get("content-length").and_then(|length| length.parse::<u64>().ok());
            let has_etag = response.headers.get("etag").is_some();
            if length_bytes.map_or(has_etag, |bytes| bytes > MAX_PART_LIST_BYTES as u64) {
                return Ok(Vec::new());
            }
            let body = response.whole(MAX_PART_LIST_BYTES).await.map_err(|error| self.store.blame(error))?;
            if has_etag && document::read(&body, "GetObjectAttributes", |_| Ok(())).is_err() {
                return Ok(Vec::new());
            }
            let is_truncated = self.store.read(&body, "GetObjectAttributes", |root| {
                for part in all(root, "ObjectParts").flat_map(|parts| all(parts, "Part")) {
                    let number = value(part, "PartNumber")?;
                    if number > last {
                        sizes.push(value(part, "Size")?);
                        last = number;
                    }
                }
                Ok(all(root, "ObjectParts").any(|parts| value(parts, "IsTruncated") == Ok(true)))
            })?;
            // MinIO calls the last page truncated if the numbers have gaps.
            if !is_truncated || last == before || sizes.len() >= MAX_PARTS {
                return Ok(sizes);
            }
        }
    }

    /// `head` is the answer to a HEAD or a GET of this version.
    pub async fn attributes(&self, at: At<'_>, head: &Headers) -> Result<Attributes, Error> {
        // MinIO tells every reader the number of tags.
        if self.has_locks || matches!(self.make, Make::Lode | Make::Amazon) {
            self.check_rights(at).await?;
        }
        let mut tags = Vec::new();
        if head
            .get("x-amz-tagging-count")
            .map_or(matches!(self.make, Make::Seaweed | Make::Other), |count| count != "0")
        {
            match self.ask(self.object("GET", at, Headers::default()).about("tagging")).await {
                Err(error) if error.is_unsupported() || error.code == "NoSuchTagSet" => {}
                Err(error) if error.is_denied() && self.is_limited() => {}
                answer => {
                    self.store.read(&answer.map_err(|error| error.needing(TAG_RIGHTS))?.body, "Tagging", |root| {
                        for tag in all(child(root, "TagSet")?, "Tag") {
                            tags.push((document::key(tag, "Key", false)?, text(tag, "Value").unwrap_or_default()));
                        }
                        Ok(())
                    })?
                }
            }
        }
        Attributes::read(head, tags).map_err(|error| self.store.blame(error))
    }

    /// Stores silently leave out the tags and locks that a key may not read. So this asks for them outright, once.
    async fn check_rights(&self, at: At<'_>) -> Result<(), Error> {
        if self.is_limited() || self.sees_attributes.load(Ordering::Relaxed) {
            return Ok(());
        }
        let rights =
            [("tagging", TAG_RIGHTS), ("retention", "s3:GetObjectRetention"), ("legal-hold", "s3:GetObjectLegalHold")];
        for (name, right) in &rights[..if self.has_locks { 3 } else { 1 }] {
            match self.ask(self.object("GET", at, Headers::default()).about(name)).await {
                Err(error) if error.status == 403 || error.is_transient() || error.is_general() => {
                    return Err(error.needing(right));
                }
                _ => {}
            }
        }
        self.sees_attributes.store(true, Ordering::Relaxed);
        Ok(())
    }

    /// In a bucket with locks, Amazon takes a stream only with `content-md5`. That holds for parts, too.
    pub async fn put(&self, key: &str, headers: Headers, body: Body) -> Result<Headers, Error> {
        self.write(self.object("PUT", At { key, id: None }, headers), body).await
    }

    pub async fn delete(&self, at: At<'_>, headers: Headers) -> Result<Headers, Error> {
        let call = self.object("DELETE", at, headers);
        match at.id {
            Some(_) => Ok(self.ask(call).await?.response.headers),
            None => self.write(call, Body::Bytes(Vec::new())).await,
        }
    }

    /// Returns the id of the upload.
    pub async fn create_upload(&self, key: &str, headers: Headers) -> Result<String, Error> {
        Ok(self.begin_upload(key, headers).await?.id)
    }

    pub async fn put_part(
        &self,
        key: &str,
        upload: &str,
        number: u16,
        headers: Headers,
        body: Body,
    ) -> Result<Headers, Error> {
        self.write(self.upload("PUT", key, upload, headers).query("partNumber", Some(&number.to_string())), body).await
    }

    /// `etags` are those of the parts 1, 2, 3 and so on. The result has the header `etag`.
    pub async fn complete(
        &self,
        key: &str,
        upload: &str,
        etags: &[String],
        headers: Headers,
    ) -> Result<Headers, Error> {
        let parts = Element::document("CompleteMultipartUpload", Some(NAMESPACE), |root| {
            for (index, etag) in etags.iter().enumerate() {
                root.nested("Part", |part| {
                    part.shown("PartNumber", index + 1);
                    part.shown("ETag", format_args!("\"{}\"", etag.trim_matches('"')));
                });
            }
        });
        let answer = self.ask(Call { document: parts.into(), ..self.upload("POST", key, upload, headers) }).await?;
        let mut headers = answer.response.headers;
        headers.push(
            "etag",
            self.store.read(&answer.body, "CompleteMultipartUpload", |root| value::<String>(root, "ETag"))?,
        );
        Ok(headers)
    }

    /// An upload that is gone already is no error.
    pub async fn abort(&self, key: &str, upload: &str) -> Result<(), Error> {
        match self.ask(self.upload("DELETE", key, upload, Headers::default())).await {
            Err(error) if error.code != "NoSuchUpload" => Err(error),
            _ => Ok(()),
        }
    }

    /// The key, the id and the origin of the first 1,000 unfinished uploads.
    pub async fn uploads(&self, prefix: &str) -> Result<Vec<(String, String, Option<Origin>)>, Error> {
        let answer = self.ask(self.listing(self.bucket("GET").about("uploads"), prefix)).await?;
        self.store.read(&answer.body, "ListMultipartUploads", |root| {
            let is_escaped = document::is_escaped(root);
            let read =
                |node| Ok((document::key(node, "Key", is_escaped)?, value(node, "UploadId")?, listing::origin(node)?));
            let mut uploads = all(root, "Upload").map(read).collect::<Result<Vec<_>, Error>>()?;
            uploads.retain_mut(|(key, ..)| self.strip_prefix(key));
            Ok(uploads)
        })
    }

    pub async fn set_tags(&self, at: At<'_>, tags: &[(String, String)]) -> Result<(), Error> {
        let document = (!tags.is_empty()).then(|| Tags(tags.to_vec()).to_xml().into());
        self.set(self.object("PUT", at, Headers::default()).about("tagging"), document).await
    }

    /// With `bypasses`, it can weaken a retention in governance mode.
    pub async fn set_retention(
        &self,
        at: At<'_>,
        retention: Option<(LockMode, WallTime)>,
        bypasses: bool,
    ) -> Result<(), Error> {
        let document = Element::document("Retention", Some(NAMESPACE), |root| {
            if let Some((mode, until)) = retention {
                root.text("Mode", mode.as_str());
                root.shown("RetainUntilDate", XmlTime(until));
            }
        });
        let call = self.object("PUT", at, Headers::default()).about("retention");
        self.set(call.header("x-amz-bypass-governance-retention", bypasses.then_some("true")), Some(document.into()))
            .await
    }

    pub async fn set_legal_hold(&self, at: At<'_>, holds: bool) -> Result<(), Error> {
        let status = if holds { "ON" } else { "OFF" };
        let document = Element::document("LegalHold", Some(NAMESPACE), |root| root.text("Status", status));
        self.set(self.object("PUT", at, Headers::default()).about("legal-hold"), Some(document.into())).await
    }

    /// The document of a setting such as `lifecycle`. `None` if it is not set, or if the store has no such setting.
    pub async fn setting(&self, name: &str) -> Result<Option<Vec<u8>>, Error> {
        match if_set(self.ask(self.bucket("GET").about(name)).await) {
            // Garage does not say whether the setting or the bucket is missing.
            Err(error) if error.status == 404 && error.code.is_empty() => self.exists().await.map(|()| None),
            outcome => outcome,
        }
    }

    /// `None` removes the setting.
    pub async fn set_setting(&self, name: &str, document: Option<Vec<u8>>) -> Result<(), Error> {
        self.set(self.bucket("PUT").about(name), document).await
    }

    async fn set(&self, call: Call<'_>, document: Option<Vec<u8>>) -> Result<(), Error> {
        let method = if document.is_some() { "PUT" } else { "DELETE" };
        self.ask(Call { method, document: document.unwrap_or_default(), ..call }).await.map(drop)
    }

    async fn ask(&self, call: Call<'_>) -> Result<Answer, Error> {
        Ok(self.store.ask(&call).await?)
    }

    async fn write(&self, call: Call<'_>, body: Body) -> Result<Headers, Error> {
        Ok(self.store.send(&call, body).await?.response.headers)
    }

    /// Whether calls may speak of versions. Stores without versioning refuse that, and it takes more rights.
    const fn has_versions(&self) -> bool {
        self.versioning.is_some() || (self.site.is_some() && !self.is_limited())
    }

    fn bucket(&self, method: &'static str) -> Call<'_> {
        Call { method, bucket: &self.name, ..Call::default() }
    }

    fn listing<'a>(&self, call: Call<'a>, prefix: &str) -> Call<'a> {
        self.unescaped_listing(call, prefix).query("encoding-type", URL_ENCODING)
    }

    fn unescaped_listing<'a>(&self, call: Call<'a>, prefix: &str) -> Call<'a> {
        let call = call.header(ORIGINS, self.site.and(Some("1")));
        call.query("prefix", Some(self.full_key(prefix).as_str()).filter(|prefix| !prefix.is_empty()))
    }

    fn object(&self, method: &'static str, at: At<'_>, headers: Headers) -> Call<'_> {
        let key = self.full_key(at.key);
        let target = format!("/{}", escape_except(key.as_bytes(), |byte| is_unreserved(byte) || byte == b'/'));
        let call = Call { target, headers, ..self.bucket(method) }.header(ORIGINS, self.site.and(Some("1")));
        let parameter = if self.make == Make::Google { "generation" } else { "versionId" };
        call.query(parameter, at.id.filter(|id| self.has_versions() || *id != "null"))
    }

    fn reading(&self, method: &'static str, at: At<'_>, headers: Headers) -> Call<'_> {
        let call = self.object(method, at, headers);
        call.header("x-amz-checksum-mode", Some("ENABLED"))
    }

    fn upload(&self, method: &'static str, key: &str, upload: &str, headers: Headers) -> Call<'_> {
        self.object(method, At { key, id: None }, headers).query("uploadId", Some(upload))
    }
}

/// The document in the answer about a setting.
fn if_set(answer: Result<Answer, Error>) -> Result<Option<Vec<u8>>, Error> {
    match answer {
        // A store that does not know the parameter may list the bucket.
        Ok(answer) if answer.response.status == 204 || document::has_root(&answer.body, "ListBucketResult") => Ok(None),
        Ok(answer) => Ok(Some(answer.body)),
        Err(error) if error.status == 404 && !error.code.is_empty() && !error.is_general() => Ok(None),
        Err(error) if error.is_unsupported() => Ok(None),
        Err(error) => Err(error),
    }
}

/// Says what the error of a HeadBucket means.
fn of_bucket(error: Error) -> Error {
    match error.status {
        404 => Error::refused(404, "NoSuchBucket", "the bucket does not exist").at(&error.host),
        _ => error.needing("s3:ListBucket"),
    }
}
