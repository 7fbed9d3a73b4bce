//! Bodies in the `aws-chunked` encoding that arrive in pieces of any size. The first two bytes set the size of the
//! pieces and the declared length of the content.

use std::sync::LazyLock;

use lode_core::auth::access_key::SecretKey;
use lode_core::base::time::WallTime;
use lode_core::s3::checksum::S3Checksum;
use lode_core::s3::chunked::ChunkedBody;
use lode_core::s3::error::ErrorCode;
use lode_core::s3::request::RequestHead;
use lode_core::s3::signature::{Chunks, Claim, Payload, SigningKey};

/// Unsigned chunks, signed ones, and signed ones with a trailer. The corpus has a valid body of each kind.
static KINDS: LazyLock<[Chunks; 3]> = LazyLock::new(|| {
    [
        Chunks { signer: None, trailer: true },
        signed(
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD",
            "99385f724344d304aa3f5299567b4d6deb5a4bc2e410c26dbb15588dd85ae282",
        ),
        signed(
            "STREAMING-AWS4-HMAC-SHA256-PAYLOAD-TRAILER",
            "1c6af582f6d5ae763ae3ff21ef576aef37e8707d6b03f39f073c5632fbb714a7",
        ),
    ]
});

/// However the bytes are split, the content is the same, and it is never longer than declared.
pub fn s3_chunked_body(data: &[u8]) {
    let [piece, length, body @ ..] = data else { return };
    for (kind, has_checksum) in KINDS.iter().flat_map(|kind| [(kind, false), (kind, true)]) {
        let whole = read(kind, body, body.len().max(1), *length, has_checksum);
        assert_eq!(read(kind, body, 1, *length, has_checksum), whole, "byte by byte");
        assert_eq!(read(kind, body, usize::from(*piece) + 1, *length, has_checksum), whole, "in pieces");
        if let Ok((content, checksum)) = whole {
            assert_eq!(content.len(), usize::from(*length));
            assert_eq!(checksum.is_some(), has_checksum);
        }
    }
}

/// The chunks of a request with this signature.
fn signed(payload: &str, signature: &str) -> Chunks {
    let authorization = format!(
        "AWS4-HMAC-SHA256 Credential=example/20261220/us-east-1/s3/aws4_request,\
         SignedHeaders=host;x-amz-content-sha256;x-amz-date,Signature={signature}"
    );
    let headers: [(&str, &[u8]); 4] = [
        ("host", b"localhost"),
        ("x-amz-date", b"20261220T120000Z"),
        ("x-amz-content-sha256", payload.as_bytes()),
        ("authorization", authorization.as_bytes()),
    ];
    let head = RequestHead { method: "PUT", target: b"/bucket/key", headers: &headers };
    let claim = Claim::read(&head, &[], WallTime::from_millis(1_797_768_000_000));
    let Ok(Some(claim)) = claim else { unreachable!("the head is valid") };
    let key = SigningKey::derive(&SecretKey::new("an/example+secret/that/opens=nothing".to_owned()), claim.scope());
    let Ok(Payload::Chunked(chunks)) = claim.verify(&head, &key) else { unreachable!("the signature is right") };
    chunks
}

fn read(
    kind: &Chunks,
    body: &[u8],
    piece_bytes: usize,
    length: u8,
    has_checksum: bool,
) -> Result<(Vec<u8>, Option<S3Checksum>), ErrorCode> {
    let length = length.to_string();
    let headers: [(&str, &[u8]); 2] =
        [("x-amz-decoded-content-length", length.as_bytes()), ("x-amz-trailer", b"x-amz-checksum-crc32")];
    let headers = headers.get(..if has_checksum { 2 } else { 1 }).unwrap_or_default();
    let head = RequestHead { method: "PUT", target: b"/bucket/key", headers };
    let mut reader = ChunkedBody::new(&head, kind.clone()).map_err(|error| error.code())?;
    let mut content = Vec::new();
    for mut piece in body.chunks(piece_bytes) {
        while let Some(next) = reader.next(&mut piece).map_err(|error| error.code())? {
            assert!(!next.is_empty(), "a piece of content has bytes");
            content.extend_from_slice(next);
        }
        assert!(piece.is_empty(), "all of a piece is read");
    }
    reader.finish().map(|checksum| (content, checksum)).map_err(|error| error.code())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Otherwise the fuzzer would never get past the first signature.
    #[test]
    fn the_signed_bodies_in_the_corpus_are_valid() {
        let [_, without_trailer, with_trailer] = &*KINDS;
        let bodies: [(_, &[u8]); 2] = [
            (without_trailer, include_bytes!("../../corpus/s3_chunked_body/signed")),
            (with_trailer, include_bytes!("../../corpus/s3_chunked_body/signed_trailer")),
        ];
        for (kind, data) in bodies {
            let [_, length, body @ ..] = data else { panic!("the file is too short") };
            assert_eq!(read(kind, body, 7, *length, kind.trailer).map(|(content, _)| content), Ok(b"hello".to_vec()));
        }
    }
}
