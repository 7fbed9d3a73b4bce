//! How servers find each other, and what they say to each other.
//!
//! This floor decides when to send a [`heartbeat`], when a data server expires ([`membership`]), whether it can be relied on
//! ([`health`]), and who holds an object ([`locate`]). It may use the floors up to `redundancy`.

pub mod bus;
pub mod cluster_key;
pub mod config;
pub mod health;
pub mod heartbeat;
pub mod inventory;
pub mod locate;
pub mod membership;
pub mod wire;
