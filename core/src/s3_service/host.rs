//! What the [`Service`](super::Service) needs from its driver: a [`Host`] for the server, and an [`Exchange`] for each
//! request.
//!
//! A driver may drop any of these futures. It must then tell the state machine that the request is gone.
//!
//! The *driver* is the code that does the I/O: the runtime or the simulator.

use alloc::borrow::Cow;
use alloc::boxed::Box;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::future::ready;
use core::pin::pin;
use core::time::Duration;

pub use futures_util::future::BoxFuture;
use futures_util::future::{Either, select};

use super::{Head, ReceivedBody, Sealing, Source, State};
use crate::api_server::messages::ApiResponse;
use crate::api_server::messages::versions::{NewVersion, VersionHead, VersionOperation};
use crate::auth::access_key::{AccessKey, SecretKey};
use crate::auth::openid::{IdToken, PublicKey, WebUrl};
use crate::base::address::ServerAddress;
use crate::base::checksum::Checksum;
use crate::base::time::{Instant, WallTime};
use crate::catalog::replica::Replica;
use crate::catalog::target::{SendError, SendErrorKind, Target};
use crate::catalog::{CatalogAnswer, CatalogFailure, CatalogRequest};
use crate::cluster::inventory::CommittedBlob;
use crate::http::refusal::Refusal;
use crate::object::{BlobId, Bucket, Key};
use crate::s3::answer::Deletion;
use crate::s3::body::ObjectToDelete;
use crate::s3::body_check::BodySums;
use crate::s3::checksum::{ChecksumAlgorithm, S3Checksum};
use crate::s3::client::{Content, Transport, content_of};
use crate::s3::encryption::Salt;
use crate::s3::error::{ErrorCode, S3Error};

/// One API server: its [state machine](crate::api_server::ApiServer), its clocks, and the bytes of stored objects.
pub trait Host: Send + Sync {
    /// Passes an operation to the state machine, and carries out its effects. The operation is no `Put`, and no `Get` that
    /// would send content.
    fn ask(&self, operation: VersionOperation) -> BoxFuture<'_, ApiResponse>;

    /// Asks the catalog without the state machine, so that the answer does not wait while the machine checks the catalog.
    fn ask_catalog(&self, request: CatalogRequest) -> BoxFuture<'_, Result<CatalogAnswer, CatalogFailure>>;

    /// Whether the machine [relies on the catalog](crate::api_server::ApiServer::relies_on_catalog) at this moment. This only
    /// saves requests: after `false`, the service asks the machine.
    fn relies_on_catalog(&self) -> bool {
        false
    }

    /// The machine's [latest generation](crate::api_server::ApiServer::latest_catalog_generation) of the catalog. The default
    /// suits a catalog that cannot be replaced while the server runs.
    fn catalog_generation(&self) -> u64 {
        0
    }

    /// How many objects each DeleteObjects may delete at a time, and how many more all of them share. Each is a request to the
    /// machine. The argument says whether they store tombstones on data servers.
    #[doc(hidden)]
    fn deletions_at_a_time(&self, _: bool) -> (usize, usize) {
        (16, 0)
    }

    /// Stores the content of these sources, one after the other, as a new version. An MD5 in the first place of
    /// `algorithms` becomes [`BodySums::md5`]. The next algorithm, which may be MD5 as well, gives [`BodySums::checksum`].
    /// The driver [describes](super::describe_body) the body to the state machine before a copy is complete.
    fn store(
        &self,
        new: NewVersion,
        sources: Vec<Source>,
        algorithms: Vec<ChecksumAlgorithm>,
        sealing: Option<Sealing>,
    ) -> BoxFuture<'_, Stored>;

    /// Reads a source into memory. If it has changed or breaks off, the refusal is [`Refusal::NoCopy`].
    fn read(&self, source: Source) -> BoxFuture<'_, Result<Vec<u8>, Refusal>>;

    /// Reads these sources, and keeps only the checksum of their content. Fails as [`read`](Self::read) does.
    fn checksum(
        &self,
        sources: Vec<Source>,
        algorithm: ChecksumAlgorithm,
    ) -> BoxFuture<'_, Result<S3Checksum, Refusal>>;

