//! `lode get`: writes an object to a file or to the standard output.

use std::io::{self, IsTerminal as _};
use std::path::{Path, PathBuf};

use http_types::Method;
use lode_core::http::content_range::ContentRange;
use lode_core::s3::origin::CONTENT_ETAG;
use lode_smol::http::client::Request;
use serde_json::json;

use super::api_servers::ApiServers;
use super::cluster::header;
use super::download::Download;
use super::object::{Object, Place};
use super::sink::Sink;
use super::sums::Sums;
use crate::startup::args::GetArgs;
use crate::startup::failure::Failure;
use crate::startup::output::{Output, remark};
use crate::startup::progress::Progress;
use crate::startup::s3_url::is_s3_url;

/// Carries out the command.
pub(super) async fn run(args: &GetArgs, output: Output) -> Result<(), Failure> {
    if args.file.as_ref().is_some_and(|file| is_s3_url(file.as_os_str())) {
        return Err(Failure::Usage(
            "the object comes first, and then a file: write `lode get s3://BUCKET/KEY FILE`".to_owned(),
        ));
    }
    let servers = ApiServers::new(&args.cluster);
    let name = Object::named(&args.name, &servers)?;
    let target = name.target(args.version.as_ref())?;
    let file = args.file.as_deref().filter(|file| *file != Path::new("-")).map(|file| file_for(&name, file));
    let file = file.as_deref();
    if file.is_none() && output.is_json() {
        let sentence = "--json needs a FILE to write, because standard output cannot carry both the object and the \
                        result";
        return Err(Failure::Usage(sentence.to_owned()));
    }
    let sums = if name.is_of_s3() { sums_for(&servers, &target).await? } else { Sums::default() };
    let mut sink = Sink::open(file)?;
    // A progress bar must not mix with the object on the terminal.
    let progress = Progress::new(output, file.is_some() || !io::stdout().is_terminal(), "get");
    let downloaded = match Download::new(&servers, &target, &mut sink, &progress, sums) {
        Ok(download) => download.run(args.retries).await,
        Err(failure) => Err(failure),
    };
    let downloaded = match downloaded {
        Ok(downloaded) => downloaded,
        Err(mut failure) => {
            sink.abandon(matches!(failure, Failure::Corrupt { .. }));
            if let Failure::Refused { code, message, .. } = &mut failure
                && code == "not_found"
                && !name.is_of_s3()
            {
                *message = format!("{}: {message}", name.with_bucket());
            }
            return Err(failure);
        }
    };
    sink.finish()?;
    let summary = progress.summary(downloaded.size_bytes);
    let doubt = if downloaded.verified { "" } else { "; not verified, because the server sent no checksum" };
    let Some(file) = file else {
        if output.shows_progress() && !io::stdout().is_terminal() {
            remark(&format!("got {}: {summary}{doubt}", name.for_people()));
        }
        return Ok(());
    };
    let json = json!({
        "name": name.told(),
        "file": file.to_string_lossy(),
        "size_bytes": downloaded.size_bytes,
        "checksum": downloaded.checksum.to_string(),
        "verified": downloaded.verified,
    });
    output.done(&format!("wrote {}: {summary}{doubt}\n", file.display()), &json)
}

/// In a folder, an object of S3 gets the last part of its key as its name, as with other clients.
fn file_for(object: &Object, given: &Path) -> PathBuf {
    let Place::S3(path) = &object.place else { return given.to_owned() };
    match Path::new(path.key.as_str()).file_name() {
        Some(name) if given.is_dir() => given.join(name),
        Some(_) | None => given.to_owned(),
    }
}

/// The checksums for an object of S3. Its entity tag depends on the length of its parts, and may be that of another store.
///
/// A refusal has no text here, so it is left to the request for the content.
async fn sums_for(servers: &ApiServers, target: &str) -> Result<Sums, Failure> {
    let target = format!("{target}{}partNumber=1", if target.contains('?') { '&' } else { '?' });
    let response = match servers.read(&Request::new(Method::Head, &target)).await {
        Err(Failure::Refused { .. }) => return Ok(Sums::for_s3(None)),
        answered => answered?,
    };
    let has_parts = header(&response, "x-amz-mp-parts-count").is_some();
    let part_bytes = match header(&response, "content-range").and_then(|range| range.parse().ok()) {
        Some(ContentRange::Part { last, .. }) if has_parts => last.checked_add(1),
        Some(ContentRange::Part { .. } | ContentRange::Unsatisfied { .. }) | None => None,
    };
    let [shown, computed] = ["etag", CONTENT_ETAG].map(|name| header(&response, name)?.parse().ok());
    Ok(Sums::for_s3(part_bytes).with_alias(shown.zip(computed)))
}
