//! Requests that list objects and versions, and their answers.

use alloc::string::String;
use alloc::vec::Vec;

use crate::catalog::listing::{ListQuery, Page, TaggedPage};
use crate::catalog::record::VersionRecord;
use crate::catalog::version_listing::{VersionPage, VersionQuery};
use crate::object::{ObjectPath, Version};

/// Each of these is answered by the [`ListAnswer`] of the same name, unless it names another one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListRequest {
    /// Lists a bucket's current objects.
    Objects(ListQuery),
    /// Lists a bucket's current objects with their S3 entity tags.
    TaggedObjects(ListQuery),
    /// Lists the versions and delete markers of all keys.
    Versions(VersionQuery),
    /// Lists up to `limit` versions of one key, latest first.
    VersionsOfKey { path: ObjectPath, before: Option<Version>, limit: usize },
    /// Lists up to `limit` [markers](crate::catalog::uploads::marker) of uploads, ordered by their IDs. The time that this takes
    /// does not depend on the number of parts, which stay as long as the finished objects. Answered by `Objects`.
    /// A marker is the hidden object by which earlier releases recorded an unfinished upload.
    UploadMarkers { after: Option<String>, limit: usize },
}

/// In each variant, `None` means that there is no such bucket.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ListAnswer {
    Objects(Option<Page>),
    TaggedObjects(Option<TaggedPage>),
    Versions(Option<VersionPage>),
    VersionsOfKey(Vec<VersionRecord>),
}
