//! What an API server needs besides its state machine.

use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use lode_core::base::address::DiskId;
use lode_core::catalog::CatalogFailure;
use lode_core::catalog::history::History;
use lode_core::catalog::interface::{Answer, BucketRequest, Request, VersionRequest};
use lode_core::catalog::query::Query;
use lode_core::catalog::query::history::describe;
use lode_core::s3::encryption::OperatorKeys;
use lode_core::s3::proxy::TrustedProxies;
use lode_core::s3_service::State;

use super::bucket_figures::BucketFigures;
use super::buffered::BufferMemory;
use super::check_in::Sharing;
use super::console::Traffic;
use super::maintenance::CatalogScrub;
use super::slots::Slots;
use crate::base::clock::within;
use crate::base::waits;
use crate::catalog::Catalog;
use crate::data::LocalDisks;
use crate::http::client::HttpClient;
use crate::node::audit::AuditLog;
use crate::node::documents::Documents;
use crate::tls::external::ExternalCas;
use lode_core::auth::openid::Provider;
use lode_core::catalog::target::Target;

/// Time limit for the check whether the catalog answers.
const SIGN_OF_LIFE: Duration = Duration::from_secs(1);

/// See [`erase_secrets`](super::ApiServerBuilder::erase_secrets).
pub(super) type EraseSecrets = dyn Fn(DiskId) -> Result<Option<String>, String> + Send + Sync;

/// See [`replace_disk`](super::ApiServerBuilder::replace_disk).
pub(super) type ReplaceDisk = dyn Fn(DiskId) -> Result<DiskId, String> + Send + Sync;

/// What an API server needs besides its state machine, such as the HTTP client for data servers.
pub(crate) struct Node {
    pub(super) client: HttpClient,
    /// The data servers for which the client is not needed.
    pub(super) local: LocalDisks,
    pub(super) catalog: Option<Arc<dyn Catalog>>,
    /// `None` unless the server checks in with a catalog that other servers may use.
    pub(super) sharing: Option<Sharing>,
    pub(super) catalog_scrub: Option<CatalogScrub>,
    pub(super) replace_disk: Option<Arc<ReplaceDisk>>,
    pub(super) erase_secrets: Option<Arc<EraseSecrets>>,
    /// How many requests to the catalog have looked up versions.
    pub(super) catalog_reads: AtomicU64,
    /// The memory budget for buffered bodies.
    pub(super) held: Arc<BufferMemory>,
    /// The memory budget for reads that decode. It is apart, because an S3 copy needs both.
    pub(super) decoding: Arc<BufferMemory>,
    /// The memory budget for XML, JSON and forms, at all addresses.
    pub(super) documents: Documents,
    pub(super) slots: Slots,
    /// What the rules of both interfaces remember between requests.
    pub(super) state: Mutex<State>,
    /// What the running requests were recently seen to wait for.
    pub(super) samples: super::awaiting::Samples,
    pub(super) bucket_figures: BucketFigures,
    pub(super) traffic: Traffic,
    pub(super) audit: Option<Arc<AuditLog>>,
    pub(super) proxies: TrustedProxies,
    /// The operator's keys for objects, if this server has any.
    pub(super) encryption: Option<Arc<OperatorKeys>>,
    /// Whether this server has changed keys or settings of buckets since it last compared their copy.
    pub(super) settings_have_changed: AtomicBool,
    /// Whether that copy is encrypted with another secret than that of this server.
    pub(super) copy_needs_other_secret: AtomicBool,
    /// Encrypts access keys and users for the change log.
    pub(super) sealer: Option<crate::catalog::settings::KeySealer>,
    pub(super) external_cas: ExternalCas,
    /// How those of the server's addresses speak TLS that do.
    pub(super) tls: Vec<crate::tls::ServerTls>,
    /// The URL by which events name this server. Empty without an S3 address.
    pub(super) own_url: String,
    pub(super) providers: Vec<Provider>,
    /// The targets of events from the variables, and the connections to all targets.
    pub(super) targets: Vec<Target>,
    pub(super) links: super::targets::Links,
    pub(super) default_undo: Duration,
    /// Held while a body of administration is encrypted or decrypted.
    pub(super) admin_turn: Arc<smol::lock::Mutex<()>>,
}

/// The state of a catalog.
pub(super) struct CatalogView {
    /// Location of the catalog, without a password.
    pub(super) place: String,
    /// Why the catalog does not answer, if it does not.
    pub(super) trouble: Option<String>,
    pub(super) advice: Option<&'static str>,
    pub(super) is_full: bool,
    /// False if that was not asked, or not answered.
    pub(super) may_lack_objects: bool,
    /// `None` if that was not asked, or not answered.
    pub(super) histories: Option<Vec<History>>,
}

impl Node {
    pub(super) async fn ask_catalog(&self, what: Request) -> Result<Answer, CatalogFailure> {
        self.count(&what);
        match &self.catalog {
            Some(catalog) => waits::Cause::Catalog.during(catalog.execute(what)).await,
            None => Err(CatalogFailure::Unavailable { reason: "this server has no catalog".to_owned() }),
        }
    }

    /// Like [`ask_catalog`](Self::ask_catalog), for a request that fetches something.
    pub(super) async fn query<T>(&self, query: Query<T>) -> Result<T, CatalogFailure> {
        let (request, reader) = query.into_parts();
        reader.read(self.ask_catalog(request).await?)
    }

    /// Counts a request to the catalog for the metrics.
    pub(super) fn count(&self, what: &Request) {
        if matches!(what, Request::Version(VersionRequest::Read { .. } | VersionRequest::ReadMany { .. })) {
            self.catalog_reads.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Checks whether the catalog answers. Returns `None` without a catalog.
    pub(super) async fn look_at_catalog(&self) -> Option<CatalogView> {
        let catalog = self.catalog.as_ref()?;
        let trouble = match self.silence_of_catalog().await {
            None => within(SIGN_OF_LIFE, catalog.write_obstacle()).await.flatten(),
            silence => silence,
        };
        Some(CatalogView {
            place: catalog.place(),
            trouble,
            advice: catalog.advice(),
            is_full: catalog.is_full(),
            may_lack_objects: false,
            histories: None,
        })
    }

    /// Like [`look_at_catalog`](Self::look_at_catalog), with what health checks do not need.
    pub(super) async fn describe_catalog(&self) -> Option<CatalogView> {
        let (catalog, view) = (self.catalog.as_ref()?, self.look_at_catalog().await?);
        let may_lack_objects =
            view.trouble.is_none() && within(SIGN_OF_LIFE, catalog.may_lack_objects()).await == Some(Ok(true));
        let described = match view.trouble {
            None => within(SIGN_OF_LIFE, self.query(describe())).await,
            Some(_) => None,
        };
        let histories = described.and_then(|answer| answer.ok()?.ok()).map(|(_, all)| all);
        Some(CatalogView { may_lack_objects, histories, ..view })
    }

    /// Why the catalog cannot even be read. Returns `None` if it can, and without a catalog.
    pub(super) async fn silence_of_catalog(&self) -> Option<String> {
        match within(SIGN_OF_LIFE, self.catalog.as_ref()?.execute(Request::Bucket(BucketRequest::List))).await {
            Some(answered) => answered.err().map(CatalogFailure::into_reason),
            None => Some(format!("it has not answered for {} s", SIGN_OF_LIFE.as_secs())),
        }
    }
}
