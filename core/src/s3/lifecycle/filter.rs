//! Which objects a lifecycle rule is for.

use alloc::string::String;
use alloc::vec::Vec;

use super::Content;
use crate::object::MAX_KEY_BYTES;
use crate::s3::error::{ErrorCode, S3Error};
use crate::s3::tags::{MAX_OBJECT_TAGS, Tags};
use crate::s3::xml::Element;
use crate::s3::xml::read::Received;

use super::document::{malformed, number, refuse_others};

/// All conditions must hold.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Filter {
    /// Whether the document has only a `Prefix`, as in the first version of this API. Clients want to read it like that.
    pub(super) is_old: bool,
    /// `None` is the same as an empty one, but is returned in another way.
    pub(super) prefix: Option<String>,
    pub(super) tags: Tags,
    /// Only objects with more bytes.
    pub(super) larger_than: Option<u64>,
    /// Only objects with fewer bytes.
    pub(super) smaller_than: Option<u64>,
}

impl Filter {
    /// Reads the filter of a rule.
    pub(super) fn read(rule: Received<'_, '_>) -> Result<Self, S3Error> {
        match (rule.one("Filter")?, rule.one("Prefix")?) {
            (Some(filter), None) => Self::read_new(filter),
            (None, Some(old)) => Ok(Self { is_old: true, prefix: Some(prefix(old)?), ..Self::all() }),
            (None, None) => Err(malformed("A rule needs a Filter. An empty one is for all objects.")),
            (Some(_), Some(_)) => Err(malformed("A rule cannot have both a Filter and a Prefix.")),
        }
    }

    const fn all() -> Self {
        Self { is_old: false, prefix: None, tags: Tags::NONE, larger_than: None, smaller_than: None }
    }

    fn read_new(filter: Received<'_, '_>) -> Result<Self, S3Error> {
        refuse_others(filter, &["And", "Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"])?;
        if filter.children().count() > 1 {
            return Err(malformed("A Filter can have only one condition. Combine several in an And element."));
        }
        let conditions = filter.one("And")?.unwrap_or(filter);
        refuse_others(conditions, &["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"])?;
        let pair = |tag: Received<'_, '_>| {
            let text = |name| Ok::<_, S3Error>(tag.one(name)?.ok_or(ErrorCode::MalformedXML)?.text());
            Ok((text("Key")?, text("Value")?))
        };
        let tags = conditions.all("Tag").map(pair).collect::<Result<Vec<_>, S3Error>>()?;
        let filter = Self {
            is_old: false,
            prefix: conditions.one("Prefix")?.map(prefix).transpose()?,
            tags: Tags::new(tags, MAX_OBJECT_TAGS)?,
            larger_than: number(conditions, "ObjectSizeGreaterThan")?,
            smaller_than: number(conditions, "ObjectSizeLessThan")?,
        };
        let is_possible = filter.smaller_than.is_none_or(|most| most > filter.larger_than.map_or(0, |least| least + 1));
        if is_possible {
            return Ok(filter);
        }
        let message = "'ObjectSizeLessThan' has to be a value greater than 'ObjectSizeGreaterThan'.";
        Err(S3Error::new(ErrorCode::InvalidRequest).with_message(message))
    }

    /// Writes the filter into its rule.
    pub(super) fn write(&self, rule: &mut Element<'_>) {
        if self.is_old {
            return rule.text("Prefix", self.prefix());
        }
        rule.nested("Filter", |filter| {
            if self.conditions() > 1 {
                filter.nested("And", |and| self.write_conditions(and));
            } else {
                self.write_conditions(filter);
            }
        });
    }

    fn write_conditions(&self, into: &mut Element<'_>) {
        into.optional("Prefix", self.prefix.as_deref());
        for (name, value) in self.tags.iter() {
            into.nested("Tag", |tag| {
                tag.text("Key", name);
                tag.text("Value", value);
            });
        }
        for (name, bytes) in [("ObjectSizeGreaterThan", self.larger_than), ("ObjectSizeLessThan", self.smaller_than)] {
            if let Some(bytes) = bytes {
                into.shown(name, bytes);
            }
        }
    }

    fn conditions(&self) -> usize {
        let others = [self.prefix.is_some(), self.larger_than.is_some(), self.smaller_than.is_some()];
        self.tags.len() + others.into_iter().filter(|is_there| *is_there).count()
    }

    pub(super) fn prefix(&self) -> &str {
        self.prefix.as_deref().unwrap_or_default()
    }

    pub(super) const fn asks_for_tags(&self) -> bool {
        !self.tags.is_empty()
    }

    /// Whether a condition is about the object's content, which uploads and delete markers do not have.
    pub(super) const fn asks_for_content(&self) -> bool {
        self.asks_for_tags() || self.larger_than.is_some() || self.smaller_than.is_some()
    }

    /// Whether the rule is for what has this key. `content` is `None` for a delete marker and an upload.
    pub(super) fn fits(&self, key: &str, content: Option<Content<'_>>) -> bool {
        let has_tags = |tags: &Tags| self.tags.iter().all(|wanted| tags.iter().any(|tag| tag == wanted));
        key.starts_with(self.prefix())
            && content.map_or(!self.asks_for_content(), |Content { size_bytes, tags }| {
                self.larger_than.is_none_or(|least| size_bytes > least)
                    && self.smaller_than.is_none_or(|most| size_bytes < most)
                    && tags.is_none_or(has_tags)
            })
    }
}

fn prefix(element: Received<'_, '_>) -> Result<String, S3Error> {
    let prefix = element.text();
    if prefix.len() <= MAX_KEY_BYTES {
        return Ok(prefix);
    }
    Err(S3Error::new(ErrorCode::InvalidRequest).with_message("The maximum size of a prefix is 1024."))
}
