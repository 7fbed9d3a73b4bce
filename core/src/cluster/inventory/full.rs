//! The full inventory: everything that a data server knows about each blob. A lost catalog is rebuilt from it.

use alloc::string::String;
use alloc::vec::Vec;
use core::fmt;
use core::str::FromStr;

use super::text::{InventoryTextError, page_from_text, page_to_text};
use crate::base::checksum::Checksum;
use crate::base::decimal;
use crate::base::time::WallTime;
use crate::object::{BlobId, Description, Properties, VersionLabel};

/// A page of the full inventory of a data server. The data server chooses the order.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FullPage {
    /// The blobs, without those known to be damaged.
    pub blobs: Vec<FullEntry>,
    /// The blob after which the next page begins; `None` if this is the last page.
    pub next: Option<BlobId>,
}

/// A blob on a data server, with everything that the server knows about it.
///
/// The text format is `BLOB SIZE CHECKSUM STORED LABEL DESCRIPTION`, with `-` for a missing label. A tab and the
/// properties of the object may follow. They are sent only to clients that [ask for them](FullPage::ACCEPT), because
/// earlier releases treat such a line as damaged.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FullEntry {
    pub blob: BlobId,
    pub size_bytes: u64,
    pub checksum: Checksum,
    /// When it was stored, by the clock of the data server.
    pub stored: WallTime,
    /// The version that the blob has become, if that is noted.
    pub label: Option<VersionLabel>,
    /// What the blob was written for.
    pub description: Description,
}

impl FullPage {
    /// A request header that says what the client can read beyond the format of all releases. Data servers of earlier
    /// releases ignore it, and answer in the common format.
    pub const ACCEPT: &str = "lode-accept";
    /// The value of that header that asks for properties.
    pub const ACCEPT_PROPERTIES: &str = "properties";

    /// The text format: a line for each entry, and a last line as in [`text`](super::text). Properties are left out.
    #[must_use]
    pub fn to_text(&self) -> String {
        page_to_text(self.blobs.iter(), self.next)
    }

    /// Like [`to_text`](Self::to_text), but with the properties of the objects, for clients that ask for them.
    #[must_use]
    pub fn to_text_with_properties(&self) -> String {
        page_to_text(self.blobs.iter().map(WithProperties), self.next)
    }

    /// Parses a page, with or without properties.
    ///
    /// # Errors
    /// If the text is not exactly as [`to_text`](Self::to_text) or
    /// [`to_text_with_properties`](Self::to_text_with_properties) writes it.
    pub fn from_text(text: &[u8]) -> Result<Self, InventoryTextError> {
        let expected = "a blob, its size, checksum, time of storing, label and description";
        let (blobs, next) = page_from_text(text, expected, |line| line.parse().ok())?;
        Ok(Self { blobs, next })
    }
}

impl fmt::Display for FullEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { blob, size_bytes, checksum, stored, label, description } = self;
        write!(f, "{blob} {size_bytes} {checksum} {} ", stored.as_millis())?;
        match label {
            Some(label) => write!(f, "{label} ")?,
            None => f.write_str("- ")?,
        }
        write!(f, "{description}")
    }
}

/// An entry with its properties, for clients that ask for them.
struct WithProperties<'a>(&'a FullEntry);

impl fmt::Display for WithProperties<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self(entry) = self;
        let properties = entry.description.properties();
        if properties.is_empty() { write!(f, "{entry}") } else { write!(f, "{entry}\t{properties}") }
    }
}

/// The text is not a valid [`FullEntry`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("an entry of a full inventory is a blob, its size, checksum, time, label and description")]
pub struct ParseFullEntryError;

impl FromStr for FullEntry {
    type Err = ParseFullEntryError;

    fn from_str(line: &str) -> Result<Self, ParseFullEntryError> {
        entry(line).ok_or(ParseFullEntryError)
    }
}

