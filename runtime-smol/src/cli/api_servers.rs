//! Sends a command's requests to its API servers, and fails over from one to the next.
//!
//! Before the first request to a server, a probe checks that it really is an API server. Data servers accept objects under the
//! same paths, but an object that is stored there directly is in no catalog, so no API server would ever find it.

use std::cell::Cell;
use std::rc::Rc;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::routes::s3_passage::{MARK, PREFIX};
use lode_smol::http::client::{ClientError, Request, Response, Upload};
use lode_smol::tls::Trust;
use serde_json::Value;

use super::client_key::{ClientKey, KEY_REFUSED, with_lines};
use super::cluster::{SMALL_BODY_BYTES, ServerClient, asks_for_cluster_key, header, is_from_s3_api, refusal};
use super::local_server::{self, AddressSource, ChosenServer, KeyCheck};
use crate::startup::args::ClusterArgs;
use crate::startup::failure::Failure;

/// The API servers of a cluster, in the order in which they are tried.
#[derive(Debug)]
pub(super) struct ApiServers(Vec<ApiServer>);

#[derive(Debug)]
pub(super) struct ApiServer {
    address: ServerAddress,
    /// Whether the user gave the address, or it was `Guessed` because a local `lode server` would listen there.
    source: AddressSource,
    /// The client, or why there is none. That error is reported only when this server is used.
    client: Result<ServerClient, String>,
    /// The access key that signs the requests.
    key: Rc<ClientKey>,
    /// Whether the probe has shown that this is an API server.
    is_verified: Cell<bool>,
}

/// Collects the failures of the servers that were tried, to report the most useful one in the end.
#[derive(Debug, Default)]
pub(super) struct Attempts {
    unreachable: Vec<ClientError>,
    /// The failure of the first server that was reached.
    first_failure: Option<Failure>,
}

impl ApiServers {
    pub(super) fn new(args: &ClusterArgs) -> Self {
        let key = Rc::new(ClientKey::new(args));
        let api_server = |chosen| ApiServer::new(chosen, args, Rc::clone(&key));
        Self(local_server::choose(args).into_iter().map(api_server).collect())
    }

    /// Whether the user has given an access key.
    pub(super) fn has_key(&self) -> bool {
        self.in_turn().any(|server| server.key.is_given())
    }

    /// The servers in the order in which they are tried.
    pub(super) fn in_turn(&self) -> impl Iterator<Item = &ApiServer> {
        self.0.iter()
    }

    /// Sends a request that changes nothing to one server after the other, until one can serve it.
    ///
    /// # Errors
    /// If none can serve it, the failure of the first server that was reached.
    pub(super) async fn read(&self, request: &Request<'_>) -> Result<Response, Failure> {
        let (_, response) = self.read_at(request).await?;
        Ok(response)
    }

    /// Like [`read`](Self::read), but also returns the server that has answered.
    pub(super) async fn read_at(&self, request: &Request<'_>) -> Result<(&ApiServer, Response), Failure> {
        let mut attempts = Attempts::default();
        for server in self.in_turn() {
            match server.read(request).await {
                Ok(response) => return Ok((server, response)),
                Err(failure) => attempts.note(failure)?,
            }
        }
        Err(attempts.failure())
    }

    /// Sends a request that changes something to the first server that can be reached, and to no other: if the response
    /// is lost, the change may have been made.
    ///
    /// # Errors
    /// If no server can be reached, or the connection breaks before the response.
    pub(super) async fn send(&self, request: &Request<'_>) -> Result<Response, Failure> {
        self.send_signing(request, &[]).await
    }

    /// Like [`send`](Self::send), with more `x-amz-` headers, which the signature must cover.
    pub(super) async fn send_signing(
        &self,
        request: &Request<'_>,
        headers: &[(&str, &str)],
    ) -> Result<Response, Failure> {
        let mut attempts = Attempts::default();
        for server in self.in_turn() {
            match server.send(request, headers).await {
                Ok(response) => return Ok(response),
                Err(Failure::Unreachable(errors)) => attempts.note(Failure::Unreachable(errors))?,
                Err(failure) => return Err(failure),
            }
        }
        Err(attempts.failure())
    }

    /// The certificates that are trusted for these servers, if they use TLS. This is known after [`probe`](Self::probe).
    pub(super) fn trust(&self) -> Option<Trust> {
        self.0.first().and_then(ApiServer::trust)
    }

    /// Checks that no server that can be reached is a data server.
    ///
    /// # Errors
    /// If one is a data server.
    pub(super) async fn probe(&self) -> Result<(), Failure> {
        for server in self.in_turn() {
            // The request that follows reports any other failure.
            if let Err(failure @ Failure::IsDataServer { .. }) = server.probe().await {
                return Err(failure);
            }
        }
        Ok(())
    }
}

