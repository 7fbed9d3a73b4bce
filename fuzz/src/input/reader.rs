//! Turns the fuzzer's bytes into choices. The bytes are read from front to back and followed by endless zeros. So every
//! input is valid, and removing bytes at the end makes the same test shorter.

use std::time::Duration;

/// The remaining bytes.
#[derive(Debug, Clone)]
pub(crate) struct Reader<'a> {
    rest: &'a [u8],
}

impl<'a> Reader<'a> {
    pub(crate) const fn new(bytes: &'a [u8]) -> Self {
        Self { rest: bytes }
    }

    pub(crate) const fn is_at_end(&self) -> bool {
        self.rest.is_empty()
    }

    /// The next byte; zero after the end.
    pub(crate) fn byte(&mut self) -> u8 {
        let Some((&byte, rest)) = self.rest.split_first() else { return 0 };
        self.rest = rest;
        byte
    }

    pub(crate) fn flag(&mut self) -> bool {
        self.byte() & 1 == 1
    }

    /// A number below `bound`, which must be from 1 to 256.
    pub(crate) fn below(&mut self, bound: usize) -> usize {
        usize::from(self.byte()) % bound
    }

    /// One of `choices`, which must not be empty.
    pub(crate) fn one_of<T: Copy>(&mut self, choices: &[T]) -> T {
        let at = self.below(choices.len());
        *choices.get(at).expect("an index below the length")
    }

    /// A byte string. Its length is given by one byte.
    pub(crate) fn short_bytes(&mut self) -> &'a [u8] {
        let count = usize::from(self.byte()).min(self.rest.len());
        let (bytes, rest) = self.rest.split_at(count);
        self.rest = rest;
        bytes
    }

    /// How far to move the clock: not at all, by the shortest step, or by about one of the periods of the state
    /// machines.
    pub(crate) fn time_step(&mut self) -> Duration {
        self.one_of(&[
            Duration::ZERO,
            Duration::from_nanos(1),
            Duration::from_millis(1),
            Duration::from_millis(249),
            Duration::from_millis(250),
            Duration::from_millis(999),
            Duration::from_secs(1),
            Duration::from_secs(5),
            Duration::from_millis(9_999),
            Duration::from_secs(11),
            Duration::from_secs(3600),
        ])
    }
}
