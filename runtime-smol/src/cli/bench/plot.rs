//! Draws the results of a run as an SVG: the latencies, and the throughput over time. The picture is readable on a
//! light and on a dark background.

mod panel;

use std::fmt::Write as _;

use self::panel::{Label, Line, Mark, Panel, Point, Scale};
use super::latency::Latencies;
use super::report::Report;
use super::tally::{OperationStats, Slot, float};
use super::units::{grouped, latency, volume};

const WIDTH: f64 = 1040.0;
const HEIGHT: f64 = 400.0;
/// The top of the panels. Above them are the title and the legend.
const TOP: f64 = 84.0;

/// If the average body is larger than this, the chart shows bytes per second instead of requests per second.
const LARGE_BYTES: f64 = 256.0 * 1024.0;

/// The marks on the axis of percentiles, in thousandths of a percent. Each additional nine takes the same width. The
/// axis starts at 50 %, because the faster half is of little interest.
const MARKS: [(u64, &str); 5] =
    [(50_000, "50 %"), (90_000, "90 %"), (99_000, "99 %"), (99_900, "99.9 %"), (99_990, "99.99 %")];

/// The classes `c0` and `c1` are the colours of the lines. A workload has at most two operations.
const STYLE: &str = "\
.paper{fill:#fff}.ink{fill:#1f2328}.faint{fill:#59636e}.grid{stroke:#d8dee4;stroke-width:1}\
.c0{stroke:#0969da;fill:#0969da}.c1{stroke:#bc4c00;fill:#bc4c00}\
text{font-family:system-ui,'DejaVu Sans',sans-serif;font-size:12px;stroke:none}.title{font-size:15px;font-weight:600}\
.head{font-weight:600}.label{paint-order:stroke;stroke:#fff;stroke-width:4px;stroke-linejoin:round}\
.line{fill:none;stroke-width:2;stroke-linejoin:round}.area{stroke:none;fill-opacity:.12}.dot{stroke:none}\
@media(prefers-color-scheme:dark){.paper{fill:#0d1117}.ink{fill:#f0f6fc}.faint{fill:#9198a1}.grid{stroke:#30363d}\
.c0{stroke:#58a6ff;fill:#58a6ff}.c1{stroke:#f0883e;fill:#f0883e}.line{fill:none}.area,.dot{stroke:none}\
.label{stroke:#0d1117}}";

/// Draws the SVG.
pub(super) fn draw(report: &Report<'_>) -> String {
    let title = escape_xml(&report.headline());
    let mut svg = format!(
        "<svg xmlns=\"http://www.w3.org/2000/svg\" viewBox=\"0 0 {WIDTH} {HEIGHT}\" role=\"img\" aria-label=\"{title}\">\n\
         <style>{STYLE}</style>\n<rect class=\"paper\" width=\"{WIDTH}\" height=\"{HEIGHT}\"/>\n\
         <text class=\"ink title\" x=\"24\" y=\"30\">{title}</text>\n"
    );
    let mut x = 24.0;
    for (colour, (operation, stats)) in report.tally.by_operation().iter().enumerate() {
        let rates = report.rates(stats);
        let text = format!("{}: {} requests/s, {}/s", operation.name(), grouped(rates.requests), volume(rates.bytes));
        let _written = writeln!(
            svg,
            "<path class=\"line c{colour}\" d=\"M{x} 51h18\"/><text class=\"ink\" x=\"{}\" y=\"55\">{text}</text>",
            x + 25.0
        );
        // The width of the legend's text is estimated at 7 pixels per character.
        x += 60.0 + 7.0 * float(text.len() as u64);
    }
    let half = WIDTH / 2.0;
    svg += &latency_panel(report).draw(0.0, TOP, half, HEIGHT - TOP);
    svg += &throughput_panel(report).draw(half, TOP, half, HEIGHT - TOP);
    svg + "</svg>\n"
}

