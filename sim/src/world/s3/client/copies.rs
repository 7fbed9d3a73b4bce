//! An operator imports from the remote store and replicates to it, and compares both stores.
//!
//! | checker | the rule |
//! |---|---|
//! | `verdicts_are_true` | an import finds no difference, and a replica is called current, only if that is so |
//! | `copies_converge` | after the faults, one import makes all keys equal that nobody has written here, and a replica catches up |

use std::collections::BTreeSet;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use lode_core::replication::Difference;
use lode_core::replication::import::{Import, Options, Watcher};
use lode_core::s3::client::{Addressing, Credentials, Endpoint, Store};
use serde_json::{Value as Json, json};

use super::Client;
use crate::base::coverage::InnerPoint;
use crate::history::s3_log::{Asked, BUCKETS, Bytes, Facet, Listing, Portion, Signer, Told, name_of};
use crate::plan::CopyAction;
use crate::world::s3::encryption::Protection;
use crate::world::s3::far::wire::Wire;
use crate::world::s3::far::{FarVersion, Line, SOURCE, STAMP};
use crate::world::s3::http::{HttpRequest, HttpResponse, ROOT, Received, Sent, access_key};
use crate::world::s3::tasks::{Order, locked};
use crate::world::s3::{requests, responses};

/// How often the operator asks for the state of a replica, and the pause. A failed key is tried again after a minute.
const LOOKS: (u32, Duration) = (100, Duration::from_secs(2));

struct Differences(BTreeSet<String>);

impl Watcher for Differences {
    fn difference(&mut self, _: &str, Difference { key, id, kind }: &Difference) {
        self.0.insert(format!("{key} {id}: {kind:?}"));
    }
}

impl Client {
    pub(super) async fn act_on_copies(&self, action: CopyAction) {
        match action {
            CopyAction::Import { killed_after } => Box::pin(self.import(killed_after)).await,
            CopyAction::WriteHere => drop(
                self.beside_import("PUT", &self.far_quirks().source_key(self.key), Vec::new(), self.body(50)).await,
            ),
            CopyAction::Replicate { deletes, removes_versions, queue_limit, .. } => {
                let rule = json!({
                    "url": "http://far.invalid", "access_key": "far", "secret_key": "the-far-secret", "part_bytes": 1,
                    "deletes": deletes, "removes_versions": removes_versions, "queue_limit": queue_limit,
                    "allows_unencrypted": self.far_quirks().allows_unencrypted(),
                });
                // After an attempt that was cut short, the server may know the replica but not its options.
                let call = format!("/-/admin/add-replica?bucket={}&widen=true", BUCKETS[0]);
                let add = Sent::Admin("PUT", call, rule.to_string());
                self.repeat(async |client| {
                    let (status, _) = client.ask(add.clone()).await?;
                    (status == 200).then(|| self.records.copies.borrow_mut().has_replica = true)
                })
                .await;
            }
            CopyAction::WriteThere(_) | CopyAction::Trouble { .. } | CopyAction::Quirk(_) => {
                unreachable!("the world does this")
            }
        }
    }

    pub(in crate::world::s3) async fn compare_stores(self, replica: Option<CopyAction>, keys: BTreeSet<u16>) {
        if self.records.copies.borrow().imports > 0 {
            self.act_on_copies(CopyAction::Import { killed_after: None }).await;
        }
        let Some(rule @ CopyAction::Replicate { deletes, .. }) = replica else { return };
        // No server can read the others.
        let keys = keys.into_iter().filter(|key| !matches!(Protection::choose(self.seed, *key), Protection::Client(_)));
        let keys: Vec<u16> = keys.collect();
        if let Some(report) = self.await_replica(rule, &keys).await {
            for key in keys {
                self.with_key(key).compare_replica(deletes, &report).await;
            }
        }
    }

