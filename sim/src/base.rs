//! What all parts of the simulator share: nodes, random streams, the trace and coverage points. It uses no other floor.

pub mod chance;
pub mod coverage;
pub mod node;
pub mod trace;