/// Asks a server whether it knows the user's access key.
pub(super) async fn check_key(chosen: ChosenServer, args: &ClusterArgs) -> KeyCheck {
    let server = ApiServer::new(chosen, args, Rc::new(ClientKey::new(args)));
    if matches!(server.probe().await, Err(Failure::Usage(_))) {
        return KeyCheck::NoStore;
    }
    if !matches!(*server.key, ClientKey::Valid(_)) {
        return KeyCheck::Undecided;
    }
    // Unlike the HTTP API, the S3 API always checks the signature.
    let failure = match server.read(&Request::new(Method::Get, &format!("{PREFIX}?max-buckets=1"))).await {
        Ok(response) if response.status() == 200 => return KeyCheck::Known,
        Ok(response) => refusal(response).await,
        Err(Failure::Usage(_)) => return KeyCheck::NoCatalog,
        Err(failure) => failure,
    };
    match failure.code() {
        KEY_REFUSED => KeyCheck::Unknown,
        "access_denied" => KeyCheck::Known,
        _ => KeyCheck::Undecided,
    }
}

impl ApiServer {
    fn new(ChosenServer { address, source, doubt }: ChosenServer, args: &ClusterArgs, key: Rc<ClientKey>) -> Self {
        let client = match doubt {
            Some(doubt) => Err(doubt),
            None => ServerClient::for_api_server(address.clone(), source, args).map_err(|error| error.to_string()),
        };
        Self { address, source, client, key, is_verified: Cell::new(false) }
    }

    /// Returns the server's address, and the trusted certificates if it uses TLS. The latter is known only after a request.
    pub(super) fn place(&self) -> (String, Option<Trust>) {
        (self.address.to_string(), self.trust())
    }

    fn trust(&self) -> Option<Trust> {
        self.client.as_ref().ok()?.trust()
    }

    /// Starts an upload. `bytes` is the length of the body, if it is known.
    ///
    /// # Errors
    /// If the server cannot be reached, or is a data server.
    pub(super) async fn upload(&self, request: &Request<'_>, bytes: Option<u64>) -> Result<Upload, Failure> {
        self.probe().await?;
        let lines = self.sign(request, &[])?;
        self.client()?.upload(&with_lines(request, &lines), bytes).await
    }

    /// Like [`send`](Self::send), but fails if the server is unavailable, so that the caller tries the next one.
    async fn read(&self, request: &Request<'_>) -> Result<Response, Failure> {
        let response = self.send(request, &[]).await?;
        if is_unavailable(response.status()) { Err(refusal(response).await) } else { Ok(response) }
    }

    async fn send(&self, request: &Request<'_>, headers: &[(&str, &str)]) -> Result<Response, Failure> {
        self.probe().await?;
        let lines = self.sign(request, headers)?;
        let response = self.client()?.send(&with_lines(request, &lines)).await?;
        self.check_s3(request, response)
    }

    /// Passes a response on, unless it shows that this server does not serve S3 requests on its HTTP API.
    ///
    /// # Errors
    /// If this is an S3 request, and the server does not know its path.
    pub(super) fn check_s3(&self, request: &Request<'_>, response: Response) -> Result<Response, Failure> {
        let (marker_header, _) = MARK;
        // A 404 for a missing bucket or object has the marker, and one for an unknown path does not.
        let is_unknown_path = response.status() == 404 && header(&response, marker_header).is_none();
        // The HTTP API serves S3 requests below `PREFIX`, which is `/s3/`.
        if request.target().starts_with(PREFIX) && is_unknown_path {
            let server = &self.address;
            return Err(Failure::Usage(format!(
                "{server} does not serve buckets to this command: it has no catalog, or it runs an earlier release \
                 and must be upgraded"
            )));
        }
        Ok(response)
    }

    fn client(&self) -> Result<&ServerClient, Failure> {
        self.client.as_ref().map_err(|reason| Failure::Usage(reason.clone()))
    }

    /// Returns the header lines that sign the request.
    fn sign(&self, request: &Request<'_>, headers: &[(&str, &str)]) -> Result<String, Failure> {
        let method = request.method();
        if headers.is_empty() {
            self.key.sign(method.as_ref(), request.target(), &self.address)
        } else {
            self.key.sign_with(method.as_ref(), request.target(), &self.address, headers)
        }
    }

    /// Checks that this is the HTTP API of an API server, by requesting `/scrub`, which only data servers serve.
    async fn probe(&self) -> Result<(), Failure> {
        if self.is_verified.get() {
            return Ok(());
        }
        let response = self.client()?.send(&Request::new(Method::Get, "/scrub")).await?;
        if is_from_s3_api(&response) {
            return Err(refusal(response).await);
        }
        if is_unavailable(response.status()) {
            // Only an API server complains about its catalog. It can still report its status, so the request goes ahead.
            let failure = refusal(response).await;
            let is_api_server = matches!(&failure, Failure::Refused { code, .. } if code.contains("catalog"));
            return if is_api_server { Ok(()) } else { Err(failure) };
        }
        if asks_for_cluster_key(&response) {
            return Err(Failure::IsDataServer { server: self.address.clone() });
        }
        // `lode server` always asks for an access key.
        if self.source == AddressSource::Guessed && response.status() != 401 {
            let server = &self.address;
            return Err(Failure::Usage(format!(
                "the program that listens at {server} is not `lode server`: give your server's address with \
                 --server or LODE_SERVER"
            )));
        }
        let is_served = response.status() == 200;
        // Read the whole body, so that the connection can be reused.
        let body = response.read_whole(SMALL_BODY_BYTES).await.unwrap_or_default();
        let json: Value = serde_json::from_slice(&body).unwrap_or_default();
        let is_scrub_report = is_served && json.get("folders").is_some();
        if is_scrub_report {
            return Err(Failure::IsDataServer { server: self.address.clone() });
        }
        self.is_verified.set(true);
        Ok(())
    }
}

