//! A client sets windows, reads views and undoes changes. It compares what it gets with the [past](Past).

use std::time::Duration;

use lode_core::base::time::{Instant, WallTime};
use lode_core::catalog::{State, VersionRecord, Versioning};
use lode_core::s3::view::view_name;
use serde_json::Value as Json;

use super::{ATTEMPTS, Client, LONGEST_PAUSE_US};
use crate::base::coverage::InnerPoint;
use crate::history::s3_log::{Asked, BUCKETS, Call, Facet, Listing, Portion, Told, name_of};
use crate::plan::HistoryAction;
use crate::world::s3::http::{Received, Sent, exact_date_of};
use crate::world::s3::requests;
use crate::world::s3::undo::past::{Look, Past, Step};
use crate::world::s3::undo::{bucket, targets};

/// How long a server may go on with an undo whose client has got no answer.
const LATEST_EFFECT: Duration = Duration::from_secs(120);

impl Client {
    pub(super) async fn act_on_history(&self, action: HistoryAction) {
        let before = |back| self.records.past.borrow().before(back);
        match action {
            HistoryAction::Window { seconds } => self.set_window(seconds).await,
            HistoryAction::Attack(attack) => self.attack(attack).await,
            HistoryAction::Notify => {
                self.repeat(async |client| client.ask(requests::notify(targets::rules())).await.map(drop)).await;
            }
            HistoryAction::View { back } => self.read_view(back).await,
            HistoryAction::Undo { back, is_for_all } => {
                let Some(to) = before(back) else { return };
                self.repeat(async |client| client.undo(to, is_for_all).await).await;
            }
            HistoryAction::DeleteAndUndo => {
                let Some(to) = before(1) else { return };
                self.empty_bucket().await;
                self.insist(|| Asked::DeleteBucket).await;
                self.pause(LONGEST_PAUSE_US).await;
                self.repeat(async |client| client.undo(to, true).await).await;
                self.insist(|| Asked::CreateBucket { has_locks: false }).await;
            }
            HistoryAction::Outage { .. } => unreachable!("the world does this"),
        }
    }

    pub(super) async fn set_window(&self, seconds: u16) {
        let call = format!("set-undo-window?bucket={}&seconds={seconds}", BUCKETS[0]);
        self.repeat(async |client| client.administer("PUT", &call).await.map(drop)).await;
    }

    /// Tries something until it is answered for good. Servers refuse it for some seconds after a recovery.
    pub(super) async fn repeat(&self, attempt: impl AsyncFn(&Self) -> Option<()>) {
        let mut client = self.clone();
        for _ in 0..2 * ATTEMPTS {
            if attempt(&client).await.is_some() {
                return;
            }
            self.pause(LONGEST_PAUSE_US).await;
            client = client.elsewhere();
        }
    }

    /// The status and the body, unless the outcome is unknown.
    pub(super) async fn ask(&self, request: Sent) -> Option<(u16, Json)> {
        if let Some(Received::S3(response)) = self.send(request).await
            && response.status < 500
        {
            return Some((response.status, serde_json::from_slice(&response.body).unwrap_or_default()));
        }
        self.records.has_unanswered_calls.set(true);
        None
    }

    pub(super) async fn administer(&self, method: &'static str, call: &str) -> Option<(u16, Json)> {
        self.ask(Sent::Admin(method, format!("/-/admin/{call}"), String::new())).await
    }

    pub(super) fn complain(&self, checker: &'static str, text: String) {
        self.records.findings.borrow_mut().push((checker, self.servers[0], text));
    }

    /// Lists the bucket as it was, and reads its objects. `s3_bodies` judges their bytes.
    pub(in crate::world::s3) async fn read_view(&self, back: u8) {
        let earlier = self.records.past.borrow().clone();
        let Some(time) = earlier.before(back) else { return };
        let client = Self { view: Some(view_name(&bucket(), time)), ..self.with_key(0) };
        let listed = client.call(Asked::List { what: Listing::Objects, page: [1, 1000][self.number(0..=1)] }).await;
        for key in earlier.keys.keys().copied() {
            let read = client.with_key(key).call(Asked::Get { version: None, portion: Portion::Whole }).await;
            let Some(steps) = self.promised(&earlier, key, time) else { continue };
            // The policy of an existing bucket holds for its views too.
            let is_denied = matches!(&read, Told::Refused(code) if code == "AccessDenied") && self.may_deny_reads();
            for told in [&listed].into_iter().chain((!is_denied).then_some(&read)) {
                if !steps.iter().any(|step| self.shows(told, key, step.current())) {
                    self.complain(
                        "views_are_true",
                        format!("k{key} was {:?} at {time:?}: {told:?}", steps[0].current()),
                    );
                }
            }
            if matches!(read, Told::Object(_)) && steps[0].current() != earlier.keys[&key].now().current() {
                self.hit(InnerPoint::UndoViewRead);
            }
        }
    }

