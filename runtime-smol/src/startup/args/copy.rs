//! Arguments of `lode cp` and `lode share`.

use std::path::PathBuf;

use clap::Args;
use lode_core::routes::console::S3Url;

use super::team::Common;
use crate::startup::duration::HumanDuration;

/// Copy files or objects: up, down, or within the store
///
/// With -r, everything in the folder FROM is copied into the folder TO. Existing files and objects are replaced. If some cannot be
/// copied, the others still are, and the exit status is 1. Links to directories are not followed.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  lode cp photo.jpg s3://photos/
  lode cp -r holiday s3://photos/holiday
  lode cp -r s3://photos/holiday restored
  lode cp -r s3://photos/holiday s3://archive/2026
  lode cp -r --encrypt s3://photos s3://photos")]
pub(crate) struct CopyArgs {
    /// A file or directory, or s3://BUCKET/KEY
    pub(crate) from: PathBuf,

    /// A file or directory, or s3://BUCKET/KEY
    pub(crate) to: PathBuf,

    /// Copy a folder with everything in it
    #[arg(short, long)]
    pub(crate) recursive: bool,

    /// Encrypt copies within the store with the server's current encryption key; FROM and TO may then be the same
    #[arg(long)]
    pub(crate) encrypt: bool,

    #[command(flatten)]
    pub(crate) common: Common,
}

/// Print a link with which anybody can download an object
///
/// The link is a presigned URL. It stops working when it expires, or when your access key can no longer read the object.
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  lode share s3://photos/holiday.jpg
  lode share s3://photos/holiday.jpg --expires 2h")]
pub(crate) struct ShareArgs {
    /// The object
    #[arg(value_name = "s3://BUCKET/KEY")]
    pub(crate) object: String,

    /// How long the link works
    #[arg(long, value_name = "DURATION", default_value = "7d")]
    pub(crate) expires: HumanDuration,

    /// Address at which the recipient reaches S3 [default: the one that the server reports]
    #[arg(long, value_name = "URL")]
    pub(crate) s3_url: Option<S3Url>,

    #[command(flatten)]
    pub(crate) common: Common,
}
