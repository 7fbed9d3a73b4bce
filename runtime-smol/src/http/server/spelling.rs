//! The spelling of header names in answers.
//!
//! HTTP says that their case does not matter, but some S3 clients search the raw head for Amazon's spelling. htslib, for
//! example, stores nothing unless it finds `ETag: `.

/// Amazon sends its own headers in lower case, and so does Lode.
const LOWER_CASE_PREFIXES: [&str; 2] = ["x-", "lode-"];

/// The only one of those that has capital letters.
const CUSTOMER_KEY_MD5: &str = "x-amz-server-side-encryption-customer-key-MD5";

/// The words of standard names that have more than one capital letter.
const IRREGULAR_WORDS: [&str; 3] = ["ETag", "MD5", "WWW"];

/// Appends a header name, given in lower case, as Amazon S3 spells it.
pub(super) fn push_name(head: &mut String, name: &str) {
    if LOWER_CASE_PREFIXES.iter().any(|prefix| name.starts_with(prefix)) {
        head.push_str(if name.eq_ignore_ascii_case(CUSTOMER_KEY_MD5) { CUSTOMER_KEY_MD5 } else { name });
        return;
    }
    for (index, word) in name.split('-').enumerate() {
        if index > 0 {
            head.push('-');
        }
        push_word(head, word);
    }
}

fn push_word(head: &mut String, word: &str) {
    if let Some(irregular) = IRREGULAR_WORDS.iter().find(|irregular| irregular.eq_ignore_ascii_case(word)) {
        head.push_str(irregular);
        return;
    }
    let mut letters = word.chars();
    head.extend(letters.next().map(|first| first.to_ascii_uppercase()));
    head.push_str(letters.as_str());
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn spelled(name: &str) -> String {
        let mut head = String::new();
        push_name(&mut head, name);
        head
    }

    #[test]
    fn names_are_spelled_as_by_amazon() {
        for name in [
            "ETag",
            "Last-Modified",
            "Content-MD5",
            "WWW-Authenticate",
            "Access-Control-Allow-Origin",
            "x-amz-version-id",
            "x-amz-meta-etag",
            "x-amz-checksum-md5",
            "x-amz-server-side-encryption-customer-key-MD5",
            "lode-status",
        ] {
            assert_eq!(spelled(&name.to_ascii_lowercase()), name);
        }
    }

    proptest! {
        #[test]
        fn only_the_case_changes(name in "(etag|www|md5|x|[a-z0-9_]{0,3}|-){1,6}") {
            prop_assert_eq!(spelled(&name).to_ascii_lowercase(), name);
        }
    }
}
