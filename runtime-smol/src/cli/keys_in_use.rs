//! `lode catalog encryption-keys`: shows which of the operator's encryption keys are still needed.
//!
//! The key file can hold several keys, numbered from 1. The first encrypts new objects, and the others only decrypt older ones.
//! This command reads the whole catalog, and counts the versions and unfinished uploads that each key has encrypted.

use std::collections::BTreeMap;

use lode_core::catalog::query::{self, Query};
use lode_core::catalog::{HeldBlob, State, UploadQuery};
use lode_core::object::{Bucket, ObjectPath, Version};
use lode_core::s3::encryption::kept::encryption_of_upload;
use lode_core::s3::encryption::{Encryption, Keeper, OperatorKeys};
use lode_smol::catalog::Catalog;
use serde::Serialize;
use serde_json::Value;

use super::catalog::retry_failure;
use crate::startup::args::EncryptionKeysArgs;
use crate::startup::encryption_key;
use crate::startup::environment::Environment;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::counted;

/// How many blobs or uploads to read from the catalog at a time.
const PAGE_SIZE: usize = 1000;

/// How many versions the text lists for each old key.
const MAX_EXAMPLES_IN_TEXT: usize = 20;

/// How many versions the JSON lists for each old key, so that the list fits into memory.
const MAX_EXAMPLES: usize = 100_000;

/// Identifies an encryption key. The order is that of the JSON output.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum KeyId {
    /// This stands for all keys that the file does not have.
    NotInFile,
    /// The key's number in the file.
    InFile(usize),
}

/// The key with which new objects are encrypted.
const CURRENT_KEY: KeyId = KeyId::InFile(1);

/// What one key is needed for.
#[derive(Debug, Default)]
struct Usage {
    versions: u64,
    unfinished_uploads: u64,
    /// The first of the versions. This stays empty for the current key.
    examples: Vec<Example>,
}

#[derive(Debug)]
struct Example {
    path: ObjectPath,
    version: Version,
}

type UsageByKey = BTreeMap<KeyId, Usage>;

pub(super) fn run(args: &EncryptionKeysArgs, output: Output) -> Result<(), Failure> {
    let keys = encryption_key::read(args.file.as_deref())?;
    // A key in MinIO's variables is added after those of the file, as `lode server` does it.
    let keys = encryption_key::with_key_of_minio(keys, &Environment::of_process().with_files(&mut Vec::new())?)?;
    let keys = keys.ok_or_else(|| {
        Failure::Usage("--encryption-key is missing: give the file with the encryption keys".to_owned())
    })?;
    let catalog = super::catalog::open(&args.place.catalog)?;
    let usage = smol::block_on(read_usage(&*catalog, &keys))?;
    output.answer(&render(&usage), &as_json(&usage))
}

async fn read_usage(catalog: &dyn Catalog, keys: &OperatorKeys) -> Result<UsageByKey, Failure> {
    let mut usage: UsageByKey = keys.numbers().map(|number| (KeyId::InFile(number), Usage::default())).collect();
    count_uploads(catalog, keys, &mut usage).await?;
    let mut after = None;
    loop {
        let blobs = run_query(catalog, query::blobs(None, after, PAGE_SIZE)).await?;
        let Some(last) = blobs.last() else { return Ok(usage) };
        after = Some(last.record.blob);
        for held in &blobs {
            count_blob(held, keys, &mut usage);
        }
    }
}

async fn run_query<T>(catalog: &dyn Catalog, query: Query<T>) -> Result<T, Failure> {
    catalog.query(query).await.map_err(retry_failure)
}

