//! Client and server with TLS over real sockets.

use std::net::TcpListener;

use http_types::{Method, StatusCode};
use lode_core::base::address::ServerAddress;
use smol::{Async, Executor};

use super::*;
use crate::base::shutdown::{Shutdown, ShutdownTrigger};
use crate::http::client::{ClientError, ClientLimits, HttpClient, Request};
use crate::http::server::{Exchange, Limits, ResponseHead, serve_tls};

/// Sends the body back, and says whether it came encrypted.
async fn echo(mut exchange: Exchange) {
    let body = exchange.read_whole_body(u64::MAX).await.unwrap();
    let head = ResponseHead::new(StatusCode::Ok).header("x-tls", exchange.tls_version().unwrap_or("none"));
    let mut writer = exchange.start(head, Some(body.len() as u64)).unwrap();
    for chunk in body.chunks(100_000) {
        writer.write_all(chunk).await.unwrap();
    }
    writer.finish().await.unwrap();
}

struct Server {
    address: ServerAddress,
    _stops: (ShutdownTrigger, smol::Task<()>),
}

fn start(executor: &Arc<Executor<'static>>, tls: Option<ServerTls>) -> Server {
    let listener = Async::<TcpListener>::bind(([127, 0, 0, 1], 0)).unwrap();
    let address = listener.get_ref().local_addr().unwrap().to_string().parse().unwrap();
    let (trigger, shutdown) = Shutdown::new();
    let threads = (Arc::clone(executor), None);
    let serving = executor.spawn(serve_tls(listener, Arc::new(echo), Limits::default(), threads, shutdown, tls));
    Server { address, _stops: (trigger, serving) }
}

fn client() -> HttpClient {
    HttpClient::new(ClientLimits::default())
}

/// What a client is told by a server with this certificate.
async fn refusal(executor: &Arc<Executor<'static>>, client: HttpClient, tls: Option<ServerTls>) -> String {
    let server = start(executor, tls);
    let refused = client.send(&server.address, &Request::new(Method::Get, "/")).await;
    let error = refused.map(|response| response.status()).unwrap_err();
    assert!(matches!(error, ClientError::Connect { .. }), "{error:?}");
    error.to_string()
}

#[test]
fn small_and_large_bodies_travel_encrypted_over_one_connection() {
    let executor = Arc::new(Executor::new());
    smol::block_on(executor.run(async {
        let server = start(&executor, Some(server_with("node.pem", TlsMode::Require)));
        let client = client().tls(trust());
        for size in [0, 1, 4096, 3 << 20, 5] {
            let body: Vec<u8> = (0..=250).cycle().take(size).collect();
            let request = Request::new(Method::Put, "/o").body(&body);
            let answer = client.send(&server.address, &request).await.unwrap();
            assert_eq!(answer.headers().get("x-tls"), Some("1.3"));
            assert!(answer.read_whole(4 << 20).await.unwrap() == body, "{size}");
            assert_eq!((client.idle_connections(), client.open_connections()), (1, 1));
        }
        let mut upload = client.upload(&server.address, &Request::new(Method::Put, "/o"), None).await.unwrap();
        let _state = upload.write(&[7; 200_000]).await.unwrap();
        assert_eq!(upload.finish().await.unwrap().read_whole(1 << 20).await.unwrap(), [7; 200_000]);
        assert_eq!(client.open_connections(), 1);
    }));
}

#[test]
fn a_client_says_why_it_trusts_a_server_with_nothing() {
    let executor = Arc::new(Executor::new());
    smol::block_on(executor.run(async {
        let with = |name| Some(server_with(name, TlsMode::Require));
        for (tls, told) in [
            (with("elsewhere.pem"), "is for elsewhere.example, but"),
            (with("expired.pem"), "expired on Sat, 01 Feb 2020"),
            (with("server.pem"), "that of a CA"),
            (None, "plain HTTP"),
        ] {
            let refused = refusal(&executor, client().tls(trust()), tls).await;
            assert!(refused.contains(told), "{refused}");
        }
        let other = Trust::of_file(&certificate("server.pem")).unwrap();
        let refused = refusal(&executor, client().tls(other), with("node.pem")).await;
        assert!(refused.contains("--tls-ca"), "{refused}");
    }));
}

#[test]
fn plain_http_is_refused_or_served_as_well() {
    let executor = Arc::new(Executor::new());
    smol::block_on(executor.run(async {
        let strict = start(&executor, Some(server_with("node.pem", TlsMode::Require)));
        let request = Request::new(Method::Get, "/");
        let refused = client().send(&strict.address, &request).await.unwrap();
        assert_eq!(refused.status(), 426);
        assert_eq!(refused.headers().get("upgrade"), Some("TLS/1.3, HTTP/1.1"));
        let body = refused.read_whole(1000).await.unwrap();
        assert!(String::from_utf8(body).unwrap().contains("HTTPS"));

        let offers = start(&executor, Some(server_with("node.pem", TlsMode::Offer)));
        for (client, version) in [(client(), "none"), (client().tls(trust()), "1.3")] {
            for _ in 0..2 {
                let answer = client.send(&offers.address, &request).await.unwrap();
                assert_eq!((answer.status(), answer.headers().get("x-tls")), (200, Some(version)));
                assert_eq!(client.open_connections(), 1);
            }
        }
        // The CAs of the system have not signed the certificate, so it gets no further than that.
        let refused = client().tls_if_needed().send(&strict.address, &request).await.unwrap_err();
        assert!(refused.to_string().contains("--tls-ca"), "{refused}");
        assert_eq!(client().tls_if_needed().send(&offers.address, &request).await.unwrap().status(), 200);
    }));
}
