//! `lode catalog encryption-keys`: tells which keys of the operator are still needed.

use std::collections::BTreeMap;

use lode_core::catalog::query::{self, Query};
use lode_core::catalog::{HeldBlob, State, UploadQuery};
use lode_core::object::{Bucket, ObjectPath, Properties, Version};
use lode_core::s3::encryption::kept::encryption_of_upload;
use lode_core::s3::encryption::{Encryption, Keeper, OperatorKeys};
use lode_smol::catalog::Catalog;
use serde_json::{Value, json};

use crate::startup::args::{EncryptionKeyArgs, EncryptionKeysArgs};
use crate::startup::encryption_key;
use crate::startup::environment::Environment;
use crate::startup::failure::Failure;
use crate::startup::output::Output;

/// How many blobs to read from the catalog at a time.
const PAGE: usize = 1000;

/// How many versions the text names for each old key.
const NAMED: usize = 20;

/// How many versions JSON names for each old key, so that the list fits into memory.
const MOST_NAMED: usize = 100_000;

/// What one key is needed for.
#[derive(Debug, Default, PartialEq, Eq)]
struct Use {
    versions: usize,
    unfinished_uploads: usize,
    /// The first of these versions. None for the first key of the file, with which new versions are encrypted.
    some: Vec<(ObjectPath, Version)>,
}

/// What each key is needed for, by its number in the file. `None` stands for keys that the file does not have.
type Uses = BTreeMap<Option<usize>, Use>;

/// Carries out the command.
pub(super) fn run(args: &EncryptionKeysArgs, output: Output) -> Result<(), Failure> {
    let keys = encryption_key::of_server(&EncryptionKeyArgs { file: args.file.clone() })?;
    let keys = encryption_key::with_key_of_minio(keys, &Environment::of_process().with_files(&mut Vec::new())?)?;
    let keys = keys.ok_or_else(|| {
        Failure::Usage("--encryption-key is missing: give the file with the encryption keys".to_owned())
    })?;
    let catalog = super::catalog::open(&args.place.catalog)?;
    let uses = smol::block_on(read(&*catalog, &keys))?;
    output.answer(&text(&uses), &as_json(&uses))
}

async fn read(catalog: &dyn Catalog, keys: &OperatorKeys) -> Result<Uses, Failure> {
    let mut uses: Uses = keys.numbers().map(|number| (Some(number), Use::default())).collect();
    note_uploads(catalog, keys, &mut uses).await?;
    let mut after = None;
    loop {
        let blobs = ask(catalog, query::blobs(None, after, PAGE)).await?;
        let Some(last) = blobs.last() else { return Ok(uses) };
        after = Some(last.record.blob);
        blobs.iter().for_each(|held| note(held, keys, &mut uses));
    }
}

async fn ask<T>(catalog: &dyn Catalog, query: Query<T>) -> Result<T, Failure> {
    catalog.query(query).await.map_err(|error| Failure::Start(format!("{error}; run the command again")))
}

/// Adds the open uploads to what their keys are needed for.
async fn note_uploads(catalog: &dyn Catalog, keys: &OperatorKeys, uses: &mut Uses) -> Result<(), Failure> {
    let buckets = ask(catalog, query::buckets()).await?;
    let mut queries: Vec<_> = buckets.into_iter().map(|(bucket, _)| UploadQuery::new(bucket, "", PAGE)).collect();
    while let Some(query) = queries.pop() {
        let uploads = ask(catalog, query::uploads(query.clone())).await?;
        for number in uploads.iter().filter_map(|upload| key_of(upload.metadata.properties(), true, keys)) {
            uses.entry(number).or_default().unfinished_uploads += 1;
        }
        queries.extend(query.next(&uploads));
    }
    Ok(())
}

/// Adds the version of this blob to what its key is needed for.
fn note(held: &HeldBlob, keys: &OperatorKeys, uses: &mut Uses) {
    let State::Object(stored) = &held.record.state else { return };
    let properties = stored.metadata.properties();
    // The marker of an upload that an earlier release has begun.
    let is_upload = held.path.bucket == Bucket::uploads();
    let Some(number) = key_of(properties, is_upload, keys) else { return };
    let one = uses.entry(number).or_default();
    if is_upload {
        one.unfinished_uploads += 1;
        return;
    }
    one.versions += 1;
    if number != Some(1) && one.some.len() < MOST_NAMED {
        one.some.push((held.path.clone(), held.record.version));
    }
}

/// The key of an object or upload with these properties, if it needs one of the operator.
fn key_of(properties: &Properties, is_upload: bool, keys: &OperatorKeys) -> Option<Option<usize>> {
    let encryption = if is_upload { encryption_of_upload(properties) } else { Encryption::of(properties) };
    match encryption {
        Ok(None | Some(Encryption { keeper: Keeper::Client, .. })) => None,
        Ok(Some(encryption)) => Some(keys.number_of(&encryption)),
        // A later release has encrypted it, with whatever key.
        Err(_) => Some(None),
    }
}

fn text(uses: &Uses) -> String {
    let mut text = String::new();
    // The key that is missing comes last.
    for (number, one) in uses.iter().filter(|(number, _)| number.is_some()).chain(uses.get_key_value(&None)) {
        let Use { versions, unfinished_uploads, some } = one;
        let key = match number {
            Some(1) => "key 1, for new objects".to_owned(),
            Some(number) => format!("key {number}"),
            None => "keys that are not in the file".to_owned(),
        };
        text += &match (versions, unfinished_uploads) {
            (0, 0) => format!("{key}: not used by any stored object\n"),
            (versions, uploads) => {
                format!(
                    "{key}: needed for {} and {}\n",
                    count(*versions, "version"),
                    count(*uploads, "unfinished upload")
                )
            }
        };
        some.iter().take(NAMED).for_each(|(path, version)| text += &format!("  {path} version {version}\n"));
        if some.len() > NAMED {
            text += "  … (--json lists more)\n";
        }
    }
    text
}

fn count(count: usize, what: &str) -> String {
    if count == 1 { format!("1 {what}") } else { format!("{count} {what}s") }
}

fn as_json(uses: &Uses) -> Value {
    let name = |(path, version): &(ObjectPath, Version)| json!({ "bucket": path.bucket.as_str(), "key": path.key.as_str(), "version": version.number() });
    let rows = uses.iter().map(|(number, Use { versions, unfinished_uploads, some })| {
        let named: Vec<_> = some.iter().map(name).collect();
        json!({ "key": number, "versions": versions, "unfinished_uploads": unfinished_uploads, "some": named })
    });
    json!({ "keys": rows.collect::<Vec<_>>() })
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
        let (catalog, mut ids) = (MemoryCatalog::new(), OperationIds::new(Incarnation::new(7)));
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
        let uses = smol::block_on(read(&catalog, &keys(&[1, 2, 3, 4]))).unwrap();
        let text = text(&uses);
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
        assert_eq!(as_json(&uses)["keys"][2]["some"][0]["key"], "old");
    }
}