/// Counts the unfinished multipart uploads of all buckets.
async fn count_uploads(catalog: &dyn Catalog, keys: &OperatorKeys, usage: &mut UsageByKey) -> Result<(), Failure> {
    let buckets = run_query(catalog, query::buckets()).await?;
    let mut pages: Vec<_> = buckets.into_iter().map(|(bucket, _)| UploadQuery::new(bucket, "", PAGE_SIZE)).collect();
    while let Some(page) = pages.pop() {
        let uploads = run_query(catalog, query::uploads(page.clone())).await?;
        for upload in uploads.iter() {
            if let Some(key) = needed_key(encryption_of_upload(upload.metadata.properties()), keys) {
                usage.entry(key).or_default().unfinished_uploads += 1;
            }
        }
        if let Some(next_page) = page.next(&uploads) {
            pages.push(next_page);
        }
    }
    Ok(())
}

/// Counts the version that this blob belongs to.
fn count_blob(held: &HeldBlob, keys: &OperatorKeys, usage: &mut UsageByKey) {
    let State::Object(stored) = &held.record.state else { return };
    let properties = stored.metadata.properties();
    // Earlier releases recorded each unfinished upload as an object in an internal bucket.
    if held.path.bucket == Bucket::uploads() {
        if let Some(key) = needed_key(encryption_of_upload(properties), keys) {
            usage.entry(key).or_default().unfinished_uploads += 1;
        }
        return;
    }
    let Some(key) = needed_key(Encryption::from_properties(properties), keys) else { return };
    let usage = usage.entry(key).or_default();
    usage.versions += 1;
    if key != CURRENT_KEY && usage.examples.len() < MAX_EXAMPLES {
        usage.examples.push(Example { path: held.path.clone(), version: held.record.version });
    }
}

/// Returns the operator's key that decrypts an object or upload. It needs none if it is unencrypted, or if the client has its key.
fn needed_key<E>(encryption: Result<Option<Encryption>, E>, keys: &OperatorKeys) -> Option<KeyId> {
    match encryption {
        Ok(None | Some(Encryption { keeper: Keeper::Client, .. })) => None,
        Ok(Some(encryption)) => Some(keys.number_of(&encryption).map_or(KeyId::NotInFile, KeyId::InFile)),
        // A later release has encrypted it in a way that this one does not know, so its key is unknown.
        Err(_) => Some(KeyId::NotInFile),
    }
}

fn render(usage: &UsageByKey) -> String {
    let keys_in_file = usage.iter().filter(|(key, _)| **key != KeyId::NotInFile);
    let missing_keys = usage.get_key_value(&KeyId::NotInFile);
    keys_in_file.chain(missing_keys).map(|(key, usage)| render_key(*key, usage)).collect()
}

fn render_key(key: KeyId, usage: &Usage) -> String {
    let name = match key {
        CURRENT_KEY => "key 1, for new objects".to_owned(),
        KeyId::InFile(number) => format!("key {number}"),
        KeyId::NotInFile => "keys that are not in the file".to_owned(),
    };
    if usage.versions == 0 && usage.unfinished_uploads == 0 {
        return format!("{name}: not used by any stored object\n");
    }
    let versions = counted(usage.versions, "version", "versions");
    let uploads = counted(usage.unfinished_uploads, "unfinished upload", "unfinished uploads");
    let mut text = format!("{name}: needed for {versions} and {uploads}\n");
    for Example { path, version } in usage.examples.iter().take(MAX_EXAMPLES_IN_TEXT) {
        text += &format!("  {path} version {version}\n");
    }
    if usage.examples.len() > MAX_EXAMPLES_IN_TEXT {
        text += "  … (--json lists more)\n";
    }
    text
}

#[derive(Serialize)]
struct KeysJson<'a> {
    keys: Vec<KeyJson<'a>>,
}

#[derive(Serialize)]
struct KeyJson<'a> {
    /// The key's number in the file, or null for the keys that the file does not have.
    key: Option<usize>,
    versions: u64,
    unfinished_uploads: u64,
    #[serde(rename = "some")]
    examples: Vec<ExampleJson<'a>>,
}

#[derive(Serialize)]
struct ExampleJson<'a> {
    bucket: &'a str,
    key: &'a str,
    version: u64,
}

