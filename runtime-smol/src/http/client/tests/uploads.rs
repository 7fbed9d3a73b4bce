//! Streamed request bodies, and answers that arrive before their end.

use std::sync::mpsc::{self, Receiver};
use std::time::Instant;

use super::*;
use crate::http::client::{Upload, UploadState};

const CREATED: &[u8] = b"HTTP/1.1 201 Created\r\ncontent-length: 0\r\n\r\n";

/// Reports the head and the given number of bytes after it, answers 201, and then reports anything else that arrives.
fn recording(body_bytes: usize) -> (FakeServer, Receiver<(Vec<u8>, bool)>) {
    let (sender, seen) = mpsc::channel();
    let server = FakeServer::start(move |_, mut stream| {
        let head = read_head(&mut stream).unwrap().into_bytes();
        sender.send((head, true)).unwrap();
        let mut body = vec![0; body_bytes];
        let whole = stream.read_exact(&mut body).is_ok();
        sender.send((body, whole)).unwrap();
        stream.write_all(CREATED).unwrap();
        sender.send(read_to_end(&mut stream)).unwrap();
    });
    (server, seen)
}

fn next(seen: &Receiver<(Vec<u8>, bool)>) -> String {
    String::from_utf8(seen.recv_timeout(LONG).unwrap().0).unwrap()
}

async fn put(client: &HttpClient, server: &FakeServer, bytes: Option<u64>) -> Upload {
    client.upload(&server.address, &Request::new(Method::Put, "/o").header("x-a", "b"), bytes).await.unwrap()
}

/// Writes until the server has answered.
async fn write_without_end(upload: &mut Upload) -> Result<(), ClientError> {
    let chunk = vec![7; 256 * 1024];
    while upload.write(&chunk).await? == UploadState::Open {}
    Ok(())
}

#[test]
fn chunks_are_exactly_right_on_the_wire() {
    let large = "L".repeat(300_000);
    let expected = format!("5\r\nfirst\r\n1a\r\nabcdefghijklmnopqrstuvwxyz\r\n493e0\r\n{large}\r\n0\r\n\r\n");
    let (server, seen) = recording(expected.len());
    smol::block_on(async {
        let client = client();
        let mut upload = put(&client, &server, None).await;
        for chunk in ["first", "", "abcdefghijklmnopqrstuvwxyz", &large] {
            assert_eq!(upload.write(chunk.as_bytes()).await.unwrap(), UploadState::Open);
        }
        assert_eq!(upload.finish().await.unwrap().status(), 201);
        assert_eq!(client.idle_connections(), 1);
    });
    let head = format!("PUT /o HTTP/1.1\r\nhost: {}\r\nx-a: b\r\ntransfer-encoding: chunked\r\n\r\n", server.address);
    assert_eq!(next(&seen), head);
    assert_eq!(next(&seen), expected);
    assert_eq!(next(&seen), "");
}

#[test]
fn an_upload_of_known_length_is_exactly_right_on_the_wire() {
    let large = "L".repeat(300_000);
    let (server, seen) = recording(300_005);
    smol::block_on(async {
        let client = client();
        let mut upload = put(&client, &server, Some(300_005)).await;
        for chunk in ["first", "", &large] {
            assert_eq!(upload.write(chunk.as_bytes()).await.unwrap(), UploadState::Open);
        }
        assert_eq!(upload.finish().await.unwrap().status(), 201);
        assert_eq!(client.idle_connections(), 1);
    });
    let head = format!("PUT /o HTTP/1.1\r\nhost: {}\r\nx-a: b\r\ncontent-length: 300005\r\n\r\n", server.address);
    assert_eq!(next(&seen), head);
    assert_eq!(next(&seen), format!("first{large}"));
    assert_eq!(next(&seen), "");
}

#[test]
fn empty_uploads_are_whole() {
    for (bytes, body) in [(Some(0), ""), (None, "0\r\n\r\n")] {
        let (server, seen) = recording(body.len());
        smol::block_on(async {
            assert_eq!(put(&client(), &server, bytes).await.finish().await.unwrap().status(), 201);
        });
        next(&seen);
        assert_eq!((next(&seen), next(&seen)), (body.to_owned(), String::new()));
    }
}

#[test]
fn a_body_in_memory_follows_its_head() {
    for size in [1, 100_000, 10_000_000] {
        let (server, seen) = recording(size);
        let body = "b".repeat(size);
        let request = Request::new(Method::Put, "/o").body(body.as_bytes());
        assert_eq!(fetch(&client(), &server, &request).unwrap(), ok(201, ""));
        assert!(next(&seen).ends_with(&format!("\r\ncontent-length: {size}\r\n\r\n")));
        assert_eq!((next(&seen), next(&seen)), (body, String::new()));
    }
}

