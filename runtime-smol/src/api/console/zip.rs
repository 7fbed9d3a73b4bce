//! Sends a selection of objects as a zip archive, without compression.
//!
//! Content passes through one buffer. Only the directory grows, which the format has at its end. After a failure that is never
//! written and the connection is reset, so neither a browser nor a program that unpacks takes the archive for complete.

use std::io::{self, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use http_types::StatusCode;
use lode_core::auth::access_key::AccessKey;
use lode_core::auth::fair_share;
use lode_core::routes::console::CONTENT_POLICY;
use lode_core::routes::console::archive::{MAX_FORM_BYTES, Selection};
use lode_core::s3::checksum::{ChecksumAlgorithm, ChecksumHasher};
use lode_core::s3::error::{ErrorCode, S3Error};
use lode_core::s3_service::{Archive, ArchiveEntry, Entrance, Request, Response, Service};
use rawzip::time::UtcDateTime;
use rawzip::{DataDescriptorOutput, ZipArchiveWriter};
use serde::Serialize;

use super::super::buffered::Reserved;
use super::super::client::{Client, s3_error_of};
use super::super::node::Node;
use super::super::slots::{Class, client_of};
use super::super::versions::FirstBytes;
use crate::http::server::{
    BodyWriter, Exchange, HeadCopy, NamedObject, Operation, Outcome, RespondError, ResponseHead,
};
use crate::node::documents::DocumentError;
use crate::node::engine::Engine;
use crate::node::reply::Reply;
use crate::node::request;

/// So much is gathered before it is sent, so that small files share their packets.
const CHUNK_BYTES: usize = 128 << 10;

/// About the memory that an entry takes in the directory, without its name.
const ENTRY_BYTES: usize = 300;

/// How often a name is in memory at the worst moment, in one form or another.
const NAME_COPIES: usize = 4;

/// The least that is taken from the budget at a time.
const RESERVED_BYTES: usize = 1 << 20;

/// How many names of a refused request the audit log gets. Each repeats the folder, so all of them can far exceed the request.
const REFUSED_NAMES: usize = 100;

/// One request for an archive.
struct Download<'a> {
    engine: &'a Arc<Engine<Node>>,
    client: fair_share::Client,
    /// `None` once the answer has begun.
    waiting: Option<Exchange>,
    reserved: Vec<Reserved>,
    /// How much of that is not used yet.
    spare_bytes: usize,
}

/// The answer to a request that only checks what an archive would contain.
#[derive(Serialize)]
struct CheckBody {
    bytes: u64,
    files: u64,
    /// Whether the check has seen all objects within its time limit.
    is_complete: bool,
}

