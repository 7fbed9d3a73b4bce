//! One client of the benchmark: sends a request, reads the whole answer, and sends the next request.

mod parts;

use std::cell::RefCell;
use std::io::{self, IoSlice};
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use fastrand::Rng;
use lode_smol::tls::explain;

use super::answer::{Answer, Answered, Body};
use super::content::Content;
use super::error::{Failed, FailureKind, broken};
use super::objects::Presence;
use super::page;
use super::phase::Phase;
use super::reactor::Seat;
use super::socket::{Sent, Socket};
use super::tally::Tally;
use super::work::{Operation, Step};

/// The pause after a failure, so that the client does not fail in a busy loop.
const PAUSE: Duration = Duration::from_millis(10);

/// Sends requests until there are no more.
pub(super) async fn run(phase: &Phase<'_>, seat: Seat, tally: &RefCell<Tally>) {
    let mut client = Client { phase, seat, socket: None, head: Vec::with_capacity(512) };
    // The time for the first connection does not count as part of a request. If connecting fails here, the first
    // request tries again and reports the error.
    client.socket = client.connect().await.ok();
    let (mut random, mut now) = (Rng::new(), Instant::now());
    while let Some(step) = phase.work.next(now, &mut random) {
        let began = now;
        let outcome = client.request(step).await;
        now = Instant::now();
        client.note(step, &outcome);
        phase.done.fetch_add(1, Ordering::Relaxed);
        match outcome {
            Ok(bytes) => tally.borrow_mut().done(step.operation, began, now, bytes),
            Err(failed) => {
                tally.borrow_mut().failed(step.operation, now, failed);
                if phase.gives_up {
                    return;
                }
                client.seat.pause(PAUSE).await;
                now = Instant::now();
            }
        }
    }
}

struct Client<'a> {
    phase: &'a Phase<'a>,
    seat: Seat,
    /// An open connection without a request in progress.
    socket: Option<Socket>,
    head: Vec<u8>,
}

impl Client<'_> {
    async fn connect(&self) -> Result<Socket, Failed> {
        let Some((server, address)) = self.phase.store.server_of(self.seat.number) else {
            return Err(FailureKind::NoConnection.because("there is no server"));
        };
        let failed = |error: io::Error| FailureKind::NoConnection.because(explain(&error));
        let socket = Socket::connect(&self.seat, *address).await.map_err(failed)?;
        match self.phase.store.session(server).map_err(failed)? {
            Some(session) => socket.encrypted(session).await.map_err(failed),
            None => Ok(socket),
        }
    }

    /// Sends one request and reads its answer. Returns the size of the transferred body in bytes.
    async fn request(&mut self, step: Step) -> Result<u64, Failed> {
        let Phase { store, work, verify, .. } = self.phase;
        let content = work.objects.content(step.number);
        if let (Operation::Put, Some((s3, part_bytes))) = (step.operation, store.in_parts()) {
            let path = s3.path_of(work.objects, step.number);
            return Box::pin(self.put_in_parts(s3, &path, content, part_bytes)).await;
        }
        if let Some((server, _)) = store.server_of(self.seat.number) {
            store.write_head(&mut self.head, step, work.objects, server);
        }
        let (sent, wanted) = match step.operation {
            Operation::Put => (Some(content), Body::Ignore),
            Operation::Get if *verify => (None, Body::Compare(content)),
            Operation::Get => (None, Body::Measure(content)),
            Operation::List if *verify && store.tells_names() => (None, Body::Keep),
            Operation::List | Operation::Delete => (None, Body::Ignore),
        };
        let answered = self.exchange(sent, wanted).await?;
        self.judge(step, &answered)?;
        Ok(sent.map_or(answered.body_bytes, |content| content.size_bytes()))
    }

    /// Sends the head with this body, and reads the answer.
    async fn exchange(&mut self, sent: Option<Content<'_>>, wanted: Body<'_>) -> Result<Answered, Failed> {
        let socket = match self.socket.take() {
            Some(socket) => socket,
            None => self.connect().await?,
        };
        let whole = send(&socket, &self.head, sent).await.map_err(|error| broken(&error))? == Sent::Whole;
        let answered = receive(&socket, Answer::new(wanted)).await?;
        if whole && answered.keep_alive {
            self.socket = Some(socket);
        }
        Ok(answered)
    }

    /// Checks that the answer reports success.
    fn judge(&self, step: Step, answered: &Answered) -> Result<(), Failed> {
        // If we do not know whether the object exists, a 404 to a DELETE is a success too.
        let may_be_gone = self.phase.work.objects.presence(step.number) == Presence::Unknown;
        let is_gone = may_be_gone && answered.status == 404 && step.operation == Operation::Delete;
        if !is_gone && !(200..300).contains(&answered.status) {
            return Err(refused(answered));
        }
        let is_page = step.operation == Operation::List && !answered.kept.is_empty();
        let check = if self.phase.store.is_lode() { page::check } else { page::check_s3 };
        if is_page { check(&answered.kept, self.phase.work.objects, step.number) } else { Ok(()) }
    }

    fn note(&self, step: Step, outcome: &Result<u64, Failed>) {
        let now = match (step.operation, outcome) {
            (Operation::Get | Operation::List, _) => return,
            (Operation::Put, Ok(_)) => Presence::Stored,
            (Operation::Delete, Ok(_)) => Presence::Absent,
            (Operation::Put | Operation::Delete, Err(_)) => Presence::Unknown,
        };
        self.phase.work.objects.note(step.number, now);
    }
}

/// The failure for an answer with a status that is not a success.
fn refused(answered: &Answered) -> Failed {
    FailureKind::Refused(answered.status).because(String::from_utf8_lossy(&answered.kept).trim())
}

async fn send(socket: &Socket, head: &[u8], body: Option<Content<'_>>) -> io::Result<Sent> {
    let Some(body) = body else { return socket.send(&mut [IoSlice::new(head)]).await };
    let (mut head, mut at) = (head, 0);
    loop {
        let first = body.chunk(at);
        let second = body.chunk(at + first.len() as u64);
        let sent = socket.send(&mut [IoSlice::new(head), IoSlice::new(first), IoSlice::new(second)]).await?;
        at += (first.len() + second.len()) as u64;
        if sent == Sent::Interrupted || at >= body.size_bytes() {
            return Ok(sent);
        }
        head = &[];
    }
}

async fn receive(socket: &Socket, mut answer: Answer<'_>) -> Result<Answered, Failed> {
    loop {
        let taken = match answer.ignored_bytes() {
            bytes if bytes == 0 || !socket.can_discard() => socket.receive(|bytes| answer.take(bytes)).await,
            bytes => socket.discard(bytes).await.map(|count| answer.skip(count)),
        };
        if let Some(answered) = taken.map_err(|error| broken(&error))?? {
            return Ok(answered);
        }
    }
}
