//! The table of `concord cap`. Equal rows are merged.

use std::collections::BTreeMap;

use cap_model::Operation;
use cap_model::measure::{Consistency, Latency};
use concord_models::cap::Family;

use super::report::{Report, availability_name};
use crate::say::say;

/// Cells with equal keys share a row.
#[derive(Eq, Ord, PartialEq, PartialOrd)]
struct RowKey {
    operation: Operation,
    family: Family,
    side: String,
    availability: &'static str,
    consistency: Option<Consistency>,
}

/// The legend of the last column.
const LEGEND: &str = "sees -: no update and observation were both answered\n\
                      lagging: updates are seen late\n\
                      stale: they are missed for as long as the partition lasts";

/// Prints all protocols in one table, with a row per operation, partition type and partition side.
pub(super) fn print_table(reports: &[Report], nodes: u32) {
    let head = ["protocol", "operation", "shape", "clients", "availability", "latency", "sees"];
    print_row(head);

    for report in reports {
        let mut rows: BTreeMap<RowKey, Range> = BTreeMap::new();
        for row in &report.results.cells {
            let key = RowKey {
                operation: row.cell.operation,
                family: row.family,
                side: format!("{} of {nodes}", row.cell.side.len()),
                availability: availability_name(row.cell.availability),
                consistency: row.cell.consistency,
            };
            let latency = rows.entry(key).or_default();
            *latency = widest(*latency, row.cell.latency);
        }

        for (key, latency) in rows {
            let sees = key.consistency.map_or("-".to_owned(), |seen| seen.to_string());
            let (family, latency) = (key.family.to_string(), latency_text(latency));
            let (name, operation) = (report.name, report.operation_name(key.operation));
            print_row([name, operation, &family, &key.side, key.availability, &latency, &sees]);
        }
    }

    say!("\n{LEGEND}");
}

/// Prints a row within 80 columns.
fn print_row([protocol, operation, shape, clients, availability, latency, sees]: [&str; 7]) {
    say!(
        "{protocol:<8} {operation:<9} {shape:<10} {clients:<7} {availability:<12} {latency:<16} {sees}"
    );
}

type Range = Option<(Latency, Latency)>;

fn widest(left: Range, right: Range) -> Range {
    match (left, right) {
        (Some((least, most)), Some((less, more))) => Some((least.min(less), most.max(more))),
        (range, None) | (None, range) => range,
    }
}

fn latency_text(range: Range) -> String {
    let short = |latency: Latency| match latency.link_delays {
        Some(_) => latency.to_string(),
        None => format!("{} ms", latency.ns.div_ceil(1_000_000)),
    };
    match range {
        None => "-".to_owned(),
        Some((fastest, slowest)) if fastest == slowest => short(fastest),
        Some((fastest, slowest)) => format!("{}..{}", short(fastest), short(slowest)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn latencies_are_formatted_as_range() {
        let settings = cap_model::Settings::default();
        let delays = |count| Latency::new(count * settings.link_delay_ns, &settings);
        let range = widest(Some((delays(2), delays(2))), Some((delays(0), delays(1))));
        assert_eq!(latency_text(range), "local..2 delays");
        assert_eq!(latency_text(widest(None, Some((delays(4), delays(4))))), "4 delays");
        let late = Latency::new(242_753_000, &settings);
        assert_eq!(latency_text(Some((delays(2), late))), "2 delays..243 ms");
        assert_eq!(latency_text(widest(None, None)), "-");
    }
}
