//! A client of S3: how it makes calls and records them. Like real clients, it repeats a call that was not answered or
//! failed for the moment, and then asks the next API server.

mod actions;
mod attacks;
mod copies;
mod undo;
mod uploads;

use std::cell::{Cell, RefCell, RefMut};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::rc::Rc;
use std::time::Duration;

use fastrand::Rng;
use lode_core::base::time::{Instant, WallTime};
use lode_core::object::Bucket;

use super::copies::Copies;
use super::encryption::Protection;
use super::far::Quirks;
use super::http::{Received, Sent};
use super::tasks::{Desk, Order, Outcome, locked};
use super::undo::past::Past;
use super::{requests, responses};
use crate::base::coverage::InnerPoint;
use crate::base::node::Node;
use crate::history::s3_log::{Asked, Bytes, Call, Entry, Listing, Log, Marks, Moment, Signer, Told, bucket_of};

/// How often a client makes a call.
const ATTEMPTS: usize = 4;

/// The longest time that a client waits for an answer. Servers begin a slow answer after 10 s.
const LONGEST_PATIENCE_US: u64 = 15_000_000;

/// How long the calls after all faults wait for an answer.
const LAST_PATIENCE: Duration = Duration::from_secs(120);

/// The longest pause before a call is repeated.
const LONGEST_PAUSE_US: u64 = 2_000_000;

/// What all clients write to.
#[derive(Default)]
pub(super) struct Records {
    pub(super) log: RefCell<Log>,
    pub(super) points: RefCell<Vec<InnerPoint>>,
    /// The rules that clients have seen broken: the checker, the server, and a description.
    pub(super) findings: RefCell<Vec<(&'static str, Node, String)>>,
    pub(super) past: RefCell<Past>,
    pub(super) copies: RefCell<Copies>,
    /// The time to which each undo goes, and until when it may change something.
    undos: RefCell<BTreeMap<u64, (WallTime, Instant)>>,
    /// Whether a call that is not in the log has got no answer.
    pub(super) has_unanswered_calls: Cell<bool>,
    /// Whether the catalog's clock is set, so that a server may refuse the time of a change as one in the future.
    pub(super) may_be_future: Cell<bool>,
    counter: Cell<u64>,
}

/// A client and its object.
#[derive(Clone)]
pub(super) struct Client {
    pub(super) desk: Desk,
    pub(super) records: Rc<Records>,
    /// The API servers, in the order in which the client asks them.
    pub(super) servers: Vec<Node>,
    pub(super) key: u16,
    /// That of the plan.
    pub(super) seed: u64,
    pub(super) signer: Signer,
    pub(super) chance: Rc<RefCell<Rng>>,
    /// Whether all faults are over.
    pub(super) is_last: bool,
    /// The view that it reads instead of the bucket.
    pub(super) view: Option<Bucket>,
}

impl Client {
    /// The same client with another object.
    pub(super) fn with_key(&self, key: u16) -> Self {
        Self { key, ..self.clone() }
    }

    /// The same client, which asks the next API server first.
    pub(super) fn elsewhere(&self) -> Self {
        let mut other = self.clone();
        other.servers.rotate_left(1);
        other
    }

    /// Makes one call. If the client loses its patience, the server may go on without it.
    pub(super) async fn call(&self, asked: Asked) -> Told {
        let index = self.begin(self.key, asked.clone());
        let (mut page, mut entries) = (Vec::new(), Vec::new());
        let protection = Protection::choose(self.seed, self.key);
        let told = loop {
            let request = protection.protect(self.seed, &asked, requests::request(self.signer, self.key, &asked, page));
            let (told, next) = match self.send(request).await {
                Some(Received::S3(response)) => responses::read(&asked, bucket_of(self.key), &response),
                Some(Received::Operator(told)) => break told,
                None => break unanswered(),
            };
            let Told::Entries(more) = told else { break told };
            entries.extend(more);
            if next.is_empty() {
                break Told::Entries(entries);
            }
            page = next;
        };
        self.end(index, told.clone());
        if matches!(told, Told::Object(_)) && protection != Protection::None {
            self.hit(InnerPoint::S3Decrypted);
        }
        if let (Told::Object(_), Protection::Client(right)) = (&told, protection) {
            self.read_with([Protection::None, Protection::Client(1 - right)][self.number(0..=1)], &asked).await;
        }
        told
    }

    /// Repeats a read with a wrong key.
    async fn read_with(&self, wrong: Protection, asked: &Asked) {
        let request = wrong.protect(self.seed, asked, requests::request(self.signer, self.key, asked, Vec::new()));
        let Some(Received::S3(response)) = self.send(request).await else { return };
        if response.status < 300 {
            let text = format!("{asked:?} of k{} is answered for the key {wrong:?}", self.key);
            self.records.findings.borrow_mut().push(("s3_encryption", self.servers[0], text));
        } else if response.status == 403 {
            self.hit(InnerPoint::S3WrongKey);
        }
    }

