//! The response to an upload from a form.

use alloc::string::{String, ToString as _};

use super::Form;
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::object::ObjectPath;
use crate::s3::xml::Element;

/// The response that the form asks for, once the object is stored.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Success {
    /// This status, which is 200 or 204, and no body.
    Empty { status: u16 },
    /// Status 201 and a document about the object.
    Created,
    /// Status 303. The browser goes to this URL.
    Redirect { url: String },
}

impl Success {
    /// Reads what the form asks for. Like S3, this ignores what makes no sense.
    #[must_use]
    pub fn from_form(form: &Form) -> Self {
        let url = form.get("success_action_redirect").or_else(|| form.get("redirect")).unwrap_or_default();
        let is_url = ["http://", "https://"].iter().any(|scheme| url.starts_with(scheme))
            && url.bytes().all(|byte| byte.is_ascii_graphic());
        match form.get("success_action_status") {
            _ if is_url => Self::Redirect { url: url.to_string() },
            Some("200") => Self::Empty { status: 200 },
            Some("201") => Self::Created,
            Some(_) | None => Self::Empty { status: 204 },
        }
    }
}

/// The URL to which the browser is sent: with the bucket, the key and the tag of the new object in its query. `etag` has
/// its quotes.
#[must_use]
pub fn redirected(url: &str, path: &ObjectPath, etag: &str) -> String {
    let escaped = |text: &str| escape_except(text.as_bytes(), is_unreserved);
    let (before, fragment) = url.split_at(url.find('#').unwrap_or(url.len()));
    let separator = if before.contains('?') { '&' } else { '?' };
    let (key, etag) = (escaped(path.key.as_str()), escaped(etag));
    alloc::format!("{before}{separator}bucket={}&key={key}&etag={etag}{fragment}", path.bucket)
}

/// The document about the new object. `location` is its URL, and `etag` has its quotes.
#[must_use]
pub fn created(location: &str, path: &ObjectPath, etag: &str) -> String {
    Element::document("PostResponse", None, |root| {
        root.text("Location", location);
        root.text("Bucket", path.bucket.as_str());
        root.text("Key", path.key.as_str());
        root.text("ETag", etag);
    })
}