    /// Encrypts an access key for the [change log](crate::catalog::changes), as one line of text. `None` if the server has
    /// nothing to encrypt with.
    fn seal(&self, key: AccessKey) -> BoxFuture<'_, Option<String>>;

    /// Like [`seal`](Self::seal), for the record of a user. Without it, as by default, users are lost with their catalog.
    fn seal_text(&self, _text: String) -> BoxFuture<'_, Option<String>> {
        Box::pin(ready(None))
    }

    /// A short ASCII text from which other servers can tell whether this one [seals](Self::seal) with the same secret as they do.
    /// `None`, as by default, if all servers always have the same.
    fn secret_proof(&self) -> BoxFuture<'_, Option<String>> {
        Box::pin(ready(None))
    }

    /// Whether this server can decrypt what the server with this [proof](Self::secret_proof) has sealed.
    fn shares_secret(&self, _proof: String) -> BoxFuture<'_, bool> {
        Box::pin(ready(true))
    }

    /// Decrypts a body of MinIO's administration calls. `None` if that fails.
    #[doc(hidden)]
    fn open_admin_body(&self, _secret: SecretKey, _body: Vec<u8>) -> BoxFuture<'_, Option<Vec<u8>>> {
        Box::pin(ready(None))
    }

    /// Encrypts a body of MinIO's administration calls. `None` if that fails.
    #[doc(hidden)]
    fn seal_admin_body(&self, _secret: SecretKey, _body: Vec<u8>) -> BoxFuture<'_, Option<Vec<u8>>> {
        Box::pin(ready(None))
    }

    /// Calls a provider of single sign-on, and reads at most 1 MiB of its response. It follows no redirect.
    #[doc(hidden)]
    fn fetch(&self, _request: Fetch) -> BoxFuture<'_, Result<Fetched, String>> {
        Box::pin(ready(Err("this server cannot send requests to other servers".into())))
    }

    /// Sends one message, and waits until the target has acknowledged it. It follows no redirect. The error has no secret.
    #[doc(hidden)]
    fn send_event<'a>(&'a self, _target: &'a Target, _body: String) -> BoxFuture<'a, Result<(), SendError>> {
        Box::pin(ready(Err(SendErrorKind::Unavailable.because("this server cannot send requests to other servers"))))
    }

    /// Returns a transport to a replication target, with the target's CA and rate limit. The error contains no secret.
    #[doc(hidden)]
    fn transport_to(&self, _replica: &Replica) -> Result<Arc<dyn Transport>, String> {
        Err("this server cannot send requests to other servers".into())
    }

    /// Reads these sources piece by piece. Only a host that has [transports](Self::transport_to) is asked.
    #[doc(hidden)]
    fn stream(&self, _sources: Vec<Source>) -> Box<dyn Content> {
        content_of(Vec::new())
    }

    /// Whether this key has made the signature of an ID token.
    #[doc(hidden)]
    fn has_signed(&self, _key: &PublicKey, _token: &IdToken<'_>) -> bool {
        false
    }

    /// The disks and the redundancy that `mc admin info` shows.
    #[doc(hidden)]
    fn store_facts(&self) -> StoreFacts {
        StoreFacts::default()
    }

    /// Asks a data server which of these copies and shards it holds without known damage. `None` if it is down or does not
    /// answer, as by default. A server that was forgotten holds nothing.
    fn ask_held<'a>(
        &'a self,
        _server: &'a ServerAddress,
        _blobs: &'a [CommittedBlob],
    ) -> BoxFuture<'a, Option<Vec<BlobId>>> {
        Box::pin(ready(None))
    }

    /// Gives blobs on a data server their labels. Returns those that it holds, or `None` if it has failed. By default, labels are left
    /// to background maintenance.
    fn label(&self, _server: ServerAddress, _labels: Vec<CommittedBlob>) -> BoxFuture<'_, Option<Vec<BlobId>>> {
        Box::pin(ready(Some(Vec::new())))
    }

    /// The checksum that a blob with this content gets.
    fn blob_checksum(&self, content: &[u8]) -> Checksum;

    /// The monotonic time.
    fn now(&self) -> Instant;

    /// The time of this machine's clock.
    fn time_of_day(&self) -> WallTime;

    /// A random number for ids. It need not be secret.
    fn random(&self) -> u64;

    /// Random bytes that are fit for cryptography. `None` if the system provides none.
    fn salt(&self) -> Option<Salt>;

    /// Waits for this long.
    fn sleep(&self, duration: Duration) -> BoxFuture<'_, ()>;

    /// Lets other tasks run once.
    fn yield_now(&self) -> BoxFuture<'_, ()>;

    /// Calls `work` exactly once with the state that all requests of this server share. The work is short, and does not
    /// call the host, so a mutex will do.
    fn with_state(&self, work: &mut dyn FnMut(&mut State));

    /// Reports something for the log or the metrics.
    fn report(&self, event: Event<'_>);
}

