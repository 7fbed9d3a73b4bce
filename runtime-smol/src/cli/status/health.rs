//! The health status at the top of `lode status`: what is wrong with the store, and what to do about it.

use serde::Deserialize;

use crate::cli::table::Tone;

/// The problems that the API server has found. The list is empty if the store is healthy.
#[derive(Debug, Deserialize)]
pub(super) struct HealthStatus(Vec<Finding>);

#[derive(Debug, Deserialize)]
struct Finding {
    severity: String,
    summary: String,
    remedy: String,
}

impl HealthStatus {
    pub(super) fn render(&self, colours: bool) -> String {
        if self.0.is_empty() {
            return Tone::Good.paint("All is well.", colours) + "\n\n";
        }
        let findings: String = self.0.iter().map(|finding| finding.render(colours)).collect();
        findings + "\n"
    }
}

impl Finding {
    fn render(&self, colours: bool) -> String {
        let tone = match self.severity.as_str() {
            "critical" => Tone::Bad,
            "notice" => Tone::Plain,
            _ => Tone::Doubtful,
        };
        let label = self.severity.to_uppercase();
        let summary = tone.paint(&self.summary, colours);
        // The labels of all lines in `lode status` are 13 characters wide.
        format!("{label:13}{summary}\n{:13}{}\n", "", self.remedy)
    }
}
