//! Copies a version with a multipart upload.
//!
//! The ETag of a multipart object is computed from the MD5 hashes of its parts. So the copy uses the original's part sizes where
//! possible, and the original's ETag then verifies the content.

use alloc::boxed::Box;
use alloc::string::String;
use alloc::vec;
use alloc::vec::Vec;
use core::ops::Range;
use core::sync::atomic::{AtomicUsize, Ordering};
use core::time::Duration;

use futures_util::future::try_join_all;
use futures_util::stream::{FuturesUnordered, TryStreamExt as _};

use super::{CHECKSUM_PREFIX, MAX_BODY_BYTES, Sent, Transfer, content_md5, is_verified_by_source};
use crate::base::hex;
use crate::object::etag::s3::S3ETag;
use crate::replication::headers::ENCRYPTION;
use crate::replication::version_address;
use crate::s3::client::{Body, Error, Headers};

const MIB: u64 = 1 << 20;

const MAX_PARTS: u16 = 10_000;

/// Each upload may always send one part at a time. All uploads of a mirror together may send this many more.
const EXTRA_SLOTS: usize = 7;

/// How often a part is sent again. The pauses add up to half a minute, which is better than to restart a large upload.
const PART_RETRIES: u32 = 7;

/// The part sizes that common clients choose.
const USUAL_PART_MIB: [u64; 8] = [8, 16, 5, 15, 10, 64, 100, 128];

/// Counts how many of the [`EXTRA_SLOTS`] are in use.
#[derive(Default)]
pub(in crate::replication) struct ExtraPartSlots {
    in_use: AtomicUsize,
}

/// The permission to send one more part at a time. Dropping it frees the slot.
struct Slot<'a> {
    slots: &'a ExtraPartSlots,
}

struct SentPart {
    number: u16,
    etag: String,
    /// Whether the ETag is known to be the part's MD5. With most kinds of encryption, it is not.
    is_etag_md5: bool,
}

impl ExtraPartSlots {
    fn try_take(&self, limit: usize) -> Option<Slot<'_>> {
        let in_use_before = self.in_use.fetch_add(1, Ordering::Relaxed);
        // If no slot was free, dropping this undoes the increment.
        let slot = Slot { slots: self };
        if in_use_before < limit { Some(slot) } else { None }
    }
}

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        self.slots.in_use.fetch_sub(1, Ordering::Relaxed);
    }
}

