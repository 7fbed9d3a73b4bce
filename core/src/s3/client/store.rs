//! An endpoint with a key: signs calls, repeats them, and follows them into their region.

use alloc::boxed::Box;
use alloc::collections::BTreeSet;
use alloc::format;
use alloc::string::String;
use alloc::sync::Arc;
use alloc::vec::Vec;
use core::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use md5::{Digest as _, Md5};
use roxmltree::Node;
use sha2::Sha256;

use super::endpoint::{DEFAULT_REGION, is_bucket};
use super::error::{Failure, tidy};
use super::{Body, BoxFuture, Endpoint, Error, Headers, Request, Response, Transport, document};
use crate::auth::access_key::SecretKey;
use crate::base::hex;
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::s3::signature::Signer;
use crate::s3::xml::{Element, NAMESPACE};

const PAUSES_MILLIS: [u64; 4] = [100, 300, 800, 1800];
const MAX_ANSWER_BYTES: usize = 64 << 20;
const MAX_ERROR_BYTES: usize = 1 << 20;
/// Amazon allows a million buckets, and a page has a thousand.
const MAX_BUCKET_PAGES: usize = 1000;

#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    pub id: String,
    pub secret: SecretKey,
    /// The session token of a temporary key.
    pub token: Option<String>,
}

/// An S3 store. Its calls fail with the store's refusal, or with the reason why there is no answer.
#[derive(Clone)]
pub struct Store {
    transport: Arc<dyn Transport>,
    endpoint: Endpoint,
    region: String,
    prefix: &'static str,
    key: Option<Arc<(Credentials, Signer)>>,
}

/// A request before it is addressed and signed.
#[derive(Clone, Default)]
pub(super) struct Call<'a> {
    pub(super) method: &'static str,
    /// Empty for a call to the whole store.
    pub(super) bucket: &'a str,
    /// What follows the bucket: the path and the query, escaped.
    pub(super) target: String,
    pub(super) headers: Headers,
    pub(super) document: Vec<u8>,
    /// Whether the caller reads the body of a success itself.
    pub(super) is_download: bool,
}

/// A success. The body has been read, unless the call is a download.
pub(super) struct Answer {
    pub(super) response: Response,
    pub(super) body: Vec<u8>,
}

impl Call<'_> {
    pub(super) fn query(mut self, name: &str, value: Option<&str>) -> Self {
        if let Some(value) = value {
            let mark = if self.target.contains('?') { "&" } else { "?" };
            let equals = if value.is_empty() { "" } else { "=" };
            self.target.extend([mark, name, equals, &escape_except(value.as_bytes(), is_unreserved)]);
        }
        self
    }

    pub(super) fn about(self, name: &str) -> Self {
        self.query(name, Some(""))
    }

    pub(super) fn header(mut self, name: &str, value: Option<&str>) -> Self {
        value.into_iter().for_each(|value| self.headers.push(name, value));
        self
    }
}

impl Store {
    /// Without credentials, the requests are not signed.
    #[must_use]
    pub fn new(transport: Arc<dyn Transport>, endpoint: Endpoint, credentials: Option<Credentials>) -> Self {
        let region = endpoint.region.as_deref().or(endpoint.region_in_host()).unwrap_or(DEFAULT_REGION);
        let key = credentials.map(|key| {
            let signer = Signer::new(&key.id, key.secret.clone(), region, transport.time_of_day());
            Arc::new((key, signer))
        });
        Self { transport, region: region.into(), prefix: "", endpoint, key }
    }

    /// For a store that has its S3 below a path, such as `/s3`.
    #[must_use]
    pub fn under(self, prefix: &'static str) -> Self {
        Self { prefix, ..self }
    }

    #[must_use]
    pub const fn endpoint(&self) -> &Endpoint {
        &self.endpoint
    }

    #[must_use]
    pub const fn transport(&self) -> &Arc<dyn Transport> {
        &self.transport
    }

    pub(crate) fn signs_with(&self, key: &Credentials) -> bool {
        self.key.as_ref().is_some_and(|own| own.0 == *key)
    }

    /// The names of all buckets, sorted.
    pub async fn buckets(&self) -> Result<Vec<String>, Error> {
        let (mut store, mut names, mut token) = (self.clone(), BTreeSet::new(), None);
        for _ in 0..MAX_BUCKET_PAGES {
            // Amazon demands pages of large accounts. Some others refuse the parameter.
            let call = Call { method: "GET", ..Call::default() }
                .query("max-buckets", self.endpoint.is_amazon().then_some("1000"))
                .query("continuation-token", token.as_deref());
            let answer = store.find(&call).await.map_err(|error| error.needing("s3:ListAllMyBuckets"))?;
            token = self.read(&answer.body, "ListAllMyBucketsResult", |root| {
                for bucket in document::all(document::child(root, "Buckets")?, "Bucket") {
                    names.insert(tidy(&document::value::<String>(bucket, "Name")?, 255));
                }
                Ok(document::text(root, "ContinuationToken"))
            })?;
            if token.is_none() {
                return Ok(names.into_iter().collect());
            }
        }
        Err(self.blame(Error::broken("its list of buckets does not end")))
    }

