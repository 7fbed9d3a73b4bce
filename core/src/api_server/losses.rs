//! Finds the objects that are lost with a data server, a page at a time.
//!
//! A part does not name its object. So the uploads of lost parts are remembered, and their objects are sought afterwards.
//!
//! | the search reads        | at their end                                |
//! |-------------------------|---------------------------------------------|
//! | the blobs on the server | → all blobs, if parts are lost; else → over |
//! | all blobs               | → over                                      |

use alloc::collections::BTreeSet;
use alloc::vec::Vec;
use core::fmt;

use crate::catalog::extents::is_upload_id;
use crate::catalog::uploads::OfUpload;
use crate::catalog::uploads::id::UploadId;
use crate::catalog::{HeldBlob, State};
use crate::object::BlobId;

/// How many objects a page names, and how many uploads are remembered.
const NAMED: usize = 10;

/// Where the search stands. The client keeps it between pages, as the text `[all-][BLOB][.UPLOAD]…`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Search {
    /// Whether the next page is one of all blobs.
    pub reads_all: bool,
    /// The next page begins after this blob.
    pub after: Option<BlobId>,
    uploads: BTreeSet<UploadId>,
}

/// What one page has shown.
#[derive(Debug)]
#[non_exhaustive]
pub struct Found<'a> {
    /// Some lost versions in the buckets of users.
    pub versions: Vec<&'a HeldBlob>,
    /// Further uploads with lost parts. Those that are open have no object yet.
    pub uploads: Vec<UploadId>,
    pub next: Option<Search>,
}

impl Search {
    /// `None` if this is not the text of a search.
    #[must_use]
    pub fn parse(text: &str) -> Option<Self> {
        let of_all = text.strip_prefix("all-");
        let mut words = of_all.unwrap_or(text).split('.');
        let after =
            words.next().filter(|word| of_all.is_none() || !word.is_empty()).map(str::parse).transpose().ok()?;
        let uploads = words.map(|word| UploadId::new(word).filter(|_| is_upload_id(word))).collect::<Option<_>>()?;
        Some(Self { reads_all: of_all.is_some(), after, uploads })
    }

    /// Takes the next page, and those of its blobs that cannot be read without the server.
    #[must_use]
    pub fn turn<'a>(mut self, page: &'a [HeldBlob], unreadable: &BTreeSet<BlobId>) -> Found<'a> {
        let (mut versions, mut uploads) = (Vec::new(), Vec::new());
        for held in page {
            if !(unreadable.contains(&held.record.blob) || (self.reads_all && self.has_lost_parts(held))) {
                continue;
            }
            if !held.path.bucket.is_hidden() {
                versions.push(held);
            } else if let Some(OfUpload::Part(upload)) = OfUpload::at(&held.path)
                && self.uploads.len() < NAMED
                && self.uploads.insert(upload.clone())
            {
                uploads.push(upload);
            }
        }
        versions.truncate(NAMED);
        let after = page.last().map(|last| last.record.blob);
        let is_over = after.is_none() && (self.reads_all || self.uploads.is_empty());
        let next = Self { reads_all: self.reads_all || after.is_none(), after, ..self };
        Found { versions, uploads, next: (!is_over).then_some(next) }
    }

    fn has_lost_parts(&self, held: &HeldBlob) -> bool {
        let State::Object(stored) = &held.record.state else { return false };
        let extents = stored.metadata.properties().pieces();
        extents.is_some_and(|extents| extents.uploads().iter().any(|upload| self.uploads.contains(upload)))
    }
}

impl fmt::Display for Search {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(if self.reads_all { "all-" } else { "" })?;
        self.after.iter().try_for_each(|blob| write!(f, "{blob}"))?;
        self.uploads.iter().try_for_each(|upload| write!(f, ".{}", upload.as_str()))
    }
}

#[cfg(test)]
mod tests {
    use alloc::format;
    use alloc::string::ToString as _;

    use super::*;
    use crate::base::checksum::Checksum;
    use crate::base::time::WallTime;
    use crate::catalog::{Stored, VersionRecord};
    use crate::object::{Metadata, ObjectPath, Version};

    fn held(number: u8, bucket: &str, key: &str, properties: &str) -> HeldBlob {
        let metadata = Metadata::default().with_properties(properties.parse().unwrap());
        let state = State::Object(Stored::of_blob(1, Checksum::new([1; 32]), None, metadata));
        let blob = BlobId::from_bytes([number; 16]);
        let record = VersionRecord { version: Version::FIRST, blob, state, written: WallTime::EPOCH };
        let path = ObjectPath { bucket: bucket.parse().unwrap(), key: key.parse().unwrap() };
        HeldBlob { path, record, holders: Vec::new(), retired: Vec::new() }
    }

    #[test]
    fn a_lost_part_is_named_by_the_objects_that_need_it() {
        let [lost, sound] = ["a", "b"].map(|digit| digit.repeat(48));
        let all = [
            held(1, "photos", "copy", &format!("pieces=9%201%20{sound},{lost}")),
            held(2, "photos", "plain", ""),
            held(3, "lode.buckets", "note", ""),
            held(4, "lode.uploads", &format!("{lost}/1"), ""),
            held(5, "photos", "film", &format!("pieces=9%201%20{lost}")),
            held(6, "photos", "other", &format!("pieces=9%201%20{sound}")),
        ];
        for (on_server, expected) in [(&all[1..3], ("plain", 3)), (&all[1..4], ("plain copy film", 11))] {
            let (mut next, mut names, mut pages) = (Some(Search::default()), Vec::new(), 0);
            while let Some(search) = next {
                let (blobs, unreadable) = if search.reads_all { (&all[..], &all[..0]) } else { (on_server, on_server) };
                let page = blobs.chunks(1).find(|page| Some(page[0].record.blob) > search.after).unwrap_or_default();
                let found = search.turn(page, &unreadable.iter().map(|held| held.record.blob).collect());
                names.extend(found.versions.iter().map(|held| held.path.key.as_str()));
                next = found.next.map(|search| Search::parse(&search.to_string()).unwrap());
                pages += 1;
            }
            assert_eq!((names.join(" ").as_str(), pages), expected);
        }
        assert_eq!(["", "x", "all-.x"].map(Search::parse), [None, None, None]);
    }
}
