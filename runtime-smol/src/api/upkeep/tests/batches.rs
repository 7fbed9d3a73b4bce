//! Each of the ways in which blobs are copied and removed.

use std::net::TcpListener;
use std::sync::{Arc, Mutex};

use http_types::{Method, StatusCode};
use lode_core::base::address::ServerAddress;
use lode_core::base::checksum::Checksum;
use lode_core::cluster::cluster_key::{ClusterGuard, ClusterKey, ClusterKeys, KeyMode};
use lode_core::cluster::inventory::bundle::Bundled;
use lode_core::cluster::inventory::{Notes, bundle};
use lode_core::http::transfer::CopyOutcome::{Copied, SourceMissing, TargetFailed};
use lode_core::http::transfer::RemoveOutcome::{NotHeld, Removed};
use lode_core::http::transfer::TransferFailure;
use smol::{Async, Executor};

use super::super::{Transfer, remove_many};
use super::{DESCRIPTION, LONG, PROPERTIES, bytes, client, committed, get, header, put};
use crate::base::shutdown::Shutdown;
use crate::data::tests::Server;
use crate::http::client::{HttpClient, Request};
use crate::http::cluster_key::Credentials;
use crate::http::server::{Exchange, Limits, ResponseHead, serve_tls};
use crate::tls::TlsMode;
use crate::tls::tests::{server_with, trust};

fn key(mode: KeyMode) -> Credentials {
    Credentials::new(ClusterGuard::new(ClusterKeys::new(ClusterKey::new([7; 32]), None), mode)).unwrap()
}

/// Copies blobs of all sizes and removes them again. Returns whether the target pulls.
async fn copy_and_remove(client: &HttpClient, servers: [&Server; 2], [from, to]: [&ServerAddress; 2]) -> bool {
    let (sizes, blobs) = ([0, 1000, 100_000, 200_000, 1_000_000], [1, 2, 3, 4, 5].map(committed));
    for (blob, size) in blobs.iter().zip(sizes) {
        put(client, servers[0], blob, &bytes(size)).await;
    }
    let transfer = Transfer { client, from, to, timeout: LONG };
    assert_eq!(transfer.many(&[1, 9, 2, 3, 4].map(committed)).await, [Copied, SourceMissing, Copied, Copied, Copied]);
    assert_eq!(transfer.one(committed(5), &mut 0).await, Copied);
    assert_eq!(transfer.one(committed(9), &mut 0).await, SourceMissing);
    for (blob, size) in blobs.iter().zip(sizes) {
        let (head, body) = get(client, servers[1], blob, Method::Get).await;
        let notes = [Notes::DESCRIPTION, Notes::PROPERTIES, Notes::LABEL].map(|name| header(&head, name));
        assert!(body == bytes(size) && notes == [DESCRIPTION, PROPERTIES, "3 1790000000000"].map(Some), "{size}");
    }
    let gone = [2, 9, 5].map(|number| committed(number).blob);
    assert_eq!(remove_many(client, to, &gone, LONG).await, [Removed, NotHeld, Removed]);
    assert_eq!(remove_many(client, to, &gone, LONG).await, [NotHeld, NotHeld, NotHeld]);
    transfer.pull(&blobs[..2], &mut 0).await == Ok(vec![Copied; 2])
}

/// Runs `test` with a stand-in for a data server of the release before: it passes on only requests for single objects. Returns
/// the paths of all requests that it got.
fn with_older(server: &Server, test: impl AsyncFnOnce(&ServerAddress)) -> Vec<String> {
    let listener = Async::<TcpListener>::bind(([127, 0, 0, 1], 0)).unwrap();
    let address = listener.get_ref().local_addr().unwrap().to_string().parse().unwrap();
    let paths = Arc::new(Mutex::new(Vec::new()));
    let (behind, seen) = (server.address.clone(), Arc::clone(&paths));
    let handler = move |mut exchange: Exchange| {
        let (behind, path) = (behind.clone(), String::from_utf8(exchange.target().path().to_vec()).unwrap());
        seen.lock().unwrap().push(path.clone());
        async move {
            if !path.starts_with("/objects/") {
                return exchange.respond(ResponseHead::new(StatusCode::NotFound), b"").await.unwrap();
            }
            let body = exchange.read_whole_body(1 << 24).await.unwrap();
            let names = [Notes::DESCRIPTION, Notes::PROPERTIES, Notes::LABEL, "etag"];
            let request = names.iter().filter_map(|name| Some((name, exchange.header(name)?)));
            let request =
                request.fold(Request::new(exchange.method(), &path), |all, (name, value)| all.header(name, value));
            let answer = client().send(&behind, &request.body(&body)).await.unwrap();
            let head = ResponseHead::new(answer.status().try_into().unwrap());
            let head = names
                .iter()
                .filter_map(|name| Some((name, header(&answer, name)?)))
                .fold(head, |all, (name, value)| all.header(name, value));
            exchange.respond(head, &answer.read_whole(1 << 24).await.unwrap()).await.unwrap();
        }
    };
    let (executor, (_trigger, shutdown)) = (Arc::new(Executor::new()), Shutdown::new());
    let threads = (Arc::clone(&executor), None);
    let _serving = executor.spawn(serve_tls(listener, Arc::new(handler), Limits::default(), threads, shutdown, None));
    smol::block_on(executor.run(test(&address)));
    paths.lock().unwrap().clone()
}

