use alloc::format;
use alloc::vec::Vec;

use proptest::collection::vec;
use proptest::prelude::*;

use super::*;

/// Any properties, including names that this release does not know.
pub(crate) fn any_properties() -> impl Strategy<Value = Properties> {
    let name = prop_oneof![
        prop::sample::select(Properties::HEADERS.to_vec()).prop_map(str::to_string),
        "[a-z0-9!#$%&'*+.^_`|~-]{1,8}",
    ];
    let value = "([^\\x00-\\x20\\x7f]([^\\x00-\\x08\\x0a-\\x1f\\x7f]{0,10}[^\\x00-\\x20\\x7f])?)?";
    vec((name, value), 0..5).prop_map(|entries| {
        let mut properties = Properties::default();
        for (name, value) in entries {
            // Skip names that exist already.
            let _twice = properties.insert(&name, &value);
        }
        properties
    })
}

fn of(headers: &[(&str, &str)]) -> Result<Properties, PropertiesError> {
    Properties::from_headers(headers.iter().map(|(name, value)| (*name, value.as_bytes())))
}

#[test]
fn headers_are_kept_byte_for_byte_and_others_are_passed_over() {
    let disposition = "attachment; filename=\"é\t 100%.txt\"";
    let properties = of(&[
        ("host", "h"),
        ("expires", "0"),
        ("content-encoding", " gzip "),
        ("content-disposition", disposition),
        ("content-encoding", "br"),
        ("cache-control", ""),
        ("content-type", "text/css"),
    ]);
    let properties = properties.unwrap();
    let headers = [("content-disposition", disposition), ("content-encoding", "gzip, br"), ("expires", "0")];
    assert!(properties.headers().eq(headers));
    let text =
        "content-disposition=attachment;%20filename=\"%C3%A9%09%20100%25.txt\" content-encoding=gzip,%20br expires=0";
    assert_eq!(properties.to_string(), text);
    assert_eq!(text.parse(), Ok(properties));
}

#[test]
fn what_this_release_does_not_know_is_kept_and_told_to_no_client() {
    let text = "content-encoding=gzip x-s3-md5=9a0364b9e99bb480dd25e1f0284c8555";
    let properties: Properties = text.parse().unwrap();
    assert_eq!(properties.get("x-s3-md5"), Some("9a0364b9e99bb480dd25e1f0284c8555"));
    assert!(properties.headers().eq([("content-encoding", "gzip")]));
    assert_eq!(properties.to_string(), text);
}

#[test]
fn what_cannot_be_kept_is_refused_with_its_cause() {
    let name = || "content-disposition".to_string();
    let latin_1 = Properties::from_headers([("content-disposition", &b"attachment; filename=\xe9"[..])]);
    assert_eq!(latin_1, Err(PropertiesError::NotUtf8 { name: name() }));
    assert_eq!(of(&[("content-disposition", "a\u{7f}")]), Err(PropertiesError::Value { name: name() }));
    let twice = of(&[("content-disposition", "a"), ("content-disposition", "a")]);
    assert_eq!(twice, Err(PropertiesError::Twice { name: name() }));
    for codings in ["aws-chunked", "gzip, AWS-Chunked", "aws-chunked,gzip"] {
        assert_eq!(of(&[("content-encoding", codings)]), Err(PropertiesError::AwsChunked));
    }
    let longest = "x".repeat(MAX_HEADER_PROPERTIES_BYTES - "expires".len());
    assert_eq!(of(&[("expires", &longest)]).unwrap().get("expires"), Some(longest.as_str()));
    let longer = longest + "x";
    assert_eq!(of(&[("expires", &longer)]), Err(PropertiesError::TooMuchInHeaders { bytes: 2049 }));
    let escaped = "é".repeat(1000);
    assert!(matches!(of(&[("expires", &escaped)]), Err(PropertiesError::TooMuch { .. })));
}

#[test]
fn whatever_is_written_in_another_way_is_refused() {
    for text in [
        " ", "a", "=b", "a=b ", " a=b", "a=b  b=c", "b=c a=b", "a=b a=c", "A=b", "a=%62", "a=%c3%a9", "a=%FF", "a=é",
        "a=%0A", "a=%20b", "a=b\t", "a=%",
    ] {
        assert!(text.parse::<Properties>().is_err(), "{text:?}");
    }
    let text = |bytes: usize| format!("a={}", "b".repeat(bytes - 2));
    assert!(text(MAX_PROPERTIES_BYTES).parse::<Properties>().is_ok());
    let too_long = text(MAX_PROPERTIES_BYTES + 1).parse::<Properties>();
    assert_eq!(
        too_long,
        Err(PropertiesError::TooMuch { bytes: MAX_PROPERTIES_BYTES + 1, most_bytes: MAX_PROPERTIES_BYTES })
    );
}

proptest! {
    #[test]
    fn properties_survive_being_written_and_read(properties in any_properties()) {
        let text = properties.to_string();
        let is_header = text.bytes().all(|byte| byte == b' ' || byte.is_ascii_graphic()) && text.trim() == text;
        prop_assert!(is_header && text.len() <= MAX_PROPERTIES_BYTES, "{text:?}");
        prop_assert_eq!(text.parse(), Ok(properties));
    }

    #[test]
    fn a_text_that_is_read_is_the_one_that_is_written(text in "[abA]{1,2}=(b|é|=|%25|%62|%0a|%C3%A9){0,3}( [abA]{1,2}=(b|%20|%25){0,3}){0,2}") {
        if let Ok(properties) = text.parse::<Properties>() {
            prop_assert_eq!(properties.to_string(), text);
        }
    }

    /// A client gets back exactly what it sent, or the request is refused.
    #[test]
    fn headers_come_back_as_they_were(values in vec(("[a-z]{0,3}[^\\r\\n]{0,20}", 0..5_usize), 0..5)) {
        let headers: Vec<(&str, &str)> =
            values.iter().map(|(value, at)| (Properties::HEADERS[*at], value.trim_matches([' ', '\t']))).collect();
        if let Ok(properties) = of(&headers) {
            for (name, value) in headers.into_iter().filter(|(_, value)| !value.is_empty()) {
                prop_assert!(properties.get(name).unwrap().contains(value));
            }
        }
    }
}