/// A request to a provider of single sign-on. There is no `Debug`, because it has secrets.
#[doc(hidden)]
#[derive(Clone)]
pub struct Fetch {
    pub url: WebUrl,
    /// The body of a POST. Without one, it is a GET.
    pub form: Option<String>,
    pub authorization: Option<String>,
    /// The file with a bearer token to send instead of `authorization`.
    pub bearer_token_file: Option<String>,
    /// The file with the only CAs to trust.
    pub ca_file: Option<String>,
}

/// The response to a [`Fetch`].
#[doc(hidden)]
pub struct Fetched {
    pub status: u16,
    /// The header `Location`.
    pub location: Option<String>,
    pub body: Vec<u8>,
}

/// What `mc admin info` shows besides the content of the catalog.
#[doc(hidden)]
#[derive(Debug, Clone, Default)]
pub struct StoreFacts {
    /// How many disks may fail.
    pub parity: usize,
    pub disks: Vec<DiskFacts>,
    /// The copies of an object if the catalog has no setting.
    pub copies: crate::redundancy::copies::Copies,
}

/// One disk, as `mc admin info` shows it.
#[doc(hidden)]
#[derive(Debug, Clone)]
pub struct DiskFacts {
    pub id: String,
    pub path: String,
    pub is_online: bool,
    pub total_bytes: u64,
    pub free_bytes: u64,
}

/// The body of a request as HTTP delivers it.
pub trait RequestBody: Send {
    /// Reads the next bytes. Returns 0 only at the end, or if `into` is empty. The error is the one for the client.
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, S3Error>>;

    /// Waits until the server has memory for a document of this length, which is read next. The memory stays reserved until the
    /// response is ready, or the content of an object begins. Short documents do not ask. By default, there is no limit.
    fn reserve_document(&mut self, _bytes: usize) -> BoxFuture<'_, Result<(), S3Error>> {
        Box::pin(ready(Ok(())))
    }
}

/// Makes the head of the response that sends a version.
pub type HeadOf<'a> = &'a (dyn Fn(&VersionHead) -> Head + Sync);

/// The connection to the client of one request.
pub trait Exchange: RequestBody {
    /// Gives the request one of the slots for clients, until its response is sent.
    ///
    /// # Errors
    /// [`Refusal::Busy`] if there is none.
    fn take_place(&mut self) -> Result<(), Refusal>;

    /// Like [`take_place`](Self::take_place), for a client that listens for events. A driver that has such slots also
    /// [relays events](super::Service::relay_events).
    ///
    /// # Errors
    /// If there is none.
    #[doc(hidden)]
    fn take_listener_place(&mut self) -> Result<(), S3Error> {
        Err(S3Error::new(ErrorCode::NotImplemented)
            .with_message("This server does not stream events. List the bucket instead."))
    }

    /// Stores what [`ReceivedBody::take`] yields as a new version. The driver [describes](super::describe_body) the body
    /// to the state machine before a copy is complete.
    fn receive(&mut self, new: NewVersion, body: ReceivedBody, sealing: Option<Sealing>) -> BoxFuture<'_, Stored>;

    /// Passes a `Get` to the state machine. If the machine relays content, this sends it and returns `None`: the response
    /// is over, complete or not. Otherwise nothing is sent, and this returns the response of the machine.
    fn get<'a>(&'a mut self, get: VersionOperation, head_of: HeadOf<'a>) -> BoxFuture<'a, Option<ApiResponse>>;

