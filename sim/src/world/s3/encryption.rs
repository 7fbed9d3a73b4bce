//! Which objects clients encrypt, and a model of the cipher: it has the frames and tags of the real one, and opens only with the
//! same key.
//!
//! Checker `s3_encryption`: an object with a key of its client is not sent for another key, or without one.

use fastrand::Rng;
use lode_core::s3::encryption::BlobKey;
use lode_core::s3_service::{EncryptedSource, Sealing, Tags};
use sha2::{Digest as _, Sha256};

use super::http::{HttpRequest, Sent};
use crate::history::s3_log::Asked;

const FRAME_BYTES: usize = 64 << 10;
const TAG_BYTES: usize = 16;

/// Two keys of clients with their MD5, in Base64.
const KEYS: [[&str; 2]; 2] = [
    ["YWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWFhYWE=", "Xsqb0+sHwAbNQ65I395/0w=="],
    ["YmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmJiYmI=", "i0+eoW3kvPW7/A/x6iN5NA=="],
];
const OF_OBJECT: [&str; 3] = [
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-server-side-encryption-customer-key",
    "x-amz-server-side-encryption-customer-key-md5",
];
const OF_SOURCE: [&str; 3] = [
    "x-amz-copy-source-server-side-encryption-customer-algorithm",
    "x-amz-copy-source-server-side-encryption-customer-key",
    "x-amz-copy-source-server-side-encryption-customer-key-md5",
];

/// How all versions of an object are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protection {
    None,
    Operator,
    /// With the key of this number.
    Client(usize),
}

impl Protection {
    /// Half of the seeds encrypt. Their objects differ, so that copies change the key or share it.
    pub(super) fn choose(seed: u64, key: u16) -> Self {
        if seed % 16 < 8 {
            return Self::None;
        }
        let all = [Self::None, Self::Operator, Self::Operator, Self::Client(0), Self::Client(0), Self::Client(1)];
        all[usize::from(crate::base::chance::stream(seed, &format!("s3/encryption/{key}")).u8(0..6))]
    }

    fn send_key(self, names: [&'static str; 3], request: &mut HttpRequest) {
        if let Self::Client(number) = self {
            let [key, md5] = KEYS[number];
            request.headers.extend(names.into_iter().zip(["AES256", key, md5].map(str::to_owned)));
        }
    }

    /// Adds the headers about encryption to the request for this call.
    pub(super) fn protect(self, seed: u64, asked: &Asked, mut sent: Sent) -> Sent {
        let Sent::S3(request) = &mut sent else { return sent };
        let is_new = matches!(asked, Asked::Put { .. } | Asked::Copy { .. } | Asked::Begin { .. });
        if is_new && self == Self::Operator {
            request.headers.push(("x-amz-server-side-encryption", "AES256".to_owned()));
        }
        if is_new
            || matches!(asked, Asked::Get { .. } | Asked::Part { .. } | Asked::CopyPart { .. } | Asked::Complete { .. })
        {
            self.send_key(OF_OBJECT, request);
        }
        if let Asked::Copy { from, .. } | Asked::CopyPart { from, .. } = asked {
            Self::choose(seed, *from).send_key(OF_SOURCE, request);
        }
        sent
    }
}

/// Encrypts or decrypts a frame. Returns its tag, if the bytes were not encrypted before.
fn turn(key: &BlobKey, number: u64, is_last: bool, bytes: &mut [u8]) -> [u8; TAG_BYTES] {
    let nonce =
        Sha256::new().chain_update(key.expose()).chain_update(number.to_be_bytes()).chain_update([is_last.into()]);
    let (tag, stream) = (nonce.clone().chain_update(&*bytes).finalize(), nonce.finalize());
    let mut stream = Rng::with_seed(u64::from_be_bytes(std::array::from_fn(|at| stream[at])));
    bytes.iter_mut().for_each(|byte| *byte ^= stream.u8(..));
    std::array::from_fn(|at| tag[at])
}

/// The blob for this content, and the tags that are apart.
pub(super) fn seal(sealing: &Sealing, mut content: Vec<u8>) -> (Vec<u8>, Vec<u8>) {
    let (mut blob, mut apart, count) = (Vec::new(), Vec::new(), content.len().div_ceil(FRAME_BYTES) as u64);
    for (number, frame) in (0..).zip(content.chunks_mut(FRAME_BYTES)) {
        let tag = turn(&sealing.key, number, number + 1 == count, frame);
        blob.extend_from_slice(frame);
        if sealing.tags == Tags::Apart { apart.extend(tag) } else { blob.extend(tag) }
    }
    (blob, apart)
}

/// The wanted bytes. `None` if the key, a tag or the place of a frame is wrong.
pub(super) fn open(source: &EncryptedSource, mut stored: &[u8]) -> Option<Vec<u8>> {
    let (mut content, first, is_apart) = (Vec::new(), source.segments.first_number(), !source.tags.is_empty());
    let skipped = if is_apart { usize::try_from(first).ok()? } else { 0 };
    stored.split_off(..skipped * FRAME_BYTES)?;
    let mut apart = source.tags.chunks(TAG_BYTES).skip(skipped);
    for (number, frame) in (first..).map_while(|number| Some((number, source.segments.segment(number)?))) {
        let mut bytes = stored.split_off(..frame.length_bytes)?.to_vec();
        let tag = if is_apart { apart.next()? } else { stored.split_off(..TAG_BYTES)? };
        turn(&source.key, number, frame.is_last, &mut bytes);
        content.extend_from_slice(&bytes[frame.wanted]);
        (turn(&source.key, number, frame.is_last, &mut bytes) == tag).then_some(())?;
    }
    Some(content)
}