    /// Makes a call until it is answered for good.
    async fn insist(&self, asked: impl Fn() -> Asked) -> Told {
        let mut client = self.clone();
        for _ in 1..ATTEMPTS {
            let told = client.call(asked()).await;
            let may_pass =
                matches!(&told, Told::Refused(code) if code == "IncompleteBody" || code.ends_with("Conflict"));
            if !may_pass && !matches!(told, Told::Unknown(_)) {
                return told;
            }
            self.pause(LONGEST_PAUSE_US).await;
            client = client.elsewhere();
        }
        client.call(asked()).await
    }

    /// Deletes objects or versions with one request.
    async fn delete_objects(&self, objects: &[(u16, Option<String>)], bypasses: bool) {
        if objects.is_empty() {
            return;
        }
        let begin = |(key, version): &(u16, Option<String>)| {
            self.begin(*key, Asked::Delete { version: version.clone(), bypasses })
        };
        let calls: Vec<_> = objects.iter().map(begin).collect();
        let told = match self.send(requests::delete_objects(self.key, objects, bypasses)).await {
            Some(Received::S3(response)) => responses::deletions(calls.len(), &response),
            Some(Received::Operator(_)) | None => vec![unanswered(); calls.len()],
        };
        calls.into_iter().zip(told).for_each(|(call, told)| self.end(call, told));
    }

    /// All lines of a listing, which is often read in small pages.
    pub(super) async fn list(&self, what: Listing) -> Option<Vec<Entry>> {
        let page = [2, 5, 1000][self.number(0..=2)];
        if let Told::Entries(entries) = self.call(Asked::List { what, page }).await { Some(entries) } else { None }
    }

    async fn send(&self, mut request: Sent) -> Option<Received> {
        if let (Sent::S3(request), Some(view)) = (&mut request, &self.view) {
            request.path = request.path.replacen(bucket_of(self.key), view.as_str(), 1);
        }
        let patience = if self.is_last { LAST_PATIENCE } else { self.time(LONGEST_PATIENCE_US) };
        let outcome = self.desk.order(Order::Send { server: self.servers[0], request, patience }).await;
        if let Outcome::Http(received) = outcome { Some(received) } else { None }
    }

    fn begin(&self, key: u16, asked: Asked) -> usize {
        let (server, signer, is_last) = (self.servers[0], self.signer, self.is_last);
        let (began, ended, told) = (self.moment(), Moment::NEVER, unanswered());
        let mut calls = self.calls();
        calls.push(Call { server, signer, key, asked, began, ended, told, is_last });
        calls.len() - 1
    }

    fn end(&self, index: usize, told: Told) {
        let call = &mut self.calls()[index];
        (call.ended, call.told) = (self.moment(), told);
    }

    fn calls(&self) -> RefMut<'_, Vec<Call>> {
        RefMut::map(
            self.records.log.borrow_mut(),
            |log| if self.view.is_some() { &mut log.of_views } else { &mut log.calls },
        )
    }

    fn moment(&self) -> Moment {
        Moment { at: self.desk.clocks().world, tick: self.unique() }
    }

    /// A number that is higher than all before it.
    fn unique(&self) -> u64 {
        self.records.counter.set(self.records.counter.get() + 1);
        self.records.counter.get()
    }

    fn far_quirks(&self) -> Quirks {
        locked(&self.records.copies.borrow().far).quirks.clone()
    }

    fn marks(&self) -> Marks {
        Marks { stamp: self.unique(), ..Marks::default() }
    }

    fn body(&self, length_bytes: u64) -> Bytes {
        let mut chance = Rng::with_seed(self.unique());
        Bytes((0..length_bytes).map(|_| chance.u8(..)).collect())
    }

    fn hit(&self, point: impl Into<InnerPoint>) {
        self.records.points.borrow_mut().push(point.into());
    }

    async fn pause(&self, longest_us: u64) {
        self.desk.order(Order::Sleep(self.time(longest_us))).await;
    }

    fn time(&self, longest_us: u64) -> Duration {
        Duration::from_micros(self.chance.borrow_mut().u64(1..=longest_us.max(1)))
    }

    fn number(&self, range: RangeInclusive<usize>) -> usize {
        // Drawn with 64 bits, so that it is the same on every machine.
        let number = self.chance.borrow_mut().u64(*range.start() as u64..=*range.end() as u64);
        usize::try_from(number).unwrap_or(0)
    }
}

fn unanswered() -> Told {
    Told::Unknown(String::new())
}
