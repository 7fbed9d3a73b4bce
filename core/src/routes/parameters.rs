//! Query parameters of an object's URL when there is no catalog.
//!
//! They are ignored, as the seed ignores them. But some ask for something other than the object itself: a version of
//! it, or the metadata that S3 stores with it. A request for the tags of an object must not return the object, and a
//! request to delete one version must not delete the whole object.

/// The S3 sub-resources of an object, and `version`, which Lode supports only with a catalog.
const NOT_THE_OBJECT: [&str; 17] = [
    "version",
    "versionId",
    "versions",
    "acl",
    "annotation",
    "attributes",
    "encryption",
    "legal-hold",
    "partNumber",
    "renameObject",
    "restore",
    "retention",
    "select",
    "tagging",
    "torrent",
    "uploadId",
    "uploads",
];

/// The first parameter in the query that asks for something other than the object, if any.
#[must_use]
pub fn not_of_the_object(query: &[u8]) -> Option<&'static str> {
    let names = query.split(|&byte| byte == b'&').map(|parameter| parameter.split(|&byte| byte == b'=').next());
    names.flatten().find_map(|name| NOT_THE_OBJECT.into_iter().find(|known| known.as_bytes() == name))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_what_asks_for_something_else_is_found() {
        for (query, found) in [
            ("", None),
            ("some=query&v2&_=17", None),
            ("ID=6d7f3a&x-id=PutObject", None),
            ("aclu=1&Tagging", None),
            ("x=acl", None),
            ("acl", Some("acl")),
            ("tagging=", Some("tagging")),
            ("x-id=ListParts&uploadId=7", Some("uploadId")),
            ("version=3", Some("version")),
        ] {
            assert_eq!(not_of_the_object(query.as_bytes()), found, "{query}");
        }
    }
}
