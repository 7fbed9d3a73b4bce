//! An API server as the [`Host`] of the core's rules of S3, and the connection to a client as their [`Exchange`].
//!
//! Unlike the runtime, this has a body completely before it passes it on.

use std::net::Ipv4Addr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::task::Poll;
use std::time::Duration;

use fastrand::Rng;
use lode_core::api_server::messages::ApiResponse;
use lode_core::api_server::messages::versions::{NewVersion, VersionOperation};
use lode_core::auth::access_key::AccessKey;
use lode_core::base::checksum::Checksum;
use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::replica::Replica;
use lode_core::catalog::target::{SendError, SendErrorKind, Target};
use lode_core::catalog::{CatalogAnswer, CatalogRequest};
use lode_core::http::refusal::Refusal;
use lode_core::object::{ObjectPath, Version};
use lode_core::s3::body_check::BodySums;
use lode_core::s3::checksum::{ChecksumAlgorithm, ChecksumHasher, S3Checksum};
use lode_core::s3::client::{self, Content, Transport};
use lode_core::s3::encryption::{AutoEncryption, OperatorKeys, Salt};
use lode_core::s3::error::{ErrorCode, S3Error};
use lode_core::s3::lifecycle::Calendar;
use lode_core::s3::request::RequestHead;
use lode_core::s3_service::{
    BoxFuture, Entrance, Event, Exchange, Head, HeadOf, Host, NextSource, Note, ReceivedBody, Reply, Request,
    RequestBody, Response, Sealing, Service, Settings, Source, SourceQueue, State, Stored, describe_body,
};

use super::encryption;
use super::far::Far;
use super::far::wire::{Wire, joined};
use super::http::{HttpRequest, HttpResponse, ROOT, Signed, access_key, parsed};
use super::tasks::{Desk, Order, Outcome, locked};
use super::undo::targets::Targets;
use crate::history::s3_log::{Bytes, DAY};
use crate::plan::COPIED_BYTES;
use crate::world::checksum_of;
use crate::world::exchange::S3Put;

/// One run of an API server.
#[derive(Clone)]
pub(super) struct Server {
    desk: Desk,
    state: Arc<Mutex<State>>,
    chance: Arc<Mutex<Rng>>,
    targets: Arc<Mutex<Targets>>,
    far: Arc<Mutex<Far>>,
    /// The latest generation of the catalog that the state machine was told of.
    catalog_generation: Arc<AtomicU64>,
}

/// The settings of all API servers of a run. The sizes are so small that runs reach them.
pub(super) fn settings(seed: u64) -> Settings {
    let mut chance = crate::base::chance::stream(seed, "s3/settings");
    let mut settings = Settings::default();
    settings.root = Some(Arc::new(access_key(ROOT)));
    settings.calendar = Calendar::new(DAY);
    settings.min_part_bytes = chance.u64(1..=32);
    (settings.spare_batches, settings.replaced_batches_stay) = (seed % 6, Duration::from_secs(1));
    settings.max_copied_bytes = COPIED_BYTES >> chance.u32(0..4);
    settings.large_object_bytes = chance.u64(100..=COPIED_BYTES);
    settings.max_listed_uploads = chance.usize(0..=2);
    settings.max_encrypted_blob_bytes = chance.u64(0..=COPIED_BYTES);
    // The plans mix encrypted and unencrypted objects.
    let keys: OperatorKeys = parsed(&OperatorKeys::text_of(&[7; 32]).to_string());
    settings.operator_keys = Some(Arc::new(keys.with_auto_encryption(AutoEncryption::Never)));
    settings
}

impl Server {
    pub(super) fn new(desk: Desk, chance: Rng, targets: Arc<Mutex<Targets>>, far: Arc<Mutex<Far>>) -> Self {
        let chance = Arc::new(Mutex::new(chance));
        Self { desk, state: Arc::default(), chance, targets, far, catalog_generation: Arc::default() }
    }

    pub(super) fn note_catalog_generation(&self, generation: u64) {
        self.catalog_generation.fetch_max(generation, Ordering::Relaxed);
    }

    /// Handles a request, whose body may break off. `None` if the response breaks off.
    pub(super) async fn serve(&self, service: &Service, request: &HttpRequest, is_cut: bool) -> Option<HttpResponse> {
        let headers: Vec<_> = request.headers.iter().map(|(name, value)| (*name, value.as_bytes())).collect();
        let target = request.target();
        let head = RequestHead { method: request.method, target: target.as_bytes(), headers: &headers };
        self.handle(service, head, &request.body.0, is_cut).await
    }

