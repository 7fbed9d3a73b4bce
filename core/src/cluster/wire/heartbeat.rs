//! Heartbeats: the messages by which data servers announce that they are alive.

use alloc::borrow::Cow;
use alloc::string::{String, ToString as _};
use core::fmt;

use super::error::WireError;
use super::header;
use super::text::{encode_text, read_text};
use crate::base::address::ServerAddress;
use crate::base::id::Incarnation;
use crate::cluster::bus::BusMessage;
use crate::redundancy::placement::hardware::Hardware;
use crate::redundancy::placement::spread::Zone;
use crate::redundancy::space::Space;

/// A heartbeat. The address in its body identifies the sender. Seed data servers send nothing else.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Heartbeat {
    /// The data server that sent it.
    pub address: ServerAddress,
    /// The additional details that our data servers send; `None` for a seed data server.
    pub details: Option<HeartbeatDetails>,
}

/// What our data servers report about themselves with each heartbeat.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HeartbeatDetails {
    /// The current process run of the server.
    pub incarnation: Incarnation,
    /// Its disk space.
    pub space: Space,
    /// Whether it accepts new objects. A server with a full or broken disk does not, but still serves reads.
    pub accepts_writes: bool,
    /// Its zone, if one is configured. Earlier versions do not send it.
    pub zone: Option<Zone>,
    /// Whether it is being drained: it accepts no new objects, and its copies must be re-created elsewhere.
    pub draining: bool,
    /// How many damaged blobs it has found and not yet replaced. They need new copies.
    pub damaged_blobs: u64,
    /// The version of its software.
    pub software: SoftwareVersion,
}

/// The problem that a data server reports when its disk is unusable. It has a separate header and is not part of
/// [`HeartbeatDetails`]. Earlier versions ignore this header.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum DiskFault {
    /// Disk operations have been stalled for seconds.
    #[error("its disk does not respond")]
    Stuck,
    /// The disk has failed to store something. As far as anyone knows, its existing data can still be read.
    #[error("its disk has failed")]
    Broken,
}

impl DiskFault {
    /// Reads the problem from a heartbeat. `None` also for a value that only a later version knows.
    #[must_use]
    pub fn told_by(heartbeat: &BusMessage) -> Option<Self> {
        match header::text(heartbeat, header::DISK)? {
            "stuck" => Some(Self::Stuck),
            "broken" => Some(Self::Broken),
            _ => None,
        }
    }

    /// Adds the problem to a heartbeat.
    pub fn tell(self, heartbeat: &mut BusMessage) {
        let text = match self {
            Self::Stuck => "stuck",
            Self::Broken => "broken",
        };
        header::set(heartbeat, header::DISK, text.into());
    }
}

impl Hardware {
    /// Reads the sender's hardware from a heartbeat. Earlier versions neither send nor read it. A name that is not valid
    /// counts as missing: the server is alive all the same.
    #[must_use]
    pub fn told_by(heartbeat: &BusMessage) -> Option<Self> {
        let name = |header| header::text(heartbeat, header)?.parse().ok();
        Some(Self::new(name(header::MACHINE)?, name(header::DEVICE)).with_file_system(name(header::FILE_SYSTEM)))
    }

    /// Adds the hardware to a heartbeat.
    pub fn tell(&self, heartbeat: &mut BusMessage) {
        header::set(heartbeat, header::MACHINE, self.machine.to_string());
        if let Some(disk) = &self.disk {
            header::set(heartbeat, header::DEVICE, disk.to_string());
        }
        if let Some(file_system) = self.file_system() {
            header::set(heartbeat, header::FILE_SYSTEM, file_system.to_string());
        }
    }
}

impl Heartbeat {
    /// Reads the dead bytes of the sender's segments from a heartbeat. Earlier versions neither send nor read them.
    pub(crate) fn dead_bytes_told_by(heartbeat: &BusMessage) -> u64 {
        header::number(heartbeat, header::DEAD_BYTES).ok().flatten().unwrap_or(0)
    }

