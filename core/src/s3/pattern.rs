//! Patterns in policies and origins: `*` stands for any text, and `?` for one character.

use alloc::borrow::Cow;
use alloc::collections::BTreeSet;
use alloc::string::String;

/// How policies write these characters to mean themselves.
pub(super) const ESCAPES: [(&str, char); 3] = [("${*}", '*'), ("${?}", '?'), ("${$}", '$')];

/// The characters that are wildcards in a pattern.
#[derive(Clone, Copy)]
struct Wildcards {
    any_text: char,
    any_character: char,
}

const USUAL: Wildcards = Wildcards { any_text: '*', any_character: '?' };

/// Whether the text fits the pattern. The time grows with the sum of their lengths; only the [slow part](slow_bytes) of the
/// pattern takes its length times that of the text.
pub(super) fn matches(pattern: &str, text: &str) -> bool {
    USUAL.matches(pattern, text)
}

/// Like [`matches()`], for a pattern that may have [`ESCAPES`].
pub(super) fn matches_escaped(pattern: &str, text: &str) -> bool {
    if !pattern.contains('$') {
        return matches(pattern, text);
    }
    let wildcards = Wildcards::unused_in(pattern);
    wildcards.matches(&wildcards.translate(pattern), text)
}

/// Whether the text differs from the pattern before its first wildcard, escape or variable. It cannot fit then.
pub(super) fn starts_differently(pattern: &str, text: &str) -> bool {
    let literal = pattern.bytes().take_while(|byte| !matches!(byte, b'*' | b'?' | b'$'));
    literal.zip(text.bytes()).any(|(expected, found)| expected != found)
}

/// The pattern that fits only this text.
pub(super) fn escape(text: &str) -> Cow<'_, str> {
    if !text.contains(['$', '*', '?']) {
        return Cow::Borrowed(text);
    }
    Cow::Owned(text.replace('$', "${$}").replace('*', "${*}").replace('?', "${?}"))
}

/// Replaces the [`ESCAPES`] in a text that is not a pattern.
pub(super) fn unescape(text: &str) -> String {
    USUAL.translate(text)
}

/// Collapses each run of stars into one. The pattern means the same, and is faster to match.
pub(super) fn simplified(pattern: &str) -> String {
    let mut simple = String::new();
    for character in pattern.chars() {
        if character != '*' || !simple.ends_with('*') {
            simple.push(character);
        }
    }
    simple
}

/// The length of those pieces of the pattern that are slow to search for: they stand between two stars and contain `?`.
pub(super) fn slow_bytes(pattern: &str) -> usize {
    let pattern = ESCAPES.iter().fold(String::from(pattern), |pattern, (escape, _)| pattern.replace(escape, "x"));
    let between =
        pattern.split_once('*').and_then(|(_, rest)| rest.rsplit_once('*')).map_or("", |(between, _)| between);
    between.split('*').filter(|piece| piece.contains('?')).map(str::len).sum()
}

impl Wildcards {
    /// Two characters that can stand in for `*` and `?`, so that these can mean themselves.
    fn unused_in(pattern: &str) -> Self {
        let used: BTreeSet<char> = pattern.chars().filter(|character| !character.is_ascii()).collect();
        let mut unused = ('\u{80}'..=char::MAX).filter(|character| !used.contains(character));
        let Some((any_text, any_character)) = unused.next().zip(unused.next()) else {
            unreachable!("a policy is too short to have every character")
        };
        Self { any_text, any_character }
    }

    /// The pattern with these wildcards, and without escapes.
    fn translate(self, mut pattern: &str) -> String {
        let mut translated = String::new();
        while let Some(first) = pattern.chars().next() {
            let (length, character) = match ESCAPES.iter().find(|(escape, _)| pattern.starts_with(escape)) {
                Some((escape, literal)) => (escape.len(), *literal),
                None if first == '*' => (1, self.any_text),
                None if first == '?' => (1, self.any_character),
                None => (first.len_utf8(), first),
            };
            translated.push(character);
            pattern = pattern.get(length..).unwrap_or_default();
        }
        translated
    }

