//! Data servers with a cluster key, and clients with and without it.

use lode_core::cluster::cluster_key::handshake::{HANDSHAKE_TARGET, PROOF_HEADER};
use lode_core::cluster::cluster_key::{ClusterGuard, ClusterKey, ClusterKeys, KeyMode};

use super::*;
use crate::http::client::ClientError;
use crate::http::cluster_key::Credentials;

fn credentials(key: u8, mode: KeyMode) -> Credentials {
    Credentials::new(ClusterGuard::new(ClusterKeys::new(ClusterKey::new([key; 32]), None), mode)).unwrap()
}

fn start(credentials: Credentials) -> Server {
    let (root, any_port) = (tempfile::tempdir().unwrap(), "127.0.0.1:0".parse().unwrap());
    let server = DataServer::builder(any_port, root.path().into(), Arc::new(EmbeddedBus::new()));
    Server::run(server.cluster_key(credentials).build().unwrap(), root)
}

fn client(credentials: Credentials) -> HttpClient {
    HttpClient::new(ClientLimits::default()).proving(credentials)
}

async fn status(client: &HttpClient, server: &Server, request: &Request<'_>) -> Result<u16, ClientError> {
    let response = client.send(&server.address, request).await?;
    let status = response.status();
    response.read_whole(1 << 20).await.map(|_| status)
}

#[test]
fn whoever_does_not_know_the_key_gets_only_the_pages_for_monitoring() {
    smol::block_on(async {
        let server = start(credentials(1, KeyMode::Require));
        for page in ["/healthz", "/readyz", "/metrics"] {
            assert_eq!(ask(&server, Request::new(Method::Get, page)).await.0, 200, "{page}");
        }
        for (method, target) in [
            (Method::Put, "/objects/a"),
            (Method::Get, "/objects/a"),
            (Method::Delete, "/objects/a"),
            (Method::Get, "/heartbeat"),
            (Method::Post, "/drain"),
            (Method::Get, "/blobs/"),
            (Method::Get, "/healthz/../objects/a"),
        ] {
            let (status, body) = ask(&server, Request::new(method, target).header(PROOF_HEADER, "0")).await;
            let told: Value = serde_json::from_slice(&body).unwrap();
            assert_eq!((status, &told["error"]["code"]), (401, &json!("cluster_key")), "{method} {target}");
            assert!(told["error"]["message"].as_str().unwrap().contains("--cluster-key"), "{told}");
        }
        assert_eq!(ask(&server, Request::new(Method::Get, HANDSHAKE_TARGET)).await.0, 400);
        let other = client(credentials(2, KeyMode::Offer));
        assert_eq!(status(&other, &server, &Request::new(Method::Get, "/objects/a")).await.unwrap(), 401);
    });
}

#[test]
fn whoever_knows_the_key_proves_it_once_per_connection() {
    smol::block_on(async {
        for (of_server, of_client) in [
            (KeyMode::Require, KeyMode::Require),
            (KeyMode::Require, KeyMode::Offer),
            (KeyMode::Offer, KeyMode::Require),
        ] {
            let (server, client) = (start(credentials(1, of_server)), client(credentials(1, of_client)));
            let put = Request::new(Method::Put, "/objects/a").body(b"bytes");
            assert_eq!(status(&client, &server, &put).await.unwrap(), 200);
            for _ in 0..3 {
                assert_eq!(status(&client, &server, &Request::new(Method::Get, "/objects/a")).await.unwrap(), 200);
            }
            assert_eq!(client.open_connections(), 1);
            // A streamed body on a new connection.
            let fresh = self::client(credentials(1, of_client));
            let mut upload =
                fresh.upload(&server.address, &Request::new(Method::Put, "/objects/b"), Some(3)).await.unwrap();
            assert_eq!(upload.write(b"abc").await.unwrap(), crate::http::client::UploadState::Open);
            assert_eq!(upload.finish().await.unwrap().status(), 200);
        }
    });
}

#[test]
fn a_server_that_does_not_know_the_key_is_sent_no_request() {
    smol::block_on(async {
        let strict = client(credentials(1, KeyMode::Require));
        for (server, reason) in
            [(Server::start(), "without --cluster-key"), (start(credentials(2, KeyMode::Offer)), "different")]
        {
            let refused = status(&strict, &server, &Request::new(Method::Put, "/objects/a").body(b"secret")).await;
            let Err(error @ ClientError::Connect { .. }) = refused else { panic!("{refused:?}") };
            assert!(error.to_string().contains(reason), "{error}");
            assert_eq!(ask(&server, Request::new(Method::Get, "/objects/a")).await.0, 404);
            // During the upgrade, such servers are used.
            let offers = client(credentials(1, KeyMode::Offer));
            assert_eq!(status(&offers, &server, &Request::new(Method::Get, "/objects/a")).await.unwrap(), 404);
        }
    });
}
