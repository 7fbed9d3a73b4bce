//! The `space` line of `lode status`: how much space is used and free.

use serde::Deserialize;

use crate::cli::table::Tone;
use crate::startup::progress::{counted, size};

/// The free space is highlighted when it falls below the usable space divided by this number, which is 5 %.
const NEARLY_FULL_DIVISOR: u64 = 20;

/// The space in bytes of objects. Each object counts once, however many copies it has.
#[derive(Debug, Deserialize)]
pub(super) struct Totals {
    used_bytes: Option<u64>,
    usable_bytes: u64,
    free_bytes: u64,
    copies: u64,
    /// The erasure coding, such as `4+2`. `None` if the figures are for full copies.
    code: Option<String>,
}

impl Totals {
    pub(super) fn render(&self, colours: bool) -> String {
        let used = self.used_bytes.map(|bytes| format!("{} used, ", size(bytes))).unwrap_or_default();
        let tone = match self.free_bytes {
            0 => Tone::Bad,
            free if free < self.usable_bytes / NEARLY_FULL_DIVISOR => Tone::Doubtful,
            _ => Tone::Plain,
        };
        let free = tone.paint(&format!("{} free", size(self.free_bytes)), colours);
        let usable = size(self.usable_bytes);
        let redundancy = match &self.code {
            Some(code) => format!("erasure coding {code}"),
            None => format!("{} of each object", counted(self.copies, "copy", "copies")),
        };
        format!("space        {used}{free} of {usable} usable, with {redundancy}\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_known_is_left_out() {
        let totals =
            Totals { used_bytes: Some(2048), usable_bytes: 3 << 30, free_bytes: 1 << 30, copies: 3, code: None };
        let expected = "space        2.0 KiB used, 1.0 GiB free of 3.0 GiB usable, with 3 copies of each object\n";
        assert_eq!(totals.render(false), expected);
        assert!(Totals { used_bytes: None, ..totals }.render(false).starts_with("space        1.0 GiB free of"));
    }
}