    /// Adds the dead bytes to a heartbeat.
    pub(crate) fn tell_dead_bytes(heartbeat: &mut BusMessage, bytes: u64) {
        if bytes > 0 {
            header::set(heartbeat, header::DEAD_BYTES, bytes.to_string());
        }
    }

    /// How many of its free bytes the server gives to no object. Earlier releases do not tell.
    pub(crate) fn kept_free_told_by(heartbeat: &BusMessage) -> u64 {
        header::number(heartbeat, header::KEPT_FREE_BYTES).ok().flatten().unwrap_or(0)
    }

    /// Adds these bytes to a heartbeat.
    pub(crate) fn tell_kept_free(heartbeat: &mut BusMessage, bytes: u64) {
        header::set(heartbeat, header::KEPT_FREE_BYTES, bytes.to_string());
    }

    /// Parses a heartbeat.
    ///
    /// # Errors
    /// If the body is not an address, or if our headers are incomplete or malformed.
    pub fn parse(message: &BusMessage) -> Result<Self, WireError> {
        let address = read_text(&message.body)?.parse()?;
        Ok(Self { address, details: HeartbeatDetails::parse(message)? })
    }

    /// The heartbeat as a bus message.
    #[must_use]
    pub fn to_message(&self) -> BusMessage {
        let mut message = BusMessage { body: encode_text(self.address.as_str()), ..BusMessage::default() };
        if let Some(details) = &self.details {
            header::set(&mut message, header::INCARNATION, details.incarnation.to_text());
            header::set(&mut message, header::FREE_BYTES, details.space.free_bytes.to_string());
            header::set(&mut message, header::TOTAL_BYTES, details.space.total_bytes.to_string());
            header::set_yes_or_no(&mut message, header::ACCEPTS_WRITES, details.accepts_writes);
            if let Some(zone) = &details.zone {
                header::set(&mut message, header::ZONE, zone.as_str().to_string());
            }
            if details.draining {
                header::set_yes_or_no(&mut message, header::DRAINING, true);
            }
            if details.damaged_blobs > 0 {
                header::set(&mut message, header::DAMAGED_BLOBS, details.damaged_blobs.to_string());
            }
            header::set(&mut message, header::SOFTWARE, details.software.as_str().to_string());
        }
        message
    }
}

impl HeartbeatDetails {
    const HEADERS: [&str; 5] =
        [header::INCARNATION, header::FREE_BYTES, header::TOTAL_BYTES, header::ACCEPTS_WRITES, header::SOFTWARE];

    fn parse(message: &BusMessage) -> Result<Option<Self>, WireError> {
        if Self::HEADERS.iter().all(|&name| header::text(message, name).is_none()) {
            return Ok(None);
        }
        let incarnation = header::parsed(message, header::INCARNATION, "16 hexadecimal digits")?;
        let free_bytes = header::number(message, header::FREE_BYTES)?;
        let total_bytes = header::number(message, header::TOTAL_BYTES)?;
        let accepts_writes = header::yes_or_no(message, header::ACCEPTS_WRITES)?;
        let zone = header::parsed(message, header::ZONE, "1 to 64 visible ASCII characters")?;
        let draining = header::yes_or_no(message, header::DRAINING)?;
        let damaged_blobs = header::number(message, header::DAMAGED_BLOBS)?;
        let software = header::text(message, header::SOFTWARE).map(|text| {
            let expected = "1 to 64 printable ASCII characters";
            SoftwareVersion::new(text).ok_or(WireError::BadHeader { header: header::SOFTWARE, expected })
        });
        Ok(Some(Self {
            incarnation: header::required(incarnation, header::INCARNATION)?,
            space: Space {
                free_bytes: header::required(free_bytes, header::FREE_BYTES)?,
                total_bytes: header::required(total_bytes, header::TOTAL_BYTES)?,
            },
            accepts_writes: header::required(accepts_writes, header::ACCEPTS_WRITES)?,
            zone,
            draining: draining.unwrap_or(false),
            damaged_blobs: damaged_blobs.unwrap_or(0),
            software: header::required(software.transpose()?, header::SOFTWARE)?,
        }))
    }
}

