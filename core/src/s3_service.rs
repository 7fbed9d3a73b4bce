//! The S3 API: a [`Service`] handles each request, from checking its signature to building its response.
//!
//! This layer may use the layers up to `routes`.
//!
//! The handlers are `async` functions, because most of them are a sequence of requests to the API server's state machine. They
//! still do no I/O, and need no particular executor: they wait only for the futures of a [`Host`] and an [`Exchange`], which the
//! driver (the runtime or the simulator) implements. Given the same answers from these, they always behave the same.
//!
//! Lode's HTTP API (the *plain interface*) also has a service. It uses it to [authenticate](Service::authenticate) and
//! [authorize](Service::authorize) its clients, to [prepare a PUT](Service::prepare_plain_put), and to [send
//! extents](Service::send_pieces).

mod acls;
#[doc(hidden)]
pub mod activity;
mod admin;
mod admin_records;
mod admission;
mod answer;
mod archive;
mod auth;
mod auto_encryption;
mod borrowing;
mod buckets;
mod catalog_requests;
mod cause;
mod census;
mod change_log;
mod complete;
mod copy;
mod cors;
mod delete;
mod encryption;
mod expiration;
mod flush;
mod history_expiry;
mod holders;
mod host;
mod identities;
mod imports;
mod key_check;
mod late_encryption;
mod list;
mod listed_metadata;
mod listeners;
mod listening;
mod locks;
mod markers;
mod members;
mod messages;
mod object_parts;
mod objects;
mod objects_bucket;
mod origins;
mod parts;
mod persons;
mod plain_encryption;
mod plain_login;
mod policy;
mod post;
mod providers;
mod received_body;
mod replicas;
mod scraping;
mod settings;
mod sharing;
mod sign_on;
mod single_part;
mod source_queue;
mod sources;
mod store;
mod sts;
mod tagging;
mod targets;
mod undo;
pub mod unused_bucket;
mod uploads;
mod versions;
mod views;
mod website;

use alloc::borrow::ToOwned as _;
use alloc::boxed::Box;
use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use self::activity::Activity;
use self::auth::{Client, Keys};
use self::complete::{Completion, list_of_parts};
use self::copy::CopyTerms;
use self::holders::Wanted;
use self::objects::GetOptions;
use self::objects_bucket::ObjectsBucket;
use self::parts::PartCopyTerms;
use self::policy::check_anonymous;
use self::settings::{KnownSettings, RememberedSettings};
use self::sources::Manifests;
use crate::api_server::verdict::MistypedPolicy;
use crate::auth::access_key::AccessKey;
use crate::auth::openid::Provider;
use crate::catalog::outbox::ReplicaReport;
use crate::catalog::target::Target;
use crate::object::ObjectPath;
use crate::object::event::Cause;
use crate::s3::access::Need;
use crate::s3::acl::CannedAcl;
use crate::s3::body::MAX_XML_BYTES;
use crate::s3::call::{
    BucketOperation, BucketSetting, Call, INVALID_ID, ObjectOperation, Owner, RequestKind, SettingAction,
    refuse_other_apis,
};
use crate::s3::cors::CorsOrigins;
use crate::s3::encryption::OperatorKeys;
use crate::s3::encryption::frames::MAX_SINGLE_BYTES;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::lifecycle::Calendar;
use crate::s3::manifest::MAX_OTHER_UPLOADS;
use crate::s3::origin::{self, Terms};
use crate::s3::request::RequestHead;
use crate::s3::signature::{Claim, Payload};

#[doc(hidden)]
pub use self::admin::history::windows_to_json;
#[doc(hidden)]
pub use self::admission::{Admission, Arrival, Rejection};
#[doc(hidden)]
pub use self::archive::{Archive, ArchiveCheck, ArchiveEntry};
pub use self::auth::{Login, Proof};
pub use self::census::BucketUsage;
#[doc(hidden)]
pub use self::change_log::UnknownOutcome;
pub use self::encryption::{Sealing, Tags, describe_body};
pub use self::host::{BoxFuture, Event, Exchange, HeadOf, Host, Note, RequestBody, Stored};
#[doc(hidden)]
pub use self::host::{DiskFacts, Fetch, Fetched, StoreFacts};
pub use self::messages::{Entrance, Head, Reply, Request, Response};
pub use self::plain_encryption::{EncryptedVersion, PlainEncryption, PlainError};
pub use self::policy::{Action, Denial, Permit};
pub use self::received_body::ReceivedBody;
#[doc(hidden)]
pub use self::sign_on::{SignOnReturn, SignOnStart};
pub use self::source_queue::{NextSource, SourceQueue};
pub use self::sources::{EncryptedSource, Source};
#[doc(hidden)]
pub use self::undo::UNDO_HEADER;
pub use self::uploads::is_reserved;

