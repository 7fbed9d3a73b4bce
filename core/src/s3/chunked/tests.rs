use alloc::{format, vec};

use proptest::prelude::*;

use super::*;
use crate::auth::access_key::SecretKey;
use crate::base::time::WallTime;
use crate::s3::signature::{Claim, Payload, SigningKey};

const CRC32: (&str, &[u8]) = ("x-amz-trailer", b"x-amz-checksum-crc32");

/// Decodes the body of an anonymous request, fed in pieces of `piece_bytes`.
fn read(headers: &[(&str, &[u8])], body: &[u8], piece_bytes: usize) -> Result<(Vec<u8>, Option<S3Checksum>), S3Error> {
    let head = RequestHead { method: "PUT", target: b"/bucket/key", headers };
    feed(ChunkedBody::new(&head, Chunks { signer: None, trailer: true })?, body, piece_bytes)
}

fn feed(mut body: ChunkedBody, bytes: &[u8], piece_bytes: usize) -> Result<(Vec<u8>, Option<S3Checksum>), S3Error> {
    let mut content = Vec::new();
    for mut piece in bytes.chunks(piece_bytes) {
        while let Some(next) = body.next(&mut piece)? {
            content.extend_from_slice(next);
        }
        assert!(piece.is_empty());
    }
    body.finish().map(|checksum| (content, checksum))
}

#[test]
fn a_checksum_can_follow_the_content() {
    let headers = [("x-amz-decoded-content-length", &b"5"[..]), CRC32];
    let checksum = S3Checksum::read(ChecksumAlgorithm::Crc32, "NhCmhg==").unwrap();
    for end in ["\r\n\r\n", "\n\r\n\r\n", "\n\r\n", "  \r\n\r\n"] {
        let body = format!("3\r\nhel\r\n2;\r\nlo\r\n0\r\nx-amz-checksum-crc32:NhCmhg=={end}");
        for piece_bytes in [1, 2, 7, body.len()] {
            assert_eq!(
                read(&headers, body.as_bytes(), piece_bytes),
                Ok((b"hello".to_vec(), Some(checksum))),
                "{body:?}"
            );
        }
        for end in 0..body.len() - 4 {
            assert!(read(&headers, &body.as_bytes()[..end], 7).is_err(), "cut at {end}");
        }
    }
}

#[test]
fn what_is_malformed_is_refused() {
    let content_length = ("x-amz-decoded-content-length", &b"5"[..]);
    let plain = &[content_length][..];
    assert!(read(plain, b"5\r\nhello\r\n0\r\n\r\n", 9).is_ok());
    let long = format!("{}5\r\nhello\r\n0\r\n\r\n", "0".repeat(16));
    let lines = format!("5\r\nhello\r\n0\r\n{}\r\n", "a:b\r\n".repeat(17));
    for (headers, body) in [
        (plain, &b""[..]),
        (plain, b"hello"),
        (plain, b"5\nhello\r\n0\r\n\r\n"),
        (plain, b"5\r\nhello0\r\n\r\n"),
        (plain, b"4\r\nhello\r\n0\r\n\r\n"),
        (plain, b"4\r\nhell\r\n0\r\n\r\n"),
        (plain, b"6\r\nhello!\r\n0\r\n\r\n"),
        (plain, b"-5\r\nhello\r\n0\r\n\r\n"),
        (plain, b"+5\r\nhello\r\n0\r\n\r\n"),
        (plain, b"ffffffffffffffff\r\nhello\r\n0\r\n\r\n"),
        (plain, long.as_bytes()),
        (plain, lines.as_bytes()),
        (plain, b"5\r\nhello\r\n0\r\n\r\nx"),
        (plain, b"5\r\nhello\r\n0\r\n\r\n\r\n\r\n\r\n"),
        (plain, b"5\r\nhello\r\n0\r\nno header\r\n\r\n"),
        (plain, b"5\r\nhello\r\n0\r\nx-amz-checksum-crc32:NhCmhg==\r\n\r\n"),
        (&[content_length, CRC32], b"5\r\nhello\r\n0\r\n\r\n"),
        (&[content_length, CRC32], b"5\r\nhello\r\n0\r\nx-amz-checksum-crc32c:NhCmhg==\r\n\r\n"),
        (&[content_length, CRC32], b"5\r\nhello\r\n0\r\nx-amz-checksum-crc32:hello\r\n\r\n"),
        (&[], b"5\r\nhello\r\n0\r\n\r\n"),
        (&[("x-amz-decoded-content-length", b"+5")], b"5\r\nhello\r\n0\r\n\r\n"),
    ] {
        assert!(read(headers, body, 9).is_err(), "{}", body.escape_ascii());
    }
}

