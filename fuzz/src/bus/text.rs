//! The texts in message bodies: JSON strings and Go string literals.

use lode_core::cluster::wire::{decode_text, encode_text};

/// Every text that is accepted can be written and read again. Any text that we write is valid as a string in both JSON
/// and Go, is on one line, and contains nothing that makes the seed panic.
pub fn text(data: &[u8]) {
    if let Ok(text) = decode_text(data) {
        check_round_trip(&text);
    }
    // A byte is encoded in at most six bytes.
    let short = data.get(..data.len().min(lode_core::cluster::wire::MAX_TEXT_BYTES / 6 - 1)).unwrap_or_default();
    check_round_trip(&String::from_utf8_lossy(short));
}

fn check_round_trip(text: &str) {
    let body = encode_text(text);
    if body.len() > lode_core::cluster::wire::MAX_TEXT_BYTES {
        return;
    }
    assert_eq!(decode_text(&body).as_deref(), Ok(text));
    assert!(body.len() >= 2 && body.starts_with(b"\"") && body.ends_with(b"\""));
    assert!(!body.iter().any(|&byte| byte < b' ' || b"<>&".contains(&byte)), "{}", body.escape_ascii());
    // Allow only escapes that JSON and Go share and that do not make the seed panic.
    let mut bytes = body.iter();
    while let Some(&byte) = bytes.next() {
        if byte == b'\\' {
            let escape = bytes.next().copied();
            assert!(matches!(escape, Some(b'"' | b'\\' | b'u')), "{}", body.escape_ascii());
            if escape == Some(b'u') {
                let digits: Vec<u8> = bytes.by_ref().take(4).copied().collect();
                assert!(!digits.starts_with(b"d"), "half of a surrogate pair: {}", body.escape_ascii());
            }
        }
    }
}