/// The settings of a [`Service`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Settings {
    /// The root key, which has all permissions and owns all buckets. Other access keys are in the catalog. By default there is none.
    pub root: Option<Arc<AccessKey>>,
    /// Whether the server has a catalog, as by default. S3 needs one; the plain interface does not.
    pub has_catalog: bool,
    /// Whether the plain interface requires a key whatever the catalog says. By default it does not.
    pub is_key_required: bool,
    /// The region that is reported to clients, by default `us-east-1`. They may sign requests for any region.
    pub region: String,
    /// The domains whose subdomains name buckets, in lower case.
    pub domains: Vec<String>,
    /// The origins whose web pages may use buckets that have no CORS rules of their own.
    pub cors_origins: CorsOrigins,
    /// Whether ListBuckets leaves out the bucket `objects` while it is [unused](self::unused_bucket).
    pub hides_unused_bucket: bool,
    /// How lifecycle rules count days.
    pub calendar: Calendar,
    /// The encryption keys for objects that the operator has configured (SSE-S3).
    pub operator_keys: Option<Arc<OperatorKeys>>,
    /// The minimum size of every part of an upload except the last one. The default is 5 MiB, as on S3.
    pub min_part_bytes: u64,
    /// Up to this size, the data of a copied part, or of the only part of an upload, is stored again. Larger data is referred to
    /// instead. The default is 1 MiB.
    pub max_copied_bytes: u64,
    /// From this size on, copies refer to the data of an object. That costs one more blob at the first copy. The default is
    /// 16 MiB: to copy less takes a fraction of a second.
    pub large_object_bytes: u64,
    /// An object with copied parts lists the uploads whose data it refers to, up to this number. If there are more, the copied
    /// parts are retained to keep those uploads alive. The default and maximum is 14.
    pub max_listed_uploads: usize,
    /// Up to this size, an encrypted object is one blob. The default is [`MAX_SINGLE_BYTES`], and more counts as that.
    pub max_encrypted_blob_bytes: u64,
    /// How long the settings of a bucket are remembered, and so how long a change through another API server may go
    /// unnoticed by reads. Writes always ask the catalog. The default is 3 s.
    pub settings_max_age: Duration,
    /// A checkpoint of the change log is due when the log has this many more batches than its size needs. The default is 256.
    pub spare_batches: u64,
    /// How long batches are retained after a checkpoint has replaced them, because a checkpoint is acknowledged before its last
    /// copy is written. The default is 30 s.
    pub replaced_batches_stay: Duration,
    /// The undo window of new buckets, at most 366 days. The default is zero: they have none.
    pub default_undo: Duration,
    /// The providers of single sign-on.
    #[doc(hidden)]
    pub providers: Vec<Provider>,
    /// The event targets that are configured in environment variables. Other targets are in the catalog.
    #[doc(hidden)]
    pub targets: Vec<Target>,
    /// The URL by which events name this server.
    #[doc(hidden)]
    pub own_url: String,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            root: None,
            has_catalog: true,
            is_key_required: false,
            region: "us-east-1".to_owned(),
            domains: Vec::new(),
            cors_origins: CorsOrigins::NONE,
            hides_unused_bucket: false,
            calendar: Calendar::default(),
            operator_keys: None,
            min_part_bytes: 5 << 20,
            max_copied_bytes: 1 << 20,
            large_object_bytes: 16 << 20,
            max_listed_uploads: MAX_OTHER_UPLOADS,
            max_encrypted_blob_bytes: MAX_SINGLE_BYTES,
            settings_max_age: Duration::from_secs(3),
            spare_batches: 256,
            replaced_batches_stay: Duration::from_secs(30),
            default_undo: Duration::ZERO,
            providers: Vec::new(),
            targets: Vec::new(),
            own_url: String::new(),
        }
    }
}