    pub(super) async fn serve_signed(&self, service: &Service, request: &Signed, is_cut: bool) -> Option<HttpResponse> {
        let headers: Vec<_> = request.headers.0.iter().map(|(name, value)| (name.as_str(), value.as_bytes())).collect();
        let head = RequestHead { method: request.method, target: request.target.as_bytes(), headers: &headers };
        self.handle(service, head, &request.body, is_cut).await
    }

    async fn handle(
        &self,
        service: &Service,
        head: RequestHead<'_>,
        body: &[u8],
        is_cut: bool,
    ) -> Option<HttpResponse> {
        let (arrives, is_cut) = (if is_cut { body.len() / 2 } else { body.len() }, is_cut && !body.is_empty());
        let mut connection = Connection { server: self, body: &body[..arrives], is_cut, sent: None };
        let request = Request::new(head, Some(body.len() as u64), Ipv4Addr::LOCALHOST.into());
        match service.handle(&request, &mut connection).await {
            Response::Reply(Reply { head, body }) => Some(response(&head, body)),
            Response::Head { head, .. } => Some(response(&head, Vec::new())),
            Response::Sent => connection.sent,
            other @ (Response::Located(_) | _) => unreachable!("no request of S3 gets {other:?}"),
        }
    }

    /// Handles a call of administration with the root key. Returns the status and the body.
    pub(super) async fn administer(
        &self,
        service: &Service,
        method: &str,
        target: &str,
        body: &[u8],
    ) -> (u16, serde_json::Value) {
        let (head, key) = (RequestHead { method, target: target.as_bytes(), headers: &[] }, Arc::new(access_key(ROOT)));
        let mut request = Request::new(head, Some(body.len() as u64), Ipv4Addr::LOCALHOST.into());
        request.entrance = Entrance::Console { key: &key };
        let mut connection = Connection { server: self, body, is_cut: false, sent: None };
        let Response::Reply(reply) = service.handle(&request, &mut connection).await else {
            unreachable!("a call of administration has a whole reply")
        };
        (reply.head.status(), serde_json::from_slice(&reply.body).unwrap_or_default())
    }

    /// Which object an upload is for, as the upkeep wants to know.
    pub(super) async fn target_of(&self, path: ObjectPath, version: Version, size_bytes: u64) -> Option<ObjectPath> {
        let content = self.read(Source::version(path, version, size_bytes)).await.ok()?;
        let (bucket, key) = str::from_utf8(&content).ok()?.split_once('/')?;
        Some(ObjectPath { bucket: bucket.parse().ok()?, key: key.parse().ok()? })
    }

    async fn read_all(&self, mut sources: SourceQueue) -> Result<Vec<u8>, Refusal> {
        let mut content = Vec::new();
        while let Some(source) = sources.next(self).await {
            content.extend(self.read_one(source).await?);
        }
        Ok(content)
    }

    async fn read_one(&self, source: NextSource) -> Result<Vec<u8>, Refusal> {
        let Some((operation, length_bytes)) = source.relayed else { return Ok(source.bytes) };
        let outcome = self.desk.order(Order::Ask(Box::new(operation))).await;
        if let Outcome::Content(_, content) = &outcome
            && content.0.len() as u64 == length_bytes
        {
            let opened = source
                .encrypted
                .map_or_else(|| Some(content.0.to_vec()), |source| encryption::open(&source, &content.0));
            return opened.ok_or(Refusal::NoCopy { failing: Vec::new() });
        }
        if let Outcome::Response(response) = outcome
            && let ApiResponse::Refused(refusal) = *response
        {
            return Err(refusal);
        }
        Err(Refusal::NoCopy { failing: Vec::new() })
    }

    /// Stores a body. One without checksums has broken off.
    async fn put(&self, new: NewVersion, body: Vec<u8>, sums: Option<BodySums>, sealing: Option<Sealing>) -> Stored {
        let ((body, tags), sums) = match &sealing {
            Some(sealing) => (encryption::seal(sealing, body), sums.map(|sums| sealing.sums_for_client(&sums))),
            None => ((body, Vec::new()), sums),
        };
        let put = Box::new(S3Put { new, described: sums.map(|sums| describe_body(&sums, &tags)) });
        let outcome = self.desk.order(Order::Put { put, body: Bytes(body.into()), is_cut: sums.is_none() }).await;
        Stored { response: answered(outcome), sums, refused: None }
    }
}

