//! Draws one panel of the benchmark's chart as SVG: a coordinate system with a title, a grid and lines.

use std::fmt::Write as _;

// The margins between the panel's edges and its coordinate system, in pixels.
const LEFT: f64 = 76.0;
const RIGHT: f64 = 30.0;
const TOP: f64 = 34.0;
const BOTTOM: f64 = 34.0;

/// The approximate number of marks on an axis that starts at zero.
const MARKS: f64 = 5.0;

/// A coordinate system with a title and lines.
#[derive(Debug)]
pub(super) struct Panel {
    pub(super) title: &'static str,
    pub(super) x: Scale,
    pub(super) y: Scale,
    pub(super) lines: Vec<Line>,
    /// Whether to fill the area below the lines.
    pub(super) filled: bool,
}

#[derive(Debug)]
pub(super) struct Line {
    pub(super) points: Vec<Point>,
    pub(super) labels: Vec<Label>,
}

/// A position, either in the units of the axes or in pixels.
#[derive(Debug, Clone, Copy)]
pub(super) struct Point {
    pub(super) x: f64,
    pub(super) y: f64,
}

/// A text at a point of a line.
#[derive(Debug)]
pub(super) struct Label {
    pub(super) point: Point,
    pub(super) text: String,
    /// Whether the text is above the line or below it. This keeps the labels of two lines apart.
    pub(super) is_above: bool,
}

/// An axis.
#[derive(Debug, Clone)]
pub(super) struct Scale {
    pub(super) from: f64,
    pub(super) to: f64,
    pub(super) logarithmic: bool,
    pub(super) marks: Vec<Mark>,
}

/// A grid line, with its text on the axis.
#[derive(Debug, Clone)]
pub(super) struct Mark {
    pub(super) value: f64,
    pub(super) text: String,
}

impl Mark {
    const fn without_text(value: f64) -> Self {
        Self { value, text: String::new() }
    }
}

impl Scale {
    /// Creates a scale from zero to a round number that is at least `highest`. `thousand` is the factor between units:
    /// 1000, or 1024 for bytes.
    pub(super) fn from_zero(highest: f64, thousand: f64) -> Self {
        let highest = if highest > 0.0 { highest } else { 1.0 };
        let mut unit = 1.0;
        while highest / unit >= thousand {
            unit *= thousand;
        }
        let min_step = highest / unit / MARKS;
        let decade = 10_f64.powf(min_step.log10().floor());
        let step = [1.0, 2.0, 2.5, 5.0, 10.0].map(|step| step * decade).into_iter().find(|step| *step >= min_step);
        let step = step.unwrap_or(min_step) * unit;
        // The tiny amount keeps a rounding error from adding a step.
        let count = (highest / step - 1e-9).ceil();
        let marks = (0..=10).map(f64::from).filter(|mark| *mark <= count).map(|mark| Mark::without_text(mark * step));
        Self { from: 0.0, to: count * step, logarithmic: false, marks: marks.collect() }
    }

    /// Creates a logarithmic scale with some space around all values for their labels. It has marks at 1, 2 and 5, or
    /// only at 1 if there are many decades.
    pub(super) fn logarithmic(values: impl Iterator<Item = f64> + Clone) -> Self {
        let lowest = values.clone().fold(f64::INFINITY, f64::min).clamp(1e-9, 1e9);
        let highest = values.fold(lowest, f64::max);
        let steps = if highest / lowest > 2000.0 { &[1.0][..] } else { &[1.0, 2.0, 5.0] };
        let decades = (-9..=9).flat_map(|power| steps.iter().map(move |step| step * 10_f64.powi(power)));
        let all: Vec<f64> = decades.collect();
        let from = all.iter().copied().rfind(|mark| *mark < lowest / 1.4).unwrap_or(lowest);
        let to = all.iter().copied().find(|mark| *mark > highest * 1.05).unwrap_or(highest * 2.0);
        let marks = all.into_iter().filter(|mark| (from..=to).contains(mark)).map(Mark::without_text);
        Self { from, to, logarithmic: true, marks: marks.collect() }
    }

    /// Sets the texts of the marks.
    pub(super) fn with_mark_texts(mut self, format: impl Fn(f64) -> String) -> Self {
        for mark in &mut self.marks {
            mark.text = format(mark.value);
        }
        self
    }

    /// Returns where a value lies on the axis, from 0 at its beginning to 1 at its end.
    fn share(&self, value: f64) -> f64 {
        let share = if self.logarithmic {
            (value.max(self.from) / self.from).ln() / (self.to / self.from).ln()
        } else {
            (value - self.from) / (self.to - self.from)
        };
        share.clamp(0.0, 1.0)
    }
}

