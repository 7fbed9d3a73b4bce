//! The properties that S3 gives an object, as far as the catalog reads or changes them.

use super::Properties;

/// The tags of an object, as the header `x-amz-tagging` has them.
pub const TAGGING: &str = "s3-tagging";
/// The access control list of an object, as text.
pub const ACL: &str = "s3-acl";
/// Says that a change of the ACL is in the change log. Without it, an ACL that a data server tells may have been revoked.
pub(crate) const ACL_IS_LOGGED: &str = "s3-acl-logged";
/// The property with the storage class, unless that is the default.
pub const STORAGE_CLASS: &str = "s3-storage-class";
/// With the name of a header behind it, the property for a header that S3 returns byte for byte.
pub(crate) const VERBATIM: &str = "s3-verbatim-";
pub(crate) const UPLOAD: &str = "s3-upload";
/// API servers of earlier releases remove the parts of an upload when they find its id in [`UPLOAD`]. So an object that
/// needs the parts must not have that property.
pub(crate) const COMPLETED: &str = "s3-completed";

/// The storage class of an object that was uploaded without one.
pub const DEFAULT_STORAGE_CLASS: &str = "STANDARD";

pub(crate) const STORAGE_CLASSES: [&str; 9] = [
    "REDUCED_REDUNDANCY",
    "STANDARD_IA",
    "ONEZONE_IA",
    "INTELLIGENT_TIERING",
    "GLACIER",
    "DEEP_ARCHIVE",
    "GLACIER_IR",
    "OUTPOSTS",
    "SNOW",
];

/// The id of the multipart upload that created an object, if any.
#[must_use]
pub fn upload(properties: &Properties) -> Option<&str> {
    properties.get(COMPLETED).or_else(|| properties.get(UPLOAD))
}

/// The names of the [`VERBATIM`] headers, and their values as they are stored.
pub(crate) fn verbatim(properties: &Properties) -> impl Iterator<Item = (&str, &str)> {
    properties.iter().filter_map(|(name, value)| Some((name.strip_prefix(VERBATIM)?, value)))
}

/// The storage class that the client chose for an object.
#[must_use]
pub fn storage_class(properties: &Properties) -> &'static str {
    storage_class_named(properties.get(STORAGE_CLASS))
}

/// The storage class that is stored under this name; the default one if there is none, or if only a later release knows it.
#[must_use]
pub fn storage_class_named(name: Option<&str>) -> &'static str {
    name.and_then(|name| STORAGE_CLASSES.into_iter().find(|class| *class == name)).unwrap_or(DEFAULT_STORAGE_CLASS)
}
