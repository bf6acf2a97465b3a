//! Plain-text tables with aligned columns. Numbers are right-aligned.

use std::fmt;
use std::time::Duration;

use comfy_table::{CellAlignment, ContentLineStyle, LineStyle, TableStyle};

const STYLE: TableStyle = TableStyle::new()
    .header_lines(ContentLineStyle::none().junction(' '))
    .header_separator(LineStyle::none().fill('-').junction(' '))
    .content_lines(ContentLineStyle::none().junction(' '));

/// A table with a heading row.
#[derive(Debug)]
pub(crate) struct Table(comfy_table::Table);

impl Table {
    pub(crate) fn new(heading: &[&str]) -> Self {
        let mut table = comfy_table::Table::new();
        table.load_style(STYLE).set_header(heading);
        Self(table)
    }

    /// Appends a row; missing cells are empty.
    pub(crate) fn row(&mut self, cells: impl IntoIterator<Item = impl ToString>) {
        self.0.add_row(cells.into_iter().map(|cell| cell.to_string()));
    }
}

impl fmt::Display for Table {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut table = self.0.clone();
        for (index, column) in table.column_iter_mut().enumerate() {
            column.set_padding((u16::from(index > 0), 0));
            if self.0.column_cells_iter(index).flatten().all(|cell| is_number(&cell.content())) {
                column.set_cell_alignment(CellAlignment::Right);
            }
        }
        writeln!(f, "{}", table.trim_fmt())
    }
}

fn is_number(cell: &str) -> bool {
    cell.chars().all(|c| c.is_ascii_digit() || ".,-_%".contains(c))
}

/// A number with thousands separators: 12,345.
pub(crate) fn thousands(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::new();
    for (index, digit) in digits.chars().enumerate() {
        if index > 0 && (digits.len() - index).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}

/// Seconds with one decimal.
pub(crate) fn seconds(elapsed: Duration) -> String {
    format!("{:.1}", elapsed.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_fit_content_and_right_align_numbers() {
        let mut table = Table::new(&["step", "seconds", "verdict"]);
        table.row(["format", "0.7", "PASS"]);
        table.row(["a longer name", "12.0", "FAIL"]);
        let expected = "\
step           seconds  verdict
------------- -------- --------
format             0.7  PASS
a longer name     12.0  FAIL
";
        assert_eq!(table.to_string(), expected);
    }

    #[test]
    fn short_row_has_empty_cells() {
        let mut table = Table::new(&["a", "b"]);
        table.row(["x"]);
        assert_eq!(table.to_string(), "a  b\n- --\nx\n");
    }

    #[test]
    fn thousands_inserts_separators() {
        assert_eq!(thousands(0), "0");
        assert_eq!(thousands(999), "999");
        assert_eq!(thousands(1_234_567), "1,234,567");
    }
}
