//! Text tables, and the formats of their numbers.

use std::collections::BTreeSet;
use std::ops::RangeBounds;

use comfy_table::{CellAlignment, Table, presets};

use super::Row;
use crate::{CLOCK, Spread};

/// Formats rows as a table. It omits empty columns, and a case or size that all rows share.
#[must_use]
pub fn format_rows(rows: &[Row]) -> String {
    let column = |heading: &str, cell: &dyn Fn(&Row) -> Option<String>| {
        let cells = rows.iter().map(|row| cell(row).unwrap_or_default());
        Vec::from_iter([heading.to_owned()].into_iter().chain(cells))
    };
    let is_used = |column: &Vec<String>| column[1..].iter().any(|cell| !cell.is_empty());
    let varies = |column: &Vec<String>| column.iter().skip(2).any(|cell| *cell != column[1]);

    let case = column("case", &|row| Some(row.case.clone()));
    let size = column("size", &|row| row.size.map(|size| size.to_string()));
    let mut columns = Vec::from_iter([case, size].into_iter().filter(varies));
    columns.push(column("", &|row| Some(row.contender.clone())));
    let labels = columns.len();

    columns.extend([
        column(&format!("{CLOCK} time"), &|row| row.ns.map(|ns| duration(ns).0)),
        column("min..max", &|row| row.ns.map(|ns| duration(ns).1)),
        column("peer/ours", &|row| row.ratio.map(|ratio| times(ratio.median))),
        column("min..max", &|row| row.ratio.map(|ratio| range(ratio, 1.0))),
    ]);
    for name in BTreeSet::from_iter(rows.iter().flat_map(|row| row.figures.keys())) {
        columns.push(column(name, &|row| row.figures.get(name).copied().map(amount)));
    }
    columns.retain(is_used);
    let numbers = labels..columns.len();

    let result = column("result", &|row| row.failure.clone().or_else(|| row.result.clone()));
    columns.extend(Some(result).filter(is_used));

    let line = |index: usize| columns.iter().map(|column| column[index].clone()).collect();
    format_table(numbers, (0..=rows.len()).map(line))
}

/// Aligns lines of cells: the columns of `numbers` to the right, and the others to the left.
pub(crate) fn format_table(
    numbers: impl RangeBounds<usize>,
    lines: impl IntoIterator<Item = Vec<String>>,
) -> String {
    let mut table = Table::new();
    table.load_style(presets::NOTHING).add_rows(lines);
    for (index, column) in table.column_iter_mut().enumerate() {
        column.set_padding((if index == 0 { 0 } else { 2 }, 0));
        if numbers.contains(&index) {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    table.trim_fmt()
}

/// A line of [`format_table`] with one label.
pub(crate) fn line(label: &str, cells: impl IntoIterator<Item: ToString>) -> Vec<String> {
    [label.to_owned()].into_iter().chain(cells.into_iter().map(|cell| cell.to_string())).collect()
}

/// Formats a number with two decimals, or with fewer if three digits are significant.
pub(crate) fn number(value: f64) -> String {
    let decimals = match value {
        100.0.. => 0,
        10.0.. => 1,
        _ => 2,
    };
    format!("{value:.decimals$}")
}

/// Formats a ratio.
pub(crate) fn times(ratio: f64) -> String {
    format!("{}x", number(ratio))
}

/// Formats the median of some nanoseconds in a suitable unit, and their range in the same unit.
fn duration(ns: Spread) -> (String, String) {
    let (unit, unit_ns) = match ns.median {
        1e9.. => ("s", 1e9),
        1e6.. => ("ms", 1e6),
        1e3.. => ("us", 1e3),
        _ => ("ns", 1.0),
    };
    (format!("{} {unit}", number(ns.median / unit_ns)), range(ns, unit_ns))
}

fn range(spread: Spread, unit: f64) -> String {
    format!("{}..{}", number(spread.min / unit), number(spread.max / unit))
}

/// Formats a figure. A count below a million is exact.
fn amount(value: f64) -> String {
    match value {
        1e6.. => format!("{} M", number(value / 1e6)),
        _ if value.fract() == 0.0 => format!("{value:.0}"),
        ..1.0 => format!("{value:.3}"),
        _ => number(value),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timed;

    #[test]
    fn table_has_only_the_columns_in_use() {
        let mut ours = Timed::new("ours", &[900.0, 1_500.0, 2_000.0]);
        ours.set_figure("bytes", 6_023.0);
        let peer = Timed::new("peer 1.0", &[2_700.0, 3_000.0, 8_000.0]);
        let slow = Timed { failure: Some("timeout".to_owned()), ..Timed::new("slow", &[]) };

        let table = format_rows(&Row::compare("merge", Some(64), &[ours, peer, slow]));
        let expected = [
            "          CPU time    min..max  peer/ours    min..max  bytes  result",
            "ours       1.50 us  0.90..2.00                          6023",
            "peer 1.0   3.00 us  2.70..8.00      3.00x  2.00..4.00",
            "slow                                                          timeout",
        ];
        if cfg!(unix) {
            assert_eq!(Vec::from_iter(table.lines()), expected);
        }
        assert!(table.contains(&format!("{CLOCK} time")), "{table}");
    }

    #[test]
    fn case_and_size_are_shown_if_they_vary() {
        let row = |case, size| Row::new(case, Some(size), "ours").with_figure("bytes", 8.0);
        let heading = |rows: [Row; 2]| format_rows(&rows).lines().next().unwrap().to_owned();
        assert_eq!(heading([row("a", 1), row("b", 1)]), "case        bytes");
        assert_eq!(heading([row("a", 1), row("a", 2)]), "size        bytes");
    }

    #[test]
    fn numbers_have_about_three_digits() {
        let amounts = [0.0, 0.0626, 2.5, 12.34, 734_830.2, 7_487_958.0].map(amount);
        assert_eq!(amounts, ["0", "0.063", "2.50", "12.3", "734830", "7.49 M"]);

        let durations = [1.76, 104.0, 2.3e3, 54e6, 1.1e9]
            .map(|ns| duration(Spread { median: ns, min: ns, max: ns }).0);
        assert_eq!(durations, ["1.76 ns", "104 ns", "2.30 us", "54.0 ms", "1.10 s"]);
    }
}