fn entry(line: &str) -> Option<FullEntry> {
    let (blob, rest) = line.split_once(' ')?;
    let (size_bytes, rest) = rest.split_once(' ')?;
    let (checksum, rest) = rest.split_once(' ')?;
    let (stored, rest) = rest.split_once(' ')?;
    let millis = decimal::read(stored)?;
    let stored = WallTime::from_millis(millis);
    let (label, description) = match rest.strip_prefix("- ") {
        Some(description) => (None, description),
        None => {
            let (behind_number, _) = rest.split_once(' ').map(|(number, rest)| (number.len() + 1, rest))?;
            let end = behind_number + rest.get(behind_number..)?.find(' ')?;
            (Some(rest.get(..end)?.parse().ok()?), rest.get(end + 1..)?)
        }
    };
    let description = match description.split_once('\t') {
        None => description.parse::<Description>().ok()?,
        Some((description, properties)) => {
            let properties = properties.parse::<Properties>().ok()?;
            let description = description.parse::<Description>().ok()?.with_properties(properties);
            // Lode never writes a tab without properties after it, or a tab after a tombstone.
            (!description.properties().is_empty()).then_some(description)?
        }
    };
    let entry = FullEntry {
        blob: blob.parse().ok()?,
        size_bytes: decimal::read(size_bytes)?,
        checksum: checksum.parse().ok()?,
        stored,
        label,
        description,
    };
    (stored.as_millis() == millis).then_some(entry)
}

#[cfg(test)]
mod tests {
    use proptest::collection::vec;
    use proptest::prelude::*;

    use super::*;
    use crate::object::Version;
    use crate::object::description_tests::any_description;
    use crate::object::properties_tests::any_properties;

    const BLOB: &str = "00000000000000ab-0000000000000007";

    fn line(rest: &str) -> String {
        alloc::format!("{BLOB} 5 {} 1790 {rest}\nend\n", Checksum::new([7; 32]))
    }

    #[test]
    fn an_entry_has_all_that_is_known() {
        let page = FullPage::from_text(line("3 1000 object objects a =text/plain").as_bytes()).unwrap();
        let entry = &page.blobs[0];
        assert_eq!((entry.size_bytes, entry.stored.as_millis()), (5, 1790));
        assert_eq!(entry.label, "3 1000".parse().ok());
        assert_eq!(entry.description, "object objects a =text/plain".parse().unwrap());
        assert_eq!(FullPage::from_text(line("- tombstone objects a").as_bytes()).unwrap().blobs[0].label, None);
        for rest in [
            "",
            "-",
            "- ",
            "3 1000",
            "3 1000 ",
            "3 - tombstone objects a",
            "tombstone objects a",
            "0 1 tombstone objects a",
            "- object objects a\t",
            "- object objects a\ta=%62",
            "- object objects a\ta=b\ta=b",
            "- tombstone objects a\ta=b",
        ] {
            assert!(FullPage::from_text(line(rest).as_bytes()).is_err(), "{rest:?}");
        }
    }

    #[test]
    fn properties_are_told_to_those_who_ask_for_them() {
        let text = line("- object objects a =text/css\tcontent-encoding=gzip later=1");
        let page = FullPage::from_text(text.as_bytes()).unwrap();
        assert_eq!(page.blobs[0].description.properties().get("content-encoding"), Some("gzip"));
        assert_eq!(page.to_text_with_properties(), text);
        assert_eq!(page.to_text(), line("- object objects a =text/css"));
    }

    proptest! {
        #[test]
        fn a_full_page_survives_being_sent(
            descriptions in vec((any_description(), any_properties(), prop::option::of(1_u64..9), any::<u32>()), 0..4),
            next: bool,
        ) {
            let blobs = descriptions.into_iter().map(|(description, properties, version, number)| FullEntry {
                blob: BlobId::from_bytes([7; 16]),
                size_bytes: number.into(),
                checksum: Checksum::new([3; 32]),
                stored: WallTime::from_millis(number.into()),
                label: version.and_then(Version::new).map(|version| VersionLabel { version, written: WallTime::EPOCH }),
                description: description.with_properties(properties),
            });
            let mut page = FullPage { blobs: blobs.collect(), next: next.then(|| BlobId::from_bytes([9; 16])) };
            prop_assert_eq!(FullPage::from_text(page.to_text_with_properties().as_bytes()), Ok(page.clone()));
            let told = FullPage::from_text(page.to_text().as_bytes());
            for entry in &mut page.blobs {
                entry.description = entry.description.clone().with_properties(Properties::default());
            }
            prop_assert_eq!(told, Ok(page));
        }
    }
}
