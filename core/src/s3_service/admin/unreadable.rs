//! Lists the object versions that cannot be read, a page at a time.
//!
//! The data servers are asked which copies and shards they hold. No content is read except manifests, so corruption counts only
//! after a read or a scrub has found it. A version is also unreadable if this server lacks the encryption key that it needs.

use alloc::collections::{BTreeMap, BTreeSet};
use alloc::string::{String, ToString};
use alloc::vec::Vec;
use core::time::Duration;

use futures_util::future::join_all;
use serde::Serialize;
use serde_json::Value;

use super::{Admin, Failure};
use crate::base::address::ServerAddress;
use crate::base::json::to_value;
use crate::catalog::interface::{Answer, Request, VersionAnswer, VersionRequest};
use crate::catalog::{Found, HeldBlob, State, Stored, query};
use crate::cluster::inventory::{CommittedBlob, MAX_BLOBS_AT_A_TIME};
use crate::http::refusal::Refusal;
use crate::object::{BlobId, Bucket, Key};
use crate::redundancy::erasure::{Holder, is_readable};
use crate::s3::call::VersionId;
use crate::s3::encryption::{Encryption, lacks_key};
use crate::s3::error::S3Error;
use crate::s3::manifest::Manifest;
use crate::s3_service::sources::is_gone;
use crate::s3_service::{Service, answer};

/// How many blobs or parts are looked up at a time.
const PAGE: usize = 500;

/// A page ends early after this time, because each of its objects may have thousands of parts.
const PAGE_TIME: Duration = Duration::from_secs(5);

/// How many data servers are asked at a time.
const SERVERS_AT_A_TIME: usize = 50;

#[derive(Serialize)]
struct UnreadablePage {
    objects: Vec<UnreadableVersion>,
    /// How many object versions were checked.
    checked: u64,
    /// How many blobs of this page cannot be read. Unlike `objects`, this includes parts and Lode's internal objects.
    missing_blobs: u64,
    /// How many versions that an undo window keeps lack their blob or their encryption key. They are not in `objects`, because
    /// nobody can upload them again or delete them. Their parts are not checked.
    unreadable_kept: usize,
    /// The addresses of the data servers that have not answered, or whose disk has failed and lacks something. What they may hold
    /// counts as missing.
    unavailable_disks: Vec<String>,
    /// The parameter `after` for the next page.
    /// It is null only after an empty page.
    next: Option<String>,
}

#[derive(Serialize)]
struct UnreadableVersion {
    bucket: String,
    key: String,
    version: u64,
    /// The ID that S3 shows. It is null if the bucket has no versioning.
    version_id: Option<String>,
    size_bytes: u64,
    /// Whether the data is intact, and only the server's encryption key for it is missing.
    #[serde(skip_serializing_if = "core::ops::Not::not")]
    lacks_encryption_key: bool,
}

impl Admin<'_> {
    pub(super) async fn list_unreadable(&self) -> Result<Value, Failure> {
        let service = self.service;
        let after = self.optional("after")?;
        service.rely_on_catalog().await?;
        let page = service.query(query::blobs(None, after, PAGE)).await?;
        let mut check = Check { service, silent: BTreeSet::new(), lacking: BTreeSet::new() };
        let blobs: Vec<_> = page.iter().map(with_all_holders).collect();
        let missing = check.missing_among(&blobs).await;

        let deadline = service.host.now() + PAGE_TIME;
        let mut objects = Vec::new();
        let mut checked = 0_u64;
        let mut missing_blobs = 0_u64;
        let mut maybe_kept = Vec::new();
        let mut next = None;
        for held in &page {
            let is_missing = missing.contains(&held.record.blob);
            missing_blobs += u64::from(is_missing);
            if let State::Object(stored) = &held.record.state
                && !held.path.bucket.is_hidden()
            {
                checked += 1;
                // A GET of an empty object needs no blob, and no encryption key.
                let lacks_key = stored.size_bytes > 0 && check.lacks_encryption_key(stored);
                let is_suspect = stored.size_bytes > 0 && (is_missing || check.lacks_parts(held, stored).await?);
                if is_suspect && check.confirm(held).await? {
                    objects.push(check.describe(held, stored).await?);
                } else if lacks_key && check.current(held).await?.is_some() {
                    let version = check.describe(held, stored).await?;
                    objects.push(UnreadableVersion { lacks_encryption_key: true, ..version });
                } else if is_suspect || lacks_key {
                    maybe_kept.push(held.record.blob);
                }
            }
            next = Some(held.record.blob);
            if service.host.now() >= deadline {
                break;
            }
        }
        let unreadable_kept = check.count_kept(maybe_kept).await?;
        let unavailable_disks = check.unavailable_disks();
        let next = next.map(|blob| blob.to_string());
        Ok(to_value(&UnreadablePage { objects, checked, missing_blobs, unreadable_kept, unavailable_disks, next }))
    }
}