fn as_json(usage: &UsageByKey) -> Value {
    let keys = usage.iter().map(|(key, usage)| KeyJson {
        key: match key {
            KeyId::InFile(number) => Some(*number),
            KeyId::NotInFile => None,
        },
        versions: usage.versions,
        unfinished_uploads: usage.unfinished_uploads,
        examples: usage.examples.iter().map(Example::as_json).collect(),
    });
    to_json(&KeysJson { keys: keys.collect() })
}

impl Example {
    fn as_json(&self) -> ExampleJson<'_> {
        ExampleJson { bucket: self.path.bucket.as_str(), key: self.path.key.as_str(), version: self.version.number() }
    }
}

#[cfg(test)]
mod tests {
    use lode_core::base::address::ServerAddress;
    use lode_core::base::checksum::Checksum;
    use lode_core::base::id::{Incarnation, OperationIds};
    use lode_core::catalog::Stored;
    use lode_core::catalog::interface::{BucketRequest, Commit, Request, VersionRequest};
    use lode_core::http::conditions::Conditions;
    use lode_core::object::{BlobId, Metadata};
    use lode_core::s3::encryption::NewKey;
    use lode_core::s3::encryption::kept::{with_encryption, with_encryption_of_upload};
    use lode_smol::catalog::MemoryCatalog;

    use super::*;

    fn keys(bytes: &[u8]) -> OperatorKeys {
        let keys: Vec<_> = bytes.iter().map(|byte| OperatorKeys::text_of(&[*byte; 32]).to_string()).collect();
        keys.join("\n").parse().unwrap()
    }

    #[test]
    fn old_keys_are_needed_until_nothing_has_them() {
        let catalog = MemoryCatalog::new();
        let mut ids = OperationIds::new(Incarnation::new(7));
        smol::block_on(catalog.execute(Request::Bucket(BucketRequest::Create { bucket: Bucket::uploads() }))).unwrap();
        let encryption = |key: u8| NewKey::Operator(&keys(&[key])).lock([9; 16]).0;
        let object = |key: u8| with_encryption(Metadata::default(), &encryption(key)).unwrap();
        let upload = with_encryption_of_upload(Metadata::default(), &encryption(3)).unwrap();
        for (key, metadata) in [
            ("plain", Metadata::default()),
            ("new", object(1)),
            ("old", object(2)),
            ("lost", object(9)),
            ("0123456789abcdef0123456789abcdef0123456789abcdef", upload),
        ] {
            let bucket = if key.len() == 48 { Bucket::uploads() } else { "objects".parse().unwrap() };
            let commit = Commit {
                path: ObjectPath { bucket, key: key.parse().unwrap() },
                blob: BlobId::of_upload(ids.fresh()),
                state: State::Object(Stored::of_blob(2, Checksum::new([7; 32]), None, metadata)),
                holders: vec!["10.0.0.1:7501".parse::<ServerAddress>().unwrap()],
                conditions: Conditions::default(),
                options: Default::default(),
            };
            smol::block_on(catalog.execute(Request::Version(VersionRequest::Commit(commit)))).unwrap();
        }
        let usage = smol::block_on(read_usage(&catalog, &keys(&[1, 2, 3, 4]))).unwrap();
        let text = render(&usage);
        let (lines, names): (Vec<_>, Vec<_>) = text.lines().partition(|line| !line.starts_with(' '));
        assert_eq!(
            lines,
            [
                "key 1, for new objects: needed for 1 version and 0 unfinished uploads",
                "key 2: needed for 1 version and 0 unfinished uploads",
                "key 3: needed for 0 versions and 1 unfinished upload",
                "key 4: not used by any stored object",
                "keys that are not in the file: needed for 1 version and 0 unfinished uploads",
            ]
        );
        assert!(
            names[0].starts_with("  objects/old version ") && names[1].starts_with("  objects/lost version "),
            "{names:?}"
        );
        assert_eq!(as_json(&usage)["keys"][2]["some"][0]["key"], "old");
    }
}
