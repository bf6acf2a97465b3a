//! The output of every benchmark: text tables, or JSON lines.

mod row;
pub use row::Row;

mod table;
pub use table::format_rows;
pub(crate) use table::{format_table, line, number, times};

use serde::Serialize;

use crate::error::note;
use crate::{Error, Options, print_json, print_line};

/// Prints rows as they are measured.
///
/// In text mode, everything goes to standard output. In JSON mode, standard output has only one
/// object per row, and explanatory text goes to standard error.
#[derive(Clone, Debug, Serialize)]
pub struct Report {
    bench: &'static str,
    kernel: Option<String>,
    #[serde(skip)]
    is_json: bool,
}

/// A line of JSON: the fields of the report, and those of one row.
#[derive(Serialize)]
struct Object<'a> {
    #[serde(flatten)]
    report: &'a Report,
    #[serde(flatten)]
    row: &'a Row,
}

impl Report {
    /// Creates the report of the program `bench`.
    #[must_use]
    pub const fn new(bench: &'static str, options: Options) -> Self {
        Self { bench, kernel: None, is_json: options.json }
    }

    /// Names the SIMD kernel of our dense clocks in each JSON row.
    #[must_use]
    pub fn with_kernel(self, kernel: clocks::kernel::Kernel) -> Self {
        Self { kernel: Some(kernel.to_string()), ..self }
    }

    /// Prints explanatory text, such as the method or a caveat.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::Output`].
    pub fn prose(&self, text: &str) -> Result<(), Error> {
        if self.is_json {
            note(text);
            Ok(())
        } else {
            print_line(text)
        }
    }

    /// Prints rows as a table under `title`, or as JSON.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::Output`].
    pub fn table(&self, title: &str, rows: &[Row]) -> Result<(), Error> {
        if self.is_json {
            self.json(rows)
        } else {
            print_line(&format!("\n{title}\n{}", format_rows(rows)))
        }
    }

    /// Prints each row as a line of JSON.
    ///
    /// # Errors
    ///
    /// [`Error::Closed`], [`Error::Output`].
    pub fn json(&self, rows: &[Row]) -> Result<(), Error> {
        rows.iter().try_for_each(|row| print_json(&Object { report: self, row }))
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;
    use crate::{Round, Timed};

    #[test]
    fn json_has_the_documented_fields() {
        let round = |ns, mib| Round {
            result: Some("holds".to_owned()),
            ..Round::new(ns).with_figure("peak_mib", mib)
        };
        let rounds = vec![round(4.0, 10.0), round(8.0, 20.0)];
        let timed = [Timed::new("ours", &[2.0, 2.0]), Timed { rounds, ..Timed::new("peer", &[]) }];
        let rows = Row::compare("register", None, &timed);
        let report = Report::new("consistency", Options::default());

        let expected = json!({
            "bench": "consistency",
            "kernel": null,
            "case": "register",
            "size": null,
            "contender": "peer",
            "rounds": 2,
            "ns": {"median": 6.0, "min": 4.0, "max": 8.0},
            "ratio": {"median": 3.0, "min": 2.0, "max": 4.0},
            "figures": {"peak_mib": 15.0},
            "result": "holds",
            "failure": null,
        });
        assert_eq!(json!(Object { report: &report, row: &rows[1] }), expected);
        assert_eq!(rows[0].ratio, None);
    }
}
