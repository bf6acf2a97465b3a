//! Table layout for terminals. A column that is empty in every row is omitted.
//!
//! Widths are those on the screen: a Chinese character takes two columns, a combining accent none.

use concord_models::explore::wrap;
use planner::text::cut;
use unicode_width::UnicodeWidthStr;

use crate::say::say;
use crate::terminal::{Tone, paint};

/// The maximum width of a line.
pub(super) const WIDTH_MAX: usize = 100;

/// The number of spaces between columns. It shrinks to one if that makes the table fit.
const GAP: usize = 2;

/// A column with its heading and its cells.
pub(super) struct Column {
    heading: &'static str,
    cells: Vec<String>,
}

impl Column {
    /// Creates a column whose cells are truncated to `width_max`.
    pub(super) fn new(
        heading: &'static str,
        width_max: usize,
        cells: impl Iterator<Item = Option<String>>,
    ) -> Self {
        let cells = cells.map(Option::unwrap_or_default);
        Self { heading, cells: cells.map(|cell| cut(&cell, width_max)).collect() }
    }

    fn width(&self) -> usize {
        let cells = self.cells.iter().map(|cell| cell.width());
        cells.chain([self.heading.width()]).max().unwrap_or(0)
    }
}

/// The minimum width to which the first and last columns are truncated.
const TRUNCATED_WIDTH_MIN: usize = 8;

/// The width of each column, and the gap between columns. A table that is too wide first loses gap
/// width, then width in its first and last columns.
fn widths(columns: &[&Column]) -> (Vec<usize>, usize) {
    let mut widths: Vec<usize> = columns.iter().map(|column| column.width()).collect();
    let sum: usize = widths.iter().sum();
    let gaps = widths.len().saturating_sub(1);
    if (sum + gaps..sum + GAP * gaps).contains(&WIDTH_MAX) {
        return (widths, 1);
    }

    let mut over = (sum + GAP * gaps).saturating_sub(WIDTH_MAX);
    while over > 0 {
        let last = widths.len() - 1;
        let widest = if widths[0] > widths[last] { 0 } else { last };
        if widths[widest] <= TRUNCATED_WIDTH_MIN {
            break;
        }
        widths[widest] -= 1;
        over -= 1;
    }
    (widths, GAP)
}

/// The lines of a table, starting with the headings, without trailing spaces.
pub(super) fn lines(columns: &[Column]) -> Vec<String> {
    let used = |column: &&Column| column.cells.iter().any(|cell| !cell.is_empty());
    let columns: Vec<&Column> = columns.iter().filter(used).collect();
    let rows = columns.iter().map(|column| column.cells.len()).max();
    let (widths, gap) = widths(&columns);

    let line = |cell_of: &dyn Fn(&Column) -> &str| {
        let mut line = String::new();
        for (column, width) in columns.iter().zip(&widths) {
            let cell = cut(cell_of(column), *width);
            line.push_str(&cell);
            let rest = width.saturating_sub(cell.width());
            line.push_str(&" ".repeat(rest + gap));
        }
        line.trim_end().to_owned()
    };

    let headings = line(&|column| column.heading);
    let rows = 0..rows.unwrap_or(0);
    let rows = rows.map(|row| line(&|column| column.cells.get(row).map_or("", String::as_str)));
    [headings].into_iter().chain(rows).collect()
}

/// Wraps text at [`WIDTH_MAX`] columns, and indents each line by `indent` spaces.
pub(super) fn wrapped(text: &str, indent: usize) -> String {
    wrapped_at(text, indent, WIDTH_MAX)
}

/// Wraps text at `width_max` columns, and indents each line by `indent` spaces.
pub(super) fn wrapped_at(text: &str, indent: usize, width_max: usize) -> String {
    let width = width_max.saturating_sub(indent).max(20);
    let words: Vec<&str> = text.split_whitespace().collect();
    let lines = wrap(&words.join(" "), width);

    let margin = " ".repeat(indent);
    let lines: Vec<String> = lines.iter().map(|line| format!("{margin}{line}")).collect();
    lines.join("\n")
}

/// Prints a table with a dimmed heading.
pub(super) fn print(lines: &[String]) {
    for (index, line) in lines.iter().enumerate() {
        let line = if index == 0 { paint(Tone::Quiet, line) } else { line.clone() };
        say!("{line}");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn omits_empty_columns_and_truncates_long_cells() {
        let cells = |cells: [&str; 2]| cells.map(|cell| Some(cell.to_owned())).into_iter();
        let columns = [
            Column::new("name", 6, cells(["majority", "b"])),
            Column::new("none", 9, cells(["", ""])),
            Column::new("load", 9, cells(["1", ""])),
        ];
        assert_eq!(lines(&columns), ["name    load", "major…  1", "b"]);
    }

    #[test]
    fn columns_use_display_width() {
        let cells = |cells: [&str; 3]| cells.map(|cell| Some(cell.to_owned())).into_iter();
        // A Chinese character takes two columns, and a combining accent none.
        let columns = [
            Column::new("name", 7, cells(["東京", "re\u{301}seau", "東京東京"])),
            Column::new("load", 9, cells(["1", "2", "3"])),
        ];
        let expected = ["name     load", "東京     1", "re\u{301}seau   2", "東京東…  3"];
        assert_eq!(lines(&columns), expected);
    }

    #[test]
    fn wide_table_truncates_first_and_last_columns() {
        let cell = |width: usize| [Some("x".repeat(width))].into_iter();
        let columns = [
            Column::new("first", 60, cell(60)),
            Column::new("middle", 40, cell(40)),
            Column::new("last", 60, cell(60)),
        ];
        for line in lines(&columns) {
            assert!(line.chars().count() <= WIDTH_MAX, "{line}");
            assert!(line.contains(&"x".repeat(40)) || line.starts_with("first"), "{line}");
        }
    }

    #[test]
    fn gaps_shrink_if_that_avoids_truncation() {
        let cell = |width: usize| [Some("x".repeat(width))].into_iter();
        let columns = |last: usize| {
            ["first", "middle", "last"]
                .into_iter()
                .zip([40, 40, last])
                .map(|(heading, width)| Column::new(heading, width, cell(width)))
                .collect::<Vec<_>>()
        };
        for (last, expected) in [(16, 100), (17, 99), (18, 100), (19, 100)] {
            let line = &lines(&columns(last))[1];
            assert_eq!(line.chars().count(), expected, "{last}");
            assert_eq!(line.contains('…'), last == 19, "{last}");
        }
    }

    #[test]
    fn words_are_wrapped_at_the_width() {
        let text = "word ".repeat(40);
        let wrapped = wrapped(&text, 4);
        assert!(
            wrapped.lines().all(|line| line.starts_with("    word") && line.len() <= WIDTH_MAX)
        );
        assert_eq!(wrapped.split_whitespace().count(), 40);
    }
}
