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
        let old_prefix = rule.one("Prefix")?.map(prefix).transpose()?;
        // `mc` exports a rule for the whole bucket with neither a Filter nor a Prefix.
        let Some(filter) = rule.one("Filter")? else {
            return Ok(Self { is_old: old_prefix.is_some(), prefix: old_prefix, ..Self::all() });
        };
        let filter = Self::read_new(filter)?;
        // MinIO's clients add a Filter to a rule that has a Prefix. Both must hold.
        match old_prefix.filter(|old| !old.is_empty()) {
            None => Ok(filter),
            Some(old) if filter.prefix().is_empty() => Ok(Self { prefix: Some(old), ..filter }),
            Some(_) => Err(malformed("A rule has two prefixes. Keep only the one in its Filter.")),
        }
    }

    const fn all() -> Self {
        Self { is_old: false, prefix: None, tags: Tags::NONE, larger_than: None, smaller_than: None }
    }

    fn read_new(filter: Received<'_, '_>) -> Result<Self, S3Error> {
        refuse_others(filter, &["And", "Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"])?;
        // MinIO writes an empty Prefix beside a size.
        let is_condition = |child: &Received<'_, '_>| child.name() != "Prefix" || !child.text().is_empty();
        if filter.children().filter(is_condition).count() > 1 {
            return Err(malformed("A Filter can have only one condition. Combine several in an And element."));
        }
        let conditions = filter.one("And")?.unwrap_or(filter);
        refuse_others(conditions, &["Prefix", "Tag", "ObjectSizeGreaterThan", "ObjectSizeLessThan"])?;
        let tags = conditions.all("Tag").map(tag).collect::<Result<Vec<_>, S3Error>>()?;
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

/// The name and the value of a wanted tag. MinIO's clients leave an empty value out.
fn tag(element: Received<'_, '_>) -> Result<(String, String), S3Error> {
    let name = element.one("Key")?.ok_or_else(|| malformed("A Tag needs a Key."))?.text();
    if let Some(value) = element.one("Value")? {
        return Ok((name, value.text()));
    }
    // Another element is probably a misspelled value.
    refuse_others(element, &["Key"])?;
    Ok((name, String::new()))
}

fn prefix(element: Received<'_, '_>) -> Result<String, S3Error> {
    let prefix = element.text();
    if prefix.len() <= MAX_KEY_BYTES {
        return Ok(prefix);
    }
    Err(S3Error::new(ErrorCode::InvalidRequest).with_message("The maximum size of a prefix is 1024."))
}
