//! What can change on a version: its tags and its lock.

use alloc::string::String;
use alloc::vec::Vec;

use super::{Error, Headers, document};
use crate::base::time::WallTime;
use crate::catalog::lock::LockMode;
use crate::s3::lock::{LEGAL_HOLD, MODE, UNTIL, read_date};
use crate::s3::tags::Tags;
use crate::s3::time::XmlTime;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Attributes {
    /// Sorted.
    pub tags: Vec<(String, String)>,
    /// The end is rounded up to a second, as Lode stores it.
    pub retention: Option<(LockMode, WallTime)>,
    pub legal_hold: bool,
}

impl Attributes {
    /// Adds the headers that give these to a new object.
    pub fn add_to(&self, headers: &mut Headers) {
        if !self.tags.is_empty() {
            headers.push("x-amz-tagging", Tags(self.tags.clone()).to_text());
        }
        if let Some((mode, until)) = self.retention {
            headers.push(MODE, mode.as_str());
            headers.push(UNTIL, XmlTime(until));
        }
        if self.legal_hold {
            headers.push(LEGAL_HOLD, "ON");
        }
    }

    pub(super) fn read(headers: &Headers, mut tags: Vec<(String, String)>) -> Result<Self, Error> {
        // MinIO keeps a retention that was removed as empty values.
        let retention = headers.get(MODE).filter(|mode| !mode.is_empty()).map(|mode| {
            let until = headers.get(UNTIL).and_then(read_date);
            mode.to_ascii_uppercase().parse().ok().zip(until).ok_or_else(|| document::invalid("retention"))
        });
        let legal_hold = headers.get(LEGAL_HOLD).is_some_and(|status| status.eq_ignore_ascii_case("ON"));
        tags.sort();
        Ok(Self { tags, retention: retention.transpose()?, legal_hold })
    }
}