    async fn beside_import(
        &self,
        method: &'static str,
        key: &str,
        query: requests::NextPage,
        body: Bytes,
    ) -> Option<HttpResponse> {
        let key = key.replace('%', "%25");
        let request =
            HttpRequest { query, body, ..HttpRequest::new(method, format!("/{SOURCE}/{key}"), Signer::Root, 0) };
        let received = self.send(Sent::S3(request)).await;
        self.records.has_unanswered_calls.update(|has| has || received.is_none());
        if let Some(Received::S3(response)) = received { Some(response).filter(|one| one.status < 500) } else { None }
    }

    /// The keys that clients have written in the imported bucket.
    fn written_here(&self) -> BTreeSet<String> {
        let copies = self.records.copies.borrow();
        let own = copies.here.iter().filter(|(line, has_origin)| !has_origin && !line.is_marker());
        own.map(|(line, _)| line.key.clone()).collect()
    }

    async fn import(&self, killed_after: Option<u16>) {
        self.records.copies.borrow_mut().imports += 1;
        let copies = || self.records.copies.borrow();
        let (far, number, recoveries) = (Arc::clone(&copies().far), copies().imports, copies().recoveries);
        let (spared, lies, changes) = (self.written_here(), locked(&far).lies, copies().changes);
        let [there, here] = [None, Some(self.servers[0])].map(|server| Wire::new(&self.desk, &far, server));
        let [source, target] = [(&there, "far.invalid"), (&here, "lode")].map(|(wire, host)| {
            let endpoint = Endpoint { is_https: false, host: host.into(), region: None, addressing: Addressing::Path };
            let key = Credentials { id: ROOT.into(), secret: access_key(ROOT).secret, token: None };
            Store::new(Arc::<Wire>::clone(wire), endpoint, Some(key))
        });
        let options = Options {
            at_a_time: self.number(1..=3),
            part_bytes: Some(32),
            removes_any: true,
            // A recovery that lacks blobs may have lost the record of the import, which then needs consent.
            overwrites_local_changes: self.has_lost_blobs(),
            ..Options::default()
        };
        let import = Import { source, target, buckets: vec![(SOURCE.into(), SOURCE.into())], users: None, options };
        let (mut told, mut steps) = (Differences(BTreeSet::new()), 0..killed_after.map_or(u32::MAX, u32::from));
        let mut run = Box::pin(import.run(&mut told));
        let report = std::future::poll_fn(|context| match run.as_mut().poll(context) {
            Poll::Pending if steps.next().is_none() || copies().imports != number => Poll::Ready(None),
            Poll::Pending => Poll::Pending,
            Poll::Ready(report) => Poll::Ready(report.ok()),
        });
        let report = report.await;
        if report.is_none() {
            self.hit(InnerPoint::ImportKilled);
            // Its last requests get some of their way.
            self.pause(1 << self.number(8..=16)).await;
        }
        drop(run);
        let [there, here] = [there, here].map(|wire| locked(&wire.sent).clone());
        let is_served = here.iter().all(|(.., status)| status.is_some_and(|status| status <= 501));
        self.records.has_unanswered_calls.update(|has| has || !is_served);
        let forbidden = here.iter().filter(|(_, key, _)| spared.contains(key) && copies().recoveries == recoveries);
        if let Some(request) = there.iter().chain(forbidden).find(|(method, ..)| !matches!(*method, "GET" | "HEAD")) {
            self.complain("import_spares_clients", format!("it has sent {request:?}"));
        }
        if !spared.is_empty() && told.0.iter().any(|difference| difference.ends_with("WrittenAtTarget")) {
            self.hit(InnerPoint::ImportSpared);
        }
        let Some(report) = report else { return };
        // Nothing shows that a bucket has more than its listing, unless some of that is here.
        let is_deceived = locked(&far).lies > lies && copies().here.is_empty();
        let unequal = self.unequal_keys().await;
        let text = format!(
            "{unequal:?} differ, a recovery has changed {:?}, and the import tells {:?}: {report:?}",
            copies().guessed,
            told.0
        );
        if copies().changes != changes || copies().recoveries != recoveries || is_deceived {
            return;
        }
        // Only the log has the origin of a marker. One that was not acknowledged may come back as that of a client.
        let mut excused = copies().guessed.clone();
        excused.retain(|key| {
            self.has_lost_blobs() || copies().here.iter().any(|(line, has_origin)| line.key == *key && !has_origin)
        });
        match (report.is_equal(), unequal.is_empty()) {
            (true, true) => self.hit(InnerPoint::ImportEqual),
            (true, false) => self.complain("verdicts_are_true", text),
            // Drained or broken disks may leave too few for a write.
            (false, _) if !self.is_last || !is_served => {}
            (false, false) if unequal.is_subset(&(&spared | &excused)) => {}
            (false, _) => self.complain("copies_converge", text),
        }
    }