/// The name and version of a server's software: 1 to [`SoftwareVersion::MAX_BYTES`] printable ASCII characters. It is
/// for people to read. No decision depends on it.
#[derive(Clone, PartialEq, Eq)]
pub struct SoftwareVersion(Cow<'static, str>);

const OF_THIS_CRATE: &str = concat!("lode/", env!("CARGO_PKG_VERSION"));

impl SoftwareVersion {
    /// The maximum length in bytes.
    pub const MAX_BYTES: usize = 64;

    /// Makes a version from a text; `None` if the text is empty, too long, or not printable ASCII.
    #[must_use]
    pub fn new(text: &str) -> Option<Self> {
        if text == OF_THIS_CRATE {
            // Most servers in a cluster send the same version with each heartbeat, so we avoid a copy.
            return Some(Self::of_this_crate());
        }
        let printable = text.bytes().all(|byte| matches!(byte, b' '..=b'~'));
        (printable && !text.is_empty() && text.len() <= Self::MAX_BYTES).then(|| Self(String::from(text).into()))
    }

    /// The version of servers built from this crate.
    #[must_use]
    pub fn of_this_crate() -> Self {
        Self(OF_THIS_CRATE.into())
    }

    /// The version as a string slice.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for SoftwareVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for SoftwareVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "SoftwareVersion({})", self.0)
    }
}

#[cfg(test)]
mod tests {
    use alloc::borrow::ToOwned as _;
    use alloc::format;

    use proptest::prelude::*;

    use super::*;

    fn ours() -> Heartbeat {
        Heartbeat {
            address: "127.29.1.1:22345".parse().unwrap(),
            details: Some(HeartbeatDetails {
                incarnation: Incarnation::new(7),
                space: Space { free_bytes: 10, total_bytes: 20 },
                accepts_writes: true,
                zone: Some("rack-7".parse().unwrap()),
                draining: true,
                damaged_blobs: 3,
                software: SoftwareVersion::new("lode 0.1.0").unwrap(),
            }),
        }
    }

