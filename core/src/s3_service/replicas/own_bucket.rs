//! Lets the replication engine read a bucket of this store as it reads any other: through S3 calls, which stay in this process.

use alloc::boxed::Box;
use alloc::string::ToString as _;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::future::ready;
use core::net::Ipv4Addr;
use core::time::Duration;

use super::site_of;
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{NewVersion, ObjectInExtents, VersionOperation, VersionResponse};
use crate::base::time::WallTime;
use crate::catalog::BucketRecord;
use crate::catalog::query::outbox;
use crate::catalog::replica::Replica;
use crate::catalog::target::TargetId;
use crate::http::refusal::Refusal;
use crate::http::select::Selection;
use crate::object::Bucket;
use crate::s3::client::{self, Addressing, Endpoint, Error, Headers, Remote, Store, Transport, content_of};
use crate::s3::error::S3Error;
use crate::s3::request::RequestHead;
use crate::s3_service::sources::range_of;
use crate::s3_service::{
    BoxFuture, Entrance, Exchange, Head, HeadOf, Host, Note, ReceivedBody, Reply, Request, RequestBody, Response,
    Sealing, Service, Source, Stored,
};

/// What the engine assumes about its source. If any of it changes, the bucket must be opened again.
#[derive(PartialEq)]
struct SourceState {
    bucket: BucketRecord,
    catalog_id: u64,
    is_whole: bool,
}

pub(super) struct OpenedSource {
    pub(super) source: Remote,
    /// This is false if a recovery of the catalog may have lost objects.
    pub(super) is_whole: bool,
}

struct OwnBucket {
    service: Service,
    id: TargetId,
    expected: SourceState,
}

/// Takes the place of a client's connection. It records where the content of a response is stored, without reading it.
struct Reader<'a> {
    host: &'a dyn Host,
    sent: Option<(Head, Vec<Source>)>,
}

/// Opens the source bucket of a rule.
pub(super) async fn open(service: &Service, id: &TargetId, rule: &Replica) -> Result<OpenedSource, Error> {
    let expected = read_source_state(service, id, &rule.bucket).await?;
    // A site depends on the bucket's time of creation, so a new bucket with the same name has another one.
    if site_of(&expected.bucket) != rule.site {
        return Err(Error::broken("the bucket of this rule was deleted"));
    }
    // Reads must not go by older settings than these.
    service.fresh_settings(&rule.bucket).await?;
    let is_whole = expected.is_whole;
    let region = Some(service.config.region.clone());
    let endpoint = Endpoint { is_https: false, host: "this store".into(), region, addressing: Addressing::Path };
    let store = Store::new(Arc::new(OwnBucket { service: service.clone(), id: id.clone(), expected }), endpoint, None);
    Ok(OpenedSource { source: store.open(rule.bucket.as_str()).await?, is_whole })
}

async fn read_source_state(service: &Service, id: &TargetId, bucket: &Bucket) -> Result<SourceState, S3Error> {
    service.rely_on_catalog().await?;
    let sight = service.query_directly(outbox::look(id, "")).await?;
    if sight.is_stale {
        return Err(S3Error::from(&Refusal::StaleCatalog));
    }
    let bucket = service.bucket_record(bucket).await?;
    Ok(SourceState { bucket, catalog_id: sight.catalog, is_whole: !sight.may_lack_objects })
}

