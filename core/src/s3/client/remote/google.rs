//! Google's own names for the headers of an object.

use alloc::format;

use crate::s3::client::Headers;

/// The headers that mean the same after `x-goog-` as after `x-amz-`, by their beginnings.
const SHARED: [&str; 2] = ["meta-", "object-lock-"];

/// Makes the response to a GET or HEAD look like Amazon's.
pub(super) fn translate_headers(headers: &mut Headers) {
    // Google computes this for each response.
    headers.0.retain(|(name, _)| name != "expires");
    for (name, value) in headers.0.clone() {
        let Some(rest) = name.strip_prefix("x-goog-") else { continue };
        // Nothing else can verify a multipart or composite object.
        if rest == "hash"
            && let Some(crc) = value.split(',').find_map(|hash| hash.trim().strip_prefix("crc32c="))
        {
            headers.push("x-amz-checksum-crc32c", crc);
        }
        let translated = format!("x-amz-{rest}");
        if SHARED.iter().any(|start| rest.starts_with(start)) && headers.get(&translated).is_none() {
            headers.push(&translated, value);
        }
    }
}
