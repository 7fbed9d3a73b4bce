//! Writes XML like S3: without indentation, in one namespace, with all text escaped so that parsers return it
//! unchanged.

pub(super) mod read;

use alloc::string::String;
use core::fmt::{self, Write as _};

use super::call::Owner;

/// The namespace of all responses except errors.
pub(super) const NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";

/// The content of an element that is being written.
pub(crate) struct Element<'a> {
    into: &'a mut String,
}

impl Element<'_> {
    /// A complete document with this root element.
    pub(crate) fn document(root: &str, namespace: Option<&str>, fill: impl FnOnce(&mut Element<'_>)) -> String {
        let mut into = String::with_capacity(512);
        into.push_str("<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<");
        into.push_str(root);
        if let Some(namespace) = namespace {
            into.push_str(" xmlns=\"");
            into.push_str(namespace);
            into.push('"');
        }
        into.push('>');
        fill(&mut Element { into: &mut into });
        into.push_str("</");
        into.push_str(root);
        into.push('>');
        into
    }

    /// A complete document whose root contains only text.
    pub(super) fn document_of_text(root: &str, text: &str) -> String {
        Element::document(root, Some(NAMESPACE), |element| escape_into(element.into, text))
    }

    /// Writes an element with child elements.
    pub(crate) fn nested(&mut self, name: &str, fill: impl FnOnce(&mut Element<'_>)) {
        self.open(name);
        fill(&mut Element { into: self.into });
        self.close(name);
    }

    /// Writes an element with attributes and child elements. The attribute values must not need escapes.
    pub(super) fn with_attributes(
        &mut self,
        name: &str,
        attributes: &[(&str, &str)],
        fill: impl FnOnce(&mut Element<'_>),
    ) {
        self.into.push('<');
        self.into.push_str(name);
        for (attribute, value) in attributes {
            for text in [" ", attribute, "=\"", value, "\""] {
                self.into.push_str(text);
            }
        }
        self.into.push('>');
        fill(&mut Element { into: self.into });
        self.close(name);
    }

    /// Writes an element for the owner.
    pub(super) fn owner(&mut self, name: &str, owner: &Owner) {
        self.nested(name, |element| {
            element.text("ID", &owner.id);
            element.text("DisplayName", &owner.display_name);
        });
    }

    /// Writes an element with text.
    pub(crate) fn text(&mut self, name: &str, text: &str) {
        self.open(name);
        escape_into(self.into, text);
        self.close(name);
    }

    /// Writes an element with text, if there is any.
    pub(crate) fn optional(&mut self, name: &str, text: Option<&str>) {
        if let Some(text) = text {
            self.text(name, text);
        }
    }

    /// Writes an element with a number, a time, a tag or a similar value.
    pub(crate) fn shown(&mut self, name: &str, value: impl fmt::Display) {
        self.open(name);
        // Writing to a string does not fail.
        let _ = write!(Escaped(self.into), "{value}");
        self.close(name);
    }

    fn open(&mut self, name: &str) {
        self.into.push('<');
        self.into.push_str(name);
        self.into.push('>');
    }

    fn close(&mut self, name: &str) {
        self.into.push_str("</");
        self.into.push_str(name);
        self.into.push('>');
    }
}

struct Escaped<'a>(&'a mut String);

impl fmt::Write for Escaped<'_> {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        escape_into(self.0, text);
        Ok(())
    }
}

/// Writes characters that XML 1.0 does not allow as character references, like S3. Some parsers reject even those;
/// clients can then use `encoding-type=url`. A carriage return is also written as a reference, because parsers would
/// turn it into a line feed.
pub(super) fn escape_into(into: &mut String, text: &str) {
    // Most texts need no escapes. This test has no branches, so it checks many bytes at a time.
    if text.bytes().fold(true, |is_plain_so_far, byte| is_plain_so_far & is_plain(byte)) {
        return into.push_str(text);
    }
    let mut rest = text;
    while let Some((at, character)) = rest.char_indices().find(|(_, character)| !stays(*character)) {
        into.push_str(rest.get(..at).unwrap_or_default());
        match character {
            '&' => into.push_str("&amp;"),
            '<' => into.push_str("&lt;"),
            '>' => into.push_str("&gt;"),
            '"' => into.push_str("&quot;"),
            // Writing to a string does not fail.
            other => drop(write!(into, "&#x{:x};", u32::from(other))),
        }
        rest = rest.get(at + character.len_utf8()..).unwrap_or_default();
    }
    into.push_str(rest);
}

/// Whether the byte is an ASCII character that [`stays`].
const fn is_plain(byte: u8) -> bool {
    (byte >= b' ') & (byte < 0x7f) & (byte != b'&') & (byte != b'<') & (byte != b'>') & (byte != b'"')
}

const fn stays(character: char) -> bool {
    match character {
        '&' | '<' | '>' | '"' | '\u{7f}' | '\u{fffe}' | '\u{ffff}' => false,
        '\t' | '\n' => true,
        _ => character >= ' ',
    }
}

#[cfg(test)]
mod tests {

    use proptest::prelude::*;

    use super::*;

    fn document(text: &str) -> String {
        Element::document("a", Some(NAMESPACE), |a| a.nested("b", |b| b.text("c", text)))
    }

    #[test]
    fn control_characters_are_references() {
        let text = document("a\r\n\u{1}&\"é\u{7f}\u{ffff}");
        assert!(text.contains("<c>a&#xd;\n&#x1;&amp;&quot;é&#x7f;&#xffff;</c>"), "{text}");
    }

    #[test]
    fn plain_bytes_are_characters_that_stay() {
        assert!((0..=u8::MAX).all(|byte| !is_plain(byte) || (byte.is_ascii() && stays(char::from(byte)))));
    }

    proptest! {
        /// A strict parser cannot read characters that XML does not allow, so they are not tested here.
        #[test]
        fn any_text_that_xml_can_hold_is_read_back(text in "([\t\r\n -\u{d7ff}\u{e000}-\u{fffd}\u{10000}-\u{10ffff}]|[<>&\"'\\]])*") {
            let document = document(&text);
            let parsed = roxmltree::Document::parse(&document).unwrap();
            let read = parsed.root_element().descendants().filter(|node| node.is_text());
            prop_assert_eq!(read.map(|node| node.text().unwrap_or_default()).collect::<String>(), text);
        }
    }
}
