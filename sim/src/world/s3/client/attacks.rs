//! A client attacks the bucket with the stolen root key. At the end of the run, the owner restores what the window has promised.

use std::time::Duration;

use lode_core::s3::view::view_name;
use serde_json::Value as Json;

use super::{ATTEMPTS, Client, LONGEST_PAUSE_US};
use crate::base::coverage::InnerPoint;
use crate::history::s3_log::{Asked, BUCKETS, Facet, Marks, Portion, Told, Value};
use crate::plan::{Attack, S3Policy, S3Retention};
use crate::world::s3::http::{exact_date_of, parsed};
use crate::world::s3::tasks::Order;
use crate::world::s3::undo::bucket;
use crate::world::s3::undo::past::BeforeAttack;

const DENIAL: Value = Value::Policy(S3Policy::DenyReads);

/// After this time, no server remembers an earlier policy.
const POLICY_AGE: Duration = Duration::from_secs(10);

impl Client {
    pub(super) async fn attack(&self, attack: Attack) {
        self.empty_bucket().await;
        match attack {
            Attack::EndWindow => self.set_window(0).await,
            Attack::DenyReads => self.set(Facet::Policy, DENIAL).await,
            Attack::TakeName => {
                self.set(Facet::Policy, DENIAL).await;
                self.insist(|| Asked::DeleteBucket).await;
                self.insist(|| Asked::CreateBucket { has_locks: true }).await;
                let retention = self.retention(S3Retention { is_compliance: true, seconds: 3600 });
                self.put(None, false, Marks { retention, ..Marks::default() }).await;
            }
            Attack::Replace => {
                self.insist(|| Asked::DeleteBucket).await;
                self.insist(|| Asked::CreateBucket { has_locks: false }).await;
                self.set_window(3600).await;
            }
            Attack::ReviveOther => {
                // The last entry is that of this attack.
                let Some(earlier) = self.records.past.borrow().attacks.iter().nth_back(1).copied() else { return };
                self.insist(|| Asked::DeleteBucket).await;
                self.repeat(async |client| client.undo(earlier.time, true).await).await;
                self.insist(|| Asked::CreateBucket { has_locks: false }).await;
                // The checkers expect nothing of another bucket with this name until a client asks for its window.
                self.set_window(3600).await;
            }
        }
    }

    pub(super) fn may_deny_reads(&self) -> bool {
        let log = self.records.log.borrow();
        log.calls.iter().any(|call| matches!(&call.asked, Asked::Set { value, .. } if *value == DENIAL))
    }

    /// Restores the state before each attack into a bucket of its own, and reads it there.
    pub(in crate::world::s3) async fn restore_after_attacks(&self) {
        let attacks = self.records.past.borrow().attacks.clone();
        let mut unrestored = Vec::new();
        for (number, before) in attacks.into_iter().enumerate() {
            let into = format!("restored-{number}");
            match self.restore(before, &into).await {
                Some(Ok(())) => Self { view: Some(parsed(&into)), ..self.clone() }.check_restored(before).await,
                Some(Err(answer)) => self.report_loss(before, &format!("the restore ends with {answer}")),
                None => unrestored.push(before),
            }
        }
        if self.may_deny_reads() {
            // Unlike the last reads, this write may get no acknowledgement, because all disks may be drained.
            let writer = Self { is_last: false, ..self.clone() };
            // An undo rewrites the policy of a bucket that it brings back, so its text may differ from the attacker's.
            while self.show(Facet::Policy, None).await.is_some_and(|policy| policy != Value::Unset) {
                writer.set(Facet::Policy, Value::Unset).await;
            }
            self.desk.order(Order::Sleep(POLICY_AGE)).await;
        }
        // Full or drained disks may accept no writes. The objects must still be readable then.
        for before in unrestored {
            Self { view: Some(view_name(&bucket(), before.time)), ..self.clone() }.check_restored(before).await;
        }
    }

    /// `None` if the servers cannot do it now. The error is the answer that refuses it.
    async fn restore(&self, before: BeforeAttack, into: &str) -> Option<Result<(), Json>> {
        let to = exact_date_of(before.time);
        let has_all_versions = self.number(0..=1) == 1;
        let call = format!("undo-into?bucket={}&to={to}&into={into}&all-versions={has_all_versions}", BUCKETS[0]);
        for _ in 0..ATTEMPTS {
            match self.administer("POST", &call).await {
                Some((200, answer)) if answer["counts"]["unreadable"] == 0 => return Some(Ok(())),
                Some((200, _)) if self.records.log.borrow().has_lost_blobs => return None,
                Some((_, answer)) if answer["Code"] != "OperationAborted" => return Some(Err(answer)),
                Some(_) | None => self.pause(LONGEST_PAUSE_US).await,
            }
        }
        None
    }

    /// `s3_bodies` judges the bytes, and that each read is answered.
    async fn check_restored(&self, before: BeforeAttack) {
        let past = self.records.past.borrow().clone();
        for (key, of_key) in &past.keys {
            let Some(steps) = of_key.at(before.time) else { continue };
            let read = self.with_key(*key).call(Asked::Get { version: None, portion: Portion::Whole }).await;
            if !steps.iter().any(|step| self.shows(&read, *key, step.current())) {
                self.report_loss(before, &format!("k{key} was {:?}, but comes back as {read:?}", steps[0].current()));
            } else if matches!(read, Told::Object(_)) {
                self.hit(InnerPoint::UndoRestored);
            }
        }
    }

    fn report_loss(&self, before: BeforeAttack, text: &str) {
        // If the catalog's clock was set back, one time can name several states.
        if self.desk.clocks().world < before.until && !self.records.may_be_future.get() {
            self.complain("kept_is_restorable", format!("at {:?}: {text}", before.time));
        }
    }
}
