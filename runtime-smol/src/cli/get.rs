//! `lode get`: writes an object to a file or to the standard output.

use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use http_types::Method;
use lode_core::http::content_range::ContentRange;
use lode_core::s3::origin::CONTENT_ETAG;
use lode_smol::http::client::Request;
use serde::Serialize;

use super::api_servers::ApiServers;
use super::cluster::header;
use super::download::{Download, Downloaded};
use super::object::{Object, Place};
use super::sink::Sink;
use super::sums::{ETagAlias, Sums};
use crate::startup::args::GetArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark, to_json};
use crate::startup::progress::Progress;
use crate::startup::s3_url::is_s3_url;

/// What `--json` prints.
#[derive(Serialize)]
struct Report<'a> {
    name: &'a str,
    file: &'a str,
    size_bytes: u64,
    /// The BLAKE3 hash of the received bytes.
    checksum: String,
    /// Whether the bytes were checked against the server's ETag. A mismatch is an error, so `false` means that no check was
    /// possible.
    verified: bool,
}

/// Runs the command.
pub(super) async fn run(args: &GetArgs, output: Output) -> Result<(), Failure> {
    if args.file.as_ref().is_some_and(|file| is_s3_url(file.as_os_str())) {
        return Err(Failure::Usage(
            "the object comes first, and then a file: write `lode get s3://BUCKET/KEY FILE`".to_owned(),
        ));
    }
    let servers = ApiServers::new(&args.cluster);
    let object = Object::parse(&args.name, &servers).await?;
    let target = object.target(args.version.as_ref())?;
    let file = args.file.as_deref().filter(|file| *file != Path::new("-")).map(|file| destination_file(&object, file));
    let file = file.as_deref();
    if file.is_none() && output.is_json() {
        let message = "--json needs a FILE to write, because standard output cannot carry both the object and the \
                        result";
        return Err(Failure::Usage(message.to_owned()));
    }
    // A progress bar must not mix with the object on the terminal.
    let writes_to_terminal = file.is_none() && io::stdout().is_terminal();
    let progress = Progress::new(output, !writes_to_terminal, "get");
    let downloaded = download(&servers, &object, &target, file, args.retries, &progress).await?;
    let summary = progress.summary(downloaded.size_bytes);
    let caveat = if downloaded.verified { "" } else { "; not verified, because the server sent no checksum" };
    let Some(file) = file else {
        if output.shows_progress() && !writes_to_terminal {
            remark(&format!("got {}: {summary}{caveat}", object.for_people()));
        }
        return Ok(());
    };
    let report = Report {
        name: object.given_name(),
        file: &file.to_string_lossy(),
        size_bytes: downloaded.size_bytes,
        checksum: downloaded.checksum.to_string(),
        verified: downloaded.verified,
    };
    output.done(&format!("wrote {}: {summary}{caveat}\n", file.display()), &to_json(&report))
}

/// Writes an object to a file, and returns its size.
pub(super) async fn download_file(
    servers: &ApiServers,
    object: &Object,
    file: &Path,
    retries: u32,
    progress: &Progress,
) -> Result<u64, Failure> {
    Ok(download(servers, object, &object.target(None)?, Some(file), retries, progress).await?.size_bytes)
}

/// `target` names the object or one of its versions. Without a file, it goes to the standard output.
async fn download(
    servers: &ApiServers,
    object: &Object,
    target: &str,
    file: Option<&Path>,
    retries: u32,
    progress: &Progress,
) -> Result<Downloaded, Failure> {
    let sums = if object.uses_s3_api() { s3_sums(servers, target).await? } else { Sums::default() };
    let mut sink = Sink::open(file)?;
    let result = match Download::new(servers, target, &mut sink, progress, sums) {
        Ok(download) => download.run(retries).await,
        Err(failure) => Err(failure),
    };
    match result {
        Ok(downloaded) => sink.finish().map(|()| downloaded),
        Err(failure) => {
            if matches!(failure, Failure::Corrupt { .. }) {
                sink.discard();
            } else {
                sink.keep_for_resuming();
            }
            Err(failure)
        }
    }
}

/// If the user names a directory, an S3 object is saved there under the last part of its key, as with other S3 clients.
fn destination_file(object: &Object, given: &Path) -> PathBuf {
    let Place::S3(path) = &object.place else { return given.to_owned() };
    match Path::new(path.key.as_str()).file_name() {
        Some(name) if given.is_dir() => given.join(name),
        Some(_) | None => given.to_owned(),
    }
}

/// Finds out how to verify an S3 object, with a HEAD request for its first part.
///
/// The ETag of a multipart upload depends on the length of the parts, and an imported object may show the ETag of another store.
async fn s3_sums(servers: &ApiServers, target: &str) -> Result<Sums, Failure> {
    let target = format!("{target}{}partNumber=1", if target.contains('?') { '&' } else { '?' });
    let response = match servers.read(&Request::new(Method::Head, &target)).await {
        // The response to a HEAD has no error text, so the GET that follows reports the refusal.
        Err(Failure::Refused { .. }) => return Ok(Sums::for_s3(None)),
        outcome => outcome?,
    };
    let has_parts = header(&response, "x-amz-mp-parts-count").is_some();
    let part_bytes = match header(&response, "content-range").and_then(|range| range.parse().ok()) {
        Some(ContentRange::Part { last, .. }) if has_parts => last.checked_add(1),
        Some(ContentRange::Part { .. } | ContentRange::Unsatisfied { .. }) | None => None,
    };
    let parse_etag = |name| header(&response, name)?.parse().ok();
    // If the shown ETag is that of another store, `CONTENT_ETAG` has the one that Lode has computed for the same bytes.
    let alias = parse_etag("etag").zip(parse_etag(CONTENT_ETAG)).map(|(shown, content)| ETagAlias { shown, content });
    Ok(Sums::for_s3(part_bytes).with_alias(alias))
}
