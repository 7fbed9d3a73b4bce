//! Text files, as editors and shells save them.

/// Some editors write this character at the beginning of a file. Files that were joined have it in the middle.
const BYTE_ORDER_MARK: char = '\u{feff}';

/// The text of a file in UTF-8, or in UTF-16 with a byte order mark, as `>` writes it in PowerShell. Each line ends with
/// `\n`. What is invalid becomes U+FFFD, because comments may have any encoding.
pub(crate) fn decode(bytes: &[u8]) -> String {
    let of_utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        String::from_utf16_lossy(&bytes.as_chunks().0.iter().copied().map(unit).collect::<Vec<_>>())
    };
    let text = match bytes {
        [0xff, 0xfe, rest @ ..] => of_utf16(rest, u16::from_le_bytes),
        [0xfe, 0xff, rest @ ..] => of_utf16(rest, u16::from_be_bytes),
        _ => String::from_utf8_lossy(bytes).into_owned(),
    };
    let lines = text.lines().flat_map(|line| line.trim_end_matches('\r').split('\r'));
    lines.flat_map(|line| [line.trim_start_matches(BYTE_ORDER_MARK), "\n"]).collect()
}

/// Like [`decode`], for a file without comments.
///
/// # Errors
/// The number of the first line with another encoding.
pub(crate) fn decode_exactly(bytes: &[u8]) -> Result<String, usize> {
    let text = decode(bytes);
    let lost = text.lines().position(|line| line.contains(char::REPLACEMENT_CHARACTER));
    // Valid UTF-8 may have this character, too.
    lost.filter(|_| str::from_utf8(bytes).is_err()).map_or(Ok(text), |index| Err(index + 1))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_comments_may_have_another_encoding() {
        assert_eq!(decode(b"# caf\xe9\rA=b"), "# caf\u{fffd}\nA=b\n");
        assert_eq!(decode_exactly(b"a\r\ncaf\xe9"), Err(2));
        assert_eq!(decode_exactly("\u{fffd}".as_bytes()).as_deref(), Ok("\u{fffd}\n"));
    }

    proptest! {
        #[test]
        fn a_text_is_the_same_however_it_is_saved(lines in proptest::collection::vec("[ -~é漢😀]{1,9}", 1..4)) {
            for end in ["\n", "\r\n", "\r"] {
                let text = format!("\u{feff}{}", lines.join(end));
                let utf16 = |bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
                for saved in [text.clone().into_bytes(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)] {
                    prop_assert_eq!(decode_exactly(&saved), Ok(lines.join("\n") + "\n"));
                }
            }
        }
    }
}
