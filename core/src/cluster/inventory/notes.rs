//! The HTTP headers that accompany the content of a blob, in both directions, so that a copy has the same notes as its
//! source.
//!
//! | header             | content                                         | since                                |
//! |--------------------|-------------------------------------------------|--------------------------------------|
//! | `lode-description` | what the blob was written for ([`Description`]) | the first release with a catalog     |
//! | `lode-version`     | which version it has become ([`VersionLabel`])  | the same                             |
//! | `lode-properties`  | properties of the object ([`Properties`])       | this release; earlier ones ignore it |

use alloc::string::{String, ToString as _};

use crate::base::name::ObjectName;
use crate::object::{BlobId, Description, Properties, VersionLabel};

/// What is stored with a blob besides its content.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Notes {
    /// What the blob was written for, with the properties of the object.
    pub description: Option<Description>,
    /// The version that the blob has become, if the data server knows it.
    pub label: Option<VersionLabel>,
}

impl Notes {
    /// Header with the description.
    pub const DESCRIPTION: &str = "lode-description";
    /// Header with the label.
    pub const LABEL: &str = "lode-version";
    /// Header with the properties. It is left out if the object has none.
    pub const PROPERTIES: &str = "lode-properties";

    /// Header with the length of the blob, if the request has no `Content-Length` because properties follow its body in
    /// a trailer. Data servers of earlier releases ignore both, and store the blob without these properties.
    pub const LENGTH: &str = "lode-length";

    /// Parses the headers of a request or response that carries the blob `name`. The names of the headers must be in
    /// lower case.
    ///
    /// # Errors
    /// If a header has the wrong format or occurs twice, if there is a description but `name` is not the name of a
    /// blob, or if there is a label or there are properties without a description.
    pub fn from_headers<'a>(
        name: &ObjectName,
        headers: impl IntoIterator<Item = (&'a str, &'a str)>,
    ) -> Result<Self, NotesError> {
        let mut notes = Self::default();
        let mut properties = None;
        for (header, value) in headers {
            let is_new = match header {
                Self::PROPERTIES => parsed::<Properties>(value, Self::PROPERTIES, &mut properties)?,
                Self::DESCRIPTION => parsed(value, Self::DESCRIPTION, &mut notes.description)?,
                Self::LABEL => parsed(value, Self::LABEL, &mut notes.label)?,
                _ => true,
            };
            if !is_new {
                return Err(NotesError::Twice { header: header.to_string() });
            }
        }
        if notes.label.is_some() && notes.description.is_none() {
            return Err(NotesError::LabelAlone);
        }
        if notes.description.is_some() && BlobId::of_name(name).is_none() {
            return Err(NotesError::NoBlob);
        }
        if let Some(properties) = properties {
            let Some(description) = notes.description else {
                return Err(NotesError::Malformed { header: Self::PROPERTIES });
            };
            notes.description = Some(description.with_properties(properties));
        }
        Ok(notes)
    }

    /// The headers for these notes.
    pub fn to_headers(&self) -> impl Iterator<Item = (&'static str, String)> {
        let description = self.description.as_ref().map(|description| (Self::DESCRIPTION, description.to_string()));
        let properties = self.description.as_ref().map(Description::properties).filter(|all| !all.is_empty());
        let properties = properties.map(|properties| (Self::PROPERTIES, properties.to_string()));
        description.into_iter().chain(properties).chain(self.label.map(|label| (Self::LABEL, label.to_string())))
    }
}

/// Parses a value into `into`. Returns false if there was one already.
fn parsed<T: core::str::FromStr>(value: &str, header: &'static str, into: &mut Option<T>) -> Result<bool, NotesError> {
    let value = value.parse().map_err(|_| NotesError::Malformed { header })?;
    Ok(into.replace(value).is_none())
}

