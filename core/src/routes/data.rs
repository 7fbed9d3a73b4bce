//! Resources that only data servers offer. API servers and operators use them to ask about everything that a server
//! holds.

use crate::base::decimal;
use crate::base::id::ParseIdError;
use crate::cluster::inventory::{InventoryQuery, MAX_BLOBS_AT_A_TIME};
use crate::http::path_and_query;

/// The resources of a data server in addition to [`Resource`](super::Resource). This module does not decide which
/// methods each one supports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataResource {
    /// `/blobs/held`: which of the blobs listed in the body this server holds.
    Held,
    /// `/blobs/?after=…&limit=…`: an inventory, page by page.
    Inventory(InventoryQuery),
    /// The same with `full=1`: includes everything that is known about each blob.
    FullInventory(InventoryQuery),
    /// `/scrub`: reads and checks everything on the disk.
    Scrub,
    /// `/drain`: whether the server is being drained.
    Drain,
}

/// Why a target is invalid. HTTP: 400.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum DataResourceError {
    /// `after` is not a blob id.
    #[error("the parameter after is not a valid blob: {0}")]
    After(#[from] ParseIdError),
    /// `limit` is not a number, or is zero.
    #[error(
        "the parameter limit must be a number of at least 1; at most {MAX_BLOBS_AT_A_TIME} blobs are returned at \
         a time"
    )]
    Limit,
}

impl DataResource {
    /// Parses a target; `None` if it is not one of these resources.
    ///
    /// # Errors
    /// If the target is one of these resources but has invalid parameters.
    pub fn parse(target: &[u8]) -> Result<Option<Self>, DataResourceError> {
        let (path, query) = path_and_query(target);
        Ok(match path {
            b"/blobs/held" => Some(Self::Held),
            b"/blobs" | b"/blobs/" => {
                let inventory = inventory_query(query)?;
                let is_full = parameter(query, "full") == Some("1");
                Some(if is_full { Self::FullInventory(inventory) } else { Self::Inventory(inventory) })
            }
            b"/scrub" => Some(Self::Scrub),
            b"/drain" => Some(Self::Drain),
            _ => None,
        })
    }
}

fn inventory_query(query: &[u8]) -> Result<InventoryQuery, DataResourceError> {
    let after = parameter(query, "after").map(str::parse).transpose()?;
    let limit = match parameter(query, "limit") {
        None => MAX_BLOBS_AT_A_TIME,
        Some(limit) => {
            let limit = decimal::read(limit).filter(|limit| *limit > 0).ok_or(DataResourceError::Limit)?;
            usize::try_from(limit).unwrap_or(usize::MAX).min(MAX_BLOBS_AT_A_TIME)
        }
    };
    Ok(InventoryQuery { after, limit })
}

/// The value of the first parameter with this name. Our parameters never contain characters that need an escape.
fn parameter<'a>(query: &'a [u8], name: &str) -> Option<&'a str> {
    let parameters = query.split(|&byte| byte == b'&');
    let mut named = parameters.filter_map(|parameter| parameter.strip_prefix(name.as_bytes())?.strip_prefix(b"="));
    named.next().map(|value| str::from_utf8(value).unwrap_or(""))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::object::BlobId;

    #[test]
    fn targets_are_taken_apart() {
        let blob: BlobId = "00000000000000ab-0000000000000007".parse().unwrap();
        let inventory = |after, limit| Ok(Some(DataResource::Inventory(InventoryQuery { after, limit })));
        for (target, resource) in [
            ("/blobs/held", Ok(Some(DataResource::Held))),
            ("/blobs/held?x", Ok(Some(DataResource::Held))),
            ("/blobs", inventory(None, MAX_BLOBS_AT_A_TIME)),
            ("/blobs/?limit=7", inventory(None, 7)),
            ("/blobs/?limit=70000&after=00000000000000ab-0000000000000007", inventory(Some(blob), MAX_BLOBS_AT_A_TIME)),
            (
                "/blobs/?full=1",
                Ok(Some(DataResource::FullInventory(InventoryQuery { after: None, limit: MAX_BLOBS_AT_A_TIME }))),
            ),
            ("/blobs/?full=0", inventory(None, MAX_BLOBS_AT_A_TIME)),
            ("/scrub", Ok(Some(DataResource::Scrub))),
            ("/drain", Ok(Some(DataResource::Drain))),
            ("/blobs/other", Ok(None)),
            ("/objects/held", Ok(None)),
            ("/blobs/?limit=0", Err(DataResourceError::Limit)),
            ("/blobs/?limit=%31", Err(DataResourceError::Limit)),
        ] {
            assert_eq!(DataResource::parse(target.as_bytes()), resource, "{target}");
        }
        assert!(matches!(DataResource::parse(b"/blobs/?after=x"), Err(DataResourceError::After(_))));
        assert!(matches!(DataResource::parse(b"/blobs/?after=\xff"), Err(DataResourceError::After(_))));
    }

    proptest! {
        #[test]
        fn a_query_survives_being_written_as_a_target(after: Option<[u8; 16]>, limit in 1..=MAX_BLOBS_AT_A_TIME) {
            let query = InventoryQuery { after: after.map(BlobId::from_bytes), limit };
            let parsed = DataResource::parse(query.target().as_bytes());
            prop_assert_eq!(parsed, Ok(Some(DataResource::Inventory(query))));
            let parsed = DataResource::parse(query.full_target().as_bytes());
            prop_assert_eq!(parsed, Ok(Some(DataResource::FullInventory(query))));
        }

        #[test]
        fn no_target_is_too_strange(target: alloc::vec::Vec<u8>) {
            let _understood_or_not = DataResource::parse(&[b"/blobs/?", target.as_slice()].concat());
        }
    }
}