/// What an API server remembers between requests: keys, users, settings of buckets, and manifests. Its [`Host`] keeps it.
#[derive(Default)]
pub struct State {
    keys: Keys,
    members: members::Remembered,
    providers: providers::Providers,
    settings: RememberedSettings,
    views: views::RememberedViews,
    objects: ObjectsBucket,
    manifests: Manifests,
    listeners: listeners::Listeners,
    writers: change_log::Writers,
    logged_buckets: flush::LoggedBuckets,
    reencryption: change_log::Reencryption,
    /// How many of the [shared deletions](Host::deletions_at_a_time) are in use.
    borrowed_deletions: usize,
    running: history_expiry::Running,
    has_kept: undo::HasKept,
    targets: targets::Targets,
    replicas: Vec<ReplicaReport>,
    mistyped_policies: Vec<MistypedPolicy>,
    activity: Activity,
    /// The key under which this server posts its activity for the others.
    activity_key: String,
    censuses: census::Censuses,
    key_watch: key_check::KeyWatch,
}

impl State {
    /// Where the driver reports finished requests.
    #[doc(hidden)]
    pub const fn activity(&mut self) -> &mut Activity {
        &mut self.activity
    }
}

/// Serves the clients of one interface of an API server.
///
/// Each write runs on its own clone of the service, which carries the state of that write.
#[derive(Clone)]
pub struct Service {
    host: Arc<dyn Host>,
    config: Arc<Settings>,
    owner: Arc<Owner>,
    nobody: Arc<AccessKey>,
    /// The settings of the bucket that is written to. Only a service [for one write](Self::for_write) has them.
    written: Option<Arc<KnownSettings>>,
    /// Who makes the write, for its events.
    cause: Option<Arc<Cause>>,
    /// The extra headers of the write, if it comes from an import or from replication.
    terms: Option<Arc<Terms>>,
    /// Whether this service runs [the steps of one change](Self::in_steps), which are written to the change log together.
    logs_later: bool,
}

/// A request that is authorized, and holds one of the server's slots for requests.
struct Context<'a> {
    request: &'a Request<'a>,
    exchange: &'a mut dyn Exchange,
    /// How the body must be checked.
    payload: Payload,
    client: Client<'a>,
    permit: Permit,
    /// Set if a website sends an object as the page for this error.
    page_for_error: Option<&'a S3Error>,
}

impl<'a> Context<'a> {
    /// # Errors
    /// If no slot is free.
    fn new(
        request: &'a Request<'a>,
        exchange: &'a mut dyn Exchange,
        payload: Payload,
        client: Client<'a>,
        permit: Permit,
    ) -> Result<Self, S3Error> {
        exchange.take_place().map_err(|refusal| S3Error::from(&refusal))?;
        Ok(Self { request, exchange, payload, client, permit, page_for_error: None })
    }

    /// The body, as the content of an object or a part.
    fn content(&self) -> Result<ReceivedBody, S3Error> {
        ReceivedBody::new(&self.request.head, self.payload.clone(), self.request.body_bytes, true)
    }

    /// Reads the document in the body.
    async fn document(&mut self) -> Result<Vec<u8>, S3Error> {
        let body = ReceivedBody::new(&self.request.head, self.payload.clone(), self.request.body_bytes, false)?;
        body.whole(self.exchange, MAX_XML_BYTES).await
    }
}

/// What the head of a request asks for, and who has sent it.
struct Admitted {
    call: Call,
    login: Option<Login>,
    /// `None` for a form, whose signature is in its body.
    allowed: Option<Authorization>,
    /// The service that has authorized a write, and carries it out.
    writer: Option<Service>,
}

/// The terms on which a request was authorized.
struct Authorization {
    /// How the body must be checked.
    payload: Payload,
    permit: Permit,
}

impl Service {
    /// Creates a service. Those of the same server share their host.
    #[must_use]
    pub fn new(host: Arc<dyn Host>, settings: Settings) -> Self {
        let id = settings.root.as_ref().map(|root| root.id.to_string()).unwrap_or_default();
        let owner = Owner { id, display_name: "root".to_owned() };
        Self {
            host,
            config: Arc::new(settings),
            owner: Arc::new(owner),
            nobody: Arc::new(auth::nobody()),
            written: None,
            cause: None,
            terms: None,
            logs_later: false,
        }
    }