impl Panel {
    /// Draws the panel with its upper left corner at (`x`, `y`).
    pub(super) fn draw(&self, x: f64, y: f64, width: f64, height: f64) -> String {
        let right = width - RIGHT;
        let bottom = height - BOTTOM;
        // In SVG, y grows downwards.
        let to_pixels = |point: Point| Point {
            x: LEFT + self.x.share(point.x) * (right - LEFT),
            y: bottom - self.y.share(point.y) * (bottom - TOP),
        };
        let mut svg = format!(
            "<g transform=\"translate({x} {y})\">\n<text class=\"ink head\" x=\"24\" y=\"16\">{}</text>\n",
            self.title
        );
        for Mark { value, text } in &self.y.marks {
            let y = to_pixels(Point { x: self.x.from, y: *value }).y;
            let text_x = LEFT - 8.0;
            let text_y = y + 4.0;
            let _written = writeln!(
                svg,
                "<path class=\"grid\" d=\"M{LEFT} {y:.1}H{right:.1}\"/>\
                 <text class=\"faint\" x=\"{text_x}\" y=\"{text_y:.1}\" text-anchor=\"end\">{text}</text>"
            );
        }
        // A caller may end the x axis before its last mark.
        for Mark { value, text } in self.x.marks.iter().filter(|mark| mark.value <= self.x.to) {
            let x = to_pixels(Point { x: *value, y: self.y.from }).x;
            let text_y = bottom + 18.0;
            let _written = writeln!(
                svg,
                "<path class=\"grid\" d=\"M{x:.1} {TOP}V{bottom:.1}\"/>\
                 <text class=\"faint\" x=\"{x:.1}\" y=\"{text_y:.1}\" text-anchor=\"middle\">{text}</text>"
            );
        }
        for (colour, line) in self.lines.iter().enumerate().filter(|(_, line)| !line.points.is_empty()) {
            self.draw_line(&mut svg, colour, line, to_pixels, bottom);
        }
        svg + "</g>\n"
    }

    fn draw_line(&self, svg: &mut String, colour: usize, line: &Line, to_pixels: impl Fn(Point) -> Point, bottom: f64) {
        let points: Vec<Point> = line.points.iter().map(|point| to_pixels(*point)).collect();
        let path: Vec<String> = points.iter().map(|Point { x, y }| format!("{x:.1} {y:.1}")).collect();
        let path = path.join("L");
        if self.filled
            && let Some(Point { x: first, .. }) = points.first()
            && let Some(Point { x: last, .. }) = points.last()
        {
            let _written = writeln!(
                svg,
                "<path class=\"area c{colour}\" d=\"M{first:.1} {bottom:.1}L{path}L{last:.1} {bottom:.1}Z\"/>"
            );
        }
        let _written = writeln!(svg, "<path class=\"line c{colour}\" d=\"M{path}\"/>");
        for Label { point, text, is_above } in &line.labels {
            let Point { x, y } = to_pixels(*point);
            let text_y = if *is_above { y - 9.0 } else { y + 18.0 };
            let anchor = if x > LEFT { "middle" } else { "start" };
            let _written = writeln!(
                svg,
                "<circle class=\"dot c{colour}\" cx=\"{x:.1}\" cy=\"{y:.1}\" r=\"3.5\"/>\
                 <text class=\"ink label\" x=\"{x:.1}\" y=\"{text_y:.1}\" text-anchor=\"{anchor}\">{text}</text>"
            );
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks(scale: &Scale) -> Vec<f64> {
        scale.marks.iter().map(|mark| mark.value).collect()
    }

    #[test]
    fn marks_are_round_and_reach_around_the_values() {
        assert_eq!(marks(&Scale::from_zero(43_210.0, 1000.0)), [0.0, 10_000.0, 20_000.0, 30_000.0, 40_000.0, 50_000.0]);
        assert_eq!(Scale::from_zero(1.5 * 1_048_576.0, 1024.0).to, 1.5 * 1_048_576.0);
        assert_eq!(Scale::from_zero(0.0, 1000.0).to, 1.0);
        let scale = Scale::logarithmic([0.0015, 0.04].into_iter());
        assert_eq!((scale.from, scale.to), (0.001, 0.05));
        assert!((scale.share(0.001), scale.share(1.0)) == (0.0, 1.0));
    }
}
