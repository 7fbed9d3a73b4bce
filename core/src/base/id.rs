//! Ids of process runs, operations and client requests.

use alloc::string::{String, ToString as _};
use alloc::sync::Arc;
use core::fmt;
use core::str::FromStr;

use crate::base::hex;

/// One run of one process. A restarted process is a new incarnation, so an answer to the old process cannot be mistaken
/// for an answer to the new one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Incarnation(u64);

impl Incarnation {
    /// An incarnation with this number. The driver picks the number once per start, at random or from the wall clock.
    #[must_use]
    pub const fn new(number: u64) -> Self {
        Self(number)
    }

    /// The number of this incarnation.
    #[must_use]
    pub const fn number(self) -> u64 {
        self.0
    }

    /// The text form: 16 hexadecimal digits.
    pub(crate) fn to_text(self) -> String {
        text_of(&hex::number_digits(self.0)).into()
    }
}

impl fmt::Display for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(text_of(&hex::number_digits(self.0)))
    }
}

impl fmt::Debug for Incarnation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Incarnation({self})")
    }
}

impl FromStr for Incarnation {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        let number = text.as_bytes().try_into().ok().and_then(hex::read_number);
        number.map(Self).ok_or_else(|| ParseIdError { text: text.to_string() })
    }
}

/// One operation that a process has in progress: an effect that waits for its completion, or a locate query. The id is
/// unique across all processes and all their runs, because it combines the incarnation with a counter. The text form is
/// `incarnation-counter`, each as 16 hexadecimal digits. It is also the `correlation_id` of a query on the bus.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct OperationId {
    incarnation: Incarnation,
    counter: u64,
}

impl OperationId {
    /// The run of the process that made this id.
    #[must_use]
    pub const fn incarnation(self) -> Incarnation {
        self.incarnation
    }

    /// The id as 16 bytes, its shortest form. The bytes sort in the same order as the ids.
    #[must_use]
    pub const fn to_bytes(self) -> [u8; 16] {
        ((self.incarnation.0 as u128) << 64 | self.counter as u128).to_be_bytes()
    }

    /// The reverse of [`to_bytes`](Self::to_bytes).
    #[must_use]
    pub const fn from_bytes(bytes: [u8; 16]) -> Self {
        let [a, b, c, d, e, f, g, h, counter @ ..] = bytes;
        let incarnation = Incarnation(u64::from_be_bytes([a, b, c, d, e, f, g, h]));
        Self { incarnation, counter: u64::from_be_bytes(counter) }
    }

    /// The text form, as in `Display`.
    pub(crate) fn to_text(self) -> Arc<str> {
        text_of(&self.digits()).into()
    }

    /// Parses the text form.
    pub(crate) fn read(text: &str) -> Option<Self> {
        let (incarnation, rest) = text.as_bytes().split_first_chunk()?;
        let (b'-', counter) = rest.split_first()? else { return None };
        let incarnation = Incarnation(hex::read_number(incarnation)?);
        Some(Self { incarnation, counter: hex::read_number(counter.try_into().ok()?)? })
    }

    /// The characters of the text form.
    pub(crate) fn digits(self) -> [u8; 33] {
        let mut digits = [b'-'; 33];
        digits[..16].copy_from_slice(&hex::number_digits(self.incarnation.0));
        digits[17..].copy_from_slice(&hex::number_digits(self.counter));
        digits
    }
}

impl fmt::Display for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(text_of(&self.digits()))
    }
}

impl fmt::Debug for OperationId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "OperationId({self})")
    }
}

impl FromStr for OperationId {
    type Err = ParseIdError;

    fn from_str(text: &str) -> Result<Self, ParseIdError> {
        Self::read(text).ok_or_else(|| ParseIdError { text: text.to_string() })
    }
}

/// Creates the [`OperationId`]s for one run of one process.
#[derive(Debug, Clone)]
pub struct OperationIds {
    incarnation: Incarnation,
    next: u64,
}

impl OperationIds {
    /// A generator of ids for `incarnation`, with a counter that starts at zero.
    #[must_use]
    pub const fn new(incarnation: Incarnation) -> Self {
        Self { incarnation, next: 0 }
    }

    /// Returns a new id, never used before.
    pub const fn fresh(&mut self) -> OperationId {
        let id = OperationId { incarnation: self.incarnation, counter: self.next };
        self.next += 1;
        id
    }

    /// The process run that the ids belong to.
    #[must_use]
    pub const fn incarnation(&self) -> Incarnation {
        self.incarnation
    }
}

/// One client request. The driver numbers the requests and never uses a number twice in one run of the process.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct RequestId(pub u64);

/// The error for a text that is not a valid id.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{text:?} is not an id: expected 16 hexadecimal digits, or two such groups with a hyphen between them")]
pub struct ParseIdError {
    text: String,
}

/// Turns digits into a string slice.
pub(crate) fn text_of(digits: &[u8]) -> &str {
    str::from_utf8(digits).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn an_id_survives_being_written_and_read(incarnation: u64, counter: u64) {
            let id = OperationId { incarnation: Incarnation(incarnation), counter };
            prop_assert_eq!(id.to_string().parse::<OperationId>(), Ok(id));
            prop_assert_eq!(OperationId::from_bytes(id.to_bytes()), id);
            prop_assert_eq!(Incarnation(incarnation).to_string().parse::<Incarnation>(), Ok(Incarnation(incarnation)));
        }
    }

    #[test]
    fn bytes_stand_in_the_order_of_the_ids() {
        let bytes = OperationId { incarnation: Incarnation(0x0102), counter: 0x0304 }.to_bytes();
        assert_eq!(bytes, [0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 0, 0, 3, 4]);
    }

    #[test]
    fn what_is_no_id_is_refused() {
        for text in ["", "-", "12", "+000000000000001", "00000000000000GG", "0000000000000000-0", "é"] {
            assert!(text.parse::<OperationId>().is_err(), "{text}");
            assert!(text.parse::<Incarnation>().is_err(), "{text}");
        }
    }
}
