//! The table of `concord cap --table`. Equal rows are merged.

use std::collections::BTreeMap;

use cap_model::Operation;
use cap_model::measure::{Availability, Consistency, Latency};
use concord_models::cap::Family;

use super::report::Report;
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

const LEGEND: &str = "\
visibility: a read sees a completed write at once (immediate), later (delayed),
or only after the partition heals (stale). -: not measured.
Milliseconds include a timeout, such as that of a failover.";

/// Prints all protocols in one table, with a row per operation, partition type and partition side.
pub(super) fn print_table(reports: &[Report], nodes: u32) {
    let head =
        ["protocol", "operation", "partition", "side", "available at", "visibility", "latency"];
    say!("");
    print_row(head);

    for report in reports {
        let mut rows: BTreeMap<RowKey, Range> = BTreeMap::new();
        for row in &report.results.cells {
            let key = RowKey {
                operation: row.cell.operation,
                family: row.family,
                side: format!("{} of {nodes}", row.cell.side.len()),
                availability: availability_text(row.cell.availability),
                consistency: row.cell.consistency,
            };
            let latency = rows.entry(key).or_default();
            *latency = widest(*latency, row.cell.latency);
        }

        for (key, latency) in rows {
            let visibility = visibility_text(key.consistency);
            let family = key.family.to_string();
            let latency = latency_text(latency);
            let (name, operation) = (report.name, report.operation_name(key.operation));
            print_row([
                name,
                operation,
                &family,
                &key.side,
                key.availability,
                visibility,
                &latency,
            ]);
        }
    }

    say!("\n{LEGEND}");
}

/// Prints a row within 100 columns.
fn print_row([protocol, operation, partition, side, availability, visibility, latency]: [&str; 7]) {
    say!(
        "{protocol:<8} {operation:<9} {partition:<10} {side:<6} {availability:<14} {visibility:<10} {latency}"
    );
}

const fn availability_text(availability: Availability) -> &'static str {
    match availability {
        Availability::None => "no node",
        Availability::LeaderBound(_) => "leader only",
        Availability::Partly(_) => "some nodes",
        Availability::Side(_) => "this side only",
        Availability::Sticky => "all, sticky",
        Availability::Total => "all nodes",
    }
}

/// One read after one write does not establish linearizability, so the table does not use that word.
const fn visibility_text(consistency: Option<Consistency>) -> &'static str {
    match consistency {
        Some(Consistency::Linearizable) => "immediate",
        Some(Consistency::Lagging) => "delayed",
        Some(Consistency::Stale) => "stale",
        None => "-",
    }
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
        Some(0) => "local".to_owned(),
        Some(2) => "1 round trip".to_owned(),
        Some(delays) => format!("{} round trips", delays as f64 / 2.0),
        None => format!("{} ms", latency.ns.div_ceil(1_000_000)),
    };
    match range {
        None => "-".to_owned(),
        Some((fastest, slowest)) if fastest == slowest => short(fastest),
        Some((fastest, slowest)) => format!("{}; up to {}", short(fastest), short(slowest)),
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
        assert_eq!(latency_text(range), "local; up to 1 round trip");
        assert_eq!(latency_text(widest(None, Some((delays(4), delays(4))))), "2 round trips");
        let late = Latency::new(242_753_000, &settings);
        assert_eq!(latency_text(Some((delays(2), late))), "1 round trip; up to 243 ms");
        assert_eq!(latency_text(widest(None, None)), "-");
    }
}
