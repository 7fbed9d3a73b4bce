//! The headers that decide what is sent, and those that are stored with an object: conditions, ranges, digests,
//! properties. The input has one `name: value` on each line.

use lode_core::base::checksum::Checksum;
use lode_core::http::conditions::{Access, Conditions, Current, Evaluated};
use lode_core::http::content_range::ContentRange;
use lode_core::http::digest::{ComputedDigests, Digest, DigestMismatch, RequestedDigests};
use lode_core::http::range::{ByteRange, Resolved};
use lode_core::http::select::{Content, Selection};
use lode_core::object::etag::ETag;
use lode_core::object::{MAX_HEADER_PROPERTIES_BYTES, Properties};
use lode_core::routes::access::BasicLogin;

/// The values read from headers are consistent. Whatever they say, only bytes within the object are sent.
pub fn headers(data: &[u8]) {
    let text = String::from_utf8_lossy(data);
    let headers: Vec<(&str, &str)> =
        text.lines().map(|line| line.split_once(": ").unwrap_or(("range", line))).collect();
    let digests = RequestedDigests::from_headers(headers.iter().copied());
    let _ = digests.map(|digests| check_digests(&digests));
    let conditions = Conditions::from_headers(headers.iter().copied());
    let _ = conditions.as_ref().map(check_conditions);
    check_properties(data);
    for (_, value) in headers {
        let range = ByteRange::parse(value);
        if let Some(range) = range {
            assert_eq!(ByteRange::parse(&range.to_string()), Some(range));
            for size_bytes in SIZES {
                check_range(range, size_bytes);
            }
        }
        for conditions in conditions.iter() {
            check_selection(&Selection { conditions: conditions.clone(), range, head_only: false });
        }
        check_tokens(value);
        let _time_or_error = value.parse::<lode_core::s3::timestamp::Timestamp>();
        let _login_or_none = BasicLogin::read(value);
    }
}

const SIZES: [u64; 6] = [0, 1, 2, 1000, u64::MAX - 1, u64::MAX];

/// The stored headers are limited in size, can be returned in a header, and can be sent to another server.
fn check_properties(data: &[u8]) {
    let lines = data.split(|&byte| byte == b'\n').filter_map(|line| {
        let at = line.windows(2).position(|two| two == b": ")?;
        let (name, value) = line.split_at(at);
        Some((str::from_utf8(name).ok()?, value.get(2..)?))
    });
    let Ok(properties) = Properties::from_headers(lines) else { return };
    assert_eq!(properties.to_string().parse().as_ref(), Ok(&properties));
    let bytes: usize = properties.headers().map(|(name, value)| name.len() + value.len()).sum();
    assert!(bytes <= MAX_HEADER_PROPERTIES_BYTES);
    for (_, value) in properties.iter() {
        assert!(!value.is_empty() && !value.contains(['\r', '\n', '\0']), "{value:?}");
    }
}

fn check_range(range: ByteRange, size_bytes: u64) {
    match range.resolve(size_bytes) {
        Resolved::Whole => assert_eq!(size_bytes, 0, "only of nothing can a part be all"),
        Resolved::Part { first, last } => assert!(first <= last && last < size_bytes),
        Resolved::Unsatisfiable => {}
    }
}

fn check_tokens(value: &str) {
    if let Ok(range) = value.parse::<ContentRange>() {
        assert_eq!(range.to_string().parse(), Ok(range));
        if let ContentRange::Part { first, last, size_bytes } = range {
            assert!(first <= last && size_bytes.is_none_or(|size_bytes| last < size_bytes), "{range}");
        }
    }
    if let Ok(tag) = value.parse::<ETag>() {
        assert_eq!(tag.to_string(), value);
    }
    if let Ok(checksum) = value.parse::<Checksum>() {
        assert_eq!(checksum.to_string(), value);
    }
}

fn check_digests(requested: &RequestedDigests) {
    let said: Vec<String> = [requested.sha256.map(Digest::Sha256), requested.md5.map(Digest::Md5)]
        .iter()
        .flatten()
        .map(Digest::to_string)
        .collect();
    let written = said.join(", ");
    let again =
        RequestedDigests::from_headers([("Repr-Digest", written.as_str())].into_iter().filter(|_| !said.is_empty()));
    assert_eq!(again.as_ref(), Ok(requested), "{written}");
    let computed = ComputedDigests { sha256: requested.sha256, md5: requested.md5 };
    assert_eq!(requested.matches(&computed), Ok(()));
    let other = ComputedDigests {
        sha256: requested.sha256.map(|hash| hash.map(|byte| !byte)),
        md5: requested.md5.map(|hash| hash.map(|byte| !byte)),
    };
    let matched = requested.matches(&other);
    assert_eq!(matched.is_ok(), requested.is_empty(), "a check that was asked for is made");
    let unchecked = requested.matches(&ComputedDigests::default());
    assert_eq!(unchecked.is_ok(), requested.is_empty());
    assert!(!matches!(unchecked, Err(DigestMismatch::Different { .. })));
}

fn check_conditions(conditions: &Conditions) {
    for current in currents() {
        let read = conditions.evaluate(Access::Read, current);
        let write = conditions.evaluate(Access::Write, current);
        assert_ne!(write, Evaluated::NotModified, "a write has no content to be spared");
        if current == Current::Absent {
            assert_eq!(read, Evaluated::Proceed, "that is a 404, whatever the conditions say");
        } else {
            assert_eq!(read == Evaluated::Proceed, write == Evaluated::Proceed, "a condition holds or not");
        }
    }
}

fn check_selection(selection: &Selection) {
    for current in currents() {
        let (Current::Untagged | Current::Tagged(_)) = current else { continue };
        let tag = if let Current::Tagged(tag) = current { Some(tag) } else { None };
        for size_bytes in SIZES {
            let content = selection.select(size_bytes, tag);
            if let Some((first, length_bytes)) = content.body() {
                let end = u128::from(first) + u128::from(length_bytes);
                assert!(end <= u128::from(size_bytes), "{content:?} of {size_bytes}");
            }
            match content {
                Content::Whole { size_bytes: said } => assert_eq!(said, Some(size_bytes)),
                Content::Part { size_bytes: said, .. } | Content::Unsatisfiable { size_bytes: said } => {
                    assert_eq!(said, size_bytes);
                    assert!(selection.range.is_some());
                }
                Content::NotModified | Content::PreconditionFailed => {}
            }
            if let Some(said) = content.content_range() {
                assert_eq!(said.to_string().parse(), Ok(said));
            }
        }
    }
}

fn currents() -> [Current; 4] {
    let tag = |byte| Current::Tagged(ETag::new(Checksum::new([byte; 32])));
    [Current::Absent, Current::Untagged, tag(0), tag(0xab)]
}