    fn matches(self, pattern: &str, text: &str) -> bool {
        let Some((first, rest)) = pattern.split_once(self.any_text) else {
            return self.length_at_start(pattern, text) == Some(text.len());
        };
        let Some(begun) = self.length_at_start(first, text) else { return false };
        let mut text = text.get(begun..).unwrap_or_default();
        let (between, last) = rest.rsplit_once(self.any_text).unwrap_or(("", rest));
        // The first place that fits leaves the most for the pieces behind it.
        for piece in between.split(self.any_text) {
            let Some(end) = self.end_of_first(piece, text) else { return false };
            text = text.get(end..).unwrap_or_default();
        }
        let mut backwards = text.chars().rev();
        last.chars().rev().all(|expected| backwards.next().is_some_and(|found| self.fits(expected, found)))
    }

    /// The end of the first place in the text that fits this piece, which has no star.
    fn end_of_first(self, piece: &str, text: &str) -> Option<usize> {
        // Preparing the search for a long piece costs more than this check.
        if piece.len() > text.len() * self.any_character.len_utf8() {
            return None;
        }
        if !piece.contains(self.any_character) {
            return text.find(piece).map(|at| at + piece.len());
        }
        let end_at = |at: usize| self.length_at_start(piece, text.get(at..)?).map(|length| at + length);
        text.char_indices().find_map(|(at, _)| end_at(at))
    }

    /// How many bytes at the start of the text fit this piece, which has no star.
    fn length_at_start(self, piece: &str, text: &str) -> Option<usize> {
        let mut rest = text.chars();
        let is_there = piece.chars().all(|expected| rest.next().is_some_and(|found| self.fits(expected, found)));
        is_there.then(|| text.len() - rest.as_str().len())
    }

    const fn fits(self, expected: char, found: char) -> bool {
        expected == self.any_character || expected == found
    }
}

/// Whether the pattern fits more than one text.
pub(super) fn is_open(pattern: &str) -> bool {
    pattern.contains(['*', '?'])
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    #[test]
    fn only_pieces_between_stars_are_slow() {
        for (pattern, bytes) in [("a?b", 0), ("a?*", 0), ("*a?b", 0), ("*ab*", 0), ("?*a?b*c*?d*e?", 5)] {
            assert_eq!(slow_bytes(pattern), bytes, "{pattern}");
        }
    }

    proptest! {
        #[test]
        fn an_escaped_text_fits_only_itself(text in "[a*?${}\u{80}\u{81}]{0,4}", other in "[a*?${}\u{80}\u{81}]{0,6}") {
            let escaped = escape(&text);
            prop_assert_eq!(&unescape(&escaped), &text);
            prop_assert!(matches_escaped(&escaped, &text));
            prop_assert!(!starts_differently(&escaped, &text));
            prop_assert_eq!(matches_escaped(&escaped, &other), text == other);
            prop_assert_eq!(matches_escaped(&simplified(&["**", &escaped, "**"].concat()), &other), other.contains(&text));
        }

        #[test]
        fn a_pattern_fits_as_a_slow_search_finds(pattern in "[aé*?]{0,7}", text in "[aé漢]{0,8}") {
            fn slow(pattern: &[char], text: &[char]) -> bool {
                match (pattern, text) {
                    ([], []) => true,
                    (['*', rest @ ..], _) => slow(rest, text) || (!text.is_empty() && slow(pattern, &text[1..])),
                    ([one, rest @ ..], [first, others @ ..]) => (*one == '?' || one == first) && slow(rest, others),
                    ([], _) | (_, []) => false,
                }
            }
            let [slow_pattern, slow_text] = [&pattern, &text].map(|text| text.chars().collect::<Vec<_>>());
            prop_assert_eq!(matches(&pattern, &text), slow(&slow_pattern, &slow_text));
            prop_assert!(!starts_differently(&pattern, &text) || !matches(&pattern, &text));
        }
    }
}
