//! Tags of objects and buckets: names and values that users assign.

use alloc::string::String;
use alloc::vec::Vec;

use super::error::{ErrorCode, S3Error};
use super::request::{Part, RequestHead, decode};
use super::xml::read::{Received, document};
use super::xml::{Element, NAMESPACE};
use crate::base::name::escape::{escape_except, is_unreserved};

/// The maximum number of tags of an object.
pub const MAX_OBJECT_TAGS: usize = 10;

/// The maximum number of tags of a bucket.
pub const MAX_BUCKET_TAGS: usize = 50;

/// Names and values, sorted by name, as S3 returns them. Names have 1 to 128 characters and are unique. Values have at most 256
/// characters.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Tags(pub(super) Vec<(String, String)>);

impl Tags {
    /// No tags.
    pub(super) const NONE: Self = Self(Vec::new());

    /// Checks the tags.
    ///
    /// # Errors
    /// `InvalidTag` if there are more than `most`, or if a tag breaks the rules of this type.
    pub fn new(mut tags: Vec<(String, String)>, most: usize) -> Result<Self, S3Error> {
        let invalid = |message: &'static str| Err(S3Error::new(ErrorCode::InvalidTag).with_message(message));
        if tags.len() > most {
            let message = alloc::format!("Object tags cannot be greater than {most}");
            return Err(S3Error::new(ErrorCode::InvalidTag).with_message(message));
        }
        for (number, (name, value)) in tags.iter().enumerate() {
            if !(1..=128).contains(&name.chars().count()) {
                return invalid("The TagKey you have provided is invalid");
            }
            if value.chars().count() > 256 {
                return invalid("The TagValue you have provided is invalid");
            }
            if tags.iter().take(number).any(|(before, _)| before == name) {
                return invalid("Cannot provide multiple Tags with the same key");
            }
        }
        tags.sort();
        Ok(Self(tags))
    }

    /// Reads the tags of an upload from the header `x-amz-tagging`: `a=b&c=d`, escaped. The header may be empty.
    ///
    /// # Errors
    /// The same as [`new`](Self::new), and `InvalidTag` for a character that XML cannot hold, because no client could read it back.
    pub fn of_upload(head: &RequestHead<'_>) -> Result<Self, S3Error> {
        let Some(text) = head.field("x-amz-tagging")? else { return Ok(Self::default()) };
        let tags = Self::of_text(&text)?;
        if !tags.iter().all(|(name, value)| fits_into_xml(name) && fits_into_xml(value)) {
            let message = "A tag contains a control character that XML does not allow";
            return Err(S3Error::new(ErrorCode::InvalidTag).with_message(message));
        }
        Ok(tags)
    }

    /// Parses tags from a text: `a=b&c=d`, escaped.
    ///
    /// # Errors
    /// The same as [`new`](Self::new).
    pub fn of_text(text: &str) -> Result<Self, S3Error> {
        let pairs = text.split('&').filter(|pair| !pair.is_empty()).map(|pair| {
            let (name, value) = pair.split_once('=').unwrap_or((pair, ""));
            let plain = |text: &str| decode(text.as_bytes(), Part::Query).map(|text| text.into_owned());
            Ok((plain(name)?, plain(value)?))
        });
        Self::new(pairs.collect::<Result<_, S3Error>>()?, MAX_OBJECT_TAGS)
    }

    /// The text form that [`of_text`](Self::of_text) parses.
    #[must_use]
    pub fn to_text(&self) -> String {
        let escaped = |text: &str| escape_except(text.as_bytes(), is_unreserved);
        let pairs: Vec<_> =
            self.iter().map(|(name, value)| alloc::format!("{}={}", escaped(name), escaped(value))).collect();
        pairs.join("&")
    }

    /// Parses the `Tagging` document in a request body.
    ///
    /// # Errors
    /// `MalformedXML`, or the same as [`new`](Self::new).
    pub fn read(body: &[u8], most: usize) -> Result<Self, S3Error> {
        document(body, "Tagging", |root| {
            let set = root.one("TagSet")?.ok_or(ErrorCode::MalformedXML)?;
            Self::new(pairs(set)?, most)
        })
    }

