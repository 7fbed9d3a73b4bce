//! The calls that a client makes for each action of a plan.

use lode_core::base::time::Instant;

use super::Client;
use super::uploads::Shape;
use crate::base::coverage::Point;
use crate::history::s3_log::{Asked, Entry, Facet, Listing, Marks, Object, OnlyIf, Portion, Signer, Told, Value};
use crate::plan::{BucketChange, COPIED_BYTES, Condition, S3Action, S3Lock, S3Retention};

/// The longest pause before a client tries what was just forbidden. Servers may take 7 s to notice.
const LONGEST_WAIT_US: u64 = 20_000_000;

impl Client {
    pub(in crate::world::s3) async fn act(self, action: S3Action) {
        match action {
            S3Action::Upload { parts, part_bytes, pause_us, end } => {
                self.upload(Shape { parts, part_bytes, from: None, pause_us, end }).await;
            }
            S3Action::UploadCopies { from, parts, part_bytes, pause_us, end } => {
                self.upload(Shape { parts, part_bytes, from: Some(from), pause_us, end }).await;
            }
            S3Action::Put => self.put(None, false, Marks::default()).await,
            S3Action::PutIf(condition) => self.put_if(condition).await,
            S3Action::PutDamaged => self.put(None, true, Marks::default()).await,
            S3Action::PutTagged => self.put(None, false, Marks { tags: self.some(), ..Marks::default() }).await,
            S3Action::PutLocked(S3Lock::Hold) => self.put(None, false, Marks { hold: Value::On, ..self.marks() }).await,
            S3Action::PutLocked(S3Lock::Retention(retention)) => {
                self.put(None, false, Marks { retention: self.retention(retention), ..Marks::default() }).await;
            }
            S3Action::Copy { from } => self.change(Point::S3Copied, || Asked::Copy { marks: self.marks(), from }).await,
            S3Action::Get => drop(self.get(None, Portion::Whole).await),
            S3Action::GetRange { first, length_bytes } => {
                let (first, length) = (usize::from(first), usize::from(length_bytes.max(1)));
                self.get(None, Portion::Range(first, first + length - 1)).await;
            }
            S3Action::GetPart { number } => drop(self.get(None, Portion::Part(number)).await),
            S3Action::GetAnonymously => drop(self.signed_by(Signer::Nobody).get(None, Portion::Whole).await),
            S3Action::List => {
                for what in [Listing::Objects, Listing::Versions, Listing::Uploads] {
                    self.list(what).await;
                }
            }
            S3Action::Inspect => {
                let Some(id) = self.some_version().await else { return };
                self.get(Some(&id), Portion::Whole).await;
                self.show(Facet::Tags, Some(&id)).await;
                self.show(Facet::Acl, Some(&id)).await;
            }
            S3Action::Delete => self.delete(None, false).await,
            S3Action::DeleteObjects { names_versions } => {
                let mut listed = self.list(Listing::Versions).await.unwrap_or_default();
                listed.retain(|entry| (names_versions || entry.is_latest) && self.number(0..=2) > 0);
                let named = |Entry { key, id, .. }| (key, names_versions.then_some(id));
                self.delete_objects(&listed.into_iter().map(named).collect::<Vec<_>>(), false).await;
            }
            S3Action::RemoveVersion | S3Action::RemoveGoverned => {
                let Some(id) = self.some_version().await else { return };
                self.delete(Some(id), action == S3Action::RemoveGoverned).await;
            }
            S3Action::Tag { removes } => {
                self.set_of_version(Facet::Tags, if removes { Value::Unset } else { self.some() }, false).await;
            }
            S3Action::SetAcl { is_public } => {
                self.set(Facet::Ownership, Value::On).await;
                self.set_of_version(Facet::Acl, if is_public { Value::On } else { Value::Unset }, false).await;
            }
            S3Action::Retain { retention, bypasses } => {
                let value = retention.map_or(Value::Unset, |retention| self.retention(retention));
                self.set_of_version(Facet::Retention, value, bypasses).await;
            }
            S3Action::Hold { is_on } => self.set_of_version(Facet::Hold, on_or_off(is_on), false).await,
            S3Action::KeepVersions => self.set(Facet::Versioning, Value::On).await,
            S3Action::SuspendVersions => self.set(Facet::Versioning, Value::Off).await,
            S3Action::Configure(change) => self.configure(change).await,
            S3Action::RecreateBucket { has_locks } => self.recreate_bucket(has_locks).await,
            S3Action::UseKey => self.use_key().await,
            S3Action::RevokeKey { deletes } => {
                self.use_key().await;
                self.set(Facet::Key, if deletes { Value::Unset } else { Value::Off }).await;
                self.pause(LONGEST_WAIT_US).await;
                self.signed_by(Signer::User).put(None, false, Marks::default()).await;
            }
        }
    }

    pub(in crate::world::s3) async fn get(&self, version: Option<&str>, portion: Portion) -> Option<Object> {
        let told = self.call(Asked::Get { version: version.map(str::to_owned), portion }).await;
        if let Told::Object(object) = told { Some(*object) } else { None }
    }

    pub(in crate::world::s3) async fn show(&self, facet: Facet, version: Option<&str>) -> Option<Value> {
        let told = self.call(Asked::Show { facet, version: version.map(str::to_owned) }).await;
        if let Told::Value(value) = told { Some(value) } else { None }
    }

    pub(super) async fn delete(&self, version: Option<String>, bypasses: bool) {
        self.change(Point::S3Deleted, || Asked::Delete { version: version.clone(), bypasses }).await;
    }

