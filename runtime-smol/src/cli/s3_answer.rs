//! Reads the XML responses of the S3 API, and turns its errors into messages for the command line.

use lode_core::object::Bucket;
use percent_encoding::percent_decode_str;
use roxmltree::{Document, Node};

use super::client_key::KEY_REFUSED;
use crate::startup::failure::Failure;
use crate::startup::name::for_people;

/// An element of a document.
#[derive(Clone, Copy)]
pub(super) struct Element<'a>(Node<'a, 'a>);

/// Parses a document, and calls `take` with its root element. An element borrows the document, so it cannot be returned.
///
/// # Errors
/// If the body is not XML, or if `take` fails.
pub(super) fn read<T>(body: &[u8], take: impl FnOnce(Element<'_>) -> Result<T, Failure>) -> Result<T, Failure> {
    let text = String::from_utf8_lossy(body);
    let document = Document::parse(&text).map_err(|error| Failure::InvalidResponse(error.to_string()))?;
    take(Element(document.root_element()))
}

impl<'a> Element<'a> {
    /// Returns the children that have one of these names, in document order.
    pub(super) fn children(self, names: &'a [&'a str]) -> impl Iterator<Item = Self> {
        self.0.children().filter(|child| names.contains(&child.tag_name().name())).map(Self)
    }

    /// Returns the text of the child with this name, if there is one.
    pub(super) fn optional_text(self, name: &str) -> Option<&'a str> {
        self.0.children().find(|child| child.tag_name().name() == name).map(|child| child.text().unwrap_or_default())
    }

    /// Parses the text of a required child.
    pub(super) fn parse<T: std::str::FromStr>(self, name: &str) -> Result<T, Failure> {
        let value = self.optional_text(name).and_then(|text| text.parse().ok());
        value.ok_or_else(|| Failure::InvalidResponse(format!("it has no valid {name}")))
    }

    /// Decodes an object key or a prefix in a listing that was requested with `encoding-type=url`.
    pub(super) fn decoded_text(self, name: &str) -> Result<String, Failure> {
        let escaped = self.parse::<String>(name)?.replace('+', " ");
        Ok(percent_decode_str(&escaped).decode_utf8_lossy().into_owned())
    }
}

/// Converts an S3 error document to a failure. Returns `None` if the body is no such document.
///
/// Where the HTTP API has the same error, the failure gets that API's code, so that scripts need to know only one.
pub(super) fn refusal(status: u16, body: &[u8]) -> Option<Failure> {
    read(body, |error| explain_error(status, error)).ok()
}

fn explain_error(status: u16, error: Element<'_>) -> Result<Failure, Failure> {
    let code: String = error.parse("Code")?;
    let server_message: String = error.parse("Message")?;
    let bucket = for_people(error.optional_text("BucketName").unwrap_or("NAME"));
    let message = match code.as_str() {
        "NoSuchKey" => return Ok(Failure::no_such_object()),
        "InvalidAccessKeyId" | "SignatureDoesNotMatch" => {
            let message = "the access key is unknown or disabled, or its secret is wrong".to_owned();
            return Ok(Failure::Refused { status, code: KEY_REFUSED.to_owned(), message });
        }
        "NoSuchBucket" => format!(
            "there is no bucket {bucket}: `lode ls s3://` lists the buckets, and `lode bucket create {bucket}` creates it"
        ),
        "AccessDenied" if server_message == "Access Denied" => {
            "the access key may not do this, or the bucket policy denies it: see `lode key list`".to_owned()
        }
        "BucketNotEmpty" if bucket == Bucket::objects().as_str() => {
            format!("the bucket {bucket} cannot be deleted: the HTTP API stores its objects there")
        }
        "BucketNotEmpty" => format!(
            "the bucket {bucket} is not empty: first delete its objects (`lode ls -r s3://{bucket}`), and their old \
             versions and delete markers"
        ),
        _ => for_people(&server_message),
    };
    Ok(Failure::Refused { status, code: to_snake_case(&code), message })
}

fn to_snake_case(code: &str) -> String {
    let mut snake = String::new();
    let mut follows_lowercase = false;
    for letter in code.chars() {
        if letter.is_ascii_uppercase() && follows_lowercase {
            snake.push('_');
        }
        follows_lowercase = letter.is_ascii_lowercase();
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
