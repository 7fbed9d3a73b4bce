//! Which store a disk belongs to. Its heartbeats tell that, and a store claims the disks without an owner in a
//! [hello](super::Hello).

use alloc::string::ToString as _;
use core::fmt;
use core::str::FromStr;

use super::header;
use crate::base::id::{Incarnation, ParseIdError};
use crate::cluster::bus::BusMessage;

/// Names a store: one of the ids that its catalog has had.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct OwnerId(pub(crate) Incarnation);

/// What a data server says about its owner.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DiskOwner {
    /// It serves every store, as the seed and earlier releases do.
    Untold,
    /// It goes to the first store that claims it.
    Nobody,
    Store(OwnerId),
}

const NOBODY: &str = "none";

impl DiskOwner {
    /// Reads the owner from a heartbeat.
    #[must_use]
    pub fn told_by(heartbeat: &BusMessage) -> Self {
        match header::text(heartbeat, header::OWNER) {
            Some(NOBODY) => Self::Nobody,
            text => text.and_then(|text| text.parse().ok()).map_or(Self::Untold, Self::Store),
        }
    }

    /// The store, if there is one.
    #[must_use]
    pub const fn store(self) -> Option<OwnerId> {
        match self {
            Self::Store(id) => Some(id),
            Self::Untold | Self::Nobody => None,
        }
    }

    pub(crate) fn tell(self, heartbeat: &mut BusMessage) {
        match self {
            Self::Untold => {}
            Self::Nobody => header::set(heartbeat, header::OWNER, NOBODY.into()),
            Self::Store(id) => header::set(heartbeat, header::OWNER, id.to_string()),
        }
    }
}

impl OwnerId {
    pub(crate) fn claim_in(hello: &BusMessage) -> Option<Self> {
        header::text(hello, header::CLAIM)?.parse().ok()
    }

    pub(crate) fn claim(self, hello: &mut BusMessage) {
        header::set(hello, header::CLAIM, self.to_string());
    }
}

impl fmt::Display for OwnerId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl FromStr for OwnerId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        text.parse().map(Self)
    }
}