/// The panel that shows for each percentile how long the requests took at most. Its x axis counts [`nines`].
fn latency_panel(report: &Report<'_>) -> Panel {
    let all: Vec<&Latencies> = report.tally.by_operation().values().map(|stats| &stats.latencies).collect();
    let most_requests = all.iter().map(|latencies| latencies.count()).max().unwrap_or_default();
    // End the axis where there are too few requests to distinguish further percentiles.
    let max_nines = float(most_requests.max(1)).log10().clamp(2.0, 4.5);
    let lines: Vec<Line> = all.iter().map(|latencies| percentile_line(latencies, &all, max_nines)).collect();
    let y = Scale::logarithmic(lines.iter().flat_map(|line| line.points.iter().map(|point| point.y)));
    let marks = MARKS.iter().map(|(percentile, name)| Mark { value: nines(*percentile), text: (*name).to_owned() });
    Panel {
        title: "Latency: percentage of requests that took at most …",
        x: Scale {
            from: nines(50_000),
            to: max_nines,
            logarithmic: false,
            marks: marks.filter(|mark| mark.value <= max_nines).collect(),
        },
        y: y.with_mark_texts(|seconds| latency(std::time::Duration::from_secs_f64(seconds))),
        lines,
        filled: false,
    }
}

/// The line for one operation. `all` has the latencies of all operations: the slowest gets its label above the line.
fn percentile_line(latencies: &Latencies, all: &[&Latencies], max_nines: f64) -> Line {
    // A logarithmic axis cannot show zero.
    let point =
        |percentile: u64| Point { x: nines(percentile), y: latencies.percentile(percentile).as_secs_f64().max(1e-9) };
    // The steps get finer towards 100 %, where the axis is stretched.
    let percentiles = (50_000..99_000_u64).step_by(500).chain((99_000..100_000).step_by(10)).chain(99_990..100_000);
    let points = percentiles.map(point).filter(|point| point.x <= max_nines).collect();
    let label = |percentile: u64| {
        let own = latencies.percentile(percentile);
        let slowest = all.iter().map(|latencies| latencies.percentile(percentile)).max();
        Label { point: point(percentile), text: latency(own), is_above: Some(own) == slowest }
    };
    let labels = MARKS.iter().map(|(percentile, _)| label(*percentile));
    Line { points, labels: labels.filter(|label| label.point.x <= max_nines).collect() }
}

/// Converts a percentile to its number of nines: 0 for 0 %, 1 for 90 %, 2 for 99 %.
fn nines(thousandths: u64) -> f64 {
    5.0 - float(100_000_u64.saturating_sub(thousandths).max(1)).log10()
}

/// The panel that shows the rate in each time slot.
fn throughput_panel(report: &Report<'_>) -> Panel {
    let all_stats = || report.tally.by_operation().values();
    let total = |amount: fn(&Slot) -> f64| all_stats().flat_map(|stats| stats.slots.iter().map(amount)).sum::<f64>();
    let is_large = total(|slot| slot.bytes) > total(|slot| slot.requests) * LARGE_BYTES;
    let slot_seconds = report.tally.slot().as_secs_f64();
    let measured = report.tally.measured().as_secs_f64();
    let line = |stats: &OperationStats| {
        let mut points = Vec::new();
        for (number, slot) in stats.slots.iter().enumerate() {
            let began = float(number as u64) * slot_seconds;
            // The last slot may have been cut short. If it is too short, its rate says nothing.
            let length = slot_seconds.min(measured - began);
            if length > slot_seconds / 4.0 {
                let amount = if is_large { slot.bytes } else { slot.requests };
                points.push(Point { x: began + length / 2.0, y: amount / length });
            }
        }
        Line { points, labels: Vec::new() }
    };
    let lines: Vec<Line> = all_stats().map(line).collect();
    let highest = lines.iter().flat_map(|line| line.points.iter().map(|point| point.y)).fold(0.0, f64::max);
    let (title, y) = if is_large {
        ("Throughput over time: bytes per second", Scale::from_zero(highest, 1024.0).with_mark_texts(volume))
    } else {
        ("Throughput over time: requests per second", Scale::from_zero(highest, 1000.0).with_mark_texts(grouped))
    };
    let x = Scale { to: measured, ..Scale::from_zero(measured, 1000.0) }
        .with_mark_texts(|seconds| format!("{} s", grouped(seconds)));
    Panel { title, x, y, lines, filled: true }
}

fn escape_xml(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_nine_gets_the_same_room() {
        let places = [0, 90_000, 99_000, 99_900, 99_990].map(|share| (nines(share) * 1e6).round() / 1e6);
        assert_eq!(places, [0.0, 1.0, 2.0, 3.0, 4.0]);
    }
}
