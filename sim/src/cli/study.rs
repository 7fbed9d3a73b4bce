//! The study of how the cluster scales.

use std::path::{Path, PathBuf};

use lode_sim::scale::{self, Row, SIZES};
use serde::Serialize;

use super::case;
use super::failure::{Exit, Failure};
use super::figures::counted;
use super::output::Output;

/// Measures all sizes, prints the tables, and draws the plot if requested.
pub(super) fn scale(plot: Option<&Path>, output: &mut Output<'_>) -> Result<Exit, Failure> {
    let mut rows = Vec::new();
    for size in SIZES {
        if output.shows_progress() {
            output.remark(&format!("{} data and {} API servers …", size.datas, size.apis));
        }
        rows.push(scale::measure(size));
    }
    if let Some(path) = plot {
        case::write(path, &scale::plot(&rows))?;
    }
    let violations = rows.iter().map(|row| row.violations).sum();
    if output.is_json() {
        output.print_json(&StudySummary { kind: "study", violations, plot, rows: &rows })?;
    } else {
        output.print(&scale::table(&rows))?;
        output.print(&told(violations, plot))?;
    }
    Ok(Exit::from_violated(violations > 0))
}

fn told(violations: usize, plot: Option<&Path>) -> String {
    let verdict = match violations {
        0 => "\nno rule was violated\n".to_owned(),
        number => format!("\n{}\n", counted(number, "violation")),
    };
    verdict + &plot.map(|path| format!("saved the chart to {}\n", path.display())).unwrap_or_default()
}

/// The results as JSON.
#[derive(Debug, Serialize)]
struct StudySummary<'a> {
    kind: &'static str,
    violations: usize,
    plot: Option<&'a Path>,
    rows: &'a [Row],
}

/// The options of the study.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Study {
    /// The file for the plot.
    pub(super) plot: Option<PathBuf>,
}
