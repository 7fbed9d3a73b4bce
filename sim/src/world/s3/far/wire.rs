//! The transports of the core's client: to the remote store, with its [troubles](Trouble), and to our API servers.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use lode_core::base::time::WallTime;
use lode_core::s3::client::{Body, BoxFuture, Content, Error, Headers, Request, Response, Transport, content_of};

use super::calls::error;
use super::request::Call;
use super::{Far, News, Quirks, SOURCE};
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::plan::{Quirk, Trouble};
use crate::world::s3::http::{HttpResponse, Received, Sent, Signed};
use crate::world::s3::tasks::{Clocks, Desk, Order, Outcome, locked};

const PATIENCE: Duration = Duration::from_secs(30);

pub(in crate::world::s3) struct Wire {
    desk: Desk,
    far: Arc<Mutex<Far>>,
    /// `None` for the remote store.
    server: Option<Node>,
    /// The method and the key of each request, and its status once an API server has answered it.
    pub(in crate::world::s3) sent: Mutex<Vec<(&'static str, String, Option<u16>)>>,
}

/// Some bytes, and then what a future gives.
struct Joined(Box<dyn Content>, Option<BoxFuture<'static, Result<Vec<u8>, Error>>>);

pub(in crate::world::s3) fn joined(
    first: Vec<u8>,
    rest: impl Future<Output = Result<Vec<u8>, Error>> + Send + 'static,
) -> Box<dyn Content> {
    Box::new(Joined(content_of(first), Some(Box::pin(rest))))
}

impl Content for Joined {
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, Error>> {
        Box::pin(async move {
            let count = self.0.read(into).await?;
            let Some(rest) = self.1.take_if(|_| count == 0) else { return Ok(count) };
            self.0 = content_of(rest.await?);
            self.0.read(into).await
        })
    }
}

impl Wire {
    pub(in crate::world::s3) fn new(desk: &Desk, far: &Arc<Mutex<Far>>, server: Option<Node>) -> Arc<Self> {
        Arc::new(Self { desk: desk.clone(), far: Arc::clone(far), server, sent: Mutex::default() })
    }
}

impl Transport for Wire {
    fn send(
        &self,
        Request { method, host, target, mut headers, body }: Request,
    ) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            let body = match body {
                Body::Bytes(bytes) => bytes,
                Body::Stream { content, .. } => {
                    Response { status: 200, headers: Headers::default(), content }.whole(usize::MAX).await?
                }
            };
            headers.push("host", host);
            let (request, index) = (Signed { method, target, headers, body }, locked(&self.sent).len());
            locked(&self.sent).push((method, Call::parse(&request, &Quirks::default()).key, None));
            let Some(server) = self.server else {
                let (takes, response) = locked(&self.far).receive(request, self.desk.clocks());
                self.sleep(takes).await;
                return response;
            };
            let order = Order::Send { server, request: Sent::Signed(request), patience: PATIENCE };
            let Outcome::Http(Received::S3(response)) = self.desk.order(order).await else {
                return Err(Error::broken("no answer"));
            };
            locked(&self.sent)[index].2 = (!response.is_late).then_some(response.status);
            Ok(Response {
                status: response.status,
                headers: Headers(response.headers),
                content: content_of(response.body),
            })
        })
    }

    fn time_of_day(&self) -> WallTime {
        self.desk.clocks().wall
    }

    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()> {
        Box::pin(async move { drop(self.desk.order(Order::Sleep(duration)).await) })
    }
}

impl Far {
    /// Returns how long the outcome takes.
    fn receive(&mut self, mut request: Signed, clocks: Clocks) -> (Duration, Result<Response, Error>) {
        let (mut chance, call) = (self.chance(), Call::parse(&request, &self.quirks));
        let due = self.troubles.iter().filter(|(_, percent, end)| clocks.world < *end && chance.u8(0..100) < *percent);
        let (trouble, point) = due.rev().find_map(|(how, ..)| Some((*how, point_of(*how, &call)?))).unzip();
        let mut corrupt = |body: &mut [u8]| {
            let byte = body.get_mut(body.len() / 2).filter(|_| trouble == Some(Trouble::CorruptBody));
            byte.into_iter().for_each(|byte| *byte ^= 1 << chance.u8(0..8));
        };
        corrupt(&mut request.body);
        let response = match trouble {
            Some(Trouble::Down | Trouble::Fails) => error(500, "InternalError"),
            Some(Trouble::SlowDown) => error(503, "SlowDown"),
            Some(Trouble::ErrorInBody) => error(200, "InternalError"),
            Some(Trouble::Vanishes) => error(404, "NoSuchBucket"),
            Some(_) | None => self.answer_with_quirks(&Call::parse(&request, &self.quirks), trouble, clocks.wall),
        };
        let length = response.body.len();
        let is_chunked = response.header("transfer-encoding").is_some();
        let HttpResponse { status, headers, mut body, .. } =
            if is_chunked { response } else { response.with("content-length", length) };
        if status < 300 {
            corrupt(&mut body);
        }
        let text =
            format!("far: {} {}: {status}, {length} bytes, trouble: {trouble:?}", request.method, request.target);
        self.news.extend(point.map(News::Point).into_iter().chain([News::Trace(clocks.node, text)]));
        self.lies += u64::from(trouble == Some(Trouble::EmptyListing));
        let content = match trouble {
            Some(Trouble::Down | Trouble::LosesAnswers) => {
                return (Duration::from_millis(1 << chance.u8(0..13)), Err(Error::broken("no answer")));
            }
            Some(Trouble::ShortBody) => joined(body[..length / 2].into(), async { Err(Error::broken("it is cut")) }),
            Some(_) | None => content_of(body),
        };
        (Duration::from_millis(1 << chance.u8(0..7)), Ok(Response { status, headers: Headers(headers), content }))
    }
}

/// `None` if this trouble cannot strike this call.
fn point_of(trouble: Trouble, call: &Call<'_>) -> Option<InnerPoint> {
    let (method, about) = call.kind();
    let has_content = !call.key.is_empty() && matches!((method, about), ("GET" | "PUT", "" | "uploadId"));
    let is_listing = matches!(about, "versions" | "list-type" | "max-keys");
    let has_opaque_cursor = about == "list-type" || (about == "versions" && !call.quirks.has(Quirk::Generations));
    // Without the sizes of its parts, an entity tag verifies nothing. An import reports such objects as not verified.
    let is_verifiable = call.bucket != SOURCE || !call.quirks.has(Quirk::IgnoresPartNumbers);
    match trouble {
        Trouble::Down | Trouble::Fails | Trouble::SlowDown => Some(InnerPoint::FarFails),
        Trouble::LosesAnswers => Some(InnerPoint::FarLosesAnswer),
        Trouble::Vanishes => Some(InnerPoint::FarVanishes),
        Trouble::ErrorInBody => (method != "HEAD" && !has_content).then_some(InnerPoint::FarErrorInBody),
        Trouble::ShortBody => (method != "HEAD").then_some(InnerPoint::FarShortBody),
        Trouble::CorruptBody => (has_content && is_verifiable).then_some(InnerPoint::FarCorruptBody),
        Trouble::EmptyPage => has_opaque_cursor.then_some(InnerPoint::FarEmptyPage),
        // Nobody can notice that a listing ends early, or that a target hides its copies.
        Trouble::EmptyListing => {
            (is_listing && call.bucket == SOURCE && call.after().0.is_empty()).then_some(InnerPoint::FarEmptyListing)
        }
    }
}
