//! What the commands on whole folders share: naming a folder, listing it, and going on after single failures.

use std::ffi::OsStr;
use std::fmt;

use futures::stream::{self, Stream, StreamExt as _, TryStreamExt as _};
use lode_core::object::{Bucket, ObjectPath};
use serde::Serialize;

use super::api_servers::ApiServers;
use super::list::{self, ListedObject};
use crate::startup::failure::Failure;
use crate::startup::name::{escape_for_query, for_people};
use crate::startup::output::{Output, to_json};
use crate::startup::progress::{Counting, counted, size};
use crate::startup::s3_url::{S3Url, folder_prefix};

/// How many objects are worked on at a time.
const CONCURRENCY: usize = 8;

/// After this many jobs in a row that the server has not answered, the rest is not tried.
const MAX_UNANSWERED: usize = CONCURRENCY;

/// A whole bucket, or a folder in it.
pub(super) struct Folder {
    pub(super) bucket: Bucket,
    /// It is empty or ends with a slash, so that the folder `a` never includes `ab`.
    pub(super) prefix: String,
}

impl Folder {
    /// # Errors
    /// If this is not `s3://BUCKET` or `s3://BUCKET/FOLDER`.
    pub(super) fn parse(typed: &OsStr) -> Result<Self, Failure> {
        let Some(S3Url { bucket: Some(bucket), key }) = S3Url::parse(typed, false)? else {
            let typed = for_people(&typed.to_string_lossy());
            return Err(Failure::Usage(format!("{typed} names no bucket: write s3://BUCKET or s3://BUCKET/FOLDER")));
        };
        Ok(Self { bucket, prefix: folder_prefix(&key) })
    }

    /// The object with this name in the folder.
    pub(super) fn path_of(&self, name: &str) -> Result<ObjectPath, Failure> {
        let key = format!("{}{name}", self.prefix).parse();
        let key = key.map_err(|error| Failure::Usage(format!("invalid object key: {error}")))?;
        Ok(ObjectPath { bucket: self.bucket.clone(), key })
    }

    /// All objects in the folder and its subfolders, with names that are relative to it. One page at a time is in memory.
    pub(super) fn objects<'a>(
        &'a self,
        servers: &'a ApiServers,
    ) -> impl Stream<Item = Result<ListedObject, Failure>> + 'a {
        // The outer option is `None` after the last page.
        let pages = stream::try_unfold(Some(None::<String>), move |token| async move {
            let Some(token) = token else { return Ok::<_, Failure>(None) };
            let query = format!("prefix={}", escape_for_query(self.prefix.as_ref()));
            let page = list::s3::page(servers, &self.bucket, &query, token.as_deref()).await?;
            Ok(Some((stream::iter(page.objects).map(Ok), page.next.map(Some))))
        });
        pages.try_flatten().map_ok(|object: ListedObject| {
            let name = object.name.strip_prefix(&self.prefix).unwrap_or(&object.name).to_owned();
            ListedObject { name, ..object }
        })
    }
}

impl fmt::Display for Folder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "s3://{}/{}", self.bucket, for_people(&self.prefix))
    }
}

/// What became of one object or file.
pub(super) struct Outcome {
    pub(super) name: String,
    /// Its size, or why it failed.
    pub(super) result: Result<u64, Failure>,
}

/// What `--json` prints.
#[derive(Default, Serialize)]
pub(super) struct Tally {
    pub(super) objects: u64,
    size_bytes: u64,
    pub(super) failed: u64,
}

impl Tally {
    /// Runs the jobs. One that fails is reported, and the others go on, unless they would fail in the same way.
    ///
    /// # Errors
    /// If the jobs cannot be listed, the store cannot be reached, or it refuses the access key or the bucket.
    pub(super) async fn collect(
        jobs: impl Stream<Item = Result<impl Future<Output = Outcome>, Failure>>,
        activity: &str,
        output: Output,
    ) -> Result<Self, Failure> {
        let bar = Counting::without_end(output, activity, "objects");
        let outcomes = jobs.map_ok(|job| async { Ok(job.await) }).try_buffer_unordered(CONCURRENCY);
        let mut outcomes = std::pin::pin!(outcomes);
        let mut tally = Self::default();
        let mut unanswered = 0;
        while let Some(Outcome { name, result }) = outcomes.try_next().await? {
            unanswered = if matches!(result, Err(Failure::Broken(_))) { unanswered + 1 } else { 0 };
            match result {
                Ok(bytes) => {
                    tally.objects += 1;
                    tally.size_bytes += bytes;
                    bar.done(tally.objects);
                }
                Err(failure) if affects_all(&failure) || unanswered == MAX_UNANSWERED => {
                    if tally.objects > 0 {
                        bar.remark(&format!("Stopped after {}.", counted(tally.objects, "object", "objects")));
                    }
                    return Err(failure);
                }
                Err(failure) => {
                    tally.failed += 1;
                    bar.remark(&format!("error: {}: {failure}", for_people(&name)));
                }
            }
        }
        Ok(tally)
    }

    /// Prints the result. `verb` is in the past tense.
    ///
    /// # Errors
    /// If a job has failed.
    pub(super) fn report(&self, verb: &str, output: Output) -> Result<(), Failure> {
        let done = format!("{verb} {}, {}", counted(self.objects, "object", "objects"), size(self.size_bytes));
        if self.failed > 0 {
            return Err(Failure::Incomplete(format!("{done}, but {} failed", self.failed)));
        }
        output.done(&format!("{done}\n"), &to_json(self))
    }
}

fn affects_all(failure: &Failure) -> bool {
    const CODES: [&str; 3] = ["no_such_bucket", "invalid_access_key_id", "signature_does_not_match"];
    matches!(failure, Failure::Unreachable(_) | Failure::Refused { status: 401, .. })
        || matches!(failure, Failure::Refused { code, .. } if CODES.contains(&code.as_str()))
}
