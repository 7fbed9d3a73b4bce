//! The console: its sessions, its way to S3, and its links.
//!
//! Its address is a plain interface that always requires a key, with some more [routes](super::registry). So it has no
//! operations of its own: it sends the requests of operators and of S3, with a [`Session`] in place of a signature.
//!
//! The target of an S3 request travels as a query: `/console/s3?/photos/a//b?tagging`. Browsers and proxies would change
//! `..` and `//` in a path.

#[doc(hidden)]
pub mod archive;
mod link;
mod redirect;
mod session;

pub use self::link::{LinkError, LinkRequest, S3Url, S3UrlError};
#[doc(hidden)]
pub use self::redirect::ConsolePlace;
pub use self::session::{SESSION_HEADER, Session, SessionError, ended_cookie};
use crate::http::path_and_query;
use crate::s3::call::{Call, ObjectOperation};

pub use crate::compat::old_paths::routes_console::*;

/// The policy of the console's own page. It loads nothing from elsewhere, and no text can become markup or code.
pub const PAGE_POLICY: &str = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; media-src 'self'; \
                               connect-src 'self'; frame-src 'self'; base-uri 'none'; form-action 'self'; \
                               frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types 'none'";

/// The policy of what S3 answers. Should a browser ever show it as a page, that has no origin and runs nothing.
pub const CONTENT_POLICY: &str = "sandbox; default-src 'none'; frame-ancestors 'none'";

/// The policy of a [preview of a PDF](is_pdf_preview), which the console shows in a frame.
#[doc(hidden)]
pub const PDF_POLICY: &str = "sandbox; default-src 'none'; frame-ancestors 'self'";

/// With this header, a refusal of S3 is sent with the status 200, and its own in the header `Lode-Status`. Browsers log each
/// refusal as an error, but the console expects many: S3 answers 404 for each setting that was never made.
pub const QUIET_HEADER: &str = "x-lode-quiet";

/// The target of the S3 request in this target of the console; `None` if it has none.
#[must_use]
pub fn s3_target(target: &[u8]) -> Option<&[u8]> {
    Some(path_and_query(target).1).filter(|query| query.starts_with(b"/"))
}

/// Whether the browser itself may send this call, for a download, a picture or a player. It then has its session in its
/// address. The call must read an object as an attachment, and must replace the stored type by one that cannot run.
#[doc(hidden)]
#[must_use]
pub fn is_safe_attachment(call: &Call) -> bool {
    let Call::Object { call: ObjectOperation::Get { overrides, .. }, .. } = call else { return false };
    let value = |header| overrides.iter().find(|(name, _)| *name == header).map(|(_, value)| value);
    let is_attachment = |value: &str| value.split(';').next() == Some("attachment");
    value("content-disposition").is_some_and(is_attachment)
        && value("content-type").is_some_and(|kind| SAFE.contains(&kind))
}

/// Whether this call reads an object as a PDF, whatever its stored type is. The browser itself may send it, too. With
/// `nosniff` it gives such bytes only to its viewer, which has an origin of its own.
#[doc(hidden)]
#[must_use]
pub fn is_pdf_preview(call: &Call) -> bool {
    let Call::Object { call: ObjectOperation::Get { overrides, .. }, .. } = call else { return false };
    overrides.iter().filter(|(name, _)| *name == "content-type").map(|(_, value)| value).eq(["application/pdf"])
}

/// An SVG runs no script in an `<img>`, and an attachment is shown nowhere else.
const SAFE: [&str; 19] = [
    "application/octet-stream",
    "audio/aac",
    "audio/flac",
    "audio/mp4",
    "audio/mpeg",
    "audio/ogg",
    "audio/wav",
    "audio/webm",
    "image/avif",
    "image/bmp",
    "image/gif",
    "image/jpeg",
    "image/png",
    "image/svg+xml",
    "image/webp",
    "image/x-icon",
    "video/mp4",
    "video/ogg",
    "video/webm",
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::s3::request::RequestHead;

    fn is_safe(method: &str, query: &str) -> bool {
        let target = alloc::format!("/console/s3?/photos/a?{query}");
        let head = RequestHead { method, target: s3_target(target.as_bytes()).unwrap(), headers: &[] };
        is_safe_attachment(&Call::read(&head, &[]).unwrap())
    }

    #[test]
    fn only_a_read_with_exactly_that_type_is_a_preview_of_a_pdf() {
        let is_preview = |method, kind| {
            let target = alloc::format!("/photos/a.pdf?response-content-type={kind}");
            let head = RequestHead { method, target: target.as_bytes(), headers: &[] };
            Call::read(&head, &[]).is_ok_and(|call| is_pdf_preview(&call))
        };
        assert!(is_preview("GET", "application/pdf") && !is_preview("DELETE", "application/pdf"));
        for kind in ["", "text/html", "application/pdf,text/html"] {
            assert!(!is_preview("GET", kind), "{kind}");
        }
    }

    #[test]
    fn browsers_open_only_attachments_of_safe_types() {
        let query = |kind, how| alloc::format!("response-content-type={kind}&response-content-disposition={how}");
        assert!(is_safe("GET", &query("image/png", "attachment")));
        assert!(is_safe("GET", &query("application/octet-stream", "attachment%3B%20filename=a")));
        for (kind, how) in [("text/html", "attachment"), ("image/png,text/html", "attachment"), ("image/png", "inline")]
        {
            assert!(!is_safe("GET", &query(kind, how)), "{kind} {how}");
        }
        assert!(!is_safe("GET", "response-content-disposition=attachment"));
        assert!(!is_safe("GET", "tagging") && !is_safe("DELETE", ""));
    }
}
