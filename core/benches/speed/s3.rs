//! The cost of parsing and verifying a signed request, and of decoding its body.

use lode_core::auth::access_key::{Access, SecretKey};
use lode_core::base::time::WallTime;
use lode_core::s3::call::Call;
use lode_core::s3::chunked::ChunkedBody;
use lode_core::s3::request::RequestHead;
use lode_core::s3::signature::{Chunks, Claim, Payload, Scope, SigningKey};

/// The first example in the S3 API reference.
const HEAD: RequestHead<'static> = RequestHead {
    method: "GET",
    target: b"/test.txt",
    headers: &[
        ("Host", b"examplebucket.s3.amazonaws.com"),
        ("Range", b"bytes=0-9"),
        ("x-amz-date", b"20130524T000000Z"),
        ("x-amz-content-sha256", b"e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855"),
        (
            "Authorization",
            b"AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,\
              SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,\
              Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41",
        ),
    ],
};

const NOW: WallTime = WallTime::from_millis(1_369_353_600_000);

fn secret_and_scope() -> (SecretKey, Scope) {
    let secret = SecretKey::new("wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY".to_owned());
    (secret, Claim::read(&HEAD, &[], NOW).unwrap().unwrap().scope().clone())
}

fn key() -> SigningKey {
    let (secret, scope) = secret_and_scope();
    SigningKey::derive(&secret, &scope)
}

const CHUNK_BYTES: usize = 64 * 1024;

/// The head of a PUT with a chunked body.
const PUT: RequestHead<'static> =
    RequestHead { method: "PUT", target: b"/a", headers: &[("x-amz-decoded-content-length", b"65536")] };

fn chunked() -> Vec<u8> {
    [&b"10000\r\n"[..], &[7; CHUNK_BYTES], b"\r\n0\r\n\r\n"].concat()
}

measured! {
    understand_s3_get(head: RequestHead<'static> = HEAD) -> Call {
        Call::read(head, &["s3.amazonaws.com"]).unwrap()
    }
    check_signature(known: (RequestHead<'static>, SigningKey) = (HEAD, key())) -> Payload {
        let (head, key) = known;
        Claim::read(head, &[], NOW).unwrap().unwrap().verify(head, key).unwrap()
    }
    admit_s3_get(known: (RequestHead<'static>, SigningKey) = (HEAD, key())) -> bool {
        let (head, key) = known;
        Claim::read(head, &[], NOW).unwrap().unwrap().verify(head, key).unwrap();
        Access::FULL.allows_call(&Call::read(head, &["s3.amazonaws.com"]).unwrap())
    }
    read_chunked_64_kib(bytes: Vec<u8> = chunked()) -> usize {
        let mut body = ChunkedBody::new(&PUT, Chunks { signer: None, trailer: false }).unwrap();
        let (mut rest, mut count) = (bytes.as_slice(), 0);
        while let Some(content) = body.next(&mut rest).unwrap() {
            count += content.len();
        }
        body.finish().unwrap();
        count
    }
    derive_signing_key(known: (SecretKey, Scope) = secret_and_scope()) -> SigningKey {
        SigningKey::derive(&known.0, &known.1)
    }
}
