//! Which bytes are allowed in the names and values of headers (RFC 9110 §5.5, §5.6.2).

/// Whether `text` is a valid name of a method or a header.
pub(super) fn is_token(text: &[u8]) -> bool {
    !text.is_empty() && text.iter().all(|&byte| TOKEN.get(usize::from(byte)).is_some_and(|is_token| *is_token))
}

/// Whether `text` is a valid value for a header that we generate: ASCII without control bytes.
pub(super) fn is_value(text: &[u8]) -> bool {
    // No early exit, so that the compiler can check many bytes at once with vector instructions.
    text.iter().fold(true, |is_value, &byte| is_value & (matches!(byte, b' '..=b'~') | (byte == b'\t')))
}

/// Whether `text` is a valid value for a header that we pass on from a client: no control characters. Characters beyond
/// ASCII are sent as they are (`obs-text` of RFC 9110 §5.5).
pub(super) fn is_text_value(text: &[u8]) -> bool {
    text.iter().all(|&byte| !byte.is_ascii_control() || byte == b'\t')
}

const TOKEN: [bool; 256] = {
    let mut table = [false; 256];
    let (mut index, mut byte) = (0, 0_u8);
    while index < table.len() {
        table[index] = byte.is_ascii_alphanumeric() || is_mark(byte);
        (index, byte) = (index + 1, byte.wrapping_add(1));
    }
    table
};

const fn is_mark(byte: u8) -> bool {
    matches!(
        byte,
        b'!' | b'#' | b'$' | b'%' | b'&' | b'\'' | b'*' | b'+' | b'-' | b'.' | b'^' | b'_' | b'`' | b'|' | b'~'
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_byte_is_taken_where_rfc_9110_allows_it() {
        for byte in 0..=u8::MAX {
            let token = byte.is_ascii_alphanumeric() || b"!#$%&'*+-.^_`|~".contains(&byte);
            assert_eq!(is_token(&[b'a', byte]), token, "{byte}");
            assert_eq!(is_value(&[b'a', byte]), byte == b'\t' || byte == b' ' || byte.is_ascii_graphic(), "{byte}");
            let text = char::from(byte).to_string();
            assert_eq!(is_text_value(text.as_bytes()), is_value(&[byte]) || !byte.is_ascii(), "{byte}");
        }
        assert!(!is_token(b"") && is_value(b""));
    }
}
