//! One client of the benchmark: sends a request, reads the whole response, and sends the next request.

mod parts;

use std::cell::RefCell;
use std::io::{self, IoSlice};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use fastrand::Rng;
use lode_smol::tls::explain;

use super::content::Content;
use super::error::{Failed, FailureKind, connection_failure};
use super::objects::Presence;
use super::page;
use super::phase::Phase;
use super::reactor::ClientHandle;
use super::response::{BodyHandling, Response, ResponseParser};
use super::socket::{Sent, Socket};
use super::tally::Tally;
use super::work::{Operation, Step};

/// The pause after a failure, so that the client does not fail in a busy loop.
const PAUSE_AFTER_FAILURE: Duration = Duration::from_millis(10);

/// Sends requests until there are no more.
pub(super) async fn run(phase: &Phase<'_>, handle: ClientHandle, tally: &RefCell<Tally>) {
    let mut client = Client { phase, handle, socket: None, head: Vec::with_capacity(512) };
    // The time for the first connection does not count as part of a request. If connecting fails here, the first
    // request tries again and reports the error.
    client.socket = client.connect().await.ok();
    let mut random = Rng::new();
    let mut now = Instant::now();
    while let Some(step) = phase.work.next(now, &mut random) {
        let began = now;
        let outcome = client.request(step).await;
        now = Instant::now();
        client.update_presence(step, &outcome);
        phase.done.fetch_add(1, Ordering::Relaxed);
        match outcome {
            Ok(bytes) => tally.borrow_mut().record_success(step.operation, began, now, bytes),
            Err(failed) => {
                tally.borrow_mut().record_failure(step.operation, now, failed);
                if phase.client_stops_at_failure {
                    return;
                }
                client.handle.pause(PAUSE_AFTER_FAILURE).await;
                now = Instant::now();
            }
        }
    }
}

struct Client<'a> {
    phase: &'a Phase<'a>,
    handle: ClientHandle,
    /// An open connection without a request in progress.
    socket: Option<Socket>,
    /// The head of the current request. All requests reuse this buffer.
    head: Vec<u8>,
}

impl Client<'_> {
    async fn connect(&self) -> Result<Socket, Failed> {
        let Some(server) = self.phase.store.server_for(self.handle.number) else {
            return Err(FailureKind::NoConnection.because("there is no server"));
        };
        let failed = |error: io::Error| FailureKind::NoConnection.because(explain(&error));
        let socket = Socket::connect(&self.handle, server.socket_address).await.map_err(failed)?;
        match self.phase.store.session(&server.name).map_err(failed)? {
            Some(session) => socket.start_tls(session).await.map_err(failed),
            None => Ok(socket),
        }
    }

    /// Sends one request and reads its response. Returns the size of the transferred body in bytes.
    async fn request(&mut self, step: Step) -> Result<u64, Failed> {
        let Phase { store, work, verify, .. } = self.phase;
        let content = work.objects.content(step.number);
        if step.operation == Operation::Put
            && let Some(s3) = store.s3()
            && let Some(part_bytes) = s3.part_bytes
        {
            let path = s3.object_path(work.objects, step.number);
            return Box::pin(self.put_in_parts(s3, &path, content, part_bytes)).await;
        }
        if let Some(server) = store.server_for(self.handle.number) {
            store.write_head(&mut self.head, step, work.objects, &server.name);
        }
        let upload = if step.operation == Operation::Put { Some(content) } else { None };
        let handling = match step.operation {
            Operation::Get if *verify => BodyHandling::Compare(content),
            Operation::Get => BodyHandling::CheckLength(content),
            Operation::List if *verify && store.has_known_listing() => BodyHandling::Keep,
            Operation::Put | Operation::List | Operation::Delete => BodyHandling::Ignore,
        };
        let response = self.exchange(upload, handling).await?;
        self.check_response(step, &response)?;
        Ok(upload.map_or(response.body_bytes, |content| content.size_bytes()))
    }

    /// Sends the head with this body, and reads the response.
    async fn exchange(&mut self, body: Option<Content<'_>>, handling: BodyHandling<'_>) -> Result<Response, Failed> {
        let socket = match self.socket.take() {
            Some(socket) => socket,
            None => self.connect().await?,
        };
        let sent = send(&socket, &self.head, body).await.map_err(|error| connection_failure(&error))?;
        let response = receive(&socket, ResponseParser::new(handling)).await?;
        // After an interrupted upload, the server would take the next request for the rest of the body.
        if sent == Sent::Whole && response.keep_alive {
            self.socket = Some(socket);
        }
        Ok(response)
    }

    /// Checks that the response reports success.
    fn check_response(&self, step: Step, response: &Response) -> Result<(), Failed> {
        // If we do not know whether the object exists, a 404 to a DELETE is a success too.
        let may_be_gone = self.phase.work.objects.presence(step.number) == Presence::Unknown;
        let is_gone = may_be_gone && response.status == 404 && step.operation == Operation::Delete;
        if !is_gone && !(200..300).contains(&response.status) {
            return Err(refused(response));
        }
        let is_page = step.operation == Operation::List && !response.kept.is_empty();
        if !is_page {
            return Ok(());
        }
        let check_page = if self.phase.store.uses_lode_http_api() { page::check } else { page::check_s3 };
        check_page(&response.kept, self.phase.work.objects, step.number)
    }

    fn update_presence(&self, step: Step, outcome: &Result<u64, Failed>) {
        let presence = match (step.operation, outcome) {
            (Operation::Get | Operation::List, _) => return,
            (Operation::Put, Ok(_)) => Presence::Stored,
            (Operation::Delete, Ok(_)) => Presence::Absent,
            (Operation::Put | Operation::Delete, Err(_)) => Presence::Unknown,
        };
        self.phase.work.objects.set_presence(step.number, presence);
    }
}

/// The failure for a response with a status that is not a success.
fn refused(response: &Response) -> Failed {
    FailureKind::Refused(response.status).because(String::from_utf8_lossy(&response.kept).trim())
}

/// Sends a request. The head goes out together with the first bytes of the body, which saves a system call.
async fn send(socket: &Socket, mut head: &[u8], body: Option<Content<'_>>) -> io::Result<Sent> {
    let Some(body) = body else { return socket.send(&mut [IoSlice::new(head)]).await };
    let mut offset = 0;
    loop {
        let first = body.chunk(offset);
        let second = body.chunk(offset + first.len() as u64);
        let sent = socket.send(&mut [IoSlice::new(head), IoSlice::new(first), IoSlice::new(second)]).await?;
        offset += (first.len() + second.len()) as u64;
        if sent == Sent::Interrupted || offset >= body.size_bytes() {
            return Ok(sent);
        }
        head = &[];
    }
}

async fn receive(socket: &Socket, mut parser: ResponseParser<'_>) -> Result<Response, Failed> {
    loop {
        // Body bytes that nobody checks are dropped in the kernel, which saves copying them.
        let taken = match parser.discardable_bytes() {
            bytes if bytes == 0 || !socket.can_discard() => socket.receive(|bytes| parser.take(bytes)).await,
            bytes => socket.discard(bytes).await.map(|count| parser.skip(count)),
        };
        if let Some(response) = taken.map_err(|error| connection_failure(&error))?? {
            return Ok(response);
        }
    }
}