impl Attempts {
    /// Records the failure of a server.
    ///
    /// # Errors
    /// Returns the failure if the next server would fail as well.
    pub(super) fn note(&mut self, failure: Failure) -> Result<(), Failure> {
        if let Failure::Unreachable(errors) = failure {
            self.unreachable.extend(errors);
        } else if another_server_may_succeed(&failure) {
            self.first_failure.get_or_insert(failure);
        } else {
            return Err(failure);
        }
        Ok(())
    }

    /// The failure to report when all servers have failed.
    pub(super) fn failure(self) -> Failure {
        self.first_failure.unwrap_or(Failure::Unreachable(self.unreachable))
    }
}

fn another_server_may_succeed(failure: &Failure) -> bool {
    let is_server_unavailable = matches!(failure, Failure::Refused { status, .. } if is_unavailable(*status));
    is_server_unavailable || matches!(failure, Failure::Broken(_))
}

const fn is_unavailable(status: u16) -> bool {
    matches!(status, 502..=504)
}

/// Lets test servers answer the probe.
#[cfg(test)]
pub(super) mod script {
    use std::io::{Read, Write};

    /// Reads the head of the next request. Answers the probe with a 404, as an API server does,
    /// and skips it.
    pub(in super::super) fn next_head(stream: &mut (impl Read + Write)) -> String {
        loop {
            let mut head = Vec::new();
            while !head.ends_with(b"\r\n\r\n") {
                let mut byte = [0];
                stream.read_exact(&mut byte).unwrap();
                head.extend(byte);
            }
            let head = String::from_utf8(head).unwrap().to_ascii_lowercase();
            if !head.starts_with("get /scrub ") {
                return head;
            }
            stream.write_all(b"HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n").unwrap();
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;
    use std::net::TcpListener;
    use std::thread;
    use std::time::Duration;

    use super::*;
    use crate::startup::args::CommandTlsArgs;

    /// Starts one server per answer. Each answers every request with it and then closes the connection.
    fn servers(answers: &[&'static str]) -> ApiServers {
        let start_server = |answer: &&'static str| {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            let address = listener.local_addr().unwrap().to_string().parse().unwrap();
            let answer = *answer;
            thread::spawn(move || {
                for mut stream in listener.incoming().flatten() {
                    let _head = script::next_head(&mut stream);
                    stream.write_all(answer.as_bytes()).unwrap();
                }
            });
            address
        };
        let servers = answers.iter().map(start_server).collect();
        ApiServers::new(&ClusterArgs {
            servers,
            timeout: Duration::from_secs(5).into(),
            key_file: None,
            profile: None,
            tls: CommandTlsArgs::default(),
        })
    }

    const DONE: &str = "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
    const BUSY: &str = "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n";
    const NONE: &str = "HTTP/1.1 404 Not Found\r\ncontent-length: 0\r\n\r\n";

    #[test]
    fn what_changes_nothing_is_asked_of_the_next_server() {
        let status = |answers: &[&'static str]| {
            let read = smol::block_on(servers(answers).read(&Request::new(Method::Get, "/cluster")));
            read.map(|response| response.status()).map_err(|failure| failure.code().to_owned())
        };
        assert_eq!(status(&[BUSY, "", DONE]), Ok(200));
        assert_eq!(status(&[NONE, DONE]), Ok(404));
        assert_eq!(status(&[BUSY, ""]), Err("unavailable".to_owned()));
        assert_eq!(status(&["", BUSY]), Err("connection_lost".to_owned()));
    }

    #[test]
    fn the_s3_interface_is_told_apart() {
        let servers = servers(&["HTTP/1.1 403 Forbidden\r\nx-amz-request-id: 7\r\ncontent-length: 0\r\n\r\n"]);
        let response = smol::block_on(servers.read(&Request::new(Method::Get, "/objects/"))).unwrap();
        assert_eq!(smol::block_on(refusal(response)).code(), "is_s3_interface");
    }

    #[test]
    fn what_changes_something_is_asked_once() {
        let sent = smol::block_on(servers(&["", DONE]).send(&Request::new(Method::Delete, "/objects/o")));
        assert!(matches!(sent, Err(Failure::Broken(_))));
        let sent = smol::block_on(servers(&[BUSY, DONE]).send(&Request::new(Method::Delete, "/objects/o")));
        assert_eq!(sent.unwrap().status(), 503);
    }
}
