//! Reads the XML documents and the errors with which S3 answers.

use lode_core::object::Bucket;
use percent_encoding::percent_decode_str;
use roxmltree::{Document, Node};

use super::client_key::KEY_REFUSED;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;

/// An element of a document.
#[derive(Clone, Copy)]
pub(super) struct Element<'a>(Node<'a, 'a>);

/// Calls `take` with the root of this document.
///
/// # Errors
/// If it is no XML; or those of `take`.
pub(super) fn read<T>(body: &[u8], take: impl FnOnce(Element<'_>) -> Result<T, Failure>) -> Result<T, Failure> {
    let text = String::from_utf8_lossy(body);
    let document = Document::parse(&text).map_err(|error| Failure::InvalidResponse(error.to_string()))?;
    take(Element(document.root_element()))
}

impl<'a> Element<'a> {
    /// The children that have one of these names, in their order.
    pub(super) fn all(self, names: &'a [&'a str]) -> impl Iterator<Item = Self> {
        self.0.children().filter(|child| names.contains(&child.tag_name().name())).map(Self)
    }

    /// The text of the child with this name, if there is one.
    pub(super) fn optional(self, name: &str) -> Option<&'a str> {
        self.0.children().find(|child| child.tag_name().name() == name).map(|child| child.text().unwrap_or_default())
    }

    /// The value of a child that must be there.
    pub(super) fn value<T: std::str::FromStr>(self, name: &str) -> Result<T, Failure> {
        let value = self.optional(name).and_then(|text| text.parse().ok());
        value.ok_or_else(|| Failure::InvalidResponse(format!("it has no valid {name}")))
    }

    /// A name in a listing with `encoding-type=url`.
    pub(super) fn name(self, name: &str) -> Result<String, Failure> {
        let escaped = self.value::<String>(name)?.replace('+', " ");
        Ok(percent_decode_str(&escaped).decode_utf8_lossy().into_owned())
    }
}

/// The refusal in this document of S3. Where the plain interface has the same refusal, the code is that one's.
pub(super) fn refusal(status: u16, body: &[u8]) -> Option<Failure> {
    let explain = |error: Element<'_>| {
        let (code, said): (String, String) = (error.value("Code")?, error.value("Message")?);
        let bucket = for_people(error.optional("BucketName").unwrap_or("NAME"));
        let (code, message) = match code.as_str() {
            "NoSuchKey" => return Ok(Failure::no_such_object()),
            "InvalidAccessKeyId" | "SignatureDoesNotMatch" => {
                (KEY_REFUSED.to_owned(), "the access key is unknown or disabled, or its secret is wrong".to_owned())
            }
            "NoSuchBucket" => (
                in_snake_case(&code),
                format!(
                    "there is no bucket {bucket}: `lode ls s3://` lists the buckets, and `lode bucket create {bucket}` creates it"
                ),
            ),
            "AccessDenied" if said == "Access Denied" => (
                in_snake_case(&code),
                "the access key may not do this, or the bucket policy denies it: see `lode key list`".to_owned(),
            ),
            "BucketNotEmpty" if bucket == Bucket::objects().as_str() => (
                in_snake_case(&code),
                format!("the bucket {bucket} cannot be deleted: the HTTP API stores its objects there"),
            ),
            "BucketNotEmpty" => (
                in_snake_case(&code),
                format!(
                    "the bucket {bucket} is not empty: first delete its objects (`lode ls -r s3://{bucket}`), and their old \
                     versions and delete markers"
                ),
            ),
            _ => (in_snake_case(&code), for_people(&said)),
        };
        Ok(Failure::Refused { status, code, message })
    };
    read(body, explain).ok()
}

fn in_snake_case(code: &str) -> String {
    let (mut snake, mut follows_small) = (String::new(), false);
    for letter in code.chars() {
        if letter.is_ascii_uppercase() && follows_small {
            snake.push('_');
        }
        follows_small = letter.is_ascii_lowercase();
        snake.push(letter.to_ascii_lowercase());
    }
    snake
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_have_codes_like_those_of_the_plain_interface() {
        let told = |code: &str| {
            let body =
                format!("<Error><Code>{code}</Code><Message>No.</Message><BucketName>films</BucketName></Error>");
            refusal(404, body.as_bytes()).map(|failure| format!("{}: {failure}", failure.code())).unwrap()
        };
        assert!(told("NoSuchKey").starts_with("not_found: "));
        assert!(told("NoSuchBucket").starts_with("no_such_bucket: there is no bucket films"));
        assert_eq!(told("QuotaExceeded"), "quota_exceeded: No.");
        assert_eq!(told("InvalidURI"), "invalid_uri: No.");
        assert!(refusal(404, b"{}").is_none());
    }
}
