//! The paths and names of earlier releases, for the programs that use them. Our own code does not: `tests/tests/layout` checks that.
//!
//! Each module here has what has left one module of the crate, and that one re-exports it.

pub(crate) mod root {
    pub use crate::base::{chance, coverage, node, trace};
    pub use crate::draw::steady;
}