const FORBIDDEN: &[u8] = b"HTTP/1.1 403 Forbidden\r\ncontent-length: 6\r\n\r\nno way";

/// Answers the head with 403, then treats the upload as `then` says.
fn refusing(then: impl Fn(TcpStream) + Send + Sync + 'static) -> FakeServer {
    FakeServer::start(move |_, mut stream| {
        read_head(&mut stream).unwrap();
        stream.write_all(FORBIDDEN).unwrap();
        then(stream);
    })
}

fn refusals() -> [(&'static str, FakeServer); 3] {
    let stops_reading = refusing(|_stream| thread::sleep(LONG));
    // Closing with unread bytes resets the connection, so the client's next write fails with a broken pipe.
    let hangs_up = refusing(drop);
    let reads_on = refusing(|mut stream| drop(std::io::copy(&mut stream, &mut std::io::sink())));
    [("stops reading", stops_reading), ("hangs up", hangs_up), ("reads on", reads_on)]
}

#[test]
fn an_early_403_ends_an_upload_at_once() {
    for (what, server) in refusals() {
        for bytes in [None, Some(1 << 50)] {
            smol::block_on(async {
                let client = client();
                let mut upload = put(&client, &server, bytes).await;
                write_without_end(&mut upload).await.unwrap();
                assert_eq!(upload.write(b"no more is sent").await.unwrap(), UploadState::Answered);
                let mut response = upload.finish().await.unwrap();
                assert_eq!((response.status(), read_all(&mut response).await.unwrap()), ok(403, "no way"), "{what}");
                assert_eq!(client.open_connections(), 0, "{what}: a half-sent request leaves a connection in doubt");
            });
        }
    }
}

#[test]
fn an_early_403_to_a_body_in_memory_is_the_answer() {
    let body = vec![7; 64 << 20];
    for (what, server) in refusals() {
        let client = client();
        let answer = fetch(&client, &server, &Request::new(Method::Put, "/o").body(&body));
        assert_eq!(answer.unwrap(), ok(403, "no way"), "{what}");
    }
}

#[test]
fn an_early_403_that_comes_while_the_caller_is_busy_is_the_answer() {
    for (what, server) in refusals() {
        early_403_between_chunks(what, &server);
    }
}

fn early_403_between_chunks(what: &str, server: &FakeServer) {
    smol::block_on(async {
        let client = client();
        let mut upload = put(&client, server, Some(1 << 20)).await;
        // These chunks never fill a buffer, so no write waits for the server.
        let began = Instant::now();
        while upload.write(&[7]).await.unwrap() == UploadState::Open {
            assert!(began.elapsed() < LONG / 2, "{what}");
            thread::sleep(Duration::from_millis(100));
        }
        let mut response = upload.finish().await.unwrap();
        assert_eq!((response.status(), read_all(&mut response).await.unwrap()), ok(403, "no way"));
    });
}

#[test]
fn an_early_403_wakes_an_upload_that_waits_for_room() {
    let server = FakeServer::start(|_, mut stream| {
        read_head(&mut stream).unwrap();
        // By now the client has filled all buffers of the kernel.
        thread::sleep(Duration::from_millis(200));
        stream.write_all(FORBIDDEN).unwrap();
        thread::sleep(LONG);
    });
    let (started, body) = (Instant::now(), vec![7; 64 << 20]);
    let answer = fetch(&client(), &server, &Request::new(Method::Put, "/o").body(&body));
    assert_eq!(answer.unwrap(), ok(403, "no way"));
    assert!(started.elapsed() < LONG / 2);
}

#[test]
fn a_server_gets_the_body_once_it_wants_it() {
    let consenting = FakeServer::start(|_, mut stream| {
        read_head(&mut stream).unwrap();
        stream.set_read_timeout(Some(Duration::from_millis(100))).unwrap();
        assert!(stream.read(&mut [0]).is_err(), "no part of the body may come before the consent");
        stream.set_read_timeout(None).unwrap();
        stream.write_all(b"HTTP/1.1 100 Continue\r\n\r\n").unwrap();
        stream.read_exact(&mut [0; 5]).unwrap();
        stream.write_all(CREATED).unwrap();
        read_to_end(&mut stream);
    });
    let silent = FakeServer::start(|_, mut stream| drop(read_to_end(&mut stream)));
    let refusing = refusing(|mut stream| drop(read_to_end(&mut stream)));
    smol::block_on(async {
        let client = client();
        let request = Request::new(Method::Put, "/o").header("expect", "100-continue");
        let upload = async |server: &FakeServer| client.upload(&server.address, &request, Some(5)).await.unwrap();

        let mut taken = upload(&consenting).await;
        assert_eq!(taken.await_consent(LONG).await.unwrap(), UploadState::Open);
        assert_eq!(taken.write(b"12345").await.unwrap(), UploadState::Open);
        assert_eq!(taken.finish().await.unwrap().status(), 201);

        let mut refused = upload(&refusing).await;
        assert_eq!(refused.await_consent(LONG).await.unwrap(), UploadState::Answered);
        assert_eq!(refused.finish().await.unwrap().status(), 403);

        let limit = Duration::from_millis(50);
        let unanswered = upload(&silent).await.await_consent(limit).await;
        assert!(matches!(unanswered, Err(ClientError::HeadTimedOut { .. })), "{unanswered:?}");
    });
}

#[test]
fn an_interim_answer_does_not_end_an_upload() {
    let server = FakeServer::start(|_, mut stream| {
        read_head(&mut stream).unwrap();
        stream.write_all(b"HTTP/1.1 100 Continue\r\n\r\n").unwrap();
        stream.read_exact(&mut [0; 10]).unwrap();
        stream.write_all(CREATED).unwrap();
        read_to_end(&mut stream);
    });
    smol::block_on(async {
        let client = client();
        let mut upload = put(&client, &server, Some(10)).await;
        for _ in 0..2 {
            assert_eq!(upload.write(b"12345").await.unwrap(), UploadState::Open);
            thread::sleep(Duration::from_millis(50));
        }
        assert_eq!(upload.finish().await.unwrap().status(), 201);
        assert_eq!(client.idle_connections(), 1);
    });
}

#[test]
fn a_dropped_upload_is_a_cut_body_for_the_server() {
    for (bytes, expected) in [(Some(10), "12345"), (None, "5\r\n12345\r\n")] {
        let (server, seen) = recording(1 << 20);
        let client = client();
        smol::block_on(async {
            let mut upload = put(&client, &server, bytes).await;
            assert_eq!(upload.write(b"12345").await.unwrap(), UploadState::Open);
        });
        assert_eq!(client.open_connections(), 0);
        next(&seen);
        let (body, whole) = seen.recv_timeout(LONG).unwrap();
        assert!(!whole);
        assert_eq!(&body[..=expected.len()], format!("{expected}\0").as_bytes());
    }
}

#[test]
fn an_upload_that_is_too_short_is_a_cut_body_and_an_error() {
    let (server, seen) = recording(10);
    smol::block_on(async {
        let client = client();
        let mut upload = put(&client, &server, Some(10)).await;
        assert_eq!(upload.write(b"12345").await.unwrap(), UploadState::Open);
        let error = upload.finish().await.unwrap_err();
        assert!(matches!(error, ClientError::UploadLength { announced: 10, given: 5 }));
        assert_eq!(client.open_connections(), 0);
    });
    next(&seen);
    assert!(!seen.recv_timeout(LONG).unwrap().1);
}

#[test]
fn a_chunk_that_goes_too_far_is_not_sent() {
    let (server, seen) = recording(10);
    smol::block_on(async {
        let mut upload = put(&client(), &server, Some(10)).await;
        assert_eq!(upload.write(b"12345").await.unwrap(), UploadState::Open);
        let error = upload.write(b"678901").await.unwrap_err();
        assert!(matches!(error, ClientError::UploadLength { announced: 10, given: 11 }));
        assert!(upload.finish().await.is_err());
    });
    next(&seen);
    assert!(!seen.recv_timeout(LONG).unwrap().1);
}

#[test]
fn an_upload_that_nobody_reads_stalls() {
    let server = FakeServer::start(|_, mut stream| {
        read_head(&mut stream).unwrap();
        thread::sleep(LONG);
    });
    let client = HttpClient::new(ClientLimits { stall: Duration::from_millis(200), ..ClientLimits::default() });
    smol::block_on(async {
        let mut upload = put(&client, &server, None).await;
        let error = write_without_end(&mut upload).await.unwrap_err();
        assert!(matches!(error, ClientError::Stalled { .. }), "{error:?}");
        assert!(upload.finish().await.is_err());
    });
    assert_eq!(client.open_connections(), 0);
}

#[test]
fn a_server_that_dies_within_an_upload_is_an_error() {
    let server = FakeServer::start(|_, mut stream| {
        read_head(&mut stream).unwrap();
        stream.read_exact(&mut [0; 1000]).unwrap();
    });
    smol::block_on(async {
        let mut upload = put(&client(), &server, None).await;
        let error = write_without_end(&mut upload).await.unwrap_err();
        assert!(matches!(error, ClientError::ClosedBeforeAnswer { .. }), "{error:?}");
    });
}

#[test]
fn an_upload_has_one_body() {
    let (server, _seen) = recording(0);
    let request = Request::new(Method::Put, "/o").body(b"x");
    let refused = smol::block_on(client().upload(&server.address, &request, None));
    assert!(matches!(refused, Err(ClientError::BadRequest(_))));
}
