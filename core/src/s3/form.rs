//! Uploads from HTML forms: a POST to a bucket whose body is `multipart/form-data` (RFC 7578).
//!
//! The form contains the key, the headers of the object, and a [`Policy`]: a document in which the owner of an access
//! key allows some uploads until a certain time. The owner signs the policy, and anybody who has the form can use it. The
//! file comes last. So everything is decided before the file is read:
//!
//! | step | with |
//! |---|---|
//! | read the fields | [`FormReader`] |
//! | find the key that signed the policy, and check its signature | [`FormClaim`](super::signature::FormClaim) |
//! | check what the policy allows | [`Policy::check`] |
//! | read the headers of the object | [`Form::headers`] |
//! | read the file | [`FormFile`] |
//! | respond | [`Success`] |

mod file;
mod policy;
mod reader;
mod success;
#[cfg(test)]
mod tests;

use alloc::borrow::Cow;
use alloc::string::String;
use alloc::vec::Vec;

pub use self::file::FormFile;
pub use self::policy::Policy;
pub use self::reader::{FormReader, MAX_FIELDS_BYTES};
pub use self::success::{Success, created, redirected};
use super::call::key_of;
use super::error::{ErrorCode, S3Error};
use super::tags::{MAX_OBJECT_TAGS, Tags};
use super::xml;
use crate::base::name::escape::{escape_except, is_unreserved};
use crate::object::Key;

/// The fields of a form, up to its file.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Form {
    /// Names in lower case, each once.
    fields: Vec<(String, String)>,
}

/// Headers that a form can set, besides `x-amz-*`.
const HEADERS: [&str; 7] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-md5",
    "content-type",
    "expires",
];

/// Fields that belong to the signature and not to the object.
const OF_SIGNATURE: [&str; 5] =
    ["x-amz-algorithm", "x-amz-credential", "x-amz-date", "x-amz-security-token", "x-amz-signature"];

/// What stands for the name of the file in a field.
const FILE_NAME: &str = "${filename}";

/// The name of a file, escaped for a field that has a syntax of its own.
fn spelled_for(field: &str, name: &str) -> String {
    match field {
        "content-disposition" => name.replace('"', "\\\""),
        "redirect" | "success_action_redirect" | "x-amz-tagging" => escape_except(name.as_bytes(), is_unreserved),
        "tagging" => {
            let mut escaped = String::new();
            xml::escape_into(&mut escaped, name);
            escaped
        }
        _ => name.into(),
    }
}

impl Form {
    /// Adds a field. A second one with the same name is refused: the policy could be checked with the other.
    fn add(&mut self, name: &str, value: String) -> Result<(), S3Error> {
        let name = name.to_ascii_lowercase();
        if self.get(&name).is_some() {
            return Err(S3Error::argument("name", &name, "Each form field must appear only once."));
        }
        self.fields.push((name, value));
        Ok(())
    }

    /// Puts the name of the file in the place of `${filename}` in all fields. Some browsers send a whole path.
    fn name_file(&mut self, file_name: &str) -> Result<(), S3Error> {
        let name = file_name.rsplit(['/', '\\']).next().unwrap_or_default();
        let mut added_bytes = 0;
        for (field, value) in self.fields.iter_mut().filter(|(_, value)| value.contains(FILE_NAME)) {
            let name = spelled_for(field, name);
            added_bytes += value.matches(FILE_NAME).count() * name.len();
            if added_bytes > MAX_FIELDS_BYTES {
                return Err(ErrorCode::MaxPostPreDataLengthExceededError.into());
            }
            *value = value.replace(FILE_NAME, &name);
        }
        Ok(())
    }

    /// The value of a field. `name` must be in lower case.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.fields.iter().find(|(field, _)| field == name).map(|(_, value)| value.as_str())
    }

    /// The key of the new object.
    ///
    /// # Errors
    /// If there is none, or it is invalid.
    pub fn key(&self) -> Result<Key, S3Error> {
        let key = self.get("key").filter(|key| !key.is_empty());
        key_of(key.ok_or(ErrorCode::UserKeyMustBeSpecified)?)
    }

    /// The fields that describe the object, as the headers that a PUT would have. Pass them to
    /// [`UploadHeaders::read`](super::upload::UploadHeaders::read).
    ///
    /// # Errors
    /// If the tags are malformed; `NotImplemented` for a field that is [refused](super::members).
    pub fn headers(&self) -> Result<Vec<(&str, Cow<'_, str>)>, S3Error> {
        super::members::check_form(|name| self.get(name))?;
        let mut headers = Vec::new();
        for (name, value) in &self.fields {
            let is_header = HEADERS.contains(&name.as_str())
                || name.starts_with(super::verbatim::MINIO_META)
                || (name.starts_with("x-amz-") && !OF_SIGNATURE.contains(&name.as_str()));
            match name.as_str() {
                "acl" => headers.push(("x-amz-acl", Cow::Borrowed(value.as_str()))),
                // A page sends its inputs also if the user has left them empty.
                "tagging" if value.is_empty() => {}
                "tagging" => {
                    let tags = Tags::read(value.as_bytes(), MAX_OBJECT_TAGS)?;
                    headers.push(("x-amz-tagging", Cow::Owned(tags.to_text())));
                }
                name if is_header => headers.push((name, Cow::Borrowed(value.as_str()))),
                _ => {}
            }
        }
        Ok(headers)
    }
}