    #[test]
    fn a_heartbeat_of_the_seed_is_read() {
        let message = BusMessage { body: br#""127.29.1.1:22345""#.to_vec(), ..BusMessage::default() };
        let heartbeat = Heartbeat::parse(&message).unwrap();
        assert_eq!(heartbeat, Heartbeat { details: None, ..ours() });
        assert_eq!(heartbeat.to_message(), message);
    }

    #[test]
    fn the_body_of_ours_is_the_body_of_the_seed() {
        assert_eq!(ours().to_message().body, br#""127.29.1.1:22345""#);
    }

    #[test]
    fn error_with_the_disk_stands_beside_the_rest() {
        let mut message = ours().to_message();
        assert_eq!(DiskFault::told_by(&message), None);
        for error in [DiskFault::Stuck, DiskFault::Broken] {
            error.tell(&mut message);
            assert_eq!((DiskFault::told_by(&message), Heartbeat::parse(&message)), (Some(error), Ok(ours())));
        }
        message.headers.insert("lode-disk".to_owned(), "haunted".to_owned());
        assert_eq!(DiskFault::told_by(&message), None);
    }

    #[test]
    fn the_hardware_stands_beside_the_rest() {
        let mut message = ours().to_message();
        assert_eq!(Hardware::told_by(&message), None);
        for disk in [None, "sda".parse().ok()] {
            let hardware = Hardware::new("node-1".parse().unwrap(), disk).with_file_system("8:1".parse().ok());
            hardware.tell(&mut message);
            assert_eq!((Hardware::told_by(&message), Heartbeat::parse(&message)), (Some(hardware), Ok(ours())));
        }
        assert_eq!(message.body, ours().to_message().body);
        message.headers.insert("lode-machine".to_owned(), "a b".to_owned());
        assert_eq!((Hardware::told_by(&message), Heartbeat::parse(&message)), (None, Ok(ours())));
    }

    #[test]
    fn headers_of_a_newer_version_are_ignored() {
        let mut message = ours().to_message();
        message.headers.insert("lode-shelf".to_owned(), "b".to_owned());
        assert_eq!(Heartbeat::parse(&message), Ok(ours()));
    }

    #[test]
    fn an_earlier_version_says_neither_where_it_stands_nor_that_it_is_drained_nor_what_is_damaged() {
        let mut message = ours().to_message();
        for (header, bad_values) in [
            ("lode-zone", ["", "a b", "é"]),
            ("lode-draining", ["", "true", "Yes"]),
            ("lode-damaged-blobs", ["", "-1", "1.5"]),
        ] {
            for value in bad_values {
                let good = message.headers.insert(header.to_owned(), value.to_owned()).unwrap();
                assert!(matches!(Heartbeat::parse(&message), Err(WireError::BadHeader { .. })), "{header}: {value}");
                message.headers.insert(header.to_owned(), good);
            }
            message.headers.remove(header).unwrap();
        }
        let details = Heartbeat::parse(&message).unwrap().details.unwrap();
        assert_eq!((details.zone, details.draining, details.damaged_blobs), (None, false, 0));
    }

    #[test]
    fn each_header_of_ours_must_be_there_and_sound() {
        for (header, bad_values) in [
            (header::INCARNATION, ["", "7", "000000000000000g"]),
            (header::FREE_BYTES, ["", "+1", "18446744073709551616"]),
            (header::TOTAL_BYTES, ["-1", "1.5", " 1"]),
            (header::ACCEPTS_WRITES, ["", "true", "Yes"]),
            (header::SOFTWARE, ["", "a\nb", "é"]),
        ] {
            let mut message = ours().to_message();
            message.headers.remove(header).unwrap();
            assert_eq!(Heartbeat::parse(&message), Err(WireError::MissingHeader { header }));
            for value in bad_values {
                message.headers.insert(header.to_owned(), value.to_owned());
                let refused = Heartbeat::parse(&message);
                assert!(
                    matches!(refused, Err(WireError::BadHeader { header: bad, .. }) if bad == header),
                    "{header}: {value}"
                );
            }
        }
        assert_eq!(SoftwareVersion::new(&"v".repeat(65)), None);
    }

    #[test]
    fn a_body_that_is_no_address_is_refused() {
        for body in ["", "127.29.1.1:22345", "\"\"", "\"nonsense\"", "\"h:0\"", "null", "\"127.0.0.1:80\\u000a\""] {
            let message = BusMessage { body: body.into(), ..ours().to_message() };
            assert!(Heartbeat::parse(&message).is_err(), "{body}");
        }
    }

    proptest! {
        #[test]
        fn a_heartbeat_survives_being_sent(
            port in 1_u16..,
            number: u64,
            free_bytes: u64,
            total_bytes: u64,
            accepts_writes: bool,
            zone in prop::option::of("[!-~]{1,64}"),
            draining: bool,
            damaged_blobs: u64,
            version in "[ -~]{1,64}",
        ) {
            let heartbeat = Heartbeat {
                address: format!("[::1]:{port}").parse().unwrap(),
                details: Some(HeartbeatDetails {
                    incarnation: Incarnation::new(number),
                    space: Space { free_bytes, total_bytes },
                    accepts_writes,
                    zone: zone.map(|zone| zone.parse().unwrap()),
                    draining,
                    damaged_blobs,
                    software: SoftwareVersion::new(&version).unwrap(),
                }),
            };
            prop_assert_eq!(Heartbeat::parse(&heartbeat.to_message()), Ok(heartbeat));
        }
    }
}