/// Why an archive ends early.
#[derive(Debug, thiserror::Error)]
enum Broken {
    #[error(transparent)]
    Client(#[from] RespondError),
    #[error(transparent)]
    Object(#[from] S3Error),
    #[error(transparent)]
    Format(#[from] rawzip::Error),
}

/// What the writer of the format has written, until it is sent. That writer cannot wait for a client.
#[derive(Default)]
struct Pending(Mutex<Vec<u8>>);

/// Answers the request of the session with this key.
pub(in crate::api) async fn zip(
    engine: &Arc<Engine<Node>>,
    service: &Service,
    exchange: Exchange,
    key: &Arc<AccessKey>,
) {
    let head = HeadCopy::from_exchange(&exchange);
    let headers = head.headers();
    let request = &head.request(&headers, Entrance::Console { key });
    let mut download = Download {
        engine,
        client: client_of(&exchange),
        waiting: Some(exchange),
        reserved: Vec::new(),
        spare_bytes: 0,
    };
    if let Err(error) = download.answer(service, request, key).await
        && let Some(mut exchange) = download.waiting
    {
        exchange.noted().note_operation(Operation { name: "zip".into(), ..Operation::default() });
        exchange.add_header_to_answer("content-security-policy", CONTENT_POLICY);
        Client::new(engine, Box::new(exchange)).finish(Response::Reply(service.refuse_archive(request, error))).await;
    }
}

impl Download<'_> {
    /// # Errors
    /// If nothing was sent.
    async fn answer(&mut self, service: &Service, request: &Request<'_>, key: &Arc<AccessKey>) -> Result<(), S3Error> {
        let engine = self.engine;
        let slot = self.waiting.as_ref().map(|exchange| engine.own.slots.take(Class::Client, exchange));
        let _slot = slot.transpose().map_err(|refusal| S3Error::from(&refusal))?;
        let Some(exchange) = &mut self.waiting else { return Ok(()) };
        let form = match engine.own.documents.read(exchange, self.client.clone(), MAX_FORM_BYTES as u64).await {
            Ok(form) => form,
            Err(DocumentError::Body(_)) => return Err(Selection::malformed()),
            Err(error @ (DocumentError::NoMemory | DocumentError::Stalled)) => return Err(s3_error_of(error)),
        };
        self.reserve(form.bytes.len() * NAME_COPIES + 3 * CHUNK_BYTES).await?;
        let selection = Selection::read(&form.bytes)?;
        drop(form);
        let mut archive = service.archive(request, key, &selection);
        let is_check = archive.is_check();
        if is_check {
            let found = archive.check().await;
            self.note(&selection, is_check, found.as_ref().err());
            let found = found?;
            let body = CheckBody { bytes: found.bytes, files: found.files, is_complete: found.is_complete };
            if let Some(exchange) = self.waiting.take() {
                request::respond(exchange, Reply::json(StatusCode::Ok, &body)).await;
            }
            return Ok(());
        }
        let first = self.next(&mut archive).await;
        self.note(&selection, is_check, first.as_ref().err());
        match self.send(&selection, archive, first?).await {
            Ok(()) => {}
            Err(Broken::Client(error)) => tracing::debug!(%error, "a client disconnected"),
            Err(error @ (Broken::Object(_) | Broken::Format(_))) => {
                tracing::warn!(%error, "a zip download is incomplete")
            }
        }
        Ok(())
    }

    /// Tells the audit log what is selected.
    fn note(&self, selection: &Selection, is_check: bool, refusal: Option<&S3Error>) {
        let max_names = if refusal.is_some() { REFUSED_NAMES } else { usize::MAX };
        let Some(exchange) = self.waiting.as_ref().filter(|_| self.engine.own.audit.is_some()) else { return };
        let (bucket, parameters) = (Some(selection.bucket.to_string()), is_check.then(|| "check".to_owned()));
        exchange.noted().note_operation(Operation { name: "zip".into(), bucket, parameters, ..Operation::default() });
        let named = |name| NamedObject { key: format!("{}{name}", selection.folder), version: None, error: None };
        exchange.noted().note_outcome(Outcome::Objects(selection.names.iter().take(max_names).map(named).collect()));
    }

    async fn next(&mut self, archive: &mut Archive<'_>) -> Result<Option<ArchiveEntry<FirstBytes>>, S3Error> {
        let (engine, client) = (self.engine, &self.client);
        let entry = archive.next(&|sources| FirstBytes::open(engine, sources, Some(client.clone()))).await?;
        self.reserve(entry.as_ref().map_or(0, |entry| ENTRY_BYTES + NAME_COPIES * entry.path.len())).await?;
        Ok(entry)
    }

    async fn send(
        &mut self,
        selection: &Selection,
        mut archive: Archive<'_>,
        mut next: Option<ArchiveEntry<FirstBytes>>,
    ) -> Result<(), Broken> {
        let head = ResponseHead::new(StatusCode::Ok)
            .header("content-type", "application/zip")
            .header("content-disposition", &selection.disposition())
            .header("cache-control", "no-store");
        let Some(exchange) = self.waiting.take() else { return Ok(()) };
        let mut writer = exchange.start(head, None)?;
        // From now on the browser shows a download, and a failure does not replace the console's page.
        writer.flush().await?;
        let (pending, mut chunk) = (Pending::default(), vec![0; CHUNK_BYTES]);
        let mut zip = ZipArchiveWriter::new(&pending);
        while let Some(entry) = next {
            add(&mut zip, entry, &mut chunk, &pending, &mut writer).await?;
            pending.send(&mut writer, CHUNK_BYTES).await?;
            next = self.next(&mut archive).await?;
        }
        zip.finish()?;
        pending.send(&mut writer, 0).await?;
        Ok(writer.finish().await?)
    }

    /// Counts memory against the budget of all reads.
    async fn reserve(&mut self, bytes: usize) -> Result<(), S3Error> {
        if bytes > self.spare_bytes {
            let more = self.engine.own.decoding.reserve(Some(self.client.clone()), bytes.max(RESERVED_BYTES)).await;
            let message = "The server has no memory left for the names in this zip: download fewer files at a time, or raise --held-memory.";
            let more = more.ok_or_else(|| S3Error::new(ErrorCode::SlowDown).with_message(message))?;
            self.spare_bytes += more.bytes();
            self.reserved.push(more);
        }
        self.spare_bytes -= bytes;
        Ok(())
    }
}

async fn add(
    zip: &mut ZipArchiveWriter<&Pending>,
    ArchiveEntry { path, written, size_bytes, mut content }: ArchiveEntry<FirstBytes>,
    chunk: &mut [u8],
    pending: &Pending,
    writer: &mut BodyWriter,
) -> Result<(), Broken> {
    let written = UtcDateTime::from_unix((written.as_millis() / 1000).cast_signed());
    if path.ends_with('/') {
        zip.new_dir(&*path).last_modified(written).unix_permissions(0o40_755).create()?;
        return Ok(());
    }
    let (mut file, _) = zip.new_file(&*path).last_modified(written).unix_permissions(0o100_644).start()?;
    // This one uses the instructions that the processor has for it.
    let mut hasher = ChecksumHasher::new(ChecksumAlgorithm::Crc32);
    while file.compressed_bytes() < size_bytes {
        let bytes = content.read(chunk).await.map_err(|refusal| {
            S3Error::from(&refusal).with_message(format!("{path} cannot be read completely: {refusal}"))
        })?;
        hasher.update(bytes);
        file.write_all(bytes).map_err(rawzip::Error::from)?;
        pending.send(writer, CHUNK_BYTES).await?;
    }
    let crc = hasher.finish().as_bytes().iter().fold(0, |crc, byte| crc << 8 | u32::from(*byte));
    file.finish(DataDescriptorOutput::new(crc, size_bytes))?;
    Ok(())
}

impl Pending {
    /// Sends all that waits, if that is at least so much.
    async fn send(&self, writer: &mut BodyWriter, least_bytes: usize) -> Result<(), RespondError> {
        if self.bytes().len() >= least_bytes {
            let mut bytes = std::mem::take(&mut *self.bytes());
            writer.write_all(&bytes).await?;
            bytes.clear();
            *self.bytes() = bytes;
        }
        Ok(())
    }

    fn bytes(&self) -> MutexGuard<'_, Vec<u8>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Write for &Pending {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.bytes().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
