//! `lode put`: stores a file or the standard input.

mod arguments;
mod source;

use std::ffi::OsStr;
use std::path::Path;

use http_types::Method;
use lode_core::base::checksum::Checksum;
use lode_smol::http::client::{Request, Upload, UploadState};
use serde_json::json;

use self::source::Source;
use super::api_servers::{ApiServer, ApiServers, Attempts};
use super::cluster::{header, small_body};
use super::object::Object;
use super::sums::Sums;
use crate::startup::args::PutArgs;
use crate::startup::failure::Failure;
use crate::startup::output::Output;
use crate::startup::progress::Progress;

/// Bytes read and sent at a time.
const CHUNK_BYTES: usize = 256 * 1024;

/// Carries out the command.
pub(super) async fn run(args: &PutArgs, output: Output) -> Result<(), Failure> {
    let (typed, file) = arguments::name_and_file(&args.name.name, args.file.as_deref(), args.name.raw_name)?;
    let servers = ApiServers::new(&args.cluster);
    let name = Object::of(&typed, args.name.raw_name, &servers)?;
    let mut source = Source::open(file)?;
    let progress = Progress::new(output, true, "put");
    let target = name.target(None)?;
    let content_type = content_type(args, &typed, file);
    let request = Request::new(Method::Put, &target);
    let request = content_type.iter().fold(request, |request, media| request.header("content-type", media));
    let sums = if name.is_of_s3() { Sums::for_s3(None) } else { Sums::default() };
    let stored = store(&servers, &request, &mut source, &progress, &sums).await?;
    let summary = progress.summary(stored.bytes);
    let remark = if stored.verified { "" } else { "; not verified, because the server sent no checksum" };
    let origin = if file.is_none() { " from standard input" } else { "" };
    let human = format!("stored {}{origin}: {summary}{remark}\n", name.with_bucket());
    let Stored { bytes, checksum, verified } = stored;
    let checksum = checksum.to_string();
    output
        .done(&human, &json!({ "name": name.told(), "size_bytes": bytes, "checksum": checksum, "verified": verified }))
}

/// The type that was given, or that the ending of the file's name says, or that of the object's name for the standard
/// input.
fn content_type(args: &PutArgs, name: &OsStr, file: Option<&Path>) -> Option<String> {
    let named = file.filter(|file| *file != Path::new("-")).unwrap_or_else(|| Path::new(name));
    let guessed = || mime_guess::from_path(named).first_raw().map(str::to_owned);
    args.content_type.as_ref().map(ToString::to_string).or_else(guessed)
}

struct Stored {
    bytes: u64,
    checksum: Checksum,
    /// Whether the server has returned the same checksum.
    verified: bool,
}

/// Sends the object to one server after the other until one has stored it. This ends early if the source cannot be read
/// again. `sums` are of the kind that the server answers with.
async fn store(
    servers: &ApiServers,
    request: &Request<'_>,
    source: &mut Source,
    progress: &Progress,
    sums: &Sums,
) -> Result<Stored, Failure> {
    let mut attempts = Attempts::default();
    for server in servers.in_turn() {
        if !source.begin()? {
            break;
        }
        progress.jump_to(0);
        match store_on(server, request, source, progress, sums.emptied()).await {
            Ok(stored) => return Ok(stored),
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
    let upload = send(upload, source, progress, &mut sums).await?;
    let response = upload.finish().await.map_err(|error| source.blame(error))?;
    let response = server.check_s3(request, response)?;
    let verdict = sums.judge(header(&response, "etag"));
    small_body(response).await?;
    Ok(Stored { bytes: sums.bytes(), checksum: sums.checksum(), verified: verdict.of_sent()? })
}

async fn send(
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
        match upload.write(chunk).await.map_err(|error| source.blame(error))? {
            UploadState::Open => progress.advance(count),
            UploadState::Answered => break,
        }
    }
    Ok(upload)
}

#[cfg(test)]
mod tests;
