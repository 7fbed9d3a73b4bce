//! What a heartbeat tells for the operator's sake. Earlier releases neither send nor read it.

use alloc::string::ToString as _;

use super::header;
use super::openness::Openness;
use crate::base::time::WallTime;
use crate::cluster::bus::BusMessage;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Warnings {
    /// The blobs that were found damaged since the start, or since the last scrub that found none.
    pub(crate) rotten_blobs: u64,
    /// How much was missing from the segments at the start. A scrub that finds no damage resets it.
    pub(crate) lost_bytes: u64,
    pub(crate) lacks_inodes: bool,
    /// The sender has no connection to the bus, so this heartbeat was fetched over HTTP.
    pub(crate) lacks_bus: bool,
    pub(crate) openness: Openness,
    /// When the TLS certificate of the sender expires, if that is soon.
    pub(crate) certificate_expires: Option<WallTime>,
}

impl Warnings {
    /// A malformed header counts as missing: the server is alive all the same.
    pub(crate) fn told_by(heartbeat: &BusMessage) -> Self {
        let says = |name| header::yes_or_no(heartbeat, name) == Ok(Some(true));
        let expires_millis = header::number(heartbeat, header::CERTIFICATE_EXPIRES).ok().flatten();
        Self {
            rotten_blobs: header::number(heartbeat, header::ROTTEN_BLOBS).ok().flatten().unwrap_or(0),
            lost_bytes: header::number(heartbeat, header::LOST_BYTES).ok().flatten().unwrap_or(0),
            lacks_inodes: says(header::LACKS_INODES),
            lacks_bus: says(header::LACKS_BUS),
            openness: Openness::told_by(heartbeat),
            certificate_expires: expires_millis.map(WallTime::from_millis),
        }
    }

    pub(crate) fn tell(self, heartbeat: &mut BusMessage) {
        self.openness.tell(heartbeat);
        if self.rotten_blobs > 0 {
            header::set(heartbeat, header::ROTTEN_BLOBS, self.rotten_blobs.to_string());
        }
        if self.lost_bytes > 0 {
            header::set(heartbeat, header::LOST_BYTES, self.lost_bytes.to_string());
        }
        if let Some(expires) = self.certificate_expires {
            header::set(heartbeat, header::CERTIFICATE_EXPIRES, expires.as_millis().to_string());
        }
        for (name, holds) in [(header::LACKS_INODES, self.lacks_inodes), (header::LACKS_BUS, self.lacks_bus)] {
            if holds {
                header::set_yes_or_no(heartbeat, name, true);
            }
        }
    }
}
