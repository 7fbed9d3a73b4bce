//! Where a disk that is known by its [id](crate::base::address::DiskId) is served.

use alloc::string::{String, ToString as _};
use core::fmt;

use super::header;
use crate::base::address::ServerAddress;
use crate::base::name::escape::{escape_except, unescape};
use crate::cluster::bus::BusMessage;

/// What the heartbeats of a data server tell in addition if its address is the id of a disk.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Whereabouts {
    /// The host and port at which the disk is reached. Several disks may share them.
    pub endpoint: ServerAddress,
    /// The folder of the disk on that machine.
    pub folder: FolderName,
}

impl Whereabouts {
    /// A disk in this folder, served at `endpoint`. That must be a host and a port.
    #[must_use]
    pub const fn new(endpoint: ServerAddress, folder: FolderName) -> Self {
        Self { endpoint, folder }
    }

    /// Reads the whereabouts from a heartbeat. `None` if it tells no host and port. A folder that is missing or malformed
    /// counts as empty: the disk can be used all the same.
    #[must_use]
    pub fn told_by(heartbeat: &BusMessage) -> Option<Self> {
        let endpoint: ServerAddress = header::text(heartbeat, header::ENDPOINT)?.parse().ok()?;
        let folder = header::text(heartbeat, header::FOLDER).and_then(|text| unescape(text.as_bytes()).ok());
        endpoint.disk().is_none().then(|| Self { endpoint, folder: FolderName::new(&folder.unwrap_or_default()) })
    }

    /// Adds the whereabouts to a heartbeat.
    pub fn tell(&self, heartbeat: &mut BusMessage) {
        header::set(heartbeat, header::ENDPOINT, self.endpoint.to_string());
        let stays = |byte: u8| byte.is_ascii_graphic() && byte != b'%';
        header::set(heartbeat, header::FOLDER, escape_except(self.folder.0.as_bytes(), stays));
    }
}

/// The path of a folder, for people to read. It is safe to print, and no decision depends on it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct FolderName(String);

impl FolderName {
    /// The maximum length in bytes.
    pub const MAX_BYTES: usize = 200;

    /// Keeps letters, digits, spaces and visible ASCII characters, and puts `?` for everything else. Of a path that is too
    /// long it keeps the end, where the folders of one machine differ.
    #[must_use]
    pub fn new(path: &[u8]) -> Self {
        let is_shown = |letter: char| letter == ' ' || letter.is_ascii_graphic() || letter.is_alphanumeric();
        let text = String::from_utf8_lossy(path).replace(|letter| !is_shown(letter), "?");
        if text.len() <= Self::MAX_BYTES {
            return Self(text);
        }
        let from = text.ceil_char_boundary(text.len() - Self::MAX_BYTES + '?'.len_utf8());
        Self(["?", text.get(from..).unwrap_or_default()].concat())
    }

    /// The name as a string slice.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for FolderName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

#[cfg(test)]
mod tests {
    use alloc::borrow::ToOwned as _;
    use alloc::vec::Vec;

    use proptest::prelude::*;

    use super::*;

    fn told(path: &[u8]) -> (Whereabouts, BusMessage) {
        let whereabouts = Whereabouts::new("node-1:9002".parse().unwrap(), FolderName::new(path));
        let mut message = BusMessage::default();
        whereabouts.tell(&mut message);
        (whereabouts, message)
    }

    #[test]
    fn a_folder_is_safe_to_print() {
        assert_eq!(FolderName::new("/mnt/größe 1%".as_bytes()).as_str(), "/mnt/größe 1%");
        assert_eq!(FolderName::new(b"/a\r\n\x1b[0m\xff\xe2\x80\xae").as_str(), "/a???[0m??");
        let long = FolderName::new(["ä".repeat(500).as_str(), "/d1"].concat().as_bytes());
        assert!(long.as_str().starts_with("?ä") && long.as_str().ends_with("ä/d1"));
    }

    #[test]
    fn only_a_host_and_a_port_are_an_endpoint() {
        for endpoint in ["", "node-1", "disk-0123456789ab"] {
            let (_, mut message) = told(b"/d1");
            message.headers.insert("lode-endpoint".to_owned(), endpoint.to_owned());
            assert_eq!(Whereabouts::told_by(&message), None, "{endpoint}");
        }
    }

    proptest! {
        #[test]
        fn every_path_survives_being_sent(bytes: Vec<u8>, text in ".{0,300}") {
            for path in [&bytes, text.as_bytes()] {
                let (whereabouts, message) = told(path);
                prop_assert!(whereabouts.folder.as_str().len() <= FolderName::MAX_BYTES);
                prop_assert!(message.headers.iter().all(|(_, value)| value.bytes().all(|byte| byte.is_ascii_graphic())));
                prop_assert_eq!(Whereabouts::told_by(&message), Some(whereabouts));
            }
        }
    }
}