    /// Handles a request of S3. Nothing of its body is read before it is allowed, except the fields of a form.
    pub async fn handle(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Response {
        // A write needs its ID before the commit, which stores its events.
        let id = (!matches!(request.head.method, "GET" | "HEAD")).then(|| self.host.random());
        let request = &Request { id, ..*request };
        let outcome = if request.is_at_s3_address() && request.head.method == "OPTIONS" {
            exchange.note(Note::Operation("preflight".into()));
            Box::pin(self.preflight(request)).await.map(Response::Reply)
        } else {
            if request.is_at_s3_address() && cors::has_origin(request) {
                Box::pin(self.allow_origin(request, exchange)).await;
            }
            self.serve(request, exchange).await
        };
        match outcome {
            Ok(response) => self.with_id(id, response),
            Err(error) if error.code() == ErrorCode::InsufficientStorage => {
                Response::Reply(self.refusal(request, Box::pin(self.naming_kept_versions(error)).await))
            }
            // Imports and replication ask for version IDs from other stores, which can have any format.
            Err(error) if error.message() == INVALID_ID && origin::are_wanted(&request.head) => {
                Response::Reply(self.refusal(request, ErrorCode::NoSuchVersion.into()))
            }
            Err(error) => Response::Reply(self.refusal(request, error)),
        }
    }

    /// The domains whose subdomains name buckets in this request. The host of the plain interface names none.
    #[must_use]
    pub fn domains_of(&self, request: &Request<'_>) -> Vec<&str> {
        if request.is_at_s3_address() { self.domains() } else { Vec::new() }
    }

    /// Whether the response to this request is a stream of events, which never ends by itself.
    #[doc(hidden)]
    #[must_use]
    pub fn is_listening(&self, request: &Request<'_>) -> bool {
        self.kind_of(request) == RequestKind::Listen
    }

    /// Whether this may be a request for a trace, whose response never ends by itself.
    #[doc(hidden)]
    #[must_use]
    pub fn is_tracing(request: &Request<'_>) -> bool {
        admin::has_admin_path(&request.head) && request.head.path().ends_with(b"/trace")
    }

    /// STS and streams of events are served only at the S3 address. Elsewhere, every request is treated as a call.
    fn kind_of(&self, request: &Request<'_>) -> RequestKind {
        if request.is_at_s3_address() {
            RequestKind::recognize(&request.head, &self.domains())
        } else {
            RequestKind::Call
        }
    }

    fn max_listed_uploads(&self) -> usize {
        self.config.max_listed_uploads.min(MAX_OTHER_UPLOADS)
    }

    fn domains(&self) -> Vec<&str> {
        self.config.domains.iter().map(String::as_str).collect()
    }

    async fn serve(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Result<Response, S3Error> {
        if admin::has_admin_path(&request.head)
            && let Some(response) = Box::pin(self.administer(request, exchange)).await
        {
            return Ok(response);
        }
        match self.kind_of(request) {
            RequestKind::Sts => return Ok(Response::Reply(Box::pin(self.serve_sts(request, exchange)).await)),
            RequestKind::Listen => return Box::pin(self.listen(request, exchange)).await,
            RequestKind::Call => {}
        }
        let admitted = match self.admit(request, exchange).await {
            Ok(admitted) => admitted,
            Err(error) => {
                self.add_region(request, exchange);
                return Err(self.refuse(request, error).await);
            }
        };
        if admitted.allowed.as_ref().is_some_and(|allowed| allowed.permit.only_adds) {
            return Box::pin(self.add_only(request, exchange, admitted)).await;
        }
        self.carry_out(request, exchange, admitted).await
    }

    /// Carries out a write that must not replace an object. The commit decides that, so no other write can come in between.
    async fn add_only(
        &self,
        request: &Request<'_>,
        exchange: &mut dyn Exchange,
        admitted: Admitted,
    ) -> Result<Response, S3Error> {
        const CONDITION: &str = "if-none-match";
        let others = request.head.headers.iter().copied().filter(|(name, _)| !name.eq_ignore_ascii_case(CONDITION));
        let headers: Vec<_> = others.chain([(CONDITION, &b"*"[..])]).collect();
        let conditional = Request { head: RequestHead { headers: &headers, ..request.head }, ..*request };
        self.carry_out(&conditional, exchange, admitted).await.map_err(|error| {
            let failed_added_condition =
                error.code() == ErrorCode::PreconditionFailed && request.header(CONDITION).is_none();
            if failed_added_condition { policy::would_destroy() } else { error }
        })
    }

    /// Passes an admitted request to the handler of its operation.
    async fn carry_out(
        &self,
        request: &Request<'_>,
        exchange: &mut dyn Exchange,
        admitted: Admitted,
    ) -> Result<Response, S3Error> {
        let Admitted { call, login, allowed, writer } = admitted;
        let Some(Authorization { payload, permit }) = allowed else {
            let bucket = call.bucket().ok_or_else(answer::unexpected)?.clone();
            return Box::pin(self.post(request, exchange, bucket)).await.map(Response::Reply);
        };
        let cx = &mut Context::new(request, exchange, payload, Client(login.as_ref()), permit)?;
        let service = writer.as_ref().unwrap_or(self);
        // The handlers are boxed to keep this future small, because the futures around it copy it.
        match call {
            Call::Object { path, version, call: ObjectOperation::Get { head_only, part, overrides } } => {
                match Wanted::by(request) {
                    Some(wanted) => Box::pin(self.locate(path, version, wanted)).await,
                    None => {
                        Box::pin(self.get(cx, path, GetOptions { version, is_head: head_only, part, overrides })).await
                    }
                }
            }
            Call::Object { path, call: ObjectOperation::Put, .. } => {
                Box::pin(service.put(cx, path)).await.map(Response::Reply)
            }
            Call::Object { path, version, call: ObjectOperation::Delete } => {
                Box::pin(service.delete_object(cx, path, version)).await.map(Response::Reply)
            }
            Call::Object { path, call: ObjectOperation::PutPart { upload, part }, .. } => {
                Box::pin(service.put_part(cx, path, upload, part)).await.map(Response::Reply)
            }
            Call::Object {
                path,
                call:
                    call @ (ObjectOperation::Copy(_)
                    | ObjectOperation::CopyPart { .. }
                    | ObjectOperation::CompleteUpload { .. }),
                ..
            } => Box::pin(service.slow_object_call(cx, path, call)).await,
            call @ (Call::ListBuckets(_) | Call::Bucket { .. } | Call::Object { .. }) => {
                Box::pin(service.bucket_call(cx, call)).await.map(Response::Reply)
            }
        }
    }

    /// Parses the request, checks its signature, and decides whether its client may make it.
    async fn admit(&self, request: &Request<'_>, exchange: &mut dyn Exchange) -> Result<Admitted, S3Error> {
        let head = &request.head;
        let domains = self.domains_of(request);
        let mut is_signed = false;
        let login = if let Entrance::Console { key } = request.entrance {
            Some(self.login_with(key).await?)
        } else if request.is_of_replicator() {
            Some(self.login_with(&self.nobody).await?)
        } else {
            refuse_other_apis(head, &domains)?;
            match Claim::read_beside_token(head, &domains, self.host.time_of_day())? {
                Some(claim) => {
                    is_signed = true;
                    Some(self.authenticate(request, Proof::Signature(&claim)).await?)
                }
                None => None,
            }
        };
        if let Some(login) = &login {
            exchange.note(login.note());
        }
        self.check_owner(head)?;
        let mut call = read_call(head, &domains)?;
        exchange.note(Note::Operation(call.operation()));
        if let Some(bucket) = call.bucket() {
            let key = if let Call::Object { path, .. } = &call { Some(&path.key) } else { None };
            exchange.note(Note::Subject { bucket, key });
        }
        let payload = match &login {
            None if matches!(call, Call::Bucket { call: BucketOperation::PostObject, .. }) => {
                return Ok(Admitted { call, login, allowed: None, writer: None });
            }
            None => check_anonymous(&call).and_then(|()| Payload::anonymous(head))?,
            Some(login) if is_signed => login.payload.clone(),
            Some(_) => Payload::anonymous(head)?,
        };
        let client = Client(login.as_ref());
        if call.writes()
            && let Some(bucket) = call.bucket()
        {
            self.refuse_view(client, bucket).await?;
        }
        let cause = || cause::cause_of(request, client.0, cause::source_of(&call));
        // A write is authorized by its own service, so that the bucket's current policy decides, and not a cached one.
        let mut writer = None;
        if call.writes()
            && let Some(need) = Need::for_call(&call)
        {
            writer = Some(Box::pin(self.for_write(need.bucket())).await?.caused_by(cause()));
        }
        let service = writer.as_ref().unwrap_or(self);
        let permit = service.authorize_named(request, client, &mut call).await?;
        let writer = match writer {
            Some(writer) => Some(match Terms::read(head, &call)? {
                Some(terms) => Box::pin(writer.with_copier_terms(request, client, &call, terms)).await?,
                None => writer,
            }),
            None => None,
        };
        Ok(Admitted { call, login, allowed: Some(Authorization { payload, permit }), writer })
    }

    /// Returns the error for a request that is not admitted. After many failed logins, this waits first.
    async fn refuse(&self, request: &Request<'_>, error: S3Error) -> S3Error {
        if matches!(error.code(), ErrorCode::SignatureDoesNotMatch | ErrorCode::InvalidAccessKeyId) {
            self.slow_down(request).await;
        }
        error
    }

    /// Refuses a request that expects the bucket to have another owner. Any AWS account number is accepted, because such numbers
    /// have no meaning in Lode, as in policies.
    fn check_owner(&self, head: &RequestHead<'_>) -> Result<(), S3Error> {
        for name in ["x-amz-expected-bucket-owner", "x-amz-source-expected-bucket-owner"] {
            let expected = head.field(name)?;
            let is_account = |id: &str| id.len() == 12 && id.bytes().all(|byte| byte.is_ascii_digit());
            if expected.is_some_and(|id| id != self.owner.id && !is_account(&id)) {
                return Err(ErrorCode::AccessDenied.into());
            }
        }
        Ok(())
    }

    /// Handles the calls that can take minutes.
    async fn slow_object_call(
        &self,
        cx: &mut Context<'_>,
        path: ObjectPath,
        call: ObjectOperation,
    ) -> Result<Response, S3Error> {
        let head = &cx.request.head;
        let work: BoxFuture<'_, _> = if let ObjectOperation::Copy(source) = call {
            let terms = CopyTerms::read(head)?;
            let acl = self.acl_of_new(cx.client, &path, CannedAcl::read(head)?).await?;
            Box::pin(self.copy(path, source, terms.with_access(cx.permit, acl)))
        } else if let ObjectOperation::CopyPart { upload, part, source } = call {
            Box::pin(self.copy_part(path, upload, part, source, PartCopyTerms::read(head)?.with_permit(cx.permit)))
        } else if let ObjectOperation::CompleteUpload { upload } = call {
            // The body is read even if a header is wrong, so that the connection can be used again.
            let parts = list_of_parts(cx).await;
            let completion = Completion::read(head, self.url_of(cx.request, &path))?;
            Box::pin(self.complete_upload(cx.request, cx.client, path, upload, parts?, completion))
        } else {
            return Err(answer::unexpected());
        };
        self.respond_with_keepalive(cx, work).await
    }

    /// Handles requests that need the client's connection at most for reading a document.
    async fn bucket_call(&self, cx: &mut Context<'_>, call: Call) -> Result<Reply, S3Error> {
        let (bucket, call) = match call {
            Call::ListBuckets(list) => return self.list_buckets(cx.request, cx.client, &list).await,
            Call::Bucket { bucket, call } => (bucket, call),
            Call::Object { path, version, call } => {
                return self.object_call(cx, path, version, call).await;
            }
        };
        match call {
            BucketOperation::Create { acl, has_locks } => self.create_bucket(cx, bucket, acl, has_locks).await,
            BucketOperation::Head => self.head_bucket(cx.request, &bucket).await,
            BucketOperation::Delete => self.delete_bucket(bucket).await,
            BucketOperation::Location => self.location(&bucket).await,
            BucketOperation::List(list) => self.list_objects(cx, &bucket, &list).await,
            BucketOperation::DeleteObjects => self.delete_objects(cx, &bucket).await,
            BucketOperation::Setting { setting: BucketSetting::Acl, action } => {
                self.bucket_acl(cx, &bucket, action).await
            }
            BucketOperation::Setting { setting: BucketSetting::Policy, action } => {
                self.bucket_policy(cx, &bucket, action).await
            }
            BucketOperation::Setting { setting: BucketSetting::PolicyStatus, action: SettingAction::Get } => {
                self.policy_status(&bucket).await
            }
            BucketOperation::Setting { setting, action } => self.bucket_setting(cx, &bucket, setting, action).await,
            BucketOperation::ListVersions(list) => self.list_versions(cx, &bucket, &list).await,
            BucketOperation::ListUploads(list) => self.list_uploads(cx.request, &bucket, &list).await,
            // A form has its signature in the body, and `carry_out` handles it. One with a signed head is refused.
            BucketOperation::PostObject => Err(ErrorCode::AccessDenied.into()),
        }
    }
}

/// Parses a request, and refuses calls about buckets in which Lode keeps something for itself.
fn read_call(head: &RequestHead<'_>, domains: &[&str]) -> Result<Call, S3Error> {
    let call = Call::read(head, domains)?;
    let source = call.source().map(|source| &source.path.bucket);
    if call.bucket().into_iter().chain(source).any(is_reserved) {
        Err(ErrorCode::AccessDenied.into())
    } else {
        Ok(call)
    }
}
