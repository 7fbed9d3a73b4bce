//! Arguments of `lode import`.

use std::path::PathBuf;

use bytesize::ByteSize;
use clap::Args;
use lode_core::s3::client::Addressing;
use lode_smol::tls::Trust;

use super::team::Common;
use super::values::bytes;
use crate::startup::declared_file::text_of;

/// Move buckets in from MinIO or another S3 store, with their versions, settings and users
///
/// The command shows its plan, and asks. It only reads the source, which can stay in use. It can be interrupted, and each run
/// carries over what has changed, removals too. Keys that clients have written here stay as they are. At the end it compares both
/// sides: the exit status is 0 if nothing differs. With --json, the plan, each difference and each report are one line.
#[derive(Debug, Args)]
#[command(after_help = EXAMPLES)]
pub(crate) struct ImportStoreArgs {
    /// The source: http(s)://HOST:PORT for all its buckets, or with /BUCKET for one. Use the same HOST:PORT in each run
    pub(crate) url: String,

    /// File with the key for the source; without one, requests are not signed
    ///
    /// It has two lines, as `lode key create` prints them. The names may also be MINIO_ROOT_USER and MINIO_ROOT_PASSWORD. A
    /// temporary key has AWS_SESSION_TOKEN, too.
    #[arg(long, value_name = "FILE")]
    pub(crate) source_key_file: Option<PathBuf>,

    /// Region of the source [default: the one that it tells]
    #[arg(long, value_name = "REGION")]
    pub(crate) source_region: Option<String>,

    /// Where requests to the source have the bucket: auto, path, or virtual for the host name
    #[arg(long, value_name = "HOW", default_value = "auto")]
    pub(crate) source_addressing: Addressing,

    /// File with the CAs that may have signed the certificate of the source [default: those of this machine]
    #[arg(long, value_name = "FILE", value_parser = trust)]
    pub(crate) source_ca: Option<Trust>,

    /// Only this bucket; NAME=NEW gives it another name here. Repeat the option or separate several with commas
    #[arg(long = "bucket", value_name = "NAME[=NEW]", value_delimiter = ',')]
    pub(crate) buckets: Vec<String>,

    /// Bring MinIO's users, groups, policies and keys, although only some buckets come
    #[arg(long, conflicts_with = "no_users")]
    pub(crate) users: bool,

    /// Leave out MinIO's users, groups, policies and keys
    #[arg(long)]
    pub(crate) no_users: bool,

    /// Most bytes to read in a second, such as 50MiB [default: no limit]
    #[arg(long, value_name = "SIZE", value_parser = |text: &str| bytes(text.trim_end_matches("/s")))]
    pub(crate) rate: Option<ByteSize>,

    /// How many objects are copied at a time
    #[arg(long, value_name = "NUMBER", default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=256))]
    pub(crate) concurrency: u16,

    /// Do not check content against its ETag, for a store whose ETags only look like MD5s
    #[arg(long)]
    pub(crate) no_etag_check: bool,

    /// Only show the plan, with all that cannot come or would be removed
    #[arg(long)]
    pub(crate) dry_run: bool,

    /// Do not ask; this does not allow to remove more than a tenth of a bucket
    #[arg(long, short)]
    pub(crate) yes: bool,

    /// Carry removals over even if they are more than a tenth of a bucket, and weaken locks that are weaker at the source
    #[arg(long, conflicts_with = "follow")]
    pub(crate) allow_removals: bool,

    /// Begin even if the plan says that it does not fit
    #[arg(long)]
    pub(crate) ignore_space: bool,

    /// Go on until interrupted, also through outages; stop rather than remove more than a tenth of a bucket
    #[arg(long, conflicts_with = "finish")]
    pub(crate) follow: bool,

    /// Pause between the rounds of --follow; each round lists both sides
    #[arg(long, value_name = "DURATION", default_value = "10s", requires = "follow")]
    pub(crate) interval: humantime::Duration,

    /// Make this the last run: turn lifecycle rules, events and quotas on, in each bucket that is complete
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
";

fn trust(file: &str) -> Result<Trust, String> {
    let pem = text_of(file.as_ref()).map_err(|error| error.to_string())?;
    Trust::of_store(pem.as_bytes()).map_err(|error| error.to_string())
}
