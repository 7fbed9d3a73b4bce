//! Targets for the messages on the bus.

pub(crate) mod heartbeat;
pub(crate) mod locate_answer;
pub(crate) mod locate_query;
pub(crate) mod text;
