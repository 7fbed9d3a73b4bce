//! Arguments of `lode import`.

use std::path::PathBuf;

use bytesize::ByteSize;
use clap::Args;
use lode_core::object::Bucket;
use lode_core::replication::import::DEFAULT_CONCURRENCY;
use lode_core::s3::client::Addressing;
use lode_smol::tls::Trust;

use super::team::Common;
use super::values::bytes;
use crate::startup::declared_file::text_of;
use crate::startup::duration::HumanDuration;
use crate::startup::s3_url::bucket_named;

/// Import buckets, versions, settings and users from MinIO, another S3 store or a folder
///
/// The command shows its plan and asks for confirmation. It only reads the source, which can stay in use. You can interrupt it:
/// each run copies what has changed, including deletions. It never overwrites an object that a client wrote to Lode, and
/// reverts no other change made in Lode unless you allow it.
///
/// At the end it compares both stores, and exits with status 0 only if it can prove that they match. With --json, it prints
/// one line each for the plan, every difference and every report.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ImportStoreArgs {
    /// http(s)://HOST:PORT for all buckets of a store, or with /BUCKET for one; or the directories of a stopped MinIO
    ///
    /// Use the same HOST:PORT in each run. Directories are only read, and /mnt/d{1...6} expands to six. To decrypt MinIO's
    /// objects and users, set MINIO_KMS_SECRET_KEY. A plain folder works too: each of its subdirectories is a bucket.
    #[arg(value_name = "SOURCE", required = true)]
    pub(crate) sources: Vec<PathBuf>,

    /// Import a plain folder as one bucket with this name
    #[arg(long, value_name = "NAME", value_parser = bucket_named, conflicts_with = "buckets")]
    pub(crate) as_bucket: Option<Bucket>,

    /// File with the source's access key; without one, requests are not signed
    ///
    /// It has two lines, as `lode key create` prints them. The names may also be MINIO_ROOT_USER and MINIO_ROOT_PASSWORD. For
    /// temporary credentials, add AWS_SESSION_TOKEN. AWS credentials files, Amazon's CSV file and MinIO's JSON file work too.
    #[arg(long, value_name = "FILE")]
    pub(crate) source_key_file: Option<PathBuf>,

    /// AWS profile with the source's access key, from ~/.aws or --source-key-file; or an alias, if that file is mc's config.json
    #[arg(long, value_name = "NAME")]
    pub(crate) source_profile: Option<String>,

    /// Import only this folder, and remove it from the object keys. This reverses `lode replicate add --target-prefix`
    #[arg(long, value_name = "FOLDER")]
    pub(crate) source_prefix: Option<String>,

    /// Region of the source [default: detected]
    #[arg(long, value_name = "REGION")]
    pub(crate) source_region: Option<String>,

    /// Addressing style of the source: auto, path or virtual
    #[arg(long, value_name = "HOW", default_value = "auto")]
    pub(crate) source_addressing: Addressing,

    /// File with the CAs to trust for the source [default: those of this machine]
    #[arg(long, value_name = "FILE", value_parser = trust)]
    pub(crate) source_ca: Option<Trust>,

    /// Import only these buckets, separated by commas; NAME=NEW renames one
    #[arg(long = "bucket", value_name = "NAME[=NEW]", value_delimiter = ',')]
    pub(crate) buckets: Vec<String>,

    /// Import MinIO's users, groups, policies and access keys even if you import only some buckets
    #[arg(long, conflicts_with = "no_users")]
    pub(crate) users: bool,

    /// Do not import MinIO's users, groups, policies and access keys
    #[arg(long)]
    pub(crate) no_users: bool,

    /// Maximum bytes to read per second, such as 50MiB [default: no limit]
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| bytes(text.trim_end_matches("/s")))]
    pub(crate) rate: Option<ByteSize>,

    /// How many objects are copied at a time
    #[arg(long, value_name = "NUMBER", default_value_t = DEFAULT_CONCURRENCY, value_parser = clap::value_parser!(u16).range(1..=256))]
    pub(crate) concurrency: u16,

    /// Do not check content against its ETag, for a store whose ETags only look like MD5s
    #[arg(long)]
    pub(crate) no_etag_check: bool,

    /// Copy only the current version of each object
    ///
    /// Older versions cannot be added later. This also works with an access key that may only list and read, and with public
    /// buckets. Settings, tags and locks that the access key may not read are then left out.
    #[arg(long)]
    pub(crate) current_only: bool,

    /// Store objects as plain text even if the source encrypts them, as Amazon always does
    #[arg(long)]
    pub(crate) allow_unencrypted: bool,

    /// If an object has too much metadata, copy it without its largest entries
    #[arg(long)]
    pub(crate) trim_metadata: bool,

    /// Revert deletions, and changes of tags, locks, settings and users, that were made in Lode since the last import
    ///
    /// Versions and delete markers that clients have added in Lode always stay.
    #[arg(long, conflicts_with = "follow")]
    pub(crate) overwrite_local_changes: bool,

    /// Only show the plan, including what would be skipped or deleted
    #[arg(long)]
    pub(crate) dry_run: bool,

    /// Do not ask for confirmation; does not imply --allow-removals or --allow-expiry
    #[arg(long, short)]
    pub(crate) yes: bool,

    /// Apply deletions even if they affect more than 10% of a bucket, and weaken object locks to match the source
    #[arg(long, conflicts_with = "follow")]
    pub(crate) allow_removals: bool,

    /// Import even if versions are so old that lifecycle rules would delete them right afterwards
    #[arg(long)]
    pub(crate) allow_expiry: bool,

    /// Count the import as complete although the source may have objects that it does not list
    ///
    /// A running MinIO does not list an object a/b while there is an object a. Look for such objects on its disks first, or
    /// finish with an import from its directories. This does not help if the source counts more objects than it lists.
    #[arg(long)]
    pub(crate) trust_listing: bool,

    /// Start even if the plan shows too little free space
    #[arg(long)]
    pub(crate) ignore_space: bool,

    /// Keep importing changes until interrupted
    ///
    /// The import continues after outages. It stops if it would delete more than 10% of a bucket.
    #[arg(long, conflicts_with = "finish")]
    pub(crate) follow: bool,

    /// Pause between the rounds of --follow; each round lists both sides
    #[arg(long, value_name = "DURATION", default_value = "10s", requires = "follow")]
    pub(crate) interval: HumanDuration,

    /// Final run: enable lifecycle rules, events and quotas in each fully imported bucket
    #[arg(long)]
    pub(crate) finish: bool,

    #[command(flatten)]
    pub(crate) common: Common,
}

const EXAMPLES: &str = "\
Examples:
  Copy everything while the old store is in use. Then stop its clients, and finish:
    lode import http://old:9000 --source-key-file old.key --follow
    lode import http://old:9000 --source-key-file old.key --finish

  One bucket from Amazon, under another name:
    lode import https://s3.amazonaws.com --bucket acme-photos=photos --source-key-file aws.key

  The disks of a stopped MinIO, and a folder of files:
    lode import /mnt/old{1...6} --finish
    lode import /srv/pictures --as-bucket photos
";

fn trust(file: &str) -> Result<Trust, String> {
    let pem = text_of(file.as_ref()).map_err(|error| error.to_string())?;
    Trust::of_store(pem.as_bytes()).map_err(|error| error.to_string())
}
