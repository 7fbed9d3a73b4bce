//! Lode's own HTTP routes, apart from S3: which resource a request is about.
//!
//! This floor also decides who may use a route ([`access`]). It may use those up to `api_server`.

pub mod access;
pub mod console;
pub mod data;
pub mod keys;
pub mod listing;
pub mod maintenance;
pub mod operation;
pub mod parameters;
pub mod redundancy;
pub mod registry;
pub mod s3_call;
pub mod s3_passage;
pub mod versions;

use crate::base::name::{NameError, ObjectName};
use crate::http::path_and_query;

/// The resources that the servers offer. This module does not decide which methods each one supports.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Resource {
    /// `/objects/<name>`: an object. Query parameters are ignored here; see [`parameters`].
    Object(ObjectName),
    /// `/locate/<name>`: which servers hold an object.
    Locate {
        name: ObjectName,
        /// Whether to report every holder (`?all=1`) or only one.
        all: bool,
    },
    /// `/cluster`: what this server knows about the others.
    Cluster,
    /// `/healthz`: whether the process is alive.
    Healthz,
    /// `/readyz`: whether the server can handle requests.
    Readyz,
    /// `/metrics`: metrics for Prometheus.
    Metrics,
    /// Any other path. HTTP: 404.
    Unknown,
}

impl Resource {
    /// Parses a raw request target: a path with or without a query, or a whole URL, as clients send it to a proxy.
    ///
    /// A name extends to the end of the path. The seed ends it at the next slash, so there `/objects/a/b` means `a`. We
    /// refuse such a path and suggest `%2F` instead. Otherwise, a client that stores `a/b` and then `a/c` would
    /// overwrite one with the other.
    ///
    /// # Errors
    /// If the target is an object or a locate request with an invalid name. HTTP: 414 for [`NameError::TooLong`],
    /// otherwise 400.
    pub fn parse(target: &[u8]) -> Result<Self, NameError> {
        let (path, query) = path_and_query(target);
        if let Some(name) = path.strip_prefix(b"/objects/") {
            return ObjectName::from_segment(name).map(Self::Object);
        }
        if let Some(name) = path.strip_prefix(b"/locate/") {
            let name = ObjectName::from_segment(name)?;
            return Ok(Self::Locate { name, all: asks_for_all(query) });
        }
        Ok(match path {
            b"/cluster" => Self::Cluster,
            b"/healthz" => Self::Healthz,
            b"/readyz" => Self::Readyz,
            b"/metrics" => Self::Metrics,
            _ => Self::Unknown,
        })
    }
}

fn asks_for_all(query: &[u8]) -> bool {
    query.split(|&byte| byte == b'&').any(|parameter| matches!(parameter, b"all=1" | b"all=true" | b"all"))
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    fn name(text: &str) -> ObjectName {
        ObjectName::from_message(text).unwrap()
    }

    #[test]
    fn targets_are_taken_apart() {
        for (target, resource) in [
            ("/objects/test2", Resource::Object(name("test2"))),
            ("/objects/a%2Fb?version=3", Resource::Object(name("a%2Fb"))),
            ("/objects/a?b/c?d", Resource::Object(name("a"))),
            ("/objects/é", Resource::Object(name("%C3%A9"))),
            ("/objects/a#b", Resource::Object(name("a%23b"))),
            ("http://127.29.1.2:22346/objects/a", Resource::Object(name("a"))),
            ("HTTPS://host/objects/a?x", Resource::Object(name("a"))),
            ("/locate/a", Resource::Locate { name: name("a"), all: false }),
            ("/locate/a?all=1", Resource::Locate { name: name("a"), all: true }),
            ("/locate/a?x=y&all=true", Resource::Locate { name: name("a"), all: true }),
            ("/locate/a?all", Resource::Locate { name: name("a"), all: true }),
            ("/locate/a?all=0", Resource::Locate { name: name("a"), all: false }),
            ("/locate/a?fall=1", Resource::Locate { name: name("a"), all: false }),
            ("/cluster", Resource::Cluster),
            ("/cluster?x", Resource::Cluster),
            ("/healthz", Resource::Healthz),
            ("/readyz", Resource::Readyz),
            ("/metrics", Resource::Metrics),
        ] {
            assert_eq!(Resource::parse(target.as_bytes()), Ok(resource), "{target}");
        }
    }

    #[test]
    fn what_is_not_served_is_unknown() {
        for target in [
            "",
            "/",
            "*",
            "/objects",
            "/locate",
            "objects/a",
            "//objects/a",
            "/Objects/a",
            "/%6fbjects/a",
            "/cluster/",
            "/x/../objects/a",
            "http://host",
            "http://host?/objects/a",
            "ftp://host/objects/a",
            "host:80",
            "http:/objects/a",
        ] {
            assert_eq!(Resource::parse(target.as_bytes()), Ok(Resource::Unknown), "{target}");
        }
    }

    #[test]
    fn a_name_that_is_none_is_refused() {
        for (target, error) in [
            ("/objects/", NameError::Empty),
            ("/objects/?x", NameError::Empty),
            ("/locate/", NameError::Empty),
            ("/objects/a/b", NameError::Slash { at: 1 }),
            ("/objects/a/", NameError::Slash { at: 1 }),
            ("/objects//a", NameError::Slash { at: 0 }),
            ("/objects/../etc/passwd", NameError::Slash { at: 2 }),
            ("/objects/..", NameError::DotSegment),
            ("/locate/%2e%2e", NameError::DotSegment),
            ("/objects/%zz", NameError::BadEscape { at: 0 }),
            ("/objects/a b", NameError::ForbiddenByte { at: 1 }),
        ] {
            assert_eq!(Resource::parse(target.as_bytes()), Err(error), "{target}");
        }
    }

    proptest! {
        #[test]
        fn no_target_makes_it_panic(target: Vec<u8>, tail: Vec<u8>) {
            let _ = Resource::parse(&target);
            for start in [&b"/objects/"[..], b"/locate/", b"http://"] {
                let _ = Resource::parse(&[start, &tail].concat());
            }
        }
    }
}
