//! What a heartbeat tells about clients without the cluster key. Earlier releases neither send nor read it.

use super::header;
use crate::cluster::bus::BusMessage;

/// Whether a data server serves clients that lack the [cluster key](crate::cluster::cluster_key).
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Openness {
    /// It requires the cluster key, or there is nothing to report.
    #[default]
    Untold,
    /// It serves everybody, and the store's status must say so.
    Open,
    /// It serves everybody, and therefore takes no blobs of a catalog.
    WithoutCatalogs,
}

const OPEN: &str = "yes";
const WITHOUT_CATALOGS: &str = "without-catalogs";

impl Openness {
    /// Reads it from a heartbeat.
    #[must_use]
    pub fn told_by(heartbeat: &BusMessage) -> Self {
        match header::text(heartbeat, header::OPEN) {
            Some(OPEN) => Self::Open,
            Some(WITHOUT_CATALOGS) => Self::WithoutCatalogs,
            Some(_) | None => Self::Untold,
        }
    }

    pub(super) fn tell(self, heartbeat: &mut BusMessage) {
        match self {
            Self::Untold => {}
            Self::Open => header::set(heartbeat, header::OPEN, OPEN.into()),
            Self::WithoutCatalogs => header::set(heartbeat, header::OPEN, WITHOUT_CATALOGS.into()),
        }
    }
}
