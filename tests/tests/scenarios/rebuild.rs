//! A catalog is lost and rebuilt from what the data servers hold, with real processes. Afterwards clients see the same
//! as before.

mod described;
pub(crate) mod lost;
mod refused;
mod repaired;
mod stage;
mod view;
mod without;