fn answered(outcome: Outcome) -> ApiResponse {
    let Outcome::Response(response) = outcome else {
        unreachable!("an operation that sends no body ends with a response")
    };
    *response
}

pub(super) fn sum_of(content: &[u8], algorithm: ChecksumAlgorithm) -> S3Checksum {
    let mut hasher = ChecksumHasher::new(algorithm);
    hasher.update(content);
    hasher.finish()
}

fn response(head: &Head, body: Vec<u8>) -> HttpResponse {
    let headers = head.headers().map(|(name, value)| (name.to_owned(), value.to_owned())).collect();
    HttpResponse { status: head.status(), headers, body, is_late: false }
}

impl Host for Server {
    /// So few that requests take several waves, and compete for them.
    fn deletions_at_a_time(&self, stores_tombstones: bool) -> (usize, usize) {
        (1, if stores_tombstones { 1 } else { 3 })
    }

    fn catalog_generation(&self) -> u64 {
        self.catalog_generation.load(Ordering::Relaxed)
    }

    fn ask(&self, operation: VersionOperation) -> BoxFuture<'_, ApiResponse> {
        Box::pin(async { answered(self.desk.order(Order::Ask(Box::new(operation))).await) })
    }

    fn ask_catalog(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>> {
        Box::pin(async {
            let Outcome::Catalog(outcome) = self.desk.order(Order::AskCatalog(Box::new(request.into()))).await else {
                unreachable!("each request to the catalog has an outcome")
            };
            outcome.map(Into::into)
        })
    }

    fn store(
        &self,
        new: NewVersion,
        sources: Vec<Source>,
        algorithms: Vec<ChecksumAlgorithm>,
        sealing: Option<Sealing>,
    ) -> BoxFuture<'_, Stored> {
        Box::pin(async move {
            let content = self.read_all(SourceQueue::new(sources)).await;
            let sums = content.as_ref().ok().map(|content| {
                let mut sums = algorithms.iter().map(|algorithm| sum_of(content, *algorithm)).peekable();
                let md5 = sums.next_if(|sum| sum.algorithm() == ChecksumAlgorithm::Md5);
                BodySums { md5: md5.and_then(|md5| md5.as_bytes().try_into().ok()), checksum: sums.next() }
            });
            self.put(new, content.unwrap_or_default(), sums, sealing).await
        })
    }

    fn read(&self, source: Source) -> BoxFuture<'_, Result<Vec<u8>, Refusal>> {
        Box::pin(self.read_all(SourceQueue::new(vec![source])))
    }

    fn checksum(
        &self,
        sources: Vec<Source>,
        algorithm: ChecksumAlgorithm,
    ) -> BoxFuture<'_, Result<S3Checksum, Refusal>> {
        Box::pin(async move { Ok(sum_of(&self.read_all(SourceQueue::new(sources)).await?, algorithm)) })
    }

    /// All keys have the same secret and the same rights, so the id is enough.
    fn seal(&self, key: AccessKey) -> BoxFuture<'_, Option<String>> {
        Box::pin(std::future::ready(Some(key.id.to_string())))
    }

    fn seal_text(&self, text: String) -> BoxFuture<'_, Option<String>> {
        Box::pin(std::future::ready(Some(text)))
    }

    fn send_event<'a>(&'a self, target: &'a Target, body: String) -> BoxFuture<'a, Result<(), SendError>> {
        Box::pin(async move {
            // Events that are sent at the same time overtake each other.
            self.sleep(Duration::from_millis(1 + self.random() % 20)).await;
            let (takes, is_taken) =
                locked(&self.targets).receive(self.desk.clocks().world, target.id.to_string(), &body, self.random());
            self.sleep(takes).await;
            if is_taken {
                return Ok(());
            }
            // The guarantees hold whether the failure is blamed on the event or on the target.
            let kind = match self.random() % 3 {
                0 => SendErrorKind::Refused,
                1 => SendErrorKind::Unclear,
                _ => SendErrorKind::Unavailable,
            };
            Err(kind.because("it fails"))
        })
    }

    fn transport_to(&self, _: &Replica) -> Result<Arc<dyn Transport>, String> {
        Ok(Wire::new(&self.desk, &self.far, None))
    }

    fn stream(&self, sources: Vec<Source>) -> Box<dyn Content> {
        let server = self.clone();
        joined(Vec::new(), async move {
            server.read_all(SourceQueue::new(sources)).await.map_err(|why| client::Error::from(S3Error::from(&why)))
        })
    }

    fn blob_checksum(&self, content: &[u8]) -> Checksum {
        checksum_of(self.desk.number_of(&Bytes(content.into())))
    }

    fn now(&self) -> Instant {
        self.desk.clocks().local
    }

    fn time_of_day(&self) -> WallTime {
        self.desk.clocks().wall
    }

    fn random(&self) -> u64 {
        locked(&self.chance).u64(..)
    }

    fn salt(&self) -> Option<Salt> {
        Some(locked(&self.chance).u128(..).to_be_bytes())
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move { drop(self.desk.order(Order::Sleep(duration)).await) })
    }

    fn yield_now(&self) -> BoxFuture<'_, ()> {
        let mut turns = [Poll::Pending].into_iter();
        Box::pin(std::future::poll_fn(move |context| {
            context.waker().wake_by_ref();
            turns.next().unwrap_or(Poll::Ready(()))
        }))
    }

    fn with_state(&self, work: &mut dyn FnMut(&mut State)) {
        work(&mut locked(&self.state));
    }

    fn report(&self, _: Event<'_>) {}
}

