//! Who holds what of a blob.

use core::fmt;
use core::str::FromStr;

use super::{CodeError, Shard};
use crate::base::address::{AddressError, ServerAddress};
use crate::object::BlobId;

/// A data server with a whole copy of a blob, or with one of its shards. The text is `ADDRESS` or `ADDRESS/4+2.5`.
///
/// Requests and answers of the catalog list holders as [entries](Self::entry), which have the type of addresses. The entry of a
/// copy is the address of its server. That of a shard is no address to connect to: take it apart with [`from_entry`](Self::from_entry).
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Holder {
    pub server: ServerAddress,
    /// `None` for a whole copy.
    pub shard: Option<Shard>,
}

/// Why a text is no [`Holder`].
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum HolderError {
    #[error(transparent)]
    Address(#[from] AddressError),
    #[error("the shard after the address is invalid: {0}")]
    Shard(#[from] CodeError),
}

impl Holder {
    /// The holder of a whole copy.
    #[must_use]
    pub const fn of_copy(server: ServerAddress) -> Self {
        Self { server, shard: None }
    }

    /// The holder of a shard.
    #[must_use]
    pub const fn of_shard(server: ServerAddress, shard: Shard) -> Self {
        Self { server, shard: Some(shard) }
    }

    /// The holder that an entry of the catalog stands for.
    #[must_use]
    pub fn from_entry(entry: &ServerAddress) -> Self {
        let Some((server, shard)) = entry.as_str().split_once('/') else { return Self::of_copy(entry.clone()) };
        Self { server: entry.with_text(server), shard: shard.parse().ok() }
    }

    /// How the catalog lists this holder.
    #[must_use]
    pub fn entry(&self) -> ServerAddress {
        let Self { server, shard: Some(shard) } = self else { return self.server.clone() };
        assert!(!server.as_str().contains('/'), "an entry names one shard");
        server.with_text(&alloc::format!("{server}/{shard}"))
    }

    /// Reads the text of an entry.
    ///
    /// # Errors
    /// If the address or the shard is invalid.
    pub fn parse_entry(text: &str) -> Result<ServerAddress, HolderError> {
        text.parse().map(|holder: Self| holder.entry())
    }

    /// The id under which the server stores what it has of this blob.
    #[must_use]
    pub fn stored_id(&self, blob: BlobId) -> BlobId {
        self.shard.map_or(blob, |shard| blob.of_shard(shard))
    }
}

impl FromStr for Holder {
    type Err = HolderError;

    fn from_str(text: &str) -> Result<Self, HolderError> {
        Ok(match text.split_once('/') {
            Some((server, shard)) => Self::of_shard(server.parse()?, shard.parse()?),
            None => Self::of_copy(text.parse()?),
        })
    }
}

impl fmt::Display for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(&self.entry(), f)
    }
}

impl fmt::Debug for Holder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Holder({self})")
    }
}