    /// Parses the tags in the configuration of a new bucket.
    pub(super) fn of_set(set: Received<'_, '_>) -> Result<Self, S3Error> {
        Self::new(pairs(set)?, MAX_BUCKET_TAGS)
    }

    /// The `Tagging` document for a response.
    #[must_use]
    pub fn to_xml(&self) -> String {
        Element::document("Tagging", Some(NAMESPACE), |tagging| {
            tagging.nested("TagSet", |set| {
                for (name, value) in &self.0 {
                    set.nested("Tag", |tag| {
                        tag.text("Key", name);
                        tag.text("Value", value);
                    });
                }
            });
        })
    }

    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The number of tags. A GET response includes it as `x-amz-tagging-count`.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.0.len()
    }

    /// All names and values.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(name, value)| (name.as_str(), value.as_str()))
    }
}

fn pairs(set: Received<'_, '_>) -> Result<Vec<(String, String)>, S3Error> {
    let pair = |tag: Received<'_, '_>| {
        let text = |name| Ok::<_, S3Error>(tag.one(name)?.ok_or(ErrorCode::MalformedXML)?.text());
        Ok((text("Key")?, text("Value")?))
    };
    set.all("Tag").map(pair).collect()
}

fn fits_into_xml(text: &str) -> bool {
    text.chars().all(|character| matches!(character, '\t' | '\n' | '\r' | ' '..='\u{fffd}' | '\u{10000}'..))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn of_upload(value: &str) -> Result<Tags, ErrorCode> {
        let headers = [("x-amz-tagging", value.as_bytes())];
        Tags::of_upload(&RequestHead { method: "PUT", target: b"/", headers: &headers }).map_err(|error| error.code())
    }

    #[test]
    fn the_tags_of_an_upload_are_escaped() {
        let tags = of_upload("a=b&c+d=%C3%A9%26&e").unwrap();
        assert!(tags.iter().eq([("a", "b"), ("c d", "é&"), ("e", "")]));
        assert_eq!(of_upload(""), Ok(Tags::default()));
        let long = "a".repeat(129);
        for wrong in ["=b", "a=b&a=c", "0&1&2&3&4&5&6&7&8&9&a", &long, &alloc::format!("a={long}{long}")] {
            assert_eq!(of_upload(wrong), Err(ErrorCode::InvalidTag), "{wrong}");
        }
    }

    #[test]
    fn an_upload_gets_no_tag_that_xml_cannot_hold() {
        for wrong in ["a=%00", "%01=b", "a=%EF%BF%BF"] {
            assert_eq!(of_upload(wrong), Err(ErrorCode::InvalidTag), "{wrong}");
            assert!(Tags::of_text(wrong).is_ok(), "stored tags stay readable: {wrong}");
        }
        let tags = of_upload("a=%09%0A%0D").unwrap();
        assert_eq!(Tags::read(tags.to_xml().as_bytes(), MAX_OBJECT_TAGS), Ok(tags));
    }

    proptest! {
        #[test]
        fn tags_are_read_back(pairs in proptest::collection::btree_map("[ -~é\t\n\r]{1,9}", "[ -~é\t\n\r]{0,9}", 0..9)) {
            let tags = Tags::new(pairs.into_iter().collect(), MAX_OBJECT_TAGS).unwrap();
            prop_assert_eq!(&Tags::of_text(&tags.to_text()), &Ok(tags.clone()));
            prop_assert_eq!(Tags::read(tags.to_xml().as_bytes(), MAX_OBJECT_TAGS), Ok(tags));
        }
    }

    #[test]
    fn a_tag_has_a_name_and_a_value() {
        for body in ["<Tagging/>", "<Tagging><TagSet><Tag><Key>a</Key></Tag></TagSet></Tagging>", "<TagSet/>"] {
            assert_eq!(Tags::read(body.as_bytes(), 10).map_err(|error| error.code()), Err(ErrorCode::MalformedXML));
        }
        assert_eq!(
            Tags::read(b"<Tagging><TagSet> </TagSet></Tagging>", 10).unwrap().to_xml().matches("Tag>").count(),
            0
        );
        assert!(Tags::default().is_empty());
    }
}