struct Connection<'a> {
    server: &'a Server,
    /// What is still to be read.
    body: &'a [u8],
    is_cut: bool,
    /// The response, unless it has broken off.
    sent: Option<HttpResponse>,
}

impl RequestBody for Connection<'_> {
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, S3Error>> {
        let is_broken = self.is_cut && self.body.is_empty();
        let count = std::io::Read::read(&mut self.body, into).ok().filter(|_| !is_broken);
        Box::pin(std::future::ready(count.ok_or_else(|| ErrorCode::IncompleteBody.into())))
    }
}

impl Exchange for Connection<'_> {
    fn take_place(&mut self) -> Result<(), Refusal> {
        Ok(())
    }

    fn receive(&mut self, new: NewVersion, mut body: ReceivedBody, sealing: Option<Sealing>) -> BoxFuture<'_, Stored> {
        Box::pin(async move {
            let (mut content, mut piece) = (Vec::new(), [0; 512]);
            while let Ok(count @ 1..) = body.take(self, &mut piece).await {
                content.extend_from_slice(&piece[..count]);
            }
            Stored {
                refused: body.refused().cloned(),
                ..self.server.put(new, content, body.sums().copied(), sealing).await
            }
        })
    }

    fn get<'a>(&'a mut self, get: VersionOperation, head_of: HeadOf<'a>) -> BoxFuture<'a, Option<ApiResponse>> {
        Box::pin(async move {
            match self.server.desk.order(Order::Ask(Box::new(get))).await {
                Outcome::Response(response) => return Some(*response),
                Outcome::Content(head, content) => self.sent = Some(response(&head_of(&head), content.0.to_vec())),
                Outcome::Nothing | Outcome::Http(_) | Outcome::Catalog(_) => {}
            }
            None
        })
    }

    fn send(&mut self, head: Head, sources: Vec<Source>) -> BoxFuture<'_, Result<(), Refusal>> {
        Box::pin(async move {
            let mut sources = SourceQueue::new(sources);
            let first = match sources.next(self.server).await {
                Some(source) => self.server.read_one(source).await?,
                None => Vec::new(),
            };
            self.sent = self.server.read_all(sources).await.ok().map(|rest| response(&head, [first, rest].concat()));
            Ok(())
        })
    }

    fn begin(&mut self, head: Head) {
        self.sent = Some(HttpResponse { is_late: true, ..response(&head, Vec::new()) });
    }

    fn write<'a>(&'a mut self, bytes: &'a [u8]) -> BoxFuture<'a, bool> {
        self.sent.iter_mut().for_each(|sent| sent.body.extend_from_slice(bytes));
        Box::pin(std::future::ready(true))
    }

    fn add_header(&mut self, _: &str, _: &str) {}

    fn note(&mut self, _: Note<'_>) {}
}
