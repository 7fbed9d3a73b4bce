//! Which query parameters and headers a trace shows. They are listed by name, because any unknown one may be a secret.

use alloc::collections::BTreeMap;
use alloc::string::String;
use alloc::vec::Vec;

use crate::s3::call::BucketSetting;

/// The parameters of the S3 API and the HTTP API, besides the names of [bucket settings](BucketSetting).
const PARAMETERS: &str = "after attributes bucket-region continuation-token delete delimiter encoding-type events \
    fetch-owner id key-marker legal-hold limit list-type location marker max-buckets max-keys max-parts max-uploads metadata \
    part-number-marker partNumber prefix response-cache-control response-content-disposition response-content-encoding \
    response-content-language response-content-type response-expires restore retention start-after suffix \
    upload-id-marker uploadId uploads version version-id-marker versionId versions x-id \
    Expires X-Amz-Algorithm X-Amz-Date X-Amz-Expires X-Amz-SignedHeaders";

/// In the spelling that `mc` shows and matches.
const HEADERS: &str = "Accept-Encoding Cache-Control Content-Encoding Content-Type If-Match If-Modified-Since \
    If-None-Match If-Unmodified-Since Origin Range User-Agent X-Amz-Acl X-Amz-Bypass-Governance-Retention \
    X-Amz-Checksum-Algorithm X-Amz-Checksum-Mode X-Amz-Copy-Source X-Amz-Copy-Source-Range X-Amz-Date \
    X-Amz-Decoded-Content-Length X-Amz-Metadata-Directive X-Amz-Object-Lock-Legal-Hold X-Amz-Object-Lock-Mode \
    X-Amz-Object-Lock-Retain-Until-Date X-Amz-Sdk-Checksum-Algorithm X-Amz-Server-Side-Encryption \
    X-Amz-Server-Side-Encryption-Customer-Algorithm X-Amz-Storage-Class X-Forwarded-For";

/// Clients choose these texts, and records are stored in the catalog. This limits the query, and all headers together.
const MAX_BYTES: usize = 1024;

/// The harmless parameters of a query, as many as fit.
pub(super) fn query(sent: &str) -> String {
    let mut room = Room(MAX_BYTES);
    let is_shown = |parameter: &&str| {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        let is_known = PARAMETERS.split(' ').any(|known| known == name)
            || BucketSetting::ALL.iter().any(|setting| setting.name() == name);
        is_known && !may_be_presigned(value) && room.take(parameter.len() + 1)
    };
    sent.split('&').filter(is_shown).collect::<Vec<_>>().join("&")
}

/// The harmless headers of a request, as many as fit.
pub(super) fn headers<'a>(sent: impl Iterator<Item = (&'a str, &'a str)>) -> BTreeMap<String, String> {
    let mut room = Room(MAX_BYTES);
    let mut shown = BTreeMap::new();
    for (name, value) in sent {
        if let Some(name) = HEADERS.split(' ').find(|known| known.eq_ignore_ascii_case(name))
            && !may_be_presigned(value)
            && room.take(name.len() + value.len())
        {
            shown.insert(name.into(), value.into());
        }
    }
    shown
}

/// If a client escapes the `&` of a presigned URL, or gives such a URL as the source of a copy, a value has its secrets.
fn may_be_presigned(value: &str) -> bool {
    let value = value.to_ascii_lowercase();
    let follows = |name| value.split(name).skip(1).any(|rest| rest.starts_with(['=', '%']));
    follows("signature") || follows("security-token")
}

/// How many more bytes a record has room for.
struct Room(usize);

impl Room {
    /// Returns false if they do not fit.
    const fn take(&mut self, bytes: usize) -> bool {
        let fits = bytes <= self.0;
        if fits {
            self.0 -= bytes;
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;

    use super::*;

    #[test]
    fn only_known_parameters_without_secrets_are_shown() {
        let long = "a".repeat(MAX_BYTES);
        for (sent, shown) in [
            ("list-type=2&prefix=signatures%2F&tagging&uploads=", "list-type=2&prefix=signatures%2F&tagging&uploads="),
            ("X-Amz-Expires=9&X-Amz-Signature=a&X-Amz-Security-Token=b&Signature=c&secretKey=d&e", "X-Amz-Expires=9"),
            ("X-Amz-Expires=9%26X-Amz-Signature%3Da&versionId=1?Signature=b", ""),
            (format!("marker={long}&versions").as_str(), "versions"),
        ] {
            assert_eq!(query(sent), shown);
        }
    }

    #[test]
    fn only_known_headers_without_secrets_are_shown() {
        let sent = [
            ("user-agent", "curl"),
            ("authorization", "secret"),
            ("x-amz-server-side-encryption-customer-key", "secret"),
            ("x-amz-copy-source", "a/b?X-Amz-Signature=secret"),
        ];
        assert_eq!(headers(sent.into_iter()), BTreeMap::from([("User-Agent".into(), "curl".into())]));
    }
}