    /// Sends the content of these sources as the response. It begins only when the first bytes have arrived, and after
    /// that the result is `Ok`, complete or not. Before that it fails as [`Host::read`] does, and nothing is sent.
    fn send(&mut self, head: Head, sources: Vec<Source>) -> BoxFuture<'_, Result<(), Refusal>>;

    /// Begins a response of unknown length. It ends with [`Response::Sent`](super::Response::Sent).
    fn begin(&mut self, head: Head);

    /// Sends the next bytes of the response that was [begun](Self::begin). Returns `false` if the client is gone.
    fn write<'a>(&'a mut self, bytes: &'a [u8]) -> BoxFuture<'a, bool>;

    /// Adds a header to the response, whatever that will be.
    fn add_header(&mut self, name: &str, value: &str);

    /// Notes something about the request for the audit log, the metrics and the fair shares.
    fn note(&mut self, note: Note<'_>);
}

/// The outcome of storing a body.
#[derive(Debug, Clone)]
pub struct Stored {
    /// What the state machine has answered.
    pub response: ApiResponse,
    /// The checksums of the content, if all of it has passed. If it was encrypted, they are [those for the
    /// client](Sealing::sums_for_client).
    pub sums: Option<BodySums>,
    /// Why the body of the client was [refused](ReceivedBody::refused), if it was.
    pub refused: Option<S3Error>,
}

/// What the service has found out about a request.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum Note<'a> {
    /// The name of its operation, such as `GetObject`. There are few different ones.
    Operation(Cow<'static, str>),
    /// It is about this bucket, and this object in it.
    Subject { bucket: &'a Bucket, key: Option<&'a Key> },
    /// It is a call of administration with this name, and no operation of S3. There are few different ones.
    Administration(&'static str),
    /// Its client has authenticated with this access key.
    Login { key: &'a Arc<AccessKey>, is_root: bool },
    /// Its form names this object.
    FormKey(&'a Key),
    /// Its body names these objects, and this is what became of each.
    Deletions(&'a [ObjectToDelete], &'a [Deletion]),
    /// It has failed after the status 200 was sent.
    LateError(&'a S3Error),
    /// It visits the website of this bucket, and asks for this object. A redirect has no object.
    Page { bucket: &'a Bucket, key: Option<&'a Key> },
}

/// Something that an operator may want to know.
#[derive(Debug, Clone, Copy)]
#[non_exhaustive]
pub enum Event<'a> {
    /// A request is answered with an error.
    Refused { error: &'a S3Error, resource: &'a str, request_id: &'a str },
    /// An object is encrypted with a key of the operator that this server does not have.
    MissingKey(&'a S3Error),
    /// A listing leaves out this upload of an earlier release, because no data server sends its marker.
    UploadUnreadable(&'a Key),
    /// A provider of single sign-on cannot be used, or a login there does not count.
    SignOnFailed { provider: &'a str, reason: &'a str },
    /// A policy was accepted although a part of it has no effect. `policy` says which, such as `the policy readers`.
    PolicyWarning { policy: &'a str, warning: &'a str },
    /// The data of a refused PUT stays until the catalog removes it.
    DataLeft(&'a S3Error),
}

impl dyn Host {
    /// Runs `work` on the shared state, and returns its result.
    pub(super) fn state<T>(&self, work: impl FnOnce(&mut State) -> T) -> T {
        // `with_state` takes an `FnMut`, so the `FnOnce` must be taken out of an `Option`.
        let mut work = Some(work);
        let mut result = None;
        self.with_state(&mut |state| result = work.take().map(|work| work(state)));
        result.unwrap_or_else(|| unreachable!("a host calls the work exactly once"))
    }

    /// The output of `future`, or `None` if it takes longer than `timeout`.
    pub(super) async fn within<T>(&self, timeout: Duration, future: impl Future<Output = T>) -> Option<T> {
        match select(pin!(future), self.sleep(timeout)).await {
            Either::Left((output, _)) => Some(output),
            Either::Right(((), _)) => None,
        }
    }

    pub(super) fn random_u128(&self) -> u128 {
        u128::from(self.random()) << 64 | u128::from(self.random())
    }
}