    /// Insists on a call, and counts it if it succeeds.
    async fn change(&self, point: Point, asked: impl Fn() -> Asked) {
        if let Told::Done { .. } = self.insist(asked).await {
            self.hit(point);
        }
    }

    /// Each attempt has its own content and stamp, so that a read tells which one was stored.
    pub(super) async fn put(&self, only_if: Option<OnlyIf>, is_damaged: bool, marks: Marks) {
        let length_bytes = if self.number(0..=15) == 0 { 0 } else { self.chance.borrow_mut().u64(8..=COPIED_BYTES) };
        let put = || {
            let marks = Marks { stamp: self.unique(), ..marks.clone() };
            Asked::Put { marks, body: self.body(length_bytes), only_if: only_if.clone(), is_damaged }
        };
        self.change(Point::S3Stored, put).await;
    }

    async fn put_if(&self, condition: Condition) {
        let seen = match condition {
            Condition::Absent => None,
            Condition::Present | Condition::Unchanged => self.get(None, Portion::Whole).await,
        };
        let only_if = seen.map_or(OnlyIf::Absent, |seen| OnlyIf::Matches(seen.etag, seen.body));
        self.pause(super::LONGEST_PAUSE_US).await;
        self.put(Some(only_if), false, Marks::default()).await;
    }

    pub(super) async fn set(&self, facet: Facet, value: Value) {
        self.change(Point::S3Configured, || Asked::Set { facet, version: None, value: value.clone(), bypasses: false })
            .await;
    }

    /// Changes the current version, or one that is named by its id.
    async fn set_of_version(&self, facet: Facet, value: Value, bypasses: bool) {
        let version = if self.number(0..=2) == 0 { None } else { self.some_version().await };
        let set = || Asked::Set { facet, version: version.clone(), value: value.clone(), bypasses };
        let is_lock = matches!(facet, Facet::Retention | Facet::Hold);
        self.change(if is_lock { Point::S3LockChanged } else { Point::S3VersionChanged }, set).await;
    }

    async fn configure(&self, change: BucketChange) {
        let some_if = |is_set| if is_set { self.some() } else { Value::Unset };
        let (facet, value) = match change {
            BucketChange::Locks { default_is_compliance } => {
                self.set(Facet::Versioning, Value::On).await;
                let default = |is_compliance| Value::Retention { is_compliance, until: None };
                (Facet::Locks, default_is_compliance.map_or(Value::On, default))
            }
            BucketChange::Acl { is_public } => {
                self.set(Facet::Ownership, Value::Off).await;
                (Facet::BucketAcl, if is_public { Value::On } else { Value::Unset })
            }
            BucketChange::Copies(action) => return self.act_on_copies(action).await,
            BucketChange::History(action) => return self.act_on_history(action).await,
            BucketChange::Lifecycle(rule) => (Facet::Lifecycle, rule.map_or(Value::Unset, Value::Rule)),
            BucketChange::Policy(policy) => (Facet::Policy, policy.map_or(Value::Unset, Value::Policy)),
            BucketChange::Quota { bytes } => (Facet::Quota, bytes.map_or(Value::Unset, Value::Number)),
            BucketChange::Tags { is_set } => (Facet::BucketTags, some_if(is_set)),
            BucketChange::Cors { is_set } => (Facet::Cors, some_if(is_set)),
            BucketChange::PublicAccess { blocks } => (Facet::PublicAccess, blocks.map_or(Value::Unset, on_or_off)),
        };
        self.set(facet, value).await;
        self.elsewhere().show(facet, None).await;
        if facet == Facet::Policy {
            self.pause(LONGEST_WAIT_US / 2).await;
            self.signed_by(Signer::Nobody).get(None, Portion::Whole).await;
            self.use_key().await;
        }
    }

    /// Unfinished uploads are left: they go with the bucket.
    async fn recreate_bucket(&self, has_locks: bool) {
        // Sometimes the bucket is not emptied, and must stay.
        if self.number(0..=3) > 0 {
            self.empty_bucket().await;
        }
        self.change(Point::S3BucketDeleted, || Asked::DeleteBucket).await;
        self.pause(super::LONGEST_PAUSE_US / 10).await;
        self.insist(|| Asked::CreateBucket { has_locks }).await;
    }

    pub(super) async fn empty_bucket(&self) {
        let listed = self.list(Listing::Versions).await.unwrap_or_default();
        let all: Vec<_> = listed.into_iter().map(|entry| (entry.key, Some(entry.id))).collect();
        self.delete_objects(&all, true).await;
    }

    async fn use_key(&self) {
        self.set(Facet::Key, Value::New).await;
        if self.show(Facet::Key, None).await == Some(Value::Off) {
            self.set(Facet::Key, Value::On).await;
        }
        self.signed_by(Signer::User).put(None, false, Marks::default()).await;
    }

    /// The id of any version or delete marker of the object.
    async fn some_version(&self) -> Option<String> {
        let mut listed = self.list(Listing::Versions).await?;
        listed.retain(|entry| entry.key == self.key);
        Some(listed.swap_remove(self.number(0..=listed.len().checked_sub(1)?)).id)
    }

    fn signed_by(&self, signer: Signer) -> Self {
        Self { signer, ..self.clone() }
    }

    /// A value that was never set before.
    fn some(&self) -> Value {
        Value::Number(2 * self.unique() + self.number(0..=1) as u64)
    }

    pub(super) fn retention(&self, S3Retention { is_compliance, seconds }: S3Retention) -> Value {
        let now = (self.desk.clocks().world - Instant::START).as_secs();
        Value::Retention { is_compliance, until: Some(now + 1 + u64::from(seconds.min(3600))) }
    }
}

const fn on_or_off(is_on: bool) -> Value {
    if is_on { Value::On } else { Value::Off }
}