/// Why the notes of a blob cannot be read. HTTP: 400.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum NotesError {
    /// A header has the wrong format.
    #[error("the header {header} is not in Lode's format")]
    Malformed {
        /// Name of the header.
        header: &'static str,
    },
    /// A header occurs twice.
    #[error("the header {header} is given twice")]
    Twice {
        /// Name of the header.
        header: String,
    },
    /// There is a label without a description.
    #[error("the header {} can only be used together with {}", Notes::LABEL, Notes::DESCRIPTION)]
    LabelAlone,
    /// The name is not that of a blob.
    #[error(
        "the header {} can only be used together with the name of a blob, which is two groups of 16 hexadecimal digits",
        Notes::DESCRIPTION
    )]
    NoBlob,
}

#[cfg(test)]
mod tests {
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;
    use crate::base::time::WallTime;
    use crate::object::description_tests::any_description;
    use crate::object::properties_tests::any_properties;
    use crate::object::{MAX_KEY_BYTES, MAX_METADATA_BYTES, MAX_PROPERTIES_BYTES, Version};

    fn blob() -> ObjectName {
        BlobId::from_bytes([7; 16]).name()
    }

    fn read(name: &ObjectName, headers: &[(&str, &str)]) -> Result<Notes, NotesError> {
        Notes::from_headers(name, headers.iter().copied())
    }

    #[test]
    fn what_cannot_be_is_refused() {
        let description = ("lode-description", "tombstone objects a");
        assert_eq!(read(&blob(), &[("range", "bytes=0-")]), Ok(Notes::default()));
        assert!(read(&blob(), &[description, ("lode-version", "3 1000")]).unwrap().label.is_some());
        let object = ObjectName::from_message("test2").unwrap();
        assert_eq!(read(&object, &[description]), Err(NotesError::NoBlob));
        assert_eq!(read(&blob(), &[("lode-version", "3 1000")]), Err(NotesError::LabelAlone));
        let twice = NotesError::Twice { header: "lode-description".to_string() };
        assert_eq!(read(&blob(), &[description, description]), Err(twice));
        for header in [Notes::DESCRIPTION, Notes::LABEL, Notes::PROPERTIES] {
            assert_eq!(read(&blob(), &[(header, "x")]), Err(NotesError::Malformed { header }));
        }
        let alone = read(&blob(), &[("lode-properties", "a=b")]);
        assert_eq!(alone, Err(NotesError::Malformed { header: Notes::PROPERTIES }));
        let properties = ("lode-properties", "a=b");
        let of_a_tombstone = read(&blob(), &[description, properties]).unwrap().description.unwrap();
        assert!(of_a_tombstone.properties().is_empty());
        let twice = NotesError::Twice { header: "lode-properties".to_string() };
        assert_eq!(read(&blob(), &[description, properties, properties]), Err(twice));
    }

    /// Servers of all releases take a head of 16 KiB.
    #[test]
    fn the_longest_notes_fit_into_a_head() {
        let metadata = "%25".repeat(MAX_METADATA_BYTES - 1);
        let text = alloc::format!("object objects {} ={} a={metadata}", "%25".repeat(MAX_KEY_BYTES), "%25".repeat(255));
        let properties = alloc::format!("a={}", "b".repeat(MAX_PROPERTIES_BYTES - 2));
        let headers = [("lode-description", text.as_str()), ("lode-properties", &properties), ("lode-version", "1 1")];
        let notes = read(&blob(), &headers).unwrap();
        let bytes: usize = notes.to_headers().map(|(name, value)| name.len() + value.len() + 4).sum();
        assert!((15_000..=16 * 1024 - 1000).contains(&bytes), "{bytes}");
    }

    proptest! {
        #[test]
        fn notes_survive_being_sent(
            description in any_description(),
            properties in any_properties(),
            version in prop::option::of(1_u64..9),
            millis: u64,
        ) {
            let written = WallTime::from_millis(millis);
            let label = version.and_then(Version::new).map(|version| VersionLabel { version, written });
            let notes = Notes { description: Some(description.with_properties(properties)), label };
            let headers: Vec<_> = notes.to_headers().collect();
            let headers: Vec<_> = headers.iter().map(|(name, value)| (*name, value.as_str())).collect();
            prop_assert_eq!(read(&blob(), &headers), Ok(notes));
        }
    }
}