    /// What a key may have been at this time, if the window has promised that since the `earlier` moment.
    fn promised(&self, earlier: &Past, key: u16, time: WallTime) -> Option<Vec<Step>> {
        let (past, now) = (self.records.past.borrow(), self.desk.clocks().world);
        let steps = [earlier.keys.get(&key)?.at(time)?, past.keys.get(&key)?.at(time)?].concat();
        (earlier.promises(now, time) && past.promises(now, time)).then_some(steps)
    }

    pub(super) fn shows(&self, told: &Told, key: u16, look: Option<Look>) -> bool {
        match told {
            Told::Entries(all) => {
                let own = all.iter().filter(|entry| entry.key == key);
                own.map(|entry| (&entry.etag, entry.size_bytes as u64))
                    .eq(look.iter().map(|look| (&look.etag, look.size_bytes)))
            }
            Told::Object(object) => look.is_some_and(|look| (look.stamp, &look.etag) == (object.stamp, &object.etag)),
            Told::Refused(code) if code == "NoSuchKey" => look.is_none(),
            Told::Refused(code) => code == "RequestTimeTooSkewed" || self.records.may_be_future.get(),
            Told::Unknown(_) => true,
            Told::Done { .. } | Told::Value(_) => false,
        }
    }

    /// Plans an undo and applies it. `None` if it has to be repeated.
    pub(super) async fn undo(&self, to: WallTime, is_for_all: bool) -> Option<()> {
        let (earlier, began) = (self.records.past.borrow().clone(), self.desk.clocks().world);
        let only = if is_for_all { String::new() } else { format!("&key={}", name_of(self.key)) };
        let call = format!("undo?bucket={}&to={}{only}", BUCKETS[0], exact_date_of(to));
        let (mut status, mut answer) = self.administer("GET", &call).await?;
        if let Some(plan) = answer["plan"].as_str() {
            let (number, undos) = (self.unique(), &self.records.undos);
            undos.borrow_mut().insert(number, (to, began + LATEST_EFFECT));
            (status, answer) = self.administer("POST", &format!("{call}&plan={plan}")).await?;
            undos.borrow_mut().insert(number, (to, self.desk.clocks().world));
        }
        let has_rival = self.records.undos.borrow().values().any(|(other, end)| *other != to && *end >= began);
        let is_future = answer["Code"] == "OutsideUndoWindow" && self.records.may_be_future.get();
        for key in earlier.keys.keys().filter(|key| (is_for_all || **key == self.key) && !has_rival && !is_future) {
            self.with_key(*key).check_undo((&earlier, began), to, status, &answer);
        }
        Some(())
    }

    fn check_undo(&self, (earlier, began): (&Past, Instant), to: WallTime, status: u16, answer: &Json) {
        let (Some(steps), past) = (self.promised(earlier, self.key, to), self.records.past.borrow()) else { return };
        let (name, of_key) = (name_of(self.key), &past.keys[&self.key]);
        let line = answer["keys"].as_array().and_then(|all| all.iter().find(|line| line["key"] == name));
        let sets_locks = |call: &Call| {
            matches!(call.asked, Asked::Set { facet: Facet::Locks, .. } | Asked::CreateBucket { has_locks: true })
        };
        let is_locked = line.is_some_and(|line| line["action"] == "blocked")
            && self.records.log.borrow().calls.iter().any(sets_locks);
        if of_key.touched >= began || is_locked {
            return;
        }
        let (now, is_recovered) = (of_key.now(), Some(to) <= past.recovered);
        let is_back = |old: &VersionRecord| now.versions.iter().any(|new| new.version == old.version);
        let fits = |step: &Step| {
            past.is_same(to, step, now.current().as_ref())
                && step.versions.iter().filter(|old| has_id(old)).all(is_back)
        };
        if status != 200 || !steps.iter().any(fits) {
            let (then, now) = (&steps[0].versions, &now.versions);
            self.complain("undo_restores", format!("after {answer}, {name} has {now:?}, and not {then:?}"));
        } else if now.current() != earlier.keys[&self.key].now().current() {
            self.hit(if is_recovered { InnerPoint::UndoAcrossRecovery } else { InnerPoint::UndoRestored });
            if now.versions.first().is_some_and(|new| new.written > to) {
                self.hit(InnerPoint::UndoAdded);
            }
        }
    }
}

fn has_id(record: &VersionRecord) -> bool {
    matches!(&record.state, State::Object(stored) if stored.metadata.properties().versioning() == Some(Versioning::Enabled))
}
