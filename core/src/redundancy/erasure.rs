//! Erasure coding: a large blob is stored as `k` data shards and `m` parity shards, and any `k` of them give it back.
//!
//! - A [`Code`] is such a pair of numbers. A [`Layout`] says which bytes of a blob are in which [`Shard`].
//! - To a data server, a shard is an ordinary blob under [an id of its own](crate::object::BlobId::of_shard). It has the
//!   description of the whole blob, and a [`ShardNote`].
//! - The catalog knows only the whole blob. Each of its [`Holder`]s has a copy or one shard. So the form of a blob is not
//!   stored apart from its holders, and during a conversion it has two forms.
//! - [`Settings`] say which [`Redundancy`] the operator wants.
//!
//! The driver computes the parity, because the bytes of objects never enter the core.

mod enough;
mod holder;
mod layout;
mod note;
mod read;
mod setting;
#[cfg(test)]
mod tests;

pub use crate::base::code::{Code, CodeError, MAX_SHARDS, Shard};
pub use enough::is_readable;
pub use holder::{Holder, HolderError};
pub use layout::{CELL_BYTES, Cell, Layout};
pub use note::ShardNote;
pub(crate) use read::ShardRead;
pub(crate) use setting::Wanted;
pub use setting::{CODED_FROM_BYTES, Redundancy, RedundancyError, Settings};
