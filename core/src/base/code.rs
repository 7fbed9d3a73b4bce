//! Codes and their shards.

use core::fmt;
use core::str::FromStr;

/// The most shards that a code may have.
pub const MAX_SHARDS: usize = 16;

/// A Reed-Solomon code, written as `4+2`: four data shards and two parity shards.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Code {
    data: u8,
    parity: u8,
}

/// One shard of a code, written as `4+2.5`. Shards count from 0, and the data shards come first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Shard {
    code: Code,
    index: u8,
}

/// A text or two numbers are no code.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "erasure coding is written like 4+2: at least 2 data shards, at least 1 parity shard, and at most \
     {MAX_SHARDS} in all"
)]
#[non_exhaustive]
pub struct CodeError;

impl Code {
    /// The code with these numbers of shards.
    ///
    /// # Errors
    /// With fewer than 2 data shards, no parity, or more than [`MAX_SHARDS`].
    pub fn new(data: usize, parity: usize) -> Result<Self, CodeError> {
        let fits = data.saturating_add(parity) <= MAX_SHARDS;
        match (u8::try_from(data), u8::try_from(parity)) {
            (Ok(data @ 2..), Ok(parity @ 1..)) if fits => Ok(Self { data, parity }),
            _ => Err(CodeError),
        }
    }

    /// The code of a new store with this many disks; `None` for fewer than three.
    #[must_use]
    pub const fn for_disks(disks: usize) -> Option<Self> {
        match disks {
            0..=2 => None,
            3 => Some(Self { data: 2, parity: 1 }),
            4 => Some(Self { data: 2, parity: 2 }),
            5 => Some(Self { data: 3, parity: 2 }),
            _ => Some(Self { data: 4, parity: 2 }),
        }
    }

    /// The number of data shards. A read needs this many shards of any kind.
    #[must_use]
    pub const fn data(self) -> usize {
        self.data as usize
    }

    /// The number of parity shards. This many shards may be lost.
    #[must_use]
    pub const fn parity(self) -> usize {
        self.parity as usize
    }

    /// The number of all shards.
    #[must_use]
    pub const fn total(self) -> usize {
        self.data() + self.parity()
    }

    /// How many shards must be durable before a write succeeds, so that one more disk may fail.
    #[must_use]
    pub const fn quorum(self) -> usize {
        self.data() + 1
    }

    /// The shard with this index, if there is one.
    #[must_use]
    pub fn shard(self, index: usize) -> Option<Shard> {
        self.shards().nth(index)
    }

    /// All shards, in their order.
    pub fn shards(self) -> impl DoubleEndedIterator<Item = Shard> + Clone {
        (0..self.data + self.parity).map(move |index| Shard { code: self, index })
    }
}

impl Shard {
    #[must_use]
    pub const fn code(self) -> Code {
        self.code
    }

    #[must_use]
    pub const fn index(self) -> usize {
        self.index as usize
    }

    /// Whether it holds bytes of the blob as they are.
    #[must_use]
    pub const fn is_data(self) -> bool {
        self.index < self.code.data
    }

    /// What marks the id of a shard. Its hexadecimal digits are `e`, both numbers of the code, and the index.
    pub(crate) const fn tag(self) -> [u8; 2] {
        [0xe0 | self.code.data, self.code.parity << 4 | self.index]
    }

    pub(crate) fn of_tag([first, second]: [u8; 2]) -> Option<Self> {
        let data = (first >> 4 == 0xe).then_some(first & 0xf)?;
        Code::new(data.into(), (second >> 4).into()).ok()?.shard((second & 0xf).into())
    }
}

/// Reads a number that has neither a sign nor leading zeros.
pub(crate) fn number<T: FromStr>(text: &str) -> Option<T> {
    if text == "0" || !text.starts_with(['0', '+']) { text.parse().ok() } else { None }
}

impl FromStr for Code {
    type Err = CodeError;

    fn from_str(text: &str) -> Result<Self, CodeError> {
        let (data, parity) = text.split_once('+').ok_or(CodeError)?;
        Self::new(number(data).ok_or(CodeError)?, number(parity).ok_or(CodeError)?)
    }
}

impl FromStr for Shard {
    type Err = CodeError;

    fn from_str(text: &str) -> Result<Self, CodeError> {
        let (code, index) = text.split_once('.').ok_or(CodeError)?;
        code.parse::<Code>()?.shard(number(index).ok_or(CodeError)?).ok_or(CodeError)
    }
}

impl fmt::Display for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}+{}", self.data, self.parity)
    }
}

impl fmt::Display for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.code, self.index)
    }
}

impl fmt::Debug for Code {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Code({self})")
    }
}

impl fmt::Debug for Shard {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Shard({self})")
    }
}