/// The examples from "Signature Calculations for the Authorization Header: Transferring Payload in Multiple Chunks" in
/// the S3 API reference, with and without a trailer. The reference shows a different trailer signature, made with
/// `AWS4-HMAC-SHA256-PAYLOAD`. But its text says that it must be `…-TRAILER`, and clients use that.
fn example(with_trailer: bool, change: impl Fn(&mut Vec<u8>)) -> Result<(Vec<u8>, Option<S3Checksum>), S3Error> {
    let (payload, signed, signature, signatures) = if with_trailer {
        (
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
            "content-encoding;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;x-amz-storage-class;x-amz-trailer",
            "106e2a8a18243abcf37539882f36619c00e2dfc72633413f02d3b74544bfeb8e",
            [
                "b474d8862b1487a5145d686f57f013e54db672cee1c953b3010fb58501ef5aa2",
                "1c1344b170168f8e65b41376b44b20fe354e373826ccbbe2c1d40a8cae51e5c7",
                "2ca2aba2005185cf7159c6277faf83795951dd77a3a99e6e65d5c9f85863f992",
            ],
        )
    } else {
        (
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
            "content-encoding;content-length;host;x-amz-content-sha256;x-amz-date;x-amz-decoded-content-length;x-amz-storage-class",
            "4f232c4386841ef735655705268965c44a0e4690baa4adea153f7db9fa80a0a9",
            [
                "ad80c730a21e5b8d04586a2213dd63b9a0e99e0e2307b0ade35a65485a288648",
                "0055627c9e194cb4542bae2aa5492e3c1575bbb81b612b7d234b86a503ef5497",
                "b6c6ea8a5354eaf15b3cb7646744f4275b71ea724fed81ceb9323e279d449df9",
            ],
        )
    };
    let authorization = format!(
        "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,SignedHeaders={signed},\
         Signature={signature}"
    );
    let mut headers = vec![
        ("Host", &b"s3.amazonaws.com"[..]),
        ("x-amz-date", b"20130524T000000Z"),
        ("x-amz-storage-class", b"REDUCED_REDUNDANCY"),
        ("Authorization", authorization.as_bytes()),
        ("x-amz-content-sha256", payload.as_bytes()),
        ("Content-Encoding", b"aws-chunked"),
        ("x-amz-decoded-content-length", b"66560"),
        ("Content-Length", b"66824"),
    ];
    if with_trailer {
        headers.push(("x-amz-trailer", b"x-amz-checksum-crc32c"));
    }
    let head = RequestHead { method: "PUT", target: b"/examplebucket/chunkObject.txt", headers: &headers };
    let claim = Claim::read(&head, &[], WallTime::from_millis(1_369_353_600_000))?.unwrap();
    let secret = SecretKey::new("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".into());
    let Payload::Chunked(chunks) = claim.verify(&head, &SigningKey::derive(&secret, claim.scope()))? else { panic!() };
    let mut body = Vec::new();
    for (size, signature) in [65_536, 1024, 0].into_iter().zip(signatures) {
        body.extend(format!("{size:x};chunk-signature={signature}\r\n").bytes());
        body.extend(vec![b'a'; size]);
        body.extend(if size == 0 { &b""[..] } else { b"\r\n" });
    }
    if with_trailer {
        body.extend(b"x-amz-checksum-crc32c:sOO8/Q==\r\nx-amz-trailer-signature:");
        body.extend(b"d81f82fc3505edab99d459891051a732e8730629a2e4a59689829ca17fe2e435\r\n");
    }
    body.extend(b"\r\n");
    change(&mut body);
    feed(ChunkedBody::new(&head, chunks)?, &body, 10_000)
}

#[test]
fn signed_chunks_are_checked() {
    for with_trailer in [false, true] {
        let (content, checksum) = example(with_trailer, |_| {}).unwrap();
        assert_eq!(content, vec![b'a'; 66_560]);
        assert_eq!(checksum.is_some(), with_trailer);
        // A byte of content, and the last signed line.
        for at in [1000, 66_000, 66_690] {
            let changed = example(with_trailer, |body| {
                let at = at.min(body.len() - 10);
                body[at] ^= 1;
            });
            assert_eq!(changed.map_err(|error| error.status()), Err(403), "{with_trailer} {at}");
        }
    }
    // The trailer of a signed body must be signed as well.
    let unsigned = example(true, |body| {
        let end = body.len() - 2 - "x-amz-trailer-signature:\r\n".len() - 64;
        body.truncate(end);
        body.extend(b"\r\n\r\n");
    });
    assert_eq!(unsigned.map_err(|error| error.code()), Err(ErrorCode::IncompleteBody));
    // The format of MinIO's Go clients.
    let from_go = example(true, |body| {
        let at = body.windows(8).position(|bytes| bytes == b"sOO8/Q==").unwrap() + 8;
        body.splice(at..at + 2, *b"\n\r\n");
    });
    assert!(from_go.is_ok(), "{from_go:?}");
    let without_end = example(true, |body| body.truncate(body.len() - 2));
    assert!(without_end.is_ok(), "{without_end:?}");
}

proptest! {
    #[test]
    fn the_content_comes_back_however_it_is_cut(pieces: Vec<Vec<u8>>, piece_bytes in 1_usize..40) {
        let content = pieces.concat();
        let mut body = Vec::new();
        for piece in pieces.iter().filter(|piece| !piece.is_empty()) {
            body.extend(format!("{:X}\r\n", piece.len()).bytes());
            body.extend(piece);
            body.extend(b"\r\n");
        }
        body.extend(b"0\r\n\r\n");
        let length = format!("{}", content.len());
        let headers = [("x-amz-decoded-content-length", length.as_bytes())];
        prop_assert_eq!(read(&headers, &body, piece_bytes), Ok((content, None)));
    }

    #[test]
    fn no_body_makes_it_panic(body: Vec<u8>, near in "([0-9a-f]{1,2}(;[a-z]{0,2})?\r?\n|x-amz-checksum-crc32:|[a-z]{0,9}\r?\n)*") {
        for body in [&body[..], near.as_bytes()] {
            let _ = read(&[("x-amz-decoded-content-length", b"99"), CRC32], body, 5);
        }
    }
}
