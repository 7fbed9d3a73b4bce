//! The files on the disks of a stopped MinIO.
//!
//! An input is a series of files, with [`SEPARATOR`] between them. Each has the digit of its disk, its path, a line break and its
//! content. Hashes protect the shards, so mutations reach decryption and decompression through the file-system mode, which has none.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures::executor::block_on;
use lode_core::base::time::WallTime;
use lode_core::replication::users::export::Export;
use lode_core::replication::volume::{Cipher, Ciphers, MemoryFiles, Secrets, Volume, unpack_users, unreadable};
use lode_core::s3::client::{
    At, BoxFuture, Error, Headers, Listed, Remote, Request, Response, Store, Transport, content_of,
};
use twox_hash::XxHash64;

const SEPARATOR: &[u8] = b"\n@@@\n";
const DISKS: usize = 4;

/// A few bytes can decompress to far more, and reading all that finds nothing new.
const MAX_READ_BYTES: u64 = 1 << 20;

/// Accepts every message, and only removes its tag, so that mutations get past authentication.
struct NoCiphers;

struct Direct(Arc<Volume>);

/// Nothing panics, every listing can be parsed, and a version either fails or has exactly the size that was listed.
pub fn minio_volume(data: &[u8]) {
    let secrets = Secrets {
        ciphers: Arc::new(NoCiphers),
        master_keys: vec![[0; 32]],
        root_password: Some(String::new()),
        is_root_certain: false,
    };
    let files = split_files(data);
    let names: Vec<_> = (0..files.0.len()).map(|disk| disk.to_string()).collect();
    let Ok(volume) = Volume::open(Arc::new(files), &names, secrets, None) else { return };
    let volume = Arc::new(volume);
    assert_eq!(volume.survey(&mut |_| true), volume.survey(&mut |_| true), "the fingerprint is stable");
    let store = Store::new(Arc::new(Direct(Arc::clone(&volume))), volume.endpoint(), None);
    block_on(async {
        if volume.is_minio() {
            let (_, export) = store.call("GET", "/minio/admin/v3/export-iam", Vec::new()).await.expect("an export");
            assert!(unpack_users(&export).and_then(|files| Export::read(&files)).is_ok());
        }
        for name in store.buckets().await.unwrap_or_default() {
            if let Ok(bucket) = store.open(&name).await {
                read_bucket(&volume, &bucket).await;
            }
        }
    });
}

async fn read_bucket(volume: &Volume, bucket: &Remote) {
    let mut after = None;
    loop {
        let page = bucket.list("", after.as_ref(), 2, true).await.expect("a listing that can be parsed");
        for version in &page.versions {
            read_version(bucket, version).await;
            let files = volume.files_of(&bucket.name, std::slice::from_ref(&version.key));
            assert!(
                files.files().chain(files.directories()).all(|path| path.starts_with(&format!("{}/", bucket.name)))
            );
        }
        after = page.next;
        if after.is_none() {
            return;
        }
    }
}

async fn read_version(bucket: &Remote, version: &Listed) {
    let at = At { key: &version.key, id: Some(&version.id) };
    let size = version.size_bytes;
    for start in [0, size / 2].into_iter().filter(|_| size <= MAX_READ_BYTES) {
        let mut headers = Headers::default();
        if start > 0 {
            headers.push("range", format_args!("bytes={start}-{}", size - 1));
        }
        match bucket.get(at, headers).await {
            Ok(mut response) => {
                assert!(version.unreadable.is_none() && !version.is_marker);
                let content = response.whole(usize::MAX).await.expect("it is in memory");
                assert_eq!(content.len() as u64, size - start);
            }
            Err(error) => assert!(!error.is_transient(), "{error}"),
        }
    }
}

fn split_files(mut data: &[u8]) -> MemoryFiles {
    let mut disks = vec![BTreeMap::new()];
    while !data.is_empty() {
        let end = data.windows(SEPARATOR.len()).position(|window| window == SEPARATOR).unwrap_or(data.len());
        let mut pieces = data[..end].splitn(2, |byte| *byte == b'\n');
        data = data.get(end + SEPARATOR.len()..).unwrap_or_default();
        let Some((digit, path)) = pieces.next().and_then(<[u8]>::split_first) else { continue };
        let path = String::from_utf8_lossy(path).into_owned();
        // No file system has such names.
        if path.split('/').any(|name| matches!(name, "" | "." | "..") || name.contains('\0')) {
            continue;
        }
        let mut content = pieces.next().unwrap_or_default().to_vec();
        repair_checksum(&mut content);
        let disk = usize::from(*digit) % DISKS;
        disks.resize_with(disks.len().max(disk + 1), BTreeMap::new);
        disks[disk].insert(path, content);
    }
    MemoryFiles(disks)
}

/// Otherwise nearly every mutation of an `xl.meta` would end at its checksum.
fn repair_checksum(content: &mut [u8]) -> Option<()> {
    let (head, rest) = content.split_first_chunk_mut::<13>().filter(|(head, _)| head.starts_with(b"XL2 "))?;
    let length = u32::from_be_bytes(*head.last_chunk()?);
    let (metadata, rest) = rest.split_at_mut_checked(usize::try_from(length).ok()?)?;
    rest.get_mut(1..5)?.copy_from_slice(&XxHash64::oneshot(0, metadata).to_be_bytes()[4..]);
    Some(())
}

impl Transport for Direct {
    fn send(&self, request: Request) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            let mut answer = self.0.answer(&request)?;
            let mut body = Vec::new();
            while let Some(chunk) = answer.content.next_chunk().map_err(unreadable)? {
                body.extend(chunk);
            }
            Ok(Response { status: 200, headers: answer.headers, content: content_of(body) })
        })
    }

    fn time_of_day(&self) -> WallTime {
        WallTime::from_millis(0)
    }

    fn sleep(&self, _: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async {})
    }
}

impl Ciphers for NoCiphers {
    fn open(&self, _: Cipher, _: &[u8; 32], _: [u8; 12], _: &[u8], mut sealed: Vec<u8>) -> Option<Vec<u8>> {
        sealed.truncate(sealed.len().checked_sub(16)?);
        Some(sealed)
    }

    fn open_fragments(&self, _: Cipher, _: &[u8; 32], _: [u8; 8], fragments: &[u8]) -> Option<Vec<u8>> {
        Some(fragments.into())
    }

    fn open_with_password(&self, _: &str, body: &[u8]) -> Option<Vec<u8>> {
        Some(body.get(1..)?.into())
    }

    fn hchacha20(&self, key: &[u8; 32], _: &[u8; 16]) -> [u8; 32] {
        *key
    }
}
