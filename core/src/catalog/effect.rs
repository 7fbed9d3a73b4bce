//! Classifies requests by what they do to the database. `profile.rs` assigns the classes.

/// What a request does to the database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Effect {
    Reads,
    /// It reads, but marks the catalog as stale if that lacks something.
    Compares,
    /// It writes, and can be sent again if it is not answered.
    Repeatable,
    /// It writes, and must not be sent again if it is not answered, because it may have been carried out.
    WritesOnce,
}