impl Transport for OwnBucket {
    fn send(
        &self,
        client::Request { method, target, headers, .. }: client::Request,
    ) -> BoxFuture<'_, Result<client::Response, Error>> {
        Box::pin(async move {
            let host = &*self.service.host;
            let bucket = &self.expected.bucket.bucket;
            let headers: Vec<_> = headers.0.iter().map(|(name, value)| (name.as_str(), value.as_bytes())).collect();
            let head = RequestHead { method, target: target.as_bytes(), headers: &headers };
            let request =
                Request { entrance: Entrance::Replicator, ..Request::new(head, Some(0), Ipv4Addr::LOCALHOST.into()) };
            let mut reader = Reader { host, sent: None };
            let response = Box::pin(self.service.handle(&request, &mut reader)).await;
            let (length_bytes, content, head) = match (response, reader.sent) {
                (Response::Reply(Reply { head, body }), _) => (body.len() as u64, content_of(body), head),
                (Response::Head { head, length_bytes }, _) => (length_bytes, content_of(Vec::new()), head),
                (_, Some((head, sources))) => {
                    (sources.iter().map(Source::length_bytes).sum(), host.stream(sources), head)
                }
                (_, None) => return Err(Error::broken("this store has sent no response")),
            };
            // A listing or a missing version can lead to a removal, so it must be from the bucket and the catalog that are meant.
            if head.value_of("etag").is_none()
                && read_source_state(&self.service, &self.id, bucket).await? != self.expected
            {
                return Err(Error::refused(409, SOURCE_CHANGED, "the bucket or its catalog has just changed"));
            }
            let mut headers = Headers(head.headers().map(|(name, value)| (name.to_string(), value.into())).collect());
            head.raw_headers().for_each(|(name, value)| headers.push_bytes(name, value));
            headers.push("content-length", length_bytes);
            Ok(client::Response { status: head.status(), headers, content })
        })
    }

    fn time_of_day(&self) -> WallTime {
        self.service.host.time_of_day()
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        self.service.host.sleep(duration)
    }
}

/// The code of the error after which the bucket only has to be opened again.
pub(super) const SOURCE_CHANGED: &str = "SourceChanged";

impl RequestBody for Reader<'_> {
    fn read<'a>(&'a mut self, _: &'a mut [u8]) -> BoxFuture<'a, Result<usize, S3Error>> {
        Box::pin(ready(Ok(0)))
    }
}

impl Exchange for Reader<'_> {
    fn take_place(&mut self) -> Result<(), Refusal> {
        Ok(())
    }

    fn receive(&mut self, _: NewVersion, _: ReceivedBody, _: Option<Sealing>) -> BoxFuture<'_, Stored> {
        unreachable!("the replicator is admitted only to read")
    }

    fn get<'a>(&'a mut self, get: VersionOperation, head_of: HeadOf<'a>) -> BoxFuture<'a, Option<ApiResponse>> {
        Box::pin(async move {
            let VersionOperation::Get { path, version, selection } = get else {
                unreachable!("an exchange is given a `Get`")
            };
            let only_head = Selection { head_only: true, ..selection.clone() };
            let response =
                self.host.ask(VersionOperation::Get { path: path.clone(), version, selection: only_head }).await;
            let ApiResponse::Version(VersionResponse::Head(head)) = &response else { return Some(response) };
            let Some((first, length_bytes @ 1..)) = head.object.content.body().filter(|_| !selection.head_only) else {
                return Some(response);
            };
            // The service then works out where the content is stored, and passes that to `send`.
            if head.metadata.properties().pieces().is_some() || head.metadata.properties().is_encrypted() {
                let found = ObjectInExtents { path, version, selection, head: head.clone() };
                return Some(ApiResponse::Version(VersionResponse::Pieces(Box::new(found))));
            }
            let version = Some(head.version);
            let range = selection.range.and(range_of(first, length_bytes));
            self.sent = Some((head_of(head), [Source::Version { path, version, range, length_bytes }].into()));
            None
        })
    }

    fn send(&mut self, head: Head, sources: Vec<Source>) -> BoxFuture<'_, Result<(), Refusal>> {
        self.sent = Some((head, sources));
        Box::pin(ready(Ok(())))
    }

    fn begin(&mut self, _: Head) {}

    fn write<'a>(&'a mut self, _: &'a [u8]) -> BoxFuture<'a, bool> {
        Box::pin(ready(false))
    }

    fn add_header(&mut self, _: &str, _: &str) {}

    fn note(&mut self, _: Note<'_>) {}
}
