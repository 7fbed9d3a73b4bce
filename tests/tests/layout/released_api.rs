//! Code that a user could have written against the release at commit `9930c510`.
//!
//! It must compile and pass as it is in each later release. If a change breaks it, fix the change, not these files.
#![allow(deprecated, reason = "a released name may be deprecated, but must keep working")]

mod machines;
mod name_of;
mod paths;
mod wrapped_catalog;
