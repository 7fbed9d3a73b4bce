//! `lode put`: stores a file or standard input as an object, and verifies it against the server's ETag.

mod arguments;
mod source;

use std::ffi::OsStr;
use std::path::Path;

use http_types::Method;
use lode_core::base::checksum::Checksum;
use lode_smol::http::client::{Request, Upload, UploadState};
use serde::Serialize;

use self::arguments::Operands;
use self::source::Source;
use super::api_servers::{ApiServer, ApiServers, Attempts};
use super::cluster::{header, small_body};
use super::object::Object;
use super::sums::{Sums, Verification};
use crate::startup::args::PutArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, to_json};
use crate::startup::progress::Progress;

/// How many bytes are read and sent at a time.
const CHUNK_BYTES: usize = 256 * 1024;

/// What `--json` prints.
#[derive(Serialize)]
struct Report<'a> {
    name: &'a str,
    size_bytes: u64,
    checksum: String,
    verified: bool,
}

/// Runs the command.
pub(super) async fn run(args: &PutArgs, output: Output) -> Result<(), Failure> {
    let Operands { name, file } = Operands::parse(&args.name, args.file.as_deref())?;
    let mut source = Source::open(file)?;
    let servers = ApiServers::new(&args.cluster);
    let object = Object::parse(&name, &servers).await?;
    let progress = Progress::new(output, true, "put");
    let content_type = content_type(args, &name.name, file);
    let stored = upload(&servers, &object, &mut source, content_type.as_deref(), &progress).await?;
    let summary = progress.summary(stored.bytes);
    let caveat = if stored.verified { "" } else { "; not verified, because the server sent no checksum" };
    let origin = if file.is_none() { " from standard input" } else { "" };
    let message = format!("stored {}{origin}: {summary}{caveat}\n", object.for_people());
    let report = Report {
        name: object.given_name(),
        size_bytes: stored.bytes,
        checksum: stored.checksum.to_string(),
        verified: stored.verified,
    };
    output.done(&message, &to_json(&report))
}

/// Stores a file with the content type for its extension, and returns its size.
pub(super) async fn upload_file(
    servers: &ApiServers,
    object: &Object,
    file: &Path,
    progress: &Progress,
) -> Result<u64, Failure> {
    // A file may be named `-`, which would stand for the standard input.
    let mut source = Source::open(Some(&Path::new(".").join(file)))?;
    let content_type = mime_guess::from_path(file).first_raw();
    Ok(upload(servers, object, &mut source, content_type, progress).await?.bytes)
}

async fn upload(
    servers: &ApiServers,
    object: &Object,
    source: &mut Source,
    content_type: Option<&str>,
    progress: &Progress,
) -> Result<Stored, Failure> {
    let target = object.target(None)?;
    let mut request = Request::new(Method::Put, &target);
    if let Some(content_type) = content_type {
        request = request.header("content-type", content_type);
    }
    let sums = if object.uses_s3_api() { Sums::for_s3(None) } else { Sums::default() };
    store(servers, &request, source, progress, &sums).await
}

/// Returns the content type that the user gave. Otherwise it guesses from the file's extension, or for standard input from the
/// extension of the object's name.
fn content_type(args: &PutArgs, name: &OsStr, file: Option<&Path>) -> Option<String> {
    if let Some(content_type) = &args.content_type {
        return Some(content_type.to_string());
    }
    let path = file.filter(|file| *file != Path::new("-")).unwrap_or_else(|| Path::new(name));
    mime_guess::from_path(path).first_raw().map(str::to_owned)
}

struct Stored {
    bytes: u64,
    checksum: Checksum,
    /// Whether the server has returned the same checksum.
    verified: bool,
}

/// Sends the object to one server after the other until one has stored it. This ends early if the source cannot be read
/// again. `sums` only says which kinds of checksums to compute: each attempt starts with empty ones.
async fn store(
    servers: &ApiServers,
    request: &Request<'_>,
    source: &mut Source,
    progress: &Progress,
    sums: &Sums,
) -> Result<Stored, Failure> {
    let mut attempts = Attempts::default();
    for server in servers.in_turn() {
        if !source.rewind()? {
            break;
        }
        progress.jump_to(0);
        match store_on(server, request, source, progress, sums.emptied()).await {
            Ok(stored) => return Ok(stored),
            // `note` returns the failure, and so ends the attempts, if the next server would fail as well.
            Err(failure) => attempts.note(failure)?,
        }
    }
    Err(attempts.failure())
}

async fn store_on(
    server: &ApiServer,
    request: &Request<'_>,
    source: &mut Source,
    progress: &Progress,
    mut sums: Sums,
) -> Result<Stored, Failure> {
    let upload = server.upload(request, source.length_bytes()).await?;
    progress.set_total(source.length_bytes());
    let upload = send_body(upload, source, progress, &mut sums).await?;
    let response = upload.finish().await.map_err(|error| source.explain_upload_error(error))?;
    // This fails if the request is for the S3 API, and the server does not know that path.
    let response = server.check_s3(request, response)?;
    let verification = sums.verify(header(&response, "etag"));
    small_body(response).await?;
    let verified = match verification {
        Verification::Match => true,
        Verification::Unknown => false,
        Verification::Mismatch { tagged, computed } => {
            let what = "the data that the server stored differs from the data that was sent".to_owned();
            return Err(Failure::Corrupt { what, expected: computed, found: tagged });
        }
    };
    Ok(Stored { bytes: sums.bytes(), checksum: sums.checksum(), verified })
}

/// Sends the body, until the source ends or the server responds early.
async fn send_body(
    mut upload: Upload,
    source: &mut Source,
    progress: &Progress,
    sums: &mut Sums,
) -> Result<Upload, Failure> {
    let mut chunk = vec![0; CHUNK_BYTES];
    loop {
        let count = source.read(&mut chunk)?;
        let chunk = chunk.get(..count).unwrap_or_default();
        if chunk.is_empty() {
            break;
        }
        sums.update(chunk);
        match upload.write(chunk).await.map_err(|error| source.explain_upload_error(error))? {
            UploadState::Open => progress.advance(count),
            UploadState::Answered => break,
        }
    }
    Ok(upload)
}

#[cfg(test)]
mod tests;
