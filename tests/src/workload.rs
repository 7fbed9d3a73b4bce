//! Clients that account for every request. This floor may use all others.

pub mod acknowledged;
pub mod history;
pub mod load;
pub mod mixed;
