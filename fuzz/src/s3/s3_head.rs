//! Heads of S3 requests: the first line has the method and the target, and each further line has one `name: value`.

use std::net::IpAddr;

use lode_core::auth::access_key::SecretKey;
use lode_core::base::time::WallTime;
use lode_core::s3::call::{Call, VersionId};
use lode_core::s3::checksum::RequestedChecksum;
use lode_core::s3::conditions::{DeleteConditions, conditions, source_conditions};
use lode_core::s3::encryption::{CustomerKey, Requested};
use lode_core::s3::error::{ErrorCode, ErrorSubject};
use lode_core::s3::kept::UploadChecksum;
use lode_core::s3::proxy::TrustedProxies;
use lode_core::s3::request::RequestHead;
use lode_core::s3::signature::{Claim, Payload, SigningKey};
use lode_core::s3::upload::{UploadHeaders, content_md5};

const DOMAINS: [&str; 1] = ["s3.localhost"];

/// 2026-12-20T12:00:00Z, when the requests in the corpus were signed.
const NOW: WallTime = WallTime::from_millis(1_797_768_000_000);

/// Every head is either accepted or refused. Accepted requests keep within S3's limits. A valid signature becomes
/// invalid when the request is changed.
pub fn s3_head(data: &[u8]) {
    let mut lines = data.split(|&byte| byte == b'\n');
    let first = lines.next().unwrap_or_default();
    let space = first.iter().position(|&byte| byte == b' ').unwrap_or(first.len());
    let (method, target) = first.split_at(space);
    let headers: Vec<(&str, &[u8])> = lines.filter_map(header).collect();
    let method = str::from_utf8(method).unwrap_or_default();
    let head = RequestHead { method, target: target.get(1..).unwrap_or_default(), headers: &headers };
    match Call::read(&head, &DOMAINS) {
        Ok(call) => check_call(&head, &call),
        Err(error) => assert!(error.to_xml("/", "1").ends_with("</Error>") && error.status() >= 400),
    }
    let subject = ErrorSubject::from_head(&head, &DOMAINS);
    assert!(subject.complete(ErrorCode::NoSuchVersion.into()).to_xml("/", "1").ends_with("</Error>"));
    check_signature(&head);
    check_forwarded(&head);
    if let Ok(upload) = UploadHeaders::read(&head) {
        for (_, value) in upload.metadata.iter() {
            assert!(value.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()), "{value:?} fits into a header");
        }
        for (_, value) in &upload.standard {
            assert!(
                !value.bytes().any(|byte| byte.is_ascii_control() && byte != b'\t'),
                "{value:?} fits into a header"
            );
        }
        assert!(upload.tags.len() <= 10);
    }
    let _parsed_or_refused = (RequestedChecksum::read(&head), UploadChecksum::read(&head), content_md5(&head));
    let _parsed_or_refused = (conditions(&head), source_conditions(&head), DeleteConditions::read(&head));
    let _parsed_or_refused = (CustomerKey::of_read(&head), CustomerKey::of_source(&head));
    if let Ok(requested) = Requested::read(&head) {
        assert!(requested.is_explicit() || CustomerKey::of_upload(&head) == Ok(None));
    }
}

fn header(line: &[u8]) -> Option<(&str, &[u8])> {
    let colon = line.iter().position(|&byte| byte == b':')?;
    let (name, value) = line.split_at_checked(colon)?;
    Some((str::from_utf8(name).ok()?, value.get(1..)?))
}

fn check_call(head: &RequestHead<'_>, call: &Call) {
    let reads = matches!(head.method, "GET" | "HEAD");
    assert_eq!(call.writes(), !reads, "{call:?}");
    if let Call::Object { path, version, .. } = call {
        assert!((1..=1024).contains(&path.key.as_str().len()));
        assert!(version.as_ref().is_none_or(|version| VersionId::read(version.as_str()).as_ref() == Ok(version)));
    }
}

/// Whatever a client has sent, it cannot hide the address that a proxy adds, nor claim HTTPS against the proxy's word.
fn check_forwarded(head: &RequestHead<'_>) {
    let proxies: TrustedProxies = ["10.0.0.0/8".parse().expect("a network")].into_iter().collect();
    let added: [(&str, &[u8]); 2] = [("x-forwarded-for", b"192.0.2.7"), ("x-forwarded-proto", b"http")];
    let headers = [head.headers, &added].concat();
    let head = RequestHead { headers: &headers, ..*head };
    assert_eq!(proxies.forwarded([192, 0, 2, 7].into(), &head), None);
    let told = proxies.forwarded([10, 0, 0, 1].into(), &head).expect("the peer is trusted");
    assert!(told.client() == IpAddr::from([192, 0, 2, 7]) || told.client().is_unspecified());
    assert_eq!((told.is_secure(), told.authority().is_some()), (Some(false), told.host().is_some()));
}

fn check_signature(head: &RequestHead<'_>) {
    let Ok(Some(claim)) = Claim::read(head, &DOMAINS, NOW) else { return };
    let secret = SecretKey::new("an/example+secret/that/opens=nothing".to_owned());
    let key = SigningKey::derive(&secret, claim.scope());
    let Ok(payload) = claim.verify(head, &key) else { return };
    assert!(!matches!(payload, Payload::Chunked(chunks) if chunks.signer.is_none() && !chunks.trailer));
    let changed = RequestHead { method: "OTHER", ..*head };
    assert!(claim.verify(&changed, &key).is_err(), "the method is signed");
}
