//! Adds metadata and tags to a listing with MinIO's parameter `metadata=true`, as far as the client may read them.

use alloc::format;
use alloc::string::String;
use alloc::vec::Vec;

use super::auth::Client;
use super::{Login, Permit, Request, Service, answer};
use crate::base::time::WallTime;
use crate::catalog::interface::{self, Answer, VersionAnswer, VersionRequest};
use crate::catalog::{Found, Lock, State, Stored, query};
use crate::object::{Bucket, ContentType, Key, ObjectPath, Version};
use crate::s3::access::{HiddenDetails, denied};
use crate::s3::answer::ListedMetadata;
use crate::s3::call::{Call, ObjectOperation, ObjectSetting, Overrides, SettingAction, VersionId};
use crate::s3::encryption::Encryption;
use crate::s3::error::S3Error;
use crate::s3::origin::user_metadata;
use crate::s3::upload::DEFAULT_CONTENT_TYPE;
use crate::s3::{header_text, kept, verbatim};

/// An entry of a listing.
pub(super) struct Entry<'a> {
    pub(super) key: &'a Key,
    pub(super) version: Version,
    /// Only a listing of versions has IDs.
    pub(super) id: Option<&'a VersionId>,
}

pub(super) fn is_wanted(request: &Request<'_>) -> bool {
    matches!(request.head.parameter("metadata"), Ok(Some(value)) if value == "true")
}

impl Service {
    /// What the client is told about each of these entries.
    pub(super) async fn listed_metadata(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        bucket: &Bucket,
        entries: Vec<Entry<'_>>,
    ) -> Result<Vec<ListedMetadata>, S3Error> {
        if client.0.is_some_and(Login::is_old_link) {
            return Err(denied("A presigned URL for a listing with metadata needs Signature Version 4."));
        }
        let name = self.name_for_client(request, bucket);
        let mut all = Vec::new();
        let mut current = self.current_of(bucket, &entries).await?.into_iter();
        for Entry { key, version, id } in entries {
            // A policy can take a while to decide.
            self.host.yield_now().await;
            let path = |bucket: &Bucket| ObjectPath { bucket: bucket.clone(), key: key.clone() };
            let call = |call| Call::Object { path: path(&name), version: id.cloned(), call };
            let head = call(ObjectOperation::Get { head_only: true, part: None, overrides: Overrides::default() });
            let tagging =
                call(ObjectOperation::Setting { setting: ObjectSetting::Tagging, action: SettingAction::Get });
            let of_head = self.permit_to_read(request, client, head, Some(version)).await?;
            let sees_tags = self.may_read(request, client, tagging, Some(version)).await?;
            // Most listed versions are current, and were read in one request above. The others are looked up one by one.
            let mut found = current.next().flatten().filter(|found| found.record.version == version);
            if found.is_none() && (of_head.is_some() || sees_tags) {
                found = self.query(query::version(path(bucket), Some(version))).await?;
            }
            all.push(match found.map(|found| (found.record.state, found.record.written)) {
                Some((State::Object(stored), written)) => ListedMetadata {
                    headers: of_head.map(|permit| headers_of(&stored, written, permit.hidden)).unwrap_or_default(),
                    tags: sees_tags.then(|| kept::tags(stored.metadata.properties()).to_text()),
                },
                Some((State::Tombstone, _)) | None => ListedMetadata::default(),
            });
        }
        Ok(all)
    }

    /// The current versions of these keys, in one request.
    async fn current_of(&self, bucket: &Bucket, entries: &[Entry<'_>]) -> Result<Vec<Option<Found>>, S3Error> {
        if entries.is_empty() {
            return Ok(Vec::new());
        }
        let keys = entries.iter().map(|entry| entry.key.clone()).collect();
        let read = self
            .ask_machine(interface::Request::Version(VersionRequest::ReadMany { bucket: bucket.clone(), keys }))
            .await?;
        if let Answer::Version(VersionAnswer::FoundMany(all)) = read { Ok(all) } else { Err(answer::unexpected()) }
    }

    /// Whether the client may read this version with this call. A permit that depends on a version's tags or ACL counts only
    /// for that version, and so never if `version` is `None`.
    pub(super) async fn may_read(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        call: Call,
        version: Option<Version>,
    ) -> Result<bool, S3Error> {
        Ok(self.permit_to_read(request, client, call, version).await?.is_some())
    }

    async fn permit_to_read(
        &self,
        request: &Request<'_>,
        client: Client<'_>,
        mut call: Call,
        version: Option<Version>,
    ) -> Result<Option<Permit>, S3Error> {
        match self.authorize_named(request, client, &mut call).await {
            Err(error) if error.status() >= 500 => Err(error),
            decided => Ok(decided.ok().filter(|permit| permit.version.is_none() || permit.version == version)),
        }
    }
}

/// The headers of an object, spelled as MinIO lists them: `mc` compares their case.
fn headers_of(stored: &Stored, written: WallTime, hidden: HiddenDetails) -> Vec<(String, String)> {
    let properties = stored.metadata.properties();
    let mut all = Vec::new();
    let Ok(encryption) = Encryption::from_properties(properties) else { return all };
    if let Some(encryption) = encryption {
        all.extend(encryption.headers_of(properties, None).map(|(name, value)| (capitalized(name), value)));
        // Without the client's key, a HEAD tells nothing either.
        if encryption.check(None).is_err() {
            return all;
        }
    }
    let content_type = stored.content_type.as_ref().map_or(DEFAULT_CONTENT_TYPE, ContentType::as_str);
    all.push(("content-type".into(), content_type.into()));
    all.extend(properties.headers().map(|(name, value)| (name.into(), header_text::to_send(value).into())));
    all.extend(
        user_metadata(&stored.metadata).map(|(name, value)| (capitalized(&format!("x-amz-meta-{name}")), value.into())),
    );
    for header in verbatim::headers(properties) {
        let name = if header.name.starts_with("x-") { capitalized(header.name) } else { header.name.into() };
        // XML cannot carry bytes that are not UTF-8.
        let value =
            String::from_utf8(header.value).unwrap_or_else(|error| header_text::of_foreign_metadata(error.as_bytes()));
        all.retain(|(other, _)| *other != name);
        all.push((name, value));
    }
    let lock = hidden.leave_of(Lock::from_properties(properties));
    all.extend(lock.headers(written).into_iter().map(|(name, value)| (name.into(), value)));
    all
}

/// Capitalizes each word of a header name, as in `X-Amz-Meta-Color`.
fn capitalized(name: &str) -> String {
    let before = ['-'].into_iter().chain(name.chars());
    name.chars()
        .zip(before)
        .map(|(letter, before)| if before == '-' { letter.to_ascii_uppercase() } else { letter })
        .collect()
}
