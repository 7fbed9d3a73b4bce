//! The catalog's released requests, answers and commit, and the released functions that take or return them.
//!
//! Programs match these types in full and build them from their fields, so they cannot grow. Lode's own code uses the types of
//! [`catalog::interface`](crate::catalog::interface) instead. The released types appear only where a public trait or a message of
//! the API server's state machine names them, and are converted right there.

mod answer;
mod conversions;
mod functions;
mod messages;
mod methods;
mod procedures;
mod request;
mod watched;

pub use self::answer::{CatalogAnswer, UpkeepAnswer};
pub use self::functions::{
    clear, clear_at_once, decide, decide_by, decide_marker, decide_sharing, is_meant_for, is_outdated_by, part_of,
};
pub use self::procedures::{access_keys, former_ids, leases, note_former_id, note_reading, reading, report_sick};
pub use self::request::{CatalogRequest, ChangeRequest, Commit, LeaseRequest, UpkeepRequest};
