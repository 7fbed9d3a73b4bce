//! Copies a version in parts. With the parts that it was uploaded in, their MD5s must give its entity tag.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec::Vec;
use core::ops::Range;
use core::sync::atomic::{AtomicUsize, Ordering};
use core::time::Duration;

use futures_util::future::try_join_all;
use futures_util::stream::{FuturesUnordered, TryStreamExt as _};

use super::at;
use super::transfer::{CHECKSUM, ENCRYPTION, MAX_BODY_BYTES, Sent, Transfer, md5_of};
use crate::base::hex;
use crate::object::etag::s3::S3ETag;
use crate::s3::client::{Body, Error, Headers};

const MAX_PARTS: u16 = 10_000;

/// Each object sends one part at a time. All objects together send so many more.
const EXTRA_LANES: usize = 7;

/// How often a part is sent again. The pauses add up to half a minute, which a large upload is worth.
const RETRIES: u32 = 7;

/// The sizes of parts that the usual clients choose, in MiB.
const USUAL_SIZES: [u64; 8] = [8, 16, 5, 15, 10, 64, 100, 128];

/// How many extra lanes are in use.
#[derive(Default)]
pub(super) struct ExtraLanes(AtomicUsize);

struct Lane<'a>(&'a ExtraLanes);

impl ExtraLanes {
    fn take(&self, most: usize) -> Option<Lane<'_>> {
        let (before, lane) = (self.0.fetch_add(1, Ordering::Relaxed), Lane(self));
        (before < most).then_some(lane)
    }
}

impl Drop for Lane<'_> {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Transfer<'_> {
    pub(super) async fn in_parts(&mut self) -> Result<Sent, Error> {
        let source = &self.mirror.source;
        let head = match source.head(at(source, self.version), None).await {
            // Only the answer to a GET names the cause.
            Err(error) if !error.is_transient() => return Err(self.get(0..1).await.err().unwrap_or(error)),
            head => head?,
        };
        self.check_version(&head).await?;
        let count = if let Ok(S3ETag::Parts { count, .. }) = self.version.etag.parse() { count } else { 0 };
        let known = Box::pin(self.original_sizes(count)).await?;
        if known.as_deref().is_none_or(are_equal) || self.mirror.keeps_origins() {
            return self.upload(&head, known, count).await;
        }
        // R2 takes only parts of one size, and says so only at the end. Other stores keep the entity tag with the original parts.
        let needs_equal_parts = &self.mirror.features.needs_equal_parts;
        if !needs_equal_parts.load(Ordering::Relaxed) {
            match self.upload(&head, known, count).await {
                Err(error) if error.code == "InvalidPart" => needs_equal_parts.store(true, Ordering::Relaxed),
                outcome => return outcome,
            }
        }
        self.has_new_parts = true;
        self.upload(&head, None, count).await
    }

