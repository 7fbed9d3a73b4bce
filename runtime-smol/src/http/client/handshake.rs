//! Opens connections on which the client has proven that it knows the cluster key, and the server too. See
//! [`lode_core::cluster::cluster_key::handshake`].

use std::io::{self, IoSlice};
use std::time::Duration;

use http_types::Method;
use lode_core::base::address::ServerAddress;
use lode_core::cluster::cluster_key::handshake::{
    ADDRESS_HEADER, Channel, HANDSHAKE_TARGET, NONCE_HEADER, PROOF_HEADER, ServerRefused, ServerReply, judge_server_on,
};

use super::answer::AnswerHead;
use super::connection::Connection;
use super::error::{ClientError, ConnectFailure};
use super::exchange::UploadState;
use super::request::Request;
use super::{HttpClient, UPGRADE_REQUIRED};

/// The longest time to wait for the server's part of the handshake.
const TIMEOUT: Duration = Duration::from_secs(5);

impl HttpClient {
    /// Opens a connection for a request with this head. Returns the head as it must be sent: with the proof for the
    /// server, if there is a cluster key.
    pub(super) async fn connect(
        &self,
        server: &ServerAddress,
        head: Vec<u8>,
    ) -> Result<(Box<Connection>, Vec<u8>), ClientError> {
        let connection = self.open(server).await?;
        let Some(credentials) = &self.credentials else { return Ok((connection, head)) };
        let (own, channel) = (credentials.nonce(), connection.stream.channel());
        let answered = self.greet(server, connection, &own.to_string()).await;
        let is_strict = credentials.guard().is_strict();
        let (answer, connection) = match answered {
            Ok(answered) => answered,
            Err(error) if is_strict => return Err(not_connected(server, error)),
            // The server may be of another kind, and not understand the question.
            Err(_) => return Ok((self.open(server).await?, head)),
        };
        // With TLS, this answer would be a mistake of the server.
        let wants_tls = answer.status == UPGRADE_REQUIRED && channel == Channel::Plain;
        if wants_tls && (self.security.changes_for(server) || is_strict) {
            return match self.security.trust(server)? {
                Some(_) => Box::pin(self.connect(server, head)).await,
                None => {
                    let reason = "it accepts only TLS: start this server with --tls-ca";
                    Err(failed(server, io::Error::new(io::ErrorKind::PermissionDenied, reason)))
                }
            };
        }
        // An overloaded server answers everything like this, so it says nothing about the key.
        if is_strict && answer.status >= 500 {
            return Err(failed(server, io::Error::other(format!("it answered with status {}", answer.status))));
        }
        let header = |name| answer.headers.get(name);
        let reply =
            ServerReply { nonce: header(NONCE_HEADER), address: header(ADDRESS_HEADER), proof: header(PROOF_HEADER) };
        let judged = judge_server_on(channel, credentials.guard(), own, server, reply);
        match (judged.map_err(|reason| refused(server, channel, &reason))?, connection) {
            (Some(proof), Some(connection)) => Ok((connection, with_proof(head, &proof))),
            (None, Some(connection)) => Ok((connection, head)),
            // A server that is stopping closes its connections.
            (Some(_), None) if is_strict => Err(failed(server, io::ErrorKind::ConnectionAborted.into())),
            (Some(_) | None, None) => Ok((self.open(server).await?, head)),
        }
    }

    /// Sends the challenge. Returns the answer, and the connection if it can be used for requests.
    async fn greet(
        &self,
        server: &ServerAddress,
        connection: Box<Connection>,
        nonce: &str,
    ) -> Result<(AnswerHead, Option<Box<Connection>>), ClientError> {
        let limit = TIMEOUT.min(self.pool.limits.head);
        let request = Request::new(Method::Head, HANDSHAKE_TARGET).header(NONCE_HEADER, nonce).head_limit(limit);
        let head = request.encode_head(server, request.body_in_memory())?;
        let mut exchange = self.exchange(connection, server, &request);
        match exchange.send(&mut [IoSlice::new(&head)]).await? {
            UploadState::Open | UploadState::Answered => {}
        }
        let answer = exchange.answer().await?;
        Ok(exchange.into_connection(answer))
    }
}

/// Adds a last header to an encoded head.
fn with_proof(mut head: Vec<u8>, proof: &str) -> Vec<u8> {
    // The head ends with an empty line.
    head.truncate(head.len().saturating_sub(2));
    for part in [PROOF_HEADER, ": ", proof, "\r\n\r\n"] {
        head.extend_from_slice(part.as_bytes());
    }
    head
}

fn refused(server: &ServerAddress, channel: Channel, reason: &ServerRefused) -> ClientError {
    let may_be_passed_on = channel != Channel::Plain && *reason == ServerRefused::OtherKey;
    let advice = if may_be_passed_on { ", or something on the way decrypts the connection" } else { "" };
    failed(server, io::Error::new(io::ErrorKind::PermissionDenied, format!("{reason}{advice}")))
}

/// The server has not received the request, whatever went wrong before.
fn not_connected(server: &ServerAddress, error: ClientError) -> ClientError {
    if let ClientError::HeadTimedOut { limit } | ClientError::Stalled { limit } = error {
        return ClientError::Connect { server: server.clone(), reason: ConnectFailure::TimedOut { limit } };
    }
    failed(server, io::Error::other(error))
}

fn failed(server: &ServerAddress, error: io::Error) -> ClientError {
    ClientError::Connect { server: server.clone(), reason: ConnectFailure::Io(error) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_proof_is_one_more_header() {
        let request = Request::new(Method::Get, "/o").header("a", "b");
        let head = request.encode_head(&"a:1".parse().unwrap(), request.body_in_memory()).unwrap();
        let head = String::from_utf8(with_proof(head, "12")).unwrap();
        assert_eq!(head, "GET /o HTTP/1.1\r\nhost: a:1\r\na: b\r\nlode-proof: 12\r\n\r\n");
    }
}
