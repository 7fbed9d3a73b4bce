//! `/s3/…`: requests of S3 that come through the plain interface, which may be the only one that a command can reach.
//!
//! What follows [`PREFIX`] is the target of an S3 request with the bucket in its path. The request is carried out like any
//! other of S3, but it must be signed in its header, with version 4, and the signature covers the whole target. So links,
//! forms and public buckets do not work here, and no stored web page gets the origin of the operators' interface.
//!
//! Earlier releases do not know this path, so they cannot mistake such a request for one to the bucket `objects`.

use crate::cluster::locate::Collect;
use crate::http::path_and_query;

/// The beginning of the path.
pub const PREFIX: &str = "/s3/";

/// The name and value of a header of each answer. It tells these answers from those of the address for S3 clients.
pub const MARK: (&str, &str) = ("lode-interface", "plain");

/// With this parameter, the GET of an object tells its holders instead of its content: `first`, `all`, `parts` or
/// `redundancy`. S3 itself ignores parameters that begin with `x-`.
pub const LOCATE: &str = crate::s3::origin::LOCATE;

/// The target of the S3 request in this target of the plain interface; `None` if it is another resource.
#[must_use]
pub fn s3_target(target: &[u8]) -> Option<&[u8]> {
    target.strip_prefix(PREFIX.trim_end_matches('/').as_bytes()).filter(|rest| rest.starts_with(b"/"))
}

/// Whether a request with this header `Authorization` may use the path. Its signature is yet to be checked.
#[must_use]
pub fn is_signed(authorization: Option<&str>) -> bool {
    authorization.is_some_and(|value| value.starts_with("AWS4-HMAC-SHA256 "))
}

/// Which holders this target asks for, if it has the parameter [`LOCATE`].
#[must_use]
pub fn wanted_holders(target: &[u8]) -> Option<Collect> {
    let mut parameters = path_and_query(target).1.split(|&byte| byte == b'&');
    parameters.find_map(|parameter| match parameter.strip_prefix(LOCATE.as_bytes())? {
        b"=first" => Some(Collect::First),
        b"=all" => Some(Collect::All),
        _ => None,
    })
}

/// Whether this target asks for the holders of the parts that the object is stored in.
#[must_use]
pub fn wants_holders_of_parts(target: &[u8]) -> bool {
    let mut parameters = path_and_query(target).1.split(|&byte| byte == b'&');
    parameters.any(|parameter| parameter.strip_prefix(LOCATE.as_bytes()) == Some(b"=parts"))
}

/// Whether this target asks how many copies or shards a version has.
pub(crate) fn wants_redundancy(target: &[u8]) -> bool {
    let mut parameters = path_and_query(target).1.split(|&byte| byte == b'&');
    parameters.any(|parameter| parameter.strip_prefix(LOCATE.as_bytes()) == Some(b"=redundancy"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::routes::Resource;
    use crate::routes::versions::VersionResource;

    #[test]
    fn only_this_path_leads_to_s3() {
        assert_eq!(s3_target(b"/s3/"), Some(&b"/"[..]));
        assert_eq!(s3_target(b"/s3/photos/a?versionId=1"), Some(&b"/photos/a?versionId=1"[..]));
        for other in ["/s3", "/s3x/a", "/objects/s3/a", "//s3/a"] {
            assert_eq!(s3_target(other.as_bytes()), None, "{other}");
        }
    }

    #[test]
    fn it_is_no_other_resource() {
        assert_eq!(Resource::parse(b"/s3/objects/a"), Ok(Resource::Unknown));
        assert_eq!(VersionResource::parse(b"/s3/objects/a"), Ok(None));
    }

    #[test]
    fn passwords_and_old_signatures_do_not_count() {
        let sent = [None, Some("Basic YTpi"), Some("AWS a:b"), Some("AWS4-HMAC-SHA256 Credential=a")];
        assert_eq!(sent.map(is_signed), [false, false, false, true]);
    }

    #[test]
    fn holders_are_asked_for_in_the_query() {
        assert_eq!(wanted_holders(b"/photos/a?x-lode-locate=all"), Some(Collect::All));
        assert_eq!(wanted_holders(b"/photos/a?b=c&x-lode-locate=first"), Some(Collect::First));
        assert_eq!(wanted_holders(b"/photos/x-lode-locate=all"), None);
    }
}