impl Transfer<'_> {
    pub(super) async fn send_in_parts(&mut self) -> Result<Sent, Error> {
        let source = &self.mirror.source;
        let head = match source.head(version_address(source, self.version), None).await {
            Err(error) if !error.is_transient() => {
                // The response to a HEAD has no body, so only a GET can name the cause.
                let detailed = self.read_range(0..1).await.err();
                return Err(detailed.unwrap_or(error));
            }
            head => head?,
        };
        self.check_version(&head).await?;
        let original_sizes = Box::pin(self.original_part_sizes()).await?;
        if original_sizes.as_deref().is_none_or(are_uniform) || self.mirror.is_target_lode() {
            return self.upload(&head, original_sizes).await;
        }
        // R2 accepts only parts of one size, and says so only when the upload is completed. The original sizes are still tried
        // first, because at other stores they preserve the ETag.
        let needs_equal_parts = &self.mirror.features.needs_equal_parts;
        if !needs_equal_parts.load(Ordering::Relaxed) {
            match self.upload(&head, original_sizes).await {
                Err(error) if error.code == "InvalidPart" => needs_equal_parts.store(true, Ordering::Relaxed),
                outcome => return outcome,
            }
        }
        self.has_new_parts = true;
        self.upload(&head, None).await
    }

    /// The number of parts that the original's ETag names, or 0 if it is not a multipart ETag.
    fn original_part_count(&self) -> u16 {
        if let Ok(S3ETag::Parts { count, .. }) = self.version.etag.parse() { count } else { 0 }
    }

    /// Runs one multipart upload from start to end. Without `original_sizes`, it guesses the part sizes.
    async fn upload(&self, head: &Headers, original_sizes: Option<Vec<u64>>) -> Result<Sent, Error> {
        let target = &self.mirror.target;
        let key = &self.version.key;
        let has_original_sizes = original_sizes.is_some();
        let sizes = original_sizes.unwrap_or_else(|| {
            guess_part_sizes(self.version.size_bytes, self.original_part_count(), self.mirror.rules.part_bytes)
        });
        let mut headers = self.copy_headers(head).await?;
        let checksum = self.checksum(head).filter(|checksum| has_original_sizes || !checksum.is_composite());
        if let Some(checksum) = &checksum {
            let algorithm = checksum.header.trim_start_matches(CHECKSUM_PREFIX).to_ascii_uppercase();
            headers.push("x-amz-checksum-algorithm", algorithm);
            headers.push("x-amz-checksum-type", if checksum.is_composite() { "COMPOSITE" } else { "FULL_OBJECT" });
        }
        let wants_encryption = headers.get(ENCRYPTION).is_some();
        // Ceph 16 ignores these headers in a multipart upload.
        let may_lose_attributes = !self.mirror.is_target_lode()
            && headers.0.iter().any(|(name, _)| name == "x-amz-tagging" || name.starts_with("x-amz-object-lock-"));
        self.abort_earlier_uploads().await;
        let upload = target.create_upload(key, headers).await?;
        let send_and_complete = Box::pin(async {
            let parts = self.send_parts(&upload, &sizes).await?;
            let are_etags_md5 = parts.iter().all(|part| part.is_etag_md5);
            let etags: Vec<_> = parts.into_iter().map(|part| part.etag).collect();
            let computed = S3ETag::of_parts(etags.iter().filter_map(|etag| hex::read(etag.trim_matches('"'))));
            let expected = self.verifiable_etag(head);
            let is_etag_equal = expected.as_ref() == Some(&computed);
            // If the sizes were guessed, another ETag may only mean that the guess was wrong.
            let must_be_equal = expected.is_some() && has_original_sizes && are_etags_md5;
            if must_be_equal && !is_etag_equal {
                return Err(self.mismatch_error());
            }
            // With `must_hash_first`, each part was sent with `Content-MD5`, which the target has checked.
            let is_verified =
                is_etag_equal || checksum.is_some() || self.must_hash_first() || is_verified_by_source(head);
            let mut headers = self.write_condition();
            if let Some(checksum) = &checksum {
                headers.push(&checksum.header, &checksum.value);
            }
            let response = target.complete(key, &upload, &etags, headers).await?;
            if wants_encryption {
                self.mirror.confirm_encryption(key, &response).await?;
            }
            let mut sent = Sent { is_verified, alteration: self.alteration(head), ..Sent::from_response(&response) };
            if may_lose_attributes {
                sent.unchecked_id = Some(response.get("x-amz-version-id").unwrap_or("null").into());
            }
            Ok(sent)
        });
        let outcome = send_and_complete.await;
        if outcome.is_err() {
            // If this fails too, the next attempt aborts the upload.
            _ = target.abort(key, &upload).await;
        }
        outcome
    }

    /// Aborts the uploads of this key that a killed process has left behind. Errors are ignored, because the target's access key
    /// does not need the permission to list uploads.
    async fn abort_earlier_uploads(&self) {
        let mirror = self.mirror;
        let uploads = mirror.target.uploads(&self.version.key).await.unwrap_or_default();
        for (key, upload, origin) in uploads {
            let may_be_ours = match origin {
                Some(origin) => mirror.rules.is_source(origin.site),
                // Only Lode lists the origin of an upload. There, an upload without one belongs to a client.
                None => !mirror.is_target_lode(),
            };
            if key == self.version.key && may_be_ours {
                _ = mirror.target.abort(&key, &upload).await;
            }
        }
    }

    /// Returns the sizes of the original's parts, if the source reports them and the target would accept them.
    async fn original_part_sizes(&self) -> Result<Option<Vec<u64>>, Error> {
        let source = &self.mirror.source;
        let size_bytes = self.version.size_bytes;
        let count = self.original_part_count();
        if !(2..=MAX_PARTS).contains(&count) {
            let single_part = vec![size_bytes];
            return Ok(self.are_usable(&single_part).then_some(single_part));
        }
        let original = version_address(source, self.version);
        let numbers = Vec::from_iter(1..=count);
        let mut sizes = Vec::new();
        for batch in numbers.chunks(EXTRA_SLOTS + 1) {
            let requests = batch.iter().map(|number| source.head(original, Some(*number)));
            let heads = empty_if_refused(try_join_all(requests).await)?;
            sizes.extend(heads.iter().filter_map(|head| head.get("content-length")?.parse::<u64>().ok()));
            // The store refuses a request if the part numbers have gaps. If it ignores the number, it describes the whole object.
            if heads.is_empty() || sizes.first() == Some(&size_bytes) {
                break;
            }
        }
        // GetObjectAttributes is only the second choice, because MinIO reports there the sizes after compression and encryption.
        if !self.are_usable(&sizes) {
            sizes = empty_if_refused(source.part_sizes(original).await)?;
        }
        Ok(self.are_usable(&sizes).then_some(sizes))
    }

    /// Whether these can be the sizes of the original's parts, and are within the target's limits.
    fn are_usable(&self, sizes: &[u64]) -> bool {
        let has_right_count = sizes.len() == usize::from(self.original_part_count());
        let total = sizes.iter().try_fold(0, |sum, size| size.checked_add(sum));
        let mut all_but_last = sizes.iter().rev().skip(1);
        // `part_bytes` is the minimum size of a part.
        let are_large_enough = all_but_last.all(|size| *size >= self.mirror.rules.part_bytes);
        let are_small_enough = self.mirror.is_target_lode() || sizes.iter().all(|size| *size <= MAX_BODY_BYTES);
        has_right_count && total == Some(self.version.size_bytes) && are_large_enough && are_small_enough
    }

    /// Sends all parts, several at a time if slots are free. Returns them in the order of their numbers.
    async fn send_parts(&self, upload: &str, sizes: &[u64]) -> Result<Vec<SentPart>, Error> {
        let mut running = FuturesUnordered::new();
        let mut slots = Vec::new();
        let mut sent = Vec::new();
        let mut start = 0;
        let slot_limit = EXTRA_SLOTS.min(self.mirror.rules.at_a_time.saturating_sub(1));
        for (number, size) in (1..=MAX_PARTS).zip(sizes) {
            // One part runs without a slot. Each further part needs a slot, or waits for a running part to finish.
            if running.len() > slots.len() {
                if let Some(slot) = self.mirror.extra_part_slots.try_take(slot_limit) {
                    slots.push(slot);
                } else if let Some(part) = running.try_next().await? {
                    sent.push(part);
                }
            }
            running.push(self.send_part(upload, number, start..start + size));
            start += size;
        }
        while let Some(part) = running.try_next().await? {
            sent.push(part);
            slots.pop();
        }
        sent.sort_unstable_by_key(|part| part.number);
        Ok(sent)
    }

    async fn send_part(&self, upload: &str, number: u16, range: Range<u64>) -> Result<SentPart, Error> {
        let mut failures = 0;
        let response = loop {
            match self.send_part_once(upload, number, range.clone()).await {
                Err(error) if error.is_transient() && failures < PART_RETRIES => {
                    self.mirror.target.store().transport().sleep(Duration::from_millis(250 << failures)).await;
                    failures += 1;
                }
                response => break response?,
            }
        };
        let encryption = response.get(ENCRYPTION);
        let is_amazon_sse_s3 = encryption == Some("AES256") && response.get("server") == Some("AmazonS3");
        let is_etag_md5 = self.mirror.is_target_lode() || encryption.is_none() || is_amazon_sse_s3;
        Ok(SentPart { number, etag: response.get("etag").unwrap_or_default().into(), is_etag_md5 })
    }

    async fn send_part_once(&self, upload: &str, number: u16, range: Range<u64>) -> Result<Headers, Error> {
        let length_bytes = range.end - range.start;
        let mut headers = Headers::default();
        let mut body = Body::Bytes(Vec::new());
        if length_bytes > 0 {
            if self.must_hash_first() {
                let first_reading = self.read_range(range.clone()).await?;
                headers.push("content-md5", content_md5(first_reading).await?);
            }
            let content = self.read_range(range).await?.content;
            body = Body::Stream { content, length_bytes };
        }
        self.mirror.target.put_part(&self.version.key, upload, number, headers, body).await
    }
}

