//! Formats text tables with aligned columns and optional colours.

use clap::builder::styling::{AnsiColor, Color, Style};

use crate::startup::name::for_people;

/// Whether a text is good or bad news, which decides its colour.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Tone {
    Plain,
    Good,
    Doubtful,
    Bad,
}

impl Tone {
    /// Wraps the text in the escape codes for this colour, unless `colours` is off.
    pub(super) fn paint(self, text: &str, colours: bool) -> String {
        let colour = match self {
            Self::Good if colours => AnsiColor::Green,
            Self::Doubtful if colours => AnsiColor::Yellow,
            Self::Bad if colours => AnsiColor::Red,
            Self::Plain | Self::Good | Self::Doubtful | Self::Bad => return text.to_owned(),
        };
        let style = Style::new().fg_color(Some(Color::Ansi(colour)));
        format!("{style}{text}{style:#}")
    }
}

#[derive(Debug, Clone)]
pub(super) struct Cell {
    text: String,
    is_right_aligned: bool,
    tone: Tone,
}

impl Cell {
    /// Creates a left-aligned cell. Control characters are escaped, because users choose the names in a table.
    pub(super) fn left(text: impl Into<String>) -> Self {
        Self { text: for_people(&text.into()), is_right_aligned: false, tone: Tone::Plain }
    }

    /// Creates a right-aligned cell, as for a number.
    pub(super) fn right(text: impl Into<String>) -> Self {
        Self { is_right_aligned: true, ..Self::left(text) }
    }

    pub(super) const fn tone(mut self, tone: Tone) -> Self {
        self.tone = tone;
        self
    }
}

#[derive(Debug)]
pub(super) struct Table {
    headings: Vec<&'static str>,
    rows: Vec<Vec<Cell>>,
}

impl Table {
    pub(super) fn new(headings: &[&'static str]) -> Self {
        Self { headings: headings.to_vec(), rows: Vec::new() }
    }

    /// Adds a row, which must have a cell for each column.
    pub(super) fn row(&mut self, row: Vec<Cell>) {
        self.rows.push(row);
    }

    /// Formats the table, with a line feed after each line. A heading is aligned like the cells below it.
    pub(super) fn render(&self, colours: bool) -> String {
        let heading_row = self.headings.iter().enumerate().map(|(column, title)| self.heading(column, title)).collect();
        let lines: Vec<Vec<Cell>> = std::iter::once(heading_row).chain(self.rows.iter().cloned()).collect();
        let widths: Vec<usize> = (0..self.headings.len()).map(|column| column_width(&lines, column)).collect();
        lines.iter().map(|line| render_line(line, &widths, colours)).collect()
    }

    fn heading(&self, column: usize, title: &str) -> Cell {
        let is_right_aligned = self.rows.iter().filter_map(|row| row.get(column)).any(|cell| cell.is_right_aligned);
        Cell { text: title.to_owned(), is_right_aligned, tone: Tone::Plain }
    }
}

fn column_width(lines: &[Vec<Cell>], column: usize) -> usize {
    let cells = lines.iter().filter_map(|line| line.get(column));
    cells.map(|cell| cell.text.chars().count()).max().unwrap_or_default()
}

fn render_line(line: &[Cell], widths: &[usize], colours: bool) -> String {
    let mut text = String::new();
    for (cell, &width) in line.iter().zip(widths) {
        // The padding is measured before painting, because the escape codes take no room on the screen.
        let padding = " ".repeat(width.saturating_sub(cell.text.chars().count()));
        let painted = cell.tone.paint(&cell.text, colours);
        let padded = if cell.is_right_aligned { padding + &painted } else { painted + &padding };
        if !text.is_empty() {
            text.push_str("  ");
        }
        text.push_str(&padded);
    }
    text.truncate(text.trim_end().len());
    text.push('\n');
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_can_neither_add_a_row_nor_command_the_terminal() {
        let mut table = Table::new(&["NAME"]);
        table.row(vec![Cell::left("a\nb\u{1b}[2J")]);
        assert_eq!(table.render(false), "NAME\na\\nb\\u{1b}[2J\n");
    }

    #[test]
    fn columns_line_up_with_and_without_colours() {
        let mut table = Table::new(&["SERVER", "FREE"]);
        table.row(vec![Cell::left("é:1").tone(Tone::Good), Cell::right("1 B")]);
        table.row(vec![Cell::left("longer:22"), Cell::right("10.0 GiB")]);
        assert_eq!(table.render(false), "SERVER         FREE\né:1             1 B\nlonger:22  10.0 GiB\n");
        let coloured = table.render(true);
        assert!(coloured.contains("\u{1b}[32mé:1\u{1b}[0m        "), "{coloured:?}");
    }
}
