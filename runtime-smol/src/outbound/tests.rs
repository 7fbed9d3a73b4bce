use std::io::{BufRead as _, BufReader, Read as _, Write as _};
use std::net::TcpListener;
use std::thread;

use super::*;

/// So many bytes, and then an error in place of the end.
struct Damaged(usize);

impl Content for Damaged {
    fn read<'a>(&'a mut self, into: &'a mut [u8]) -> BoxFuture<'a, Result<usize, Error>> {
        let count = into.len().min(self.0);
        self.0 -= count;
        Box::pin(async move { if count == 0 { Err(Error::broken("damaged")) } else { Ok(count) } })
    }
}

/// Sends a PUT to a server that answers right after the head. Also returns how much of the body has arrived.
fn put(content: Box<dyn Content>, length_bytes: u64, answer: &'static [u8]) -> (Result<Headers, Error>, usize) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let host = listener.local_addr().unwrap().to_string();
    let server = thread::spawn(move || {
        let mut stream = BufReader::new(listener.accept().unwrap().0);
        while stream.read_line(&mut String::new()).unwrap() > 2 {}
        stream.get_mut().write_all(answer).unwrap();
        stream.bytes().map_while(Result::ok).count()
    });
    let (headers, body) = (Headers(vec![("x-amz-meta-a".into(), "ä".into())]), Body::Stream { content, length_bytes });
    let request = Request { method: "PUT", host, target: "/b/k".into(), headers, body };
    let headers = smol::block_on(S3Transport::new(false, None).unwrap().send(request)).map(|response| response.headers);
    (headers, server.join().unwrap())
}

#[test]
fn content_that_fails_or_has_another_length_never_arrives_whole() {
    let damaged: Box<dyn Content> = Box::new(Damaged(300_000));
    for (content, cause) in
        [(damaged, "damaged"), (content_of(vec![0; 300_001]), "length"), (content_of(vec![0; 9]), "length")]
    {
        let (outcome, arrived) = put(content, 300_000, b"");
        assert!(outcome.unwrap_err().message.contains(cause) && arrived < 300_000);
    }
}

#[test]
fn an_early_answer_ends_an_upload_and_is_no_success() {
    let endless = |answer| put(Box::new(Damaged(usize::MAX)), 1 << 40, answer).0;
    let headers = endless(b"HTTP/1.1 403 No\r\nA: \xe4\r\nB: \xc3\xa4\r\ncontent-length: 0\r\n\r\n").unwrap();
    assert_eq!([headers.get("a"), headers.get("b")], [Some("ä"); 2]);
    assert!(
        endless(b"HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n")
            .unwrap_err()
            .message
            .contains("before all data was sent")
    );
}

#[test]
fn all_transfers_share_the_rate() {
    let (transport, began) = (S3Transport::new(false, None).unwrap().with_rate(100_000), Instant::now());
    smol::block_on(futures::future::join_all((0..10).map(|_| transport.meter.pass(1000))));
    assert!(began.elapsed() >= Duration::from_millis(99));
    assert_eq!(transport.moved_bytes(), 10_000);
}