#[test]
fn blobs_arrive_with_any_settings_and_directly_where_that_is_safe() {
    let (offered, required) = (Some(KeyMode::Offer), Some(KeyMode::Require));
    for case @ (mode, has_tls, has_trust, pulls) in [
        (None, false, false, false),
        (offered, false, false, false),
        (required, false, false, true),
        (required, true, false, false),
        (required, true, true, true),
        // The target fails to connect to the source.
        (required, false, true, false),
    ] {
        let servers = [(); 2].map(|()| {
            Server::start_with(|server| {
                let server = mode.into_iter().fold(server, |server, mode| server.cluster_key(key(mode)));
                let server = if has_tls { server.tls(server_with("node.pem", TlsMode::Require)) } else { server };
                if has_trust { server.trust(trust()) } else { server }
            })
        });
        let client = if has_tls { client().tls(trust()) } else { client() }.proving(key(KeyMode::Offer));
        let addresses = servers.each_ref().map(|server| &server.address);
        assert_eq!(smol::block_on(copy_and_remove(&client, servers.each_ref(), addresses)), pulls, "{case:?}");
    }
}

#[test]
fn a_server_without_batches_gets_one_blob_at_a_time() {
    for which in 0..2 {
        let servers = [(); 2].map(|()| Server::start());
        with_older(&servers[which], async |older| {
            let mut addresses = servers.each_ref().map(|server| &server.address);
            addresses[which] = older;
            copy_and_remove(&client(), servers.each_ref(), addresses).await;
        });
    }
}

#[test]
fn only_who_knows_the_key_makes_a_server_connect_and_strangers_get_only_the_handshake() {
    let (open, closed) = (Server::start(), Server::start_with(|server| server.cluster_key(key(KeyMode::Require))));
    let asked = |client: &HttpClient, target: &Server| {
        with_older(&open, async |from| {
            let transfer = Transfer { client, from, to: &target.address, timeout: LONG };
            for _ in 0..2 {
                transfer.pull(&[committed(1)], &mut 0).await.unwrap_err();
            }
        })
    };
    assert!(asked(&client(), &open).is_empty() && asked(&client(), &closed).is_empty());
    assert_eq!(asked(&client().proving(key(KeyMode::Require)), &closed), ["/handshake"]);
}

#[test]
fn other_bytes_are_not_stored_and_a_draining_server_takes_none() {
    let (source, target, client) = (Server::start(), Server::start(), client());
    smol::block_on(async {
        let (mut body, checksum) = (Vec::new(), Checksum::new([0; 32]));
        Bundled { blob: committed(1).blob, checksum, notes: Notes::default(), content: b"bytes" }.append_to(&mut body);
        let post = async |path, body| {
            client.send(&target.address, &Request::new(Method::Post, path).body(body)).await.unwrap()
        };
        assert_eq!(post(bundle::WRITE_TARGET, &body).await.read_whole(99).await.unwrap(), b"missing\n");
        assert_eq!(post(bundle::WRITE_TARGET, &body[1..]).await.status(), 400);
        assert_eq!(get(&client, &target, &committed(1), Method::Get).await.0.status(), 404);
        assert_eq!(post("/drain", b"").await.status(), 200);
        put(&client, &source, &committed(1), b"bytes").await;
        let transfer = Transfer { client: &client, from: &source.address, to: &target.address, timeout: LONG };
        let outcomes = transfer.many(&[1, 2].map(committed)).await;
        assert!(matches!(outcomes[..], [TargetFailed(TransferFailure::Refused { .. }), SourceMissing]), "{outcomes:?}");
    });
}