    /// `known` has the sizes of the original's `count` parts.
    async fn upload(&self, head: &Headers, known: Option<Vec<u64>>, count: u16) -> Result<Sent, Error> {
        let target = &self.mirror.target;
        let key = &self.version.key;
        let is_known = known.is_some();
        let sizes = known.unwrap_or_else(|| likely_sizes(self.version.size_bytes, count, self.mirror.rules.part_bytes));
        let mut headers = self.description(head).await?;
        let checksum = self.checksum(head).filter(|(_, value)| is_known || !value.contains('-'));
        if let Some((name, value)) = &checksum {
            headers.push("x-amz-checksum-algorithm", name.trim_start_matches(CHECKSUM).to_ascii_uppercase());
            headers.push("x-amz-checksum-type", if value.contains('-') { "COMPOSITE" } else { "FULL_OBJECT" });
        }
        let wants_encryption = headers.get(ENCRYPTION).is_some();
        // Ceph 16 ignores these headers in a multipart upload.
        let may_lose_attributes = !self.mirror.keeps_origins()
            && headers.0.iter().any(|(name, _)| name == "x-amz-tagging" || name.starts_with("x-amz-object-lock-"));
        self.abort_earlier_uploads().await;
        let upload = target.create_upload(key, headers).await?;
        let outcome = Box::pin(async {
            let (etags, are_md5s) = self.send_parts(&upload, &sizes).await?;
            let computed = S3ETag::of_parts(etags.iter().filter_map(|etag| hex::read(etag.trim_matches('"'))));
            let fits = self.etag_to_check(head).map(|etag| etag == computed);
            if fits == Some(false) && is_known && are_md5s {
                return Err(self.mismatch());
            }
            let is_verified = fits == Some(true) || checksum.is_some() || self.hashes_first();
            let headers = Headers(self.condition().0.into_iter().chain(checksum).collect());
            let answer = target.complete(key, &upload, &etags, headers).await?;
            if wants_encryption {
                self.mirror.confirm_encryption(key, &answer).await?;
            }
            let unchecked_id = may_lose_attributes.then(|| answer.get("x-amz-version-id").unwrap_or("null").into());
            Ok(Sent { unchecked_id, alteration: self.alteration(head), ..Sent::new(&answer, is_verified) })
        });
        let outcome = outcome.await;
        if outcome.is_err() {
            // If this fails, too, the next attempt does it.
            _ = target.abort(key, &upload).await;
        }
        outcome
    }

    /// A copy that was killed leaves its upload behind. The key for the target need not be allowed to find those.
    async fn abort_earlier_uploads(&self) {
        let (mirror, wanted) = (self.mirror, &self.version.key);
        for (key, upload, origin) in mirror.target.uploads(wanted).await.unwrap_or_default() {
            if key == *wanted && origin.map_or(!mirror.keeps_origins(), |origin| origin.site == mirror.rules.site) {
                _ = mirror.target.abort(&key, &upload).await;
            }
        }
    }

    /// The sizes of the parts, if the source tells them and the target takes them.
    async fn original_sizes(&self, count: u16) -> Result<Option<Vec<u64>>, Error> {
        let (source, size_bytes) = (&self.mirror.source, self.version.size_bytes);
        let fit = |sizes: &Vec<u64>| {
            sizes.len() == usize::from(count)
                && sizes.iter().try_fold(0, |sum, size| size.checked_add(sum)) == Some(size_bytes)
                && sizes.iter().rev().skip(1).all(|size| *size >= self.mirror.rules.part_bytes)
                && sizes.iter().all(|size| *size <= MAX_BODY_BYTES || self.mirror.keeps_origins())
        };
        if !(2..=MAX_PARTS).contains(&count) {
            return Ok(Some(alloc::vec![size_bytes]).filter(fit));
        }
        let (at, numbers, mut sizes) = (at(source, self.version), Vec::from_iter(1..=count), Vec::new());
        for some in numbers.chunks(EXTRA_LANES + 1) {
            let heads = unless_refused(try_join_all(some.iter().map(|part| source.head(at, Some(*part)))).await)?;
            sizes.extend(heads.iter().filter_map(|head| head.get("content-length")?.parse::<u64>().ok()));
            // The numbers have gaps, or the store ignores them.
            if heads.is_empty() || sizes.first() == Some(&size_bytes) {
                break;
            }
        }
        // This comes second, because MinIO tells here what encrypted and compressed parts take on its disks.
        if !fit(&sizes) {
            sizes = unless_refused(source.part_sizes(at).await)?;
        }
        Ok(Some(sizes).filter(fit))
    }

