//! The settings of the bucket `objects`, which the plain interface serves.
//!
//! A write reads them at its start, as in S3. A read needs only the policy and the [rule](KeyRule). The driver
//! [asks for these](Service::is_key_required) every few seconds, so that reads need not wait. While the catalog does not
//! answer, the last answer counts.
//!
//! The *plain interface* is Lode's own HTTP API, and the *rule* says whether it requires an access key.

use alloc::sync::Arc;
use core::time::Duration;

use super::{Request, Service};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{NewVersion, VersionOperation};
use crate::base::time::Instant;
use crate::catalog::interface::{self, ListRequest};
use crate::catalog::{BucketSettings, changes, query};
use crate::http::refusal::Refusal;
use crate::object::Bucket;
use crate::routes::access::rule::{KnownRule, Word};
use crate::routes::access::{KEY_REQUIRED, KeyRule};
use crate::routes::s3_call::equivalent_call;
use crate::s3::access::BucketGuard;

/// How long to wait for the settings.
const CATALOG_TIMEOUT: Duration = Duration::from_secs(2);

/// The policy and the rule of the bucket `objects` as they were a moment ago.
#[derive(Default)]
pub(super) struct ObjectsBucket {
    /// When the catalog request that returned this policy was sent. `None` until the catalog has answered.
    pub(super) since: Option<Instant>,
    /// `None` if the policy denies nothing.
    pub(super) guard: Option<Arc<BucketGuard>>,
    rule: KnownRule,
}

impl ObjectsBucket {
    /// Whether everybody may read everything.
    pub(super) fn is_free(&self) -> bool {
        self.rule.get() == KeyRule::Open && self.since.is_some() && self.guard.is_none()
    }
}

/// The catalog's answer to a request for the settings.
struct SettingsRead {
    /// When the request was sent.
    asked: Instant,
    settings: Option<BucketSettings>,
}

fn unanswered() -> Refusal {
    Refusal::CatalogUnavailable { reason: "the permissions for this request could not be read".into() }
}

fn requires_key(settings: Option<&BucketSettings>) -> bool {
    settings.is_some_and(|settings| settings.get(KEY_REQUIRED).is_some())
}

impl Service {
    /// Whether the plain interface requires a key, by what this server has heard so far.
    #[doc(hidden)]
    #[must_use]
    pub fn key_rule(&self) -> KeyRule {
        match (self.config.is_key_required, self.config.has_catalog) {
            (true, _) => KeyRule::Closed,
            (false, false) => KeyRule::Open,
            (false, true) => self.host.state(|state| state.objects.rule.get()),
        }
    }

    /// Asks the catalog for the rule and the policy, and returns whether the plain interface requires a key.
    ///
    /// # Errors
    /// Why the [rule](Self::key_rule) is still unknown or doubtful.
    #[doc(hidden)]
    pub async fn is_key_required(&self) -> Result<bool, Refusal> {
        let learned = self.learn_rule().await;
        match self.key_rule() {
            KeyRule::Closed => Ok(true),
            KeyRule::Open => Ok(false),
            KeyRule::Unknown | KeyRule::Doubtful => Err(learned.err().unwrap_or_else(unanswered)),
        }
    }

    /// An [admitted](Self::admit_plain) client has changed the rule through this server.
    #[doc(hidden)]
    pub fn note_key_rule(&self, is_required: bool) {
        self.hear(self.host.now(), if is_required { Word::Required } else { Word::NotRequired { is_confirmed: true } });
    }

    /// Updates the rule with the catalog's answer to a request that was sent at `asked`.
    fn hear(&self, asked: Instant, word: Word) {
        self.host.state(|state| state.objects.rule.hear(asked, word));
    }

    async fn learn_rule(&self) -> Result<(), Refusal> {
        let mut read = self.read_objects_bucket().await?;
        let mut would_open = false;
        if requires_key(read.settings.as_ref()) {
            self.hear(read.asked, Word::Required);
        } else {
            would_open = self.host.state(|state| state.objects.rule.get()) != KeyRule::Open;
        }
        // A stale catalog may lack the setting that requires a key, so confirm the catalog before opening the HTTP API.
        let mut confirmed = Ok(());
        if would_open || !self.host.relies_on_catalog() {
            confirmed = self.confirm_catalog().await;
            if confirmed.is_ok() {
                // The catalog may have been recovered in the meantime.
                read = self.read_objects_bucket().await?;
            }
        }
        let asked = read.asked;
        if confirmed == Err(Refusal::LostCatalog) {
            self.hear(asked, Word::Lost);
            return confirmed;
        }
        let settings = read.settings.as_ref();
        let is_confirmed = confirmed.is_ok();
        // A stale catalog must not lift the policy either.
        let denies = || settings.is_some_and(|settings| BucketGuard::from_settings(settings).can_deny());
        if is_confirmed || self.objects_policy_can_deny() != Some(true) || denies() {
            self.learn_objects_bucket(asked, settings);
        }
        self.hear(asked, if requires_key(settings) { Word::Required } else { Word::NotRequired { is_confirmed } });
        confirmed
    }

