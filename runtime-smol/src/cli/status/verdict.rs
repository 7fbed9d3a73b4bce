//! What is wrong with the store, and what to do.

use serde::Deserialize;

use crate::cli::table::Tone;

#[derive(Debug, Deserialize)]
pub(super) struct Verdict(Vec<Finding>);

#[derive(Debug, Deserialize)]
struct Finding {
    severity: String,
    summary: String,
    remedy: String,
}

impl Verdict {
    pub(super) fn render(&self, colours: bool) -> String {
        let lines = self.0.iter().map(|Finding { severity, summary, remedy }| {
            let tone = match severity.as_str() {
                "critical" => Tone::Bad,
                "notice" => Tone::Plain,
                _ => Tone::Doubtful,
            };
            format!("{:13}{}\n{:13}{remedy}\n", severity.to_uppercase(), tone.paint(summary, colours), "")
        });
        lines.reduce(|all, next| all + &next).unwrap_or_else(|| Tone::Good.paint("All is well.", colours) + "\n") + "\n"
    }
}
