//! Reads XML from clients. Namespaces, prefixes, comments and indentation are ignored.

use alloc::collections::BTreeSet;
use alloc::string::String;

use roxmltree::{Document, Node, ParsingOptions};

use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::members;

/// The maximum size of a document. Read at most this plus one byte of a body before parsing it.
pub const MAX_XML_BYTES: usize = 2 * 1024 * 1024;

/// The maximum number of nodes in a document. 10,000 parts with checksums and indentation have 100,000.
const MAX_NODES: u32 = 300_000;

/// The most levels of elements in a document. The deepest documents of S3 have that many.
const MAX_DEPTH: usize = 8;

/// The most attributes of an element, and the most different attribute names in a document. S3 uses three, with namespaces.
const MAX_ATTRIBUTES: usize = 16;

const MAX_ATTRIBUTE_BYTES: usize = 1024;

/// Other names that clients give to a root element. Most are the name of its type in Amazon's model, which some generated
/// SDKs have written in its place.
const OTHER_ROOTS: [(&str, &str); 4] = [
    ("CreateBucketConfiguration", "CreateBucketConstraint"),
    ("LegalHold", "ObjectLockLegalHold"),
    ("LifecycleConfiguration", "BucketLifecycleConfiguration"),
    ("Retention", "ObjectLockRetention"),
];

/// The root element that may have any name, as on S3. No other document can be taken for a list of parts. In general that
/// is not so: a document without known elements can turn a protection off.
const ANY_ROOT: &str = "CompleteMultipartUpload";

/// An element of a received document.
#[derive(Debug, Clone, Copy)]
pub(in crate::s3) struct Received<'a, 'b>(Node<'a, 'b>);

/// Parses a document with this root element, or with another name that clients use for it.
pub(in crate::s3) fn document<T>(
    bytes: &[u8],
    root: &str,
    read: impl FnOnce(Received<'_, '_>) -> Result<T, S3Error>,
) -> Result<T, S3Error> {
    if bytes.len() > MAX_XML_BYTES {
        return Err(ErrorCode::MaxMessageLengthExceeded.into());
    }
    let text = str::from_utf8(bytes).map_err(|_| malformed())?;
    let text = text.strip_prefix('\u{feff}').unwrap_or(text).trim_start();
    check_attributes(text)?;
    // Without a DTD, there are no entities that could expand.
    let options = ParsingOptions { allow_dtd: false, nodes_limit: MAX_NODES, ..ParsingOptions::default() };
    let document = Document::parse_with_options(text, options).map_err(|error| {
        let message = alloc::format!("The XML you provided was not well-formed or did not validate: {error}");
        S3Error::new(ErrorCode::MalformedXML).with_message(message)
    })?;
    // The ancestors include the element itself and the document.
    if document.descendants().any(|node| node.is_element() && node.ancestors().nth(MAX_DEPTH + 1).is_some()) {
        let message = alloc::format!("The XML you provided has more than {MAX_DEPTH} levels of elements.");
        return Err(malformed().with_message(message));
    }
    let element = document.root_element();
    let name = element.tag_name().name();
    if name == root || root == ANY_ROOT || OTHER_ROOTS.contains(&(root, name)) {
        members::check_document(root, Received(element))?;
        return read(Received(element));
    }
    Err(malformed().with_message(alloc::format!("The root element of the XML you provided must be {root}.")))
}

/// Keeps the cost of parsing linear. The parser compares each attribute and namespace with all earlier ones, and some documents
/// must be parsed before their request can be authorized.
fn check_attributes(text: &str) -> Result<(), S3Error> {
    let mut names = BTreeSet::new();
    // No attribute can contain `<`, so each piece has all attributes of its tag.
    for mut tag in text.split('<').filter(|tag| !tag.starts_with(['!', '?'])) {
        let mut count = 0;
        while let Some(Attribute { name, value }) = take_attribute(&mut tag) {
            names.insert(name);
            count += 1;
            if names.len().max(count) > MAX_ATTRIBUTES || name.len() + value.len() > MAX_ATTRIBUTE_BYTES {
                return Err(malformed().with_message("The XML you provided has too many or too long attributes."));
            }
        }
    }
    Ok(())
}

struct Attribute<'a> {
    name: &'a str,
    value: &'a str,
}