    /// Reads the settings directly from the catalog, bypassing the state machine.
    async fn read_objects_bucket(&self) -> Result<SettingsRead, Refusal> {
        let asked = self.host.now();
        let read = changes::fetch(self, query::bucket_settings(Bucket::objects()));
        let settings = self.host.within(CATALOG_TIMEOUT, read).await.and_then(Result::ok).ok_or_else(unanswered)?;
        Ok(SettingsRead { asked, settings })
    }

    /// Makes sure that the catalog was checked against the data servers, and is neither stale nor lost. Waits for a check that
    /// is about to end.
    pub(super) async fn confirm_catalog(&self) -> Result<(), Refusal> {
        // The machine passes on a listing only from such a catalog. A request also lets it notice a failover.
        let listing =
            interface::Request::List(ListRequest::VersionsOfKey { path: changes::path(), before: None, limit: 1 });
        match self.host.within(3 * CATALOG_TIMEOUT, self.host.ask(VersionOperation::ask_catalog(listing))).await {
            None | Some(ApiResponse::Refused(Refusal::OutcomeUnknown { .. })) => Err(unanswered()),
            Some(ApiResponse::Refused(refusal)) if refusal != Refusal::NoSuchBucket => Err(refusal),
            Some(_) => Ok(()),
        }
    }

    /// The catalog has answered a question about the settings of the bucket `objects` that was sent at `asked`.
    pub fn learn_objects_bucket(&self, asked: Instant, settings: Option<&BucketSettings>) {
        let guard = settings.map(BucketGuard::from_settings).filter(BucketGuard::can_deny).map(Arc::new);
        self.host.state(|state| {
            // Answers may overtake each other. The one to the latest question counts.
            if state.objects.since <= Some(asked) {
                state.objects.since = Some(asked);
                state.objects.guard = guard;
            }
        });
    }

    /// Whether the policy of the bucket `objects` can deny anything. `None` until the catalog has
    /// [answered](Self::learn_objects_bucket).
    #[must_use]
    pub fn objects_policy_can_deny(&self) -> Option<bool> {
        self.host.state(|state| state.objects.since.map(|_| state.objects.guard.is_some()))
    }

    /// The service that must [authorize](Self::authorize) and [prepare](Self::prepare_plain_put) this request to the plain
    /// interface, if it writes or deletes an object. It has the settings that the bucket has now.
    ///
    /// # Errors
    /// If the catalog fails.
    pub async fn for_plain_write(&self, request: &Request<'_>) -> Result<Option<Self>, Refusal> {
        let writes = equivalent_call(request.head.method, request.head.target).is_some_and(|call| call.writes());
        if !writes || !self.config.has_catalog {
            return Ok(None);
        }
        let settings = self.learn_settings(&Bucket::objects()).await?.ok_or(Refusal::NoSuchBucket)?;
        Ok(Some(self.writing_to(settings)))
    }

    /// Whether this service is [for a write](Self::for_plain_write) that has found the plain interface closed.
    #[must_use]
    pub fn write_needs_key(&self) -> bool {
        self.written.as_ref().is_some_and(|settings| settings.get(KEY_REQUIRED).is_some())
    }

    /// Prepares a PUT of the plain interface: adds what the object gets from its bucket, and checks the quota.
    ///
    /// # Errors
    /// [`Refusal::QuotaExceeded`]. If this service is not [for that write](Self::for_plain_write), also if the catalog fails.
    pub async fn prepare_plain_put(&self, new: &mut NewVersion) -> Result<(), Refusal> {
        let settings = match &self.written {
            Some(settings) => Arc::clone(settings),
            None => self.learn_settings(&new.path.bucket).await?.ok_or(Refusal::NoSuchBucket)?,
        };
        new.prepare_for(&settings.record);
        settings.check_room(new.object_bytes())
    }
}
