//! Reads from data servers over HTTP: the inventory of the copies and shards that each holds, and the contents of single blobs.

use std::time::Duration;

use async_io::Timer;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::catalog::rebuild::FoundCopy;
use lode_core::cluster::inventory::text::{InventoryTextError, held_from_text, held_to_text};
use lode_core::cluster::inventory::{FullEntry, FullPage, InventoryQuery};
use lode_core::object::{BlobId, MAX_KEY_BYTES, MAX_METADATA_BYTES, MAX_PROPERTIES_BYTES};
use lode_core::recovery::RecoveryError;

use crate::http::client::{ClientError, HttpClient, Request};
use crate::node::questions::{ANSWER_BYTES, DAMAGED_LABELS_TARGET};

/// Number of blobs per page.
const PAGE: usize = 500;

/// The largest accepted page, in bytes. Each character that came from a client may be encoded as three.
const MAX_PAGE_BYTES: usize = PAGE * (512 + 3 * (MAX_KEY_BYTES + 2 * MAX_METADATA_BYTES) + MAX_PROPERTIES_BYTES);

/// The longest blob that is read, in bytes. The settings of 10,000 buckets with policies of 20 KiB need a fifth of that.
const MAX_BLOB_BYTES: usize = 1 << 30;

/// How often a page is requested before the data server is considered failed.
const ATTEMPTS: u32 = 3;

/// Pause between these attempts.
const PAUSE: Duration = Duration::from_secs(1);

/// Why a data server has not returned what it holds.
#[derive(Debug, thiserror::Error)]
pub enum AskError {
    /// The server could not be reached, or the connection broke.
    #[error(transparent)]
    Client(#[from] ClientError),
    /// The server answered with a status other than 200.
    #[error("it answered with status {status}; is this a data server with the same version of Lode?")]
    Refused {
        /// The status code.
        status: u16,
    },
    /// The answer cannot be parsed.
    #[error("its answer is invalid: {0}")]
    Nonsense(#[from] InventoryTextError),
    /// The change log, of which the server holds a part, cannot be applied.
    #[error(transparent)]
    Log(RecoveryError),
}

/// A page of what a data server holds.
pub(crate) struct FoundPage {
    pub(crate) copies: Vec<FoundCopy>,
    /// The blobs among these whose label is missing because it is damaged. Such a label still proves that the blob was committed.
    pub(crate) damaged_labels: Vec<BlobId>,
    /// The blob after which the next page begins. `None` on the last page.
    next: Option<BlobId>,
}

/// Reads all these data servers concurrently, and passes each page to `take`. Returns the servers that have not sent
/// everything, with the reasons.
pub(crate) async fn read_copies<E>(
    client: &HttpClient,
    servers: &[ServerAddress],
    mut take: impl FnMut(FoundPage) -> Result<(), E>,
) -> Result<Vec<(ServerAddress, AskError)>, E> {
    let mut failed = Vec::new();
    let mut asked: FuturesUnordered<_> = servers.iter().map(|server| read_page(client, server, None)).collect();
    while let Some((server, outcome)) = asked.next().await {
        match outcome {
            Ok(found) => {
                if let Some(last) = found.next {
                    asked.push(read_page(client, server, Some(last)));
                }
                take(found)?;
            }
            Err(error) => failed.push((server.clone(), error)),
        }
    }
    failed.sort_by(|(one, _), (other, _)| one.cmp(other));
    Ok(failed)
}

/// Reads a whole blob from the first of its holders that sends it. The error has a message for each holder.
pub(super) async fn read_blob(
    client: &HttpClient,
    blob: BlobId,
    holders: &[ServerAddress],
) -> Result<Vec<u8>, Vec<String>> {
    let target = ["/objects/", blob.name().as_str()].concat();
    let mut failures = Vec::new();
    for holder in holders {
        let read = async {
            let response = client.send(holder, &Request::new(Method::Get, &target)).await?;
            match response.status() {
                200 => Ok(response.read_whole(MAX_BLOB_BYTES).await?),
                status => Err(AskError::Refused { status }),
            }
        };
        match read.await {
            Ok(content) => return Ok(content),
            Err(error) => failures.push(format!("{holder} ({error})")),
        }
    }
    Err(failures)
}

/// Reads the page of blobs that follows `after` in the server's own order, and retries if that fails. Also returns the
/// server, so that the caller can tell concurrent requests apart.
async fn read_page<'a>(
    client: &HttpClient,
    server: &'a ServerAddress,
    after: Option<BlobId>,
) -> (&'a ServerAddress, Result<FoundPage, AskError>) {
    let target = InventoryQuery { after, limit: PAGE }.full_target();
    let mut outcome = request_page(client, server, &target).await;
    for _ in 1..ATTEMPTS {
        if outcome.is_ok() {
            break;
        }
        Timer::after(PAUSE).await;
        outcome = request_page(client, server, &target).await;
    }
    (server, outcome)
}

async fn request_page(client: &HttpClient, server: &ServerAddress, target: &str) -> Result<FoundPage, AskError> {
    let request = Request::new(Method::Get, target).header(FullPage::ACCEPT, FullPage::ACCEPT_PROPERTIES);
    let response = client.send(server, &request).await?;
    let FullPage { blobs, next } = match response.status() {
        200 => FullPage::from_text(&response.read_whole(MAX_PAGE_BYTES).await?)?,
        status => return Err(AskError::Refused { status }),
    };
    let unlabelled: Vec<_> = blobs.iter().filter(|entry| entry.label.is_none()).map(|entry| entry.blob).collect();
    let damaged_labels = ask_for_damaged_labels(client, server, &unlabelled).await?;
    let into_copy = |FullEntry { blob, size_bytes, checksum, stored, label, description }| FoundCopy {
        on: server.clone(),
        blob,
        size_bytes,
        checksum,
        description,
        label,
        stored,
    };
    Ok(FoundPage { copies: blobs.into_iter().map(into_copy).collect(), damaged_labels, next })
}

/// Returns those of these unlabelled blobs that once had a label on this server.
async fn ask_for_damaged_labels(
    client: &HttpClient,
    server: &ServerAddress,
    blobs: &[BlobId],
) -> Result<Vec<BlobId>, AskError> {
    if blobs.is_empty() {
        return Ok(Vec::new());
    }
    let text = held_to_text(blobs);
    let request = Request::new(Method::Post, DAMAGED_LABELS_TARGET).body(text.as_bytes()).repeatable();
    let response = client.send(server, &request).await?;
    match response.status() {
        200 => Ok(held_from_text(&response.read_whole(ANSWER_BYTES).await?)?),
        // A data server of an earlier release cannot tell.
        404 => Ok(Vec::new()),
        status => Err(AskError::Refused { status }),
    }
}