    fn has_lost_blobs(&self) -> bool {
        self.records.log.borrow().has_lost_blobs
    }

    /// Reads all imported objects. Returns the keys whose versions or tags are not those of the source.
    async fn unequal_keys(&self) -> BTreeSet<String> {
        let (here, [there, past]): (Vec<Line>, _) = {
            let copies = self.records.copies.borrow();
            let source = &locked(&copies.far).source;
            (copies.here.iter().map(|(line, _)| line.clone()).collect(), [source.versions.clone(), source.past.clone()])
        };
        let lines = || there.iter().map(|version| &version.line);
        let mut unequal: BTreeSet<_> = here.iter().chain(lines()).map(|line| line.key.clone()).collect();
        unequal.retain(|key| here.iter().filter(|line| line.key == *key).ne(lines().filter(|line| line.key == *key)));
        for line in here.iter().filter(|line| !line.is_marker()) {
            let Some(original) = there.iter().chain(&past).find(|version| version.line == *line) else { continue };
            let read = |more: Option<&'static str>| {
                let query = more.map(|name| (name, String::new())).into_iter().chain([("versionId", line.id.clone())]);
                self.beside_import("GET", &line.key, query.collect(), Bytes::default())
            };
            // Before the end, it may have been replaced meanwhile.
            let is_meant =
                |got: &HttpResponse| self.is_last || (got.header("etag") == Some(&line.etag) && !got.body.is_empty());
            let Some(got) = read(None).await.filter(is_meant) else { continue };
            let has_stamp = got.header(STAMP) == Some(&original.metadata[STAMP]);
            if *got.body != *original.body().0 || !has_stamp || got.header("etag") != Some(&line.etag) {
                self.complain(
                    "copies_are_true",
                    format!("{original:?} reads as {:?}", (got.status, got.headers, Bytes(got.body.into()))),
                );
            }
            let show = Asked::Show { facet: Facet::Tags, version: None };
            let tags = read(Some("tagging")).await.map(|got| responses::read(&show, SOURCE, &got).0);
            unequal.extend(tags.filter(|tags| differs_in_tags(original, tags)).map(|_| line.key.clone()));
        }
        unequal
    }

    /// Whether this key's objects must not be sent, because the remote store would not encrypt them.
    fn is_withheld(&self, key: u16) -> bool {
        let quirks = self.far_quirks();
        Protection::choose(self.seed, key) == Protection::Operator
            && quirks.lacks_encryption()
            && !quirks.allows_unencrypted()
    }

    /// The stamps of this key's versions that the remote store has refused.
    fn refused(&self, key: u16) -> BTreeSet<u64> {
        locked(&self.records.copies.borrow().far).refused.get(&name_of(key)).cloned().unwrap_or_default()
    }

    /// Does what the state of the replica advises. Returns the report once it says that each of these keys is current, or has
    /// failed for a reason.
    async fn await_replica(&self, rule: CopyAction, keys: &[u16]) -> Option<Json> {
        let must_succeed = |key: u16| !self.is_withheld(key) && self.refused(key).is_empty();
        let mut retried = 0;
        let (mut report, mut is_added) = (Json::Null, false);
        for _ in 0..LOOKS.0 {
            self.desk.order(Order::Sleep(LOOKS.1)).await;
            let Some((_, all)) = self.administer("GET", "replicas").await else { continue };
            report = all["replicas"][0].clone();
            let is_owed = self.records.copies.borrow().has_replica && !self.has_lost_blobs();
            let refused: usize = keys.iter().map(|key| self.refused(*key).len()).sum();
            let mut failures = report["failures"].as_array().into_iter().flatten();
            if report.is_null() || report["state"] == "stopped" {
                if is_owed || std::mem::replace(&mut is_added, true) {
                    break;
                }
                self.act_on_copies(rule).await;
            } else if report["backlog"] != 0 || !report["scan"].is_null() || !report["error"].is_null() {
                continue;
            } else if report["held_removals"] != 0 {
                self.administer("POST", &format!("resync-replica?bucket={}&removals=true", BUCKETS[0])).await;
            } else if refused > retried {
                let answer = self.administer("POST", &format!("retry-replica-failures?bucket={}", BUCKETS[0])).await;
                if answer.is_some_and(|(status, _)| status < 300) {
                    retried = refused;
                }
            } else if !failures
                .any(|failure| keys.iter().any(|key| failure["key"] == name_of(*key) && must_succeed(*key)))
            {
                return Some(report);
            }
        }
        if self.records.copies.borrow().has_replica && !self.has_lost_blobs() {
            self.complain("copies_converge", format!("the replica is {report}"));
        }
        None
    }

    /// The replica has the current object of this key. One that keeps versions has the others, too. The report must show what is missing.
    async fn compare_replica(&self, deletes: bool, report: &Json) -> Option<()> {
        let quirks = self.far_quirks();
        let omits_tags =
            quirks.lacks_tags() && report["omitted"].as_array().is_some_and(|all| all.contains(&json!("tags")));
        let (there, has_history): (Vec<FarVersion>, _) = {
            let copies = self.records.copies.borrow();
            let far = locked(&copies.far);
            let replica = far.replica.as_ref()?;
            (replica.of_key(&name_of(self.key)).cloned().collect(), replica.keeps_versions == Some(true))
        };
        let mut ours = self.list(Listing::Versions).await?;
        ours.retain(|entry| entry.key == self.key && !entry.is_marker && (entry.is_latest || has_history));
        let complain =
            |what| self.complain("verdicts_are_true", format!("the replica is {report}, but {what}: {there:?}"));
        // A catalog that may lack objects deletes nothing.
        let is_deleted = deletes && !self.has_lost_blobs() && !ours.iter().any(|entry| entry.is_latest);
        if is_deleted && there.last().is_some_and(|last| !last.line.is_marker()) {
            complain(format!("has k{}, which is deleted", self.key));
        }
        for entry in ours {
            let object = self.get(Some(&entry.id), Portion::Whole).await?;
            let tags = self.call(Asked::Show { facet: Facet::Tags, version: Some(entry.id.clone()) }).await;
            // A version that was refused once cannot follow a newer one.
            let is_refused = object.stamp.is_some_and(|stamp| {
                quirks.always_refuses(stamp) || (!entry.is_latest && self.refused(self.key).contains(&stamp))
            });
            let is_reported = (is_refused || self.is_withheld(self.key)) && report["state"] != "current";
            let mut copies = there.iter().rev().take(if entry.is_latest { 1 } else { usize::MAX });
            match copies.find(|copy| copy.stamp() == object.stamp && copy.body() == object.body) {
                None if is_reported => {}
                None => complain(format!("lacks {entry:?}, {object:?}")),
                Some(copy) if differs_in_tags(copy, &tags) && !omits_tags => {
                    complain(format!("not the tags {tags:?} of {object:?}"))
                }
                Some(_) => self.hit(InnerPoint::ReplicaEqual),
            }
        }
        Some(())
    }
}

fn differs_in_tags(far: &FarVersion, ours: &Told) -> bool {
    let theirs = far.tags.iter().map(|(name, value)| (name.as_str(), value.clone()));
    matches!(ours, Told::Value(value) if theirs.ne(requests::tags(value)))
}