    /// A bucket that the key's owner has already is no error.
    pub async fn create_bucket(&self, name: &str, has_locks: bool) -> Result<(), Error> {
        let mut call = Call { method: "PUT", bucket: name, ..Call::default() }
            .header("x-amz-bucket-object-lock-enabled", has_locks.then_some("true"));
        if self.region != DEFAULT_REGION {
            let fill = |root: &mut Element<'_>| root.text("LocationConstraint", &self.region);
            call.document = Element::document("CreateBucketConfiguration", Some(NAMESPACE), fill).into();
        }
        match self.clone().find(&call).await {
            Err(error) if error.code != "BucketAlreadyOwnedByYou" => Err(error.needing("s3:CreateBucket")),
            _ => Ok(()),
        }
    }

    /// Any call that may be repeated. `target` is the escaped path with the query. The answer has at most 64 MiB.
    pub async fn call(&self, method: &'static str, target: &str, body: Vec<u8>) -> Result<(Headers, Vec<u8>), Error> {
        let answer =
            self.clone().find(&Call { method, target: target.into(), document: body, ..Call::default() }).await?;
        Ok((answer.response.headers, answer.body))
    }

    /// Like [`Self::ask`]. If the store names another region, this value moves there.
    pub(super) async fn find(&mut self, call: &Call<'_>) -> Result<Answer, Error> {
        // It can become a label of the host name.
        let is_usable = |region: &str| is_bucket(region) && !region.contains('.');
        match self.ask(call).await {
            Err(Failure { region: Some(region), .. }) if region != self.region && is_usable(&region) => {
                let endpoint = Endpoint { region: Some(region), ..self.endpoint.clone() };
                let credentials = self.key.as_ref().map(|key| key.0.clone());
                *self = Self::new(self.transport.clone(), endpoint, credentials).under(self.prefix);
                Ok(self.ask(call).await?)
            }
            answer => Ok(answer?),
        }
    }

    /// Sends a call, and again after transient errors.
    pub(super) async fn ask(&self, call: &Call<'_>) -> Result<Answer, Failure> {
        let mut pauses = PAUSES_MILLIS.into_iter().map(Duration::from_millis);
        let began = self.transport.time_of_day();
        loop {
            let answer = self.send(call, Body::Bytes(call.document.clone())).await;
            // Five timeouts in a row would hide an outage for minutes.
            let is_early = self.transport.time_of_day() < began + Duration::from_secs(15);
            match (answer, pauses.next().filter(|_| is_early)) {
                (Err(failure), Some(pause)) if failure.error.is_transient() => self.transport.sleep(pause).await,
                (answer, _) => return answer,
            }
        }
    }

    /// Sends a call once.
    pub(super) fn send<'a>(&'a self, call: &'a Call<'_>, body: Body) -> BoxFuture<'a, Result<Answer, Failure>> {
        Box::pin(async move {
            let has_stream = matches!(body, Body::Stream { .. });
            let sent = self.transport.send(self.request(call, body)?).await;
            // The error of a stream can be that of its source.
            let mut response = sent.map_err(|error| if has_stream { error } else { self.blame(error) })?;
            let body = match response.status {
                _ if call.method == "HEAD" => Vec::new(),
                ..300 if call.is_download => Vec::new(),
                ..300 => response.whole(MAX_ANSWER_BYTES).await.map_err(|error| self.blame(error))?,
                _ => response.whole(MAX_ERROR_BYTES).await.map_err(|error| self.blame(error))?,
            };
            match Failure::of_answer(response.status, &response.headers, &body) {
                Some(failure) => Err(Failure { error: self.blame(failure.error), ..failure }),
                None => Ok(Answer { response, body }),
            }
        })
    }

    fn request(&self, call: &Call<'_>, body: Body) -> Result<Request, Error> {
        if !call.bucket.is_empty() && !is_bucket(call.bucket) {
            return Err(Error::refused(400, "InvalidBucketName", format!("no bucket can be named {:?}", call.bucket)));
        }
        let (host, start) = self.endpoint.place(&self.region, call.bucket);
        let slash = if start.is_empty() && !call.target.starts_with('/') { "/" } else { "" };
        let (target, mut headers) = ([self.prefix, &start, slash, &call.target].concat(), call.headers.clone());
        if let Body::Bytes(bytes) = &body {
            // Amazon demands it for settings, tags and locked objects.
            if call.method == "PUT" && headers.get("content-md5").is_none() {
                headers.push("content-md5", STANDARD.encode(Md5::digest(bytes)));
            }
            // MinIO demands it for administration. The signed MD5 covers the content of an object.
            if bytes.is_empty() || !call.document.is_empty() {
                headers.push("x-amz-content-sha256", hex::text(&Sha256::digest(bytes)));
            }
        }
        if let Some((credentials, signer)) = self.key.as_deref() {
            credentials.token.iter().for_each(|token| headers.push("x-amz-security-token", token));
            let signed = signer.sign_headers(call.method, &target, &host, &mut headers, self.transport.time_of_day());
            signed.map_err(|_| Error::refused(400, "InvalidURI", "the request cannot be signed"))?;
        }
        Ok(Request { method: call.method, host, target, headers, body })
    }

    pub(super) fn read<T>(
        &self,
        body: &[u8],
        root: &str,
        take: impl FnOnce(Node<'_, '_>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        document::read(body, root, take).map_err(|error| self.blame(error))
    }

    /// Names this store in an error. A store may quote the request, so the token is taken out.
    pub(super) fn blame(&self, mut error: Error) -> Error {
        if let Some(token) = self.key.as_ref().and_then(|key| key.0.token.as_ref()).filter(|token| !token.is_empty()) {
            error.message = error.message.replace(token, "…");
        }
        Error { message: tidy(&error.message, 400), ..error }.at(&self.endpoint.host)
    }
}