/// Whether all parts have the same size, except that the last one may be smaller.
fn are_uniform(sizes: &[u64]) -> bool {
    let Some((last, others)) = sizes.split_last() else { return true };
    others.iter().all(|size| *size == sizes[0] && size >= last)
}

/// Turns a permanent error into an empty list, because not every store can describe an object's parts.
fn empty_if_refused<T>(outcome: Result<Vec<T>, Error>) -> Result<Vec<T>, Error> {
    match outcome {
        Err(error) if !error.is_transient() => Ok(Vec::new()),
        outcome => outcome,
    }
}

/// Splits an object into parts of one size. It prefers a size that results in `count` parts, because that may be the original's.
fn guess_part_sizes(size_bytes: u64, count: u16, min_part_bytes: u64) -> Vec<u64> {
    let min_part_bytes = min_part_bytes.max(size_bytes.div_ceil(MAX_PARTS.into())).max(1);
    let even_split_mib = size_bytes.div_ceil(count.max(1).into()).div_ceil(MIB);
    let mut candidates = USUAL_PART_MIB.into_iter().chain([even_split_mib]).map(|mib| mib.saturating_mul(MIB));
    let guess = candidates.find(|part_bytes| {
        (min_part_bytes..=MAX_BODY_BYTES).contains(part_bytes) && size_bytes.div_ceil(*part_bytes) == u64::from(count)
    });
    let part_bytes = guess.unwrap_or(min_part_bytes.max(64 * MIB));
    (0..size_bytes.div_ceil(part_bytes)).map(|index| part_bytes.min(size_bytes - index * part_bytes)).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn guessed_parts_keep_amazons_limits(size in 1..=(5_u64 << 40), shift in 0..40_u32, count in any::<u16>()) {
            let size = u64::max(size >> shift, 1);
            let sizes = guess_part_sizes(size, count >> (shift % 16), 5 << 20);
            prop_assert_eq!(sizes.iter().sum::<u64>(), size);
            prop_assert!(sizes.len() <= 10_000 && sizes.iter().all(|size| (1..=5 << 30).contains(size)));
            prop_assert!(sizes.iter().rev().skip(1).all(|size| *size >= 5 << 20));
        }
    }
}
