//! Reads the XML of answers. They are larger than requests, and may have characters that XML forbids.

use alloc::format;
use alloc::string::String;
use core::str::FromStr;

use roxmltree::{Document, Node, ParsingOptions};

use super::Error;
use crate::s3::request::{Part, decode};

/// A page of 1,000 versions with much metadata has a third of this.
const MAX_NODES: u32 = 500_000;

pub(super) fn read<T>(
    bytes: &[u8],
    root: &str,
    take: impl FnOnce(Node<'_, '_>) -> Result<T, Error>,
) -> Result<T, Error> {
    let unexpected =
        || Error::broken(format!("its response is not a {root} document: check that the URL is that of an S3 API"));
    let text = str::from_utf8(bytes).map_err(|_| unexpected())?;
    let text = with_instructions(text.trim_start_matches('\u{feff}').trim_start());
    let options = ParsingOptions { allow_dtd: false, nodes_limit: MAX_NODES, ..ParsingOptions::default() };
    let document = Document::parse_with_options(&text, options).map_err(|_| unexpected())?;
    // Stores differ in how the name ends, and MinIO begins one in lower case.
    let start = document.root_element().tag_name().name().get(..root.len());
    let is_expected = start.is_some_and(|start| start.eq_ignore_ascii_case(root));
    if is_expected { take(document.root_element()) } else { Err(unexpected()) }
}

/// S3 writes a control character of a key as `&#x1;`, which the parser refuses. It passes as `<?character 1?>`.
fn with_instructions(text: &str) -> String {
    let mut pieces = text.split("&#");
    let mut result = String::from(pieces.next().unwrap_or_default());
    for piece in pieces {
        let (digits, rest) = piece.split_once(';').unwrap_or_default();
        match digits.strip_prefix('x').map_or_else(|| digits.parse(), |hex| u32::from_str_radix(hex, 16)) {
            Ok(number @ (..0x20 | 0xfffe | 0xffff)) => result.extend([&format!("<?character {number}?>"), rest]),
            _ => result.extend(["&#", piece]),
        }
    }
    result
}

/// Looks only at the beginning of the document.
pub(super) fn has_root(bytes: &[u8], name: &str) -> bool {
    let mut tags = bytes.trim_ascii_start().split(|byte| *byte == b'<');
    tags.next().is_some_and(<[u8]>::is_empty)
        && tags.find(|tag| !tag.starts_with(b"?")).is_some_and(|tag| tag.starts_with(name.as_bytes()))
}

pub(super) fn all<'a, 'b>(parent: Node<'a, 'b>, name: &'static str) -> impl Iterator<Item = Node<'a, 'b>> {
    parent.children().filter(move |child| child.tag_name().name() == name)
}

pub(super) fn child<'a, 'b>(parent: Node<'a, 'b>, name: &'static str) -> Result<Node<'a, 'b>, Error> {
    all(parent, name).next().ok_or_else(|| invalid(name))
}

/// The exact text of a child, unless it is missing or empty.
pub(super) fn text(parent: Node<'_, '_>, name: &'static str) -> Option<String> {
    let mut text = String::new();
    for node in all(parent, name).next()?.children() {
        text.extend(node.text().filter(|_| node.is_text()));
        text.extend(node.pi().and_then(|instruction| char::from_u32(instruction.value?.parse().ok()?)));
    }
    Some(text).filter(|text| !text.is_empty())
}

pub(super) fn value<T: FromStr>(parent: Node<'_, '_>, name: &'static str) -> Result<T, Error> {
    text(parent, name).and_then(|text| text.trim().parse().ok()).ok_or_else(|| invalid(name))
}

/// Whether the keys of a listing are escaped. Some stores ignore the request for that.
pub(super) fn is_escaped(root: Node<'_, '_>) -> bool {
    text(root, "EncodingType").is_some_and(|encoding| encoding == "url")
}

pub(super) fn key(parent: Node<'_, '_>, name: &'static str, is_escaped: bool) -> Result<String, Error> {
    let text = text(parent, name).ok_or_else(|| invalid(name))?;
    if is_escaped {
        decode(text.as_bytes(), Part::Query).map(String::from).map_err(|_| invalid(name))
    } else {
        Ok(text)
    }
}

pub(super) fn invalid(name: &str) -> Error {
    Error::broken(format!("its answer has no valid {name}"))
}