/// Removes the next attribute from the rest of a tag. `None` at the tag's end, or if it is malformed.
fn take_attribute<'a>(tag: &mut &'a str) -> Option<Attribute<'a>> {
    let (before, quoted) = tag.split_at(tag.find(['"', '\'', '>'])?);
    let quote = quoted.chars().next().filter(|first| *first != '>')?;
    let (value, rest) = quoted.strip_prefix(quote)?.split_once(quote)?;
    let name = before.trim_ascii_end().strip_suffix('=')?.split_ascii_whitespace().next_back()?;
    *tag = rest;
    Some(Attribute { name, value })
}

/// The error for XML that is well-formed but does not have the expected content.
pub(in crate::s3) fn malformed() -> S3Error {
    ErrorCode::MalformedXML.into()
}

impl<'a, 'b> Received<'a, 'b> {
    pub(in crate::s3) fn name(self) -> &'b str {
        self.0.tag_name().name()
    }

    /// The child elements in their order.
    pub(in crate::s3) fn children(self) -> impl Iterator<Item = Self> + use<'a, 'b> {
        self.0.children().filter(Node::is_element).map(Received)
    }

    /// The child elements with this name.
    pub(in crate::s3) fn all(self, name: &'static str) -> impl Iterator<Item = Self> + use<'a, 'b> {
        self.children().filter(move |child| child.name() == name)
    }

    /// The only child element with this name, if any. Two are an error.
    pub(in crate::s3) fn one(self, name: &'static str) -> Result<Option<Self>, S3Error> {
        let mut named = self.all(name);
        match (named.next(), named.next()) {
            (child, None) => Ok(child),
            (_, Some(_)) => Err(malformed()),
        }
    }

    /// The text of the element, including white space, because a key may begin with a space.
    pub(in crate::s3) fn text(self) -> String {
        self.0.children().filter(Node::is_text).filter_map(|node| node.text()).collect()
    }

    /// The trimmed text of the only child element with this name; `None` if it is missing or empty.
    pub(in crate::s3) fn word(self, name: &'static str) -> Result<Option<String>, S3Error> {
        let text = self.one(name)?.map(|child| String::from(child.text().trim()));
        Ok(text.filter(|text| !text.is_empty()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_root_may_have_another_name_where_nothing_can_be_mistaken() {
        for (root, sent, is_read) in [
            ("CompleteMultipartUpload", "CompletedMultipartUpload", true),
            ("CompleteMultipartUpload", "root", true),
            ("Retention", "ObjectLockRetention", true),
            ("Retention", "ObjectLockLegalHold", false),
            ("PublicAccessBlockConfiguration", "Tagging", false),
        ] {
            assert_eq!(document(alloc::format!("<{sent}/>").as_bytes(), root, |_| Ok(())).is_ok(), is_read, "{sent}");
        }
    }

    #[test]
    fn a_document_cannot_be_larger_or_deeper_than_it_says() {
        let count =
            |bytes: &[u8]| document(bytes, "a", |root| Ok(root.children().count())).map_err(|error| error.code());
        assert_eq!(count(b"\xef\xbb\xbf \n<?xml version='1.0'?><x:a xmlns:x='y'><b/> <!-- c --><x:c/></x:a>"), Ok(2));
        assert_eq!(count(&alloc::vec![b' '; MAX_XML_BYTES + 1]), Err(ErrorCode::MaxMessageLengthExceeded));
        assert_eq!(count("<a>".repeat(MAX_XML_BYTES / 3).as_bytes()), Err(ErrorCode::MalformedXML));
        let deep = |levels| count(("<a>".repeat(levels) + &"</a>".repeat(levels)).as_bytes());
        assert_eq!([8, 9, 200_000].map(deep), [Ok(1), Err(ErrorCode::MalformedXML), Err(ErrorCode::MalformedXML)]);
        let many = alloc::format!("<a>{}</a>", "<b/>".repeat(300_000));
        assert_eq!(count(many.as_bytes()), Err(ErrorCode::MalformedXML));
        for text in ["", "a", "<b/>", "<a>", "<a/><a/>", "<!DOCTYPE a [<!ENTITY b 'c'>]><a>&b;</a>", "<x:a/>"] {
            assert_eq!(count(text.as_bytes()), Err(ErrorCode::MalformedXML), "{text}");
        }
    }
}
