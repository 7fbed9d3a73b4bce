//! The headers of an answer. They take two allocations, however many headers there are.

use std::ops::Range;

/// The headers of an answer, in their order, without those whose values are not ASCII.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct AnswerHeaders {
    /// The names and values. They are only converted to `str` when the caller asks for one, since few of an
    /// answer's headers are ever used.
    text: Vec<u8>,
    /// The ranges in `text` of each name (in lower case) and its value.
    places: Vec<(Range<usize>, Range<usize>)>,
}

impl AnswerHeaders {
    /// The last value of a header, if there is one. The name must be in lower case.
    #[must_use]
    pub fn get(&self, name: &str) -> Option<&str> {
        self.all(name).last()
    }

    /// All values of a header. The name must be in lower case.
    pub fn all<'a>(&'a self, name: &str) -> impl Iterator<Item = &'a str> {
        let is_it = |(this, _): &&(Range<usize>, Range<usize>)| self.bytes(this) == name.as_bytes();
        self.places
            .iter()
            .filter(is_it)
            .filter(|(_, value)| self.bytes(value).is_ascii())
            .map(|(_, value)| self.text(value))
    }

    /// All pairs of name (in lower case) and value.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        let ascii = self.places.iter().filter(|(_, value)| self.bytes(value).is_ascii());
        ascii.map(|(name, value)| (self.text(name), self.text(value)))
    }

    /// All pairs, also those beyond ASCII: an object's `Content-Disposition` may have any bytes.
    pub(crate) fn raw(&self) -> impl Iterator<Item = (&str, &[u8])> {
        self.places.iter().map(|(name, value)| (self.text(name), self.bytes(value)))
    }

    fn text(&self, place: &Range<usize>) -> &str {
        str::from_utf8(self.bytes(place)).unwrap_or_default()
    }

    fn bytes(&self, place: &Range<usize>) -> &[u8] {
        self.text.get(place.clone()).unwrap_or_default()
    }

    /// Creates an empty list with capacity for `count` headers, whose names and values take `text_bytes` bytes
    /// together.
    pub(super) fn with_room(count: usize, text_bytes: usize) -> Self {
        Self { text: Vec::with_capacity(text_bytes), places: Vec::with_capacity(count) }
    }

    /// Adds a header.
    pub(super) fn push(&mut self, name: &str, value: &[u8]) {
        let name_from = self.text.len();
        self.text.extend_from_slice(name.as_bytes());
        let value_from = self.text.len();
        self.text.get_mut(name_from..).unwrap_or_default().make_ascii_lowercase();
        self.text.extend_from_slice(value);
        self.places.push((name_from..value_from, value_from..self.text.len()));
    }
}
