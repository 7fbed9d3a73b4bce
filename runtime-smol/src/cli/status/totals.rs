//! How much space is used and free.

use serde::Deserialize;

use super::counted;
use crate::cli::table::Tone;
use crate::startup::progress::size;

/// Less than this part of the usable space is nearly nothing.
const NEARLY_FULL: u64 = 20;

/// Bytes of objects: each counts once, however many copies it has.
#[derive(Debug, Deserialize)]
pub(super) struct Totals {
    used_bytes: Option<u64>,
    usable_bytes: u64,
    free_bytes: u64,
    copies: u64,
    code: Option<String>,
}

impl Totals {
    pub(super) fn render(&self, colours: bool) -> String {
        let used = self.used_bytes.map(|bytes| format!("{} used, ", size(bytes))).unwrap_or_default();
        let tone = match self.free_bytes {
            0 => Tone::Bad,
            free if free < self.usable_bytes / NEARLY_FULL => Tone::Doubtful,
            _ => Tone::Plain,
        };
        let free = tone.paint(&format!("{} free", size(self.free_bytes)), colours);
        let (usable, copies) = (size(self.usable_bytes), counted(self.copies, "copy", "copies"));
        let form = self
            .code
            .as_ref()
            .map_or_else(|| format!("{copies} of each object"), |code| format!("erasure coding {code}"));
        format!("space        {used}{free} of {usable} usable, with {form}\n")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_is_not_known_is_left_out() {
        let totals =
            Totals { used_bytes: Some(2048), usable_bytes: 3 << 30, free_bytes: 1 << 30, copies: 3, code: None };
        let told = "space        2.0 KiB used, 1.0 GiB free of 3.0 GiB usable, with 3 copies of each object\n";
        assert_eq!(totals.render(false), told);
        assert!(Totals { used_bytes: None, ..totals }.render(false).starts_with("space        1.0 GiB free of"));
    }
}
