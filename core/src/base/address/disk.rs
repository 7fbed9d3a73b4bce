//! The id of a disk, which stays the same wherever the disk is served.

use alloc::string::{String, ToString as _};
use core::fmt;
use core::str::FromStr;

const PREFIX: &str = "disk-";
const DIGITS: usize = 12;

/// The id of a disk, written as `disk-` and 12 lower-case hexadecimal digits. A data server with such an id uses it as its
/// [address](super::ServerAddress), and its heartbeats tell its [whereabouts](crate::cluster::wire::Whereabouts).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct DiskId(u64);

impl DiskId {
    /// Makes an id from the lower 48 bits of a random number.
    #[must_use]
    pub const fn new(random: u64) -> Self {
        Self(random & ((1 << (4 * DIGITS)) - 1))
    }

    pub(super) fn of_text(text: &str) -> Option<Self> {
        let digits = text.strip_prefix(PREFIX).filter(|digits| digits.len() == DIGITS)?;
        let is_lower_hex = digits.bytes().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
        u64::from_str_radix(digits, 16).ok().filter(|_| is_lower_hex).map(Self)
    }
}

impl fmt::Display for DiskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{:0DIGITS$x}", self.0)
    }
}

impl fmt::Debug for DiskId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "DiskId({self})")
    }
}

impl FromStr for DiskId {
    type Err = DiskIdError;

    fn from_str(text: &str) -> Result<Self, DiskIdError> {
        Self::of_text(text).ok_or_else(|| DiskIdError { text: text.to_string() })
    }
}

/// A text is not the id of a disk.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not the id of a disk: write {PREFIX} and {DIGITS} lower-case hexadecimal digits")]
pub struct DiskIdError {
    text: String,
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::base::address::ServerAddress;

    #[test]
    fn an_id_has_one_spelling() {
        assert_eq!(DiskId::new(0xffff_0123_4567_89ab).to_string(), "disk-0123456789ab");
        for text in ["disk-", "disk-0123456789a", "disk-0123456789abc", "disk-0123456789AB", "disk-+123456789ab"] {
            assert!(text.parse::<DiskId>().is_err() && text.parse::<ServerAddress>().is_err(), "{text}");
        }
    }

    #[test]
    fn a_host_with_such_a_name_is_no_disk() {
        assert_eq!("disk-0123456789ab:80".parse::<ServerAddress>().unwrap().disk(), None);
    }

    proptest! {
        #[test]
        fn an_id_is_an_address(one: u64, other: u64) {
            let (one, other) = (DiskId::new(one), DiskId::new(other));
            let address = ServerAddress::from(one);
            prop_assert_eq!(one.to_string().parse(), Ok(one));
            prop_assert_eq!(one.to_string().parse(), Ok(address.clone()));
            prop_assert_eq!(address.disk(), Some(one));
            prop_assert_eq!(address.cmp(&other.into()), one.cmp(&other));
        }
    }
}