    /// Returns the entity tags of the parts, and whether they are their MD5s.
    async fn send_parts(&self, upload: &str, sizes: &[u64]) -> Result<(Vec<String>, bool), Error> {
        let (mut running, mut lanes, mut sent, mut start) = (FuturesUnordered::new(), Vec::new(), Vec::new(), 0);
        let most = EXTRA_LANES.min(self.mirror.rules.at_a_time.saturating_sub(1));
        for (number, size) in (1..=MAX_PARTS).zip(sizes) {
            if running.len() > lanes.len() {
                match self.mirror.lanes.take(most) {
                    Some(lane) => lanes.push(lane),
                    None => sent.extend(running.try_next().await?),
                }
            }
            running.push(self.send_part(upload, number, start..start + size));
            start += size;
        }
        while let Some(part) = running.try_next().await? {
            sent.push(part);
            lanes.pop();
        }
        sent.sort_unstable();
        let are_md5s = sent.iter().all(|(_, _, is_md5)| *is_md5);
        Ok((sent.into_iter().map(|(_, etag, _)| etag).collect(), are_md5s))
    }

    async fn send_part(&self, upload: &str, number: u16, range: Range<u64>) -> Result<(u16, String, bool), Error> {
        let mut failed = 0;
        let answer = loop {
            match self.try_part(upload, number, range.clone()).await {
                Err(error) if error.is_transient() && failed < RETRIES => {
                    self.mirror.target.store().transport().sleep(Duration::from_millis(250 << failed)).await;
                    failed += 1;
                }
                answer => break answer?,
            }
        };
        let is_md5 = self.mirror.keeps_origins()
            || answer.get(ENCRYPTION).is_none_or(|kind| kind == "AES256" && answer.get("server") == Some("AmazonS3"));
        Ok((number, answer.get("etag").unwrap_or_default().into(), is_md5))
    }

    async fn try_part(&self, upload: &str, number: u16, range: Range<u64>) -> Result<Headers, Error> {
        let (mut headers, length_bytes) = (Headers::default(), range.end - range.start);
        let mut body = Body::Bytes(Vec::new());
        if length_bytes > 0 {
            if self.hashes_first() {
                headers.push("content-md5", md5_of(self.get(range.clone()).await?).await?);
            }
            body = Body::Stream { content: self.get(range).await?.content, length_bytes };
        }
        self.mirror.target.put_part(&self.version.key, upload, number, headers, body).await
    }
}

/// The last part may be smaller.
fn are_equal(sizes: &[u64]) -> bool {
    sizes.split_last().is_none_or(|(last, others)| others.iter().all(|size| *size == sizes[0] && size >= last))
}

/// Nothing, if the store does not answer such a question.
fn unless_refused<T>(outcome: Result<Vec<T>, Error>) -> Result<Vec<T>, Error> {
    outcome.or_else(|error| if error.is_transient() { Err(error) } else { Ok(Vec::new()) })
}

/// Parts of one size: one that gives `count` of them, if possible. The entity tag then shows whether the guess was right.
fn likely_sizes(size_bytes: u64, count: u16, least_bytes: u64) -> Vec<u64> {
    let least_bytes = least_bytes.max(size_bytes.div_ceil(MAX_PARTS.into())).max(1);
    let even = size_bytes.div_ceil(count.max(1).into()).div_ceil(1 << 20);
    let mut guesses = USUAL_SIZES.into_iter().chain([even]).map(|size| size.saturating_mul(1 << 20));
    let guess = guesses
        .find(|size| (least_bytes..=MAX_BODY_BYTES).contains(size) && size_bytes.div_ceil(*size) == u64::from(count));
    let size = guess.unwrap_or(least_bytes.max(64 << 20));
    (0..size_bytes.div_ceil(size)).map(|index| size.min(size_bytes - index * size)).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn guessed_parts_keep_amazons_limits(size in 1..=(5_u64 << 40), shift in 0..40_u32, count in any::<u16>()) {
            let size = u64::max(size >> shift, 1);
            let sizes = likely_sizes(size, count >> (shift % 16), 5 << 20);
            prop_assert_eq!(sizes.iter().sum::<u64>(), size);
            prop_assert!(sizes.len() <= 10_000 && sizes.iter().all(|size| (1..=5 << 30).contains(size)));
            prop_assert!(sizes.iter().rev().skip(1).all(|size| *size >= 5 << 20));
        }
    }
}