/// The check of one page.
struct Check<'a> {
    service: &'a Service,
    /// The data servers that have not answered. They are not waited for a second time.
    silent: BTreeSet<ServerAddress>,
    /// The data servers that have not confirmed all that the catalog lists on them.
    lacking: BTreeSet<ServerAddress>,
}

impl Check<'_> {
    /// A failed disk may answer that it lacks a copy, although it is only unplugged.
    fn unavailable_disks(&self) -> Vec<String> {
        let disks = self.service.host.store_facts().disks;
        let has_failed =
            |server: &&ServerAddress| disks.iter().any(|disk| !disk.is_online && disk.id == server.as_str());
        let unavailable: BTreeSet<_> = self.silent.iter().chain(self.lacking.iter().filter(has_failed)).collect();
        unavailable.into_iter().map(ToString::to_string).collect()
    }

    /// The blobs that have neither a copy nor enough shards on the data servers that answer.
    async fn missing_among(&mut self, blobs: &[Found]) -> BTreeSet<BlobId> {
        let mut by_server: BTreeMap<ServerAddress, Vec<CommittedBlob>> = BTreeMap::new();
        for Found { record, holders } in blobs {
            for holder in holders.iter().map(Holder::from_entry).filter(|holder| !self.silent.contains(&holder.server))
            {
                let stored = CommittedBlob {
                    blob: holder.stored_id(record.blob),
                    version: record.version,
                    written: record.written,
                };
                by_server.entry(holder.server).or_default().push(stored);
            }
        }
        let mut questions = Vec::new();
        for (server, stored) in &by_server {
            questions.extend(stored.chunks(MAX_BLOBS_AT_A_TIME).map(|some| (server, some)));
        }
        let mut fragments: BTreeMap<BlobId, Vec<_>> = BTreeMap::new();
        for group in questions.chunks(SERVERS_AT_A_TIME) {
            let asked: Vec<_> =
                group.iter().map(|(server, stored)| self.service.host.ask_held(server, stored)).collect();
            let answers = join_all(asked).await;
            for (&(server, stored), held) in group.iter().zip(answers) {
                match &held {
                    None => _ = self.silent.insert(server.clone()),
                    Some(held) if held.len() < stored.len() => _ = self.lacking.insert(server.clone()),
                    Some(_) => {}
                }
                for (blob, shard) in held.into_iter().flatten().map(BlobId::split_shard) {
                    fragments.entry(blob).or_default().push(shard);
                }
            }
        }
        let ids = blobs.iter().map(|found| found.record.blob);
        ids.filter(|blob| !fragments.remove(blob).is_some_and(is_readable)).collect()
    }

    /// Whether the version consists of parts, and one of these or its manifest cannot be read.
    async fn lacks_parts(&mut self, held: &HeldBlob, stored: &Stored) -> Result<bool, S3Error> {
        let properties = stored.metadata.properties();
        if properties.pieces().is_none() {
            return Ok(false);
        }
        let manifest =
            match self.service.read_manifest(&held.path, held.record.version, stored.checksum, properties).await {
                Ok(manifest) => manifest,
                Err(Refusal::NoCopy { .. }) => return Ok(true),
                Err(refusal) if is_gone(&refusal) => return Ok(false),
                Err(refusal) => return Err(S3Error::from(&refusal)),
            };
        for keys in part_keys(&manifest).chunks(PAGE) {
            let read = Request::Version(VersionRequest::ReadMany { bucket: Bucket::uploads(), keys: keys.to_vec() });
            let Answer::Version(VersionAnswer::FoundMany(found)) = self.service.ask_machine(read).await? else {
                return Err(answer::unexpected());
            };
            // After a recovery without some disks, the catalog may not know a part at all.
            let parts: Vec<Found> = found.into_iter().flatten().collect();
            if parts.len() < keys.len() || !self.missing_among(&parts).await.is_empty() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether the version uses SSE-S3 with an encryption key that this server does not have.
    fn lacks_encryption_key(&self, stored: &Stored) -> bool {
        let keys = self.service.config.operator_keys.as_deref();
        lacks_key(keys, &Encryption::from_properties(stored.metadata.properties()))
    }

    /// Reads the version again. Returns `None` if it was deleted since the page was read, or if only an undo window keeps it.
    async fn current(&self, held: &HeldBlob) -> Result<Option<Found>, S3Error> {
        let current = self.service.query(query::version(held.path.clone(), Some(held.record.version))).await?;
        Ok(current.filter(|found| found.record.blob == held.record.blob))
    }

    /// How many of these blobs belong to kept versions.
    async fn count_kept(&self, blobs: Vec<BlobId>) -> Result<usize, S3Error> {
        if blobs.is_empty() {
            return Ok(0);
        }
        let kept = self.service.query(query::history::find_kept(blobs)).await?;
        Ok(kept.map_or(0, |kept| kept.len()))
    }

    /// Checks a version once more, because it may have been deleted, moved or converted since the page was read.
    async fn confirm(&mut self, held: &HeldBlob) -> Result<bool, S3Error> {
        let Some(mut current) = self.current(held).await? else { return Ok(false) };
        let State::Object(stored) = &held.record.state else { return Ok(false) };
        current.holders.extend_from_slice(&held.retired);
        let is_missing = !self.missing_among(&[current]).await.is_empty();
        Ok(is_missing || self.lacks_parts(held, stored).await?)
    }

    async fn describe(&self, held: &HeldBlob, stored: &Stored) -> Result<UnreadableVersion, S3Error> {
        let HeldBlob { path, record, .. } = held;
        let properties = stored.metadata.properties();
        let rules = self.service.current_settings(&path.bucket).await?.record.rules();
        let is_null = rules.is_null(properties.versioning(), record.written);
        let id = rules.mode().map(|_| VersionId::shown(record.version, is_null, properties.origin().as_ref()));
        Ok(UnreadableVersion {
            bucket: path.bucket.as_str().into(),
            key: path.key.as_str().into(),
            version: record.version.number(),
            version_id: id.map(|id| id.as_str().into()),
            size_bytes: stored.size_bytes,
            lacks_encryption_key: false,
        })
    }
}

/// A retired copy is about to be removed, but a GET still finds it.
fn with_all_holders(held: &HeldBlob) -> Found {
    Found { record: held.record.clone(), holders: held.holders.iter().chain(&held.retired).cloned().collect() }
}

/// The keys of the stored parts that a GET of the whole object reads.
fn part_keys(manifest: &Manifest) -> Vec<Key> {
    let extents = manifest.parts().iter().flat_map(|part| &part.pieces).filter(|extent| extent.length_bytes > 0);
    let paths = extents.filter_map(|extent| extent.name.path(&manifest.uploads().get(extent.upload)?.id));
    let keys: BTreeSet<Key> = paths.map(|path| path.key).collect();
    keys.into_iter().collect()
}
