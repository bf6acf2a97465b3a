//! The summary of `concord cap`: one row for each protocol, derived from its measurements.

use cap_model::Operation;
use cap_model::measure::{Availability, Cell, Consistency};
use concord_models::cap::{Family, Found};

use super::report::Report;
use crate::exit::Ending;
use crate::say::say;

const LEGEND: &str = "\
CP       consistent in a partition: some requests get no response
AP       available in a partition: every node responds, and reads can be stale
neither  some requests get no response, and reads can be stale too
PACELC   in a partition, an operation responds (PA) or waits (PC); else it is
         local, for low latency (EL), or waits for other nodes (EC)";

pub(super) fn print(reports: &[Report], nodes: u32) {
    match nodes {
        1 => say!("A single node cannot be partitioned, so CAP does not apply.\n"),
        _ => say!("Measured on {nodes} nodes, in every split of the network into two sides.\n"),
    }

    print_row(["protocol", "CAP", "a minority can", "PACELC"]);
    for report in reports {
        if report.ending() != Ending::Holds {
            print_row([report.name, "unknown", "-", "-"]);
        } else if nodes == 1 {
            print_row([report.name, "-", "-", "-"]);
        } else {
            print_row([report.name, class(report), &minority(report), &pacelc(report)]);
        }
    }
    say!("\n{LEGEND}");
}

fn print_row([protocol, class, minority, pacelc]: [&str; 4]) {
    say!("{protocol:<8}  {class:<7}  {minority:<22}  {pacelc}");
}

/// The cells of an operation on each side of each two-sided split.
fn splits(report: &Report, operation: Operation) -> impl Iterator<Item = &Cell> + Clone {
    let rows = report.results.cells.iter().filter(|row| matches!(row.family, Family::Split(..)));
    rows.map(|row| &row.cell).filter(move |cell| cell.operation == operation)
}

fn is_available(cell: &Cell) -> bool {
    cell.availability != Availability::None
}

fn class(report: &Report) -> &'static str {
    let found = || report.results.cases.iter().map(|case| &case.found);
    let mut visibilities = report.results.cells.iter().filter_map(|row| row.cell.consistency);
    let is_consistent = !found().any(|it| matches!(it, Found::NotLinearizable { .. }))
        && visibilities.all(|it| it == Consistency::Linearizable);

    if is_consistent {
        "CP"
    } else if found().any(|it| matches!(it, Found::Unavailable { .. })) {
        "neither"
    } else {
        "AP"
    }
}

/// The operations that complete on every side without a majority.
fn minority(report: &Report) -> String {
    let describe = |operation| {
        let mut cells =
            splits(report, operation).filter(|cell| 2 * cell.side.len() <= report.nodes);
        let is_stale = operation == Operation::Observe
            && cells.clone().any(|cell| cell.consistency == Some(Consistency::Stale));
        let object = if is_stale { " stale data" } else { "" };
        cells.all(is_available).then(|| format!("{}{object}", report.operation_name(operation)))
    };

    let possible: Vec<String> = Operation::BOTH.into_iter().filter_map(describe).collect();
    if possible.is_empty() { "do nothing".to_owned() } else { possible.join(", ") }
}

/// The PACELC class (Abadi 2012), by operation where they differ.
fn pacelc(report: &Report) -> String {
    let [update, observe] = Operation::BOTH.map(|operation| {
        let in_partition = if splits(report, operation).all(is_available) { "PA" } else { "PC" };
        let mut rows = report.results.cells.iter();
        let whole = rows.find(|row| row.family == Family::Whole && row.cell.operation == operation);
        let otherwise = match whole.and_then(|row| row.cell.latency) {
            None => "-",
            Some((_, slowest)) if slowest.link_delays == Some(0) => "EL",
            Some(_) => "EC",
        };
        format!("{in_partition}/{otherwise}")
    });

    if update == observe {
        return update;
    }
    let [update_name, observe_name] = report.results.operations;
    format!("{update_name} {update}, {observe_name} {observe}")
}
