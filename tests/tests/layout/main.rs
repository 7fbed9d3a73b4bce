//! The layout of the crates.

mod public_paths;
