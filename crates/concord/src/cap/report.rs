//! Verdict of `concord cap` on one protocol, as text and as JSON.

use std::collections::BTreeMap;
use std::time::Duration;

use cap_model::evidence::ControlKind;
use cap_model::measure::{Availability, Latency};
use cap_model::{Operation, Settings, Side};
use concord_models::cap::{CaseRow, CellRow, ControlRow, Found, Results};
use concord_models::explore::hanging;
use serde_json::{Value, json};

use crate::exit::{Ending, name_of};
use crate::say::say;
use crate::terminal::{Tone, paint};

/// The results of one protocol.
pub(super) struct Report {
    pub(super) name: &'static str,
    pub(super) nodes: u32,
    pub(super) results: Results,
}

/// Counts of the cases by result.
#[derive(Default)]
struct Tally {
    splits_refuted: usize,
    updates_unavailable: usize,
    observes_unavailable: usize,
    proofs: usize,
    not_linearizable: usize,
    unrefuted: usize,
    unknown: usize,
}

impl Tally {
    /// Returns one line for each kind of witness (an unanswered operation, or a non-linearizable
    /// history) that occurred.
    fn reasons(&self, operations: [&str; 2]) -> Vec<String> {
        let unavailable = [self.updates_unavailable, self.observes_unavailable];
        let unanswered = operations.iter().zip(unavailable);
        let unanswered: Vec<String> = unanswered
            .filter(|(_, count)| *count > 0)
            .map(|(operation_name, count)| format!("{operation_name} in {count}"))
            .collect();

        let mut reasons = Vec::new();
        if !unanswered.is_empty() {
            let seconds = Duration::from_nanos(Settings::default().horizon_ns).as_secs();
            let proved = match self.proofs {
                0 => String::new(),
                proofs => format!("; {proofs} of them can never complete"),
            };
            let unanswered = unanswered.join(", ");
            reasons.push(format!("no response within {seconds} s: {unanswered}{proved}"));
        }

        if self.not_linearizable > 0 {
            let count = self.not_linearizable;
            reasons.push(format!("both completed, not linearizable: in {count}"));
        }
        reasons
    }
}

impl Report {
    /// Returns the verdict. The CAP theorem predicts a witness for every network split, and none
    /// for a control experiment. Any other result means a bug in the adversary.
    pub(super) fn ending(&self) -> Ending {
        let tally = self.tally();
        let refuted_controls = self.results.controls.iter().any(|row| row.found.is_witness());
        let unknown_controls = self.results.controls.iter().any(|row| row.found.is_unknown());
        if tally.unrefuted > 0 || refuted_controls {
            Ending::Violated
        } else if tally.unknown > 0
            || unknown_controls
            || !self.results.failures.is_empty()
            || tally.splits_refuted < self.results.splits
            || self.results.controls.is_empty()
        {
            Ending::Unknown
        } else {
            Ending::Holds
        }
    }

    fn tally(&self) -> Tally {
        let mut tally = Tally::default();
        let mut sides: BTreeMap<Side, bool> = BTreeMap::new();
        for case in &self.results.cases {
            *sides.entry(case.side).or_insert(true) &= case.found.is_witness();
            match &case.found {
                Found::Unavailable { operation, is_proof, .. } => {
                    tally.proofs += usize::from(*is_proof);
                    match operation {
                        Operation::Update => tally.updates_unavailable += 1,
                        _ => tally.observes_unavailable += 1,
                    }
                }
                Found::NotLinearizable { .. } => tally.not_linearizable += 1,
                Found::Nothing { .. } => tally.unrefuted += 1,
                Found::Unknown { .. } => tally.unknown += 1,
            }
        }

        tally.splits_refuted = sides.values().filter(|&&is_refuted| is_refuted).count();
        tally
    }

    /// The protocol's name for an operation.
    pub(super) fn operation_name(&self, operation: Operation) -> &'static str {
        let [update, observe] = self.results.operations;
        match operation {
            Operation::Update => update,
            _ => observe,
        }
    }

    pub(super) fn json(&self, explain: bool) -> Value {
        let tally = self.tally();
        let [update, observe] = self.results.operations;
        let bad_cases = self.results.cases.iter().filter(|case| !case.found.is_witness());
        let bad_cases: Vec<Value> = bad_cases.map(case_json).collect();
        let bad_controls =
            self.results.controls.iter().filter(|control| control.found.is_witness());
        let bad_controls: Vec<Value> = bad_controls.map(control_json).collect();

        let mut object = json!({
            "protocol": self.name,
            "verdict": name_of(self.ending()),
            "nodes": self.nodes,
            "operations": {"update": update, "observe": observe},
            "splits": self.results.splits,
            "splits_refuted": tally.splits_refuted,
            "cases": self.results.cases.len(),
            "witnesses": {
                "update_unavailable": tally.updates_unavailable,
                "observe_unavailable": tally.observes_unavailable,
                "proofs": tally.proofs,
                "not_linearizable": tally.not_linearizable,
            },
            "unrefuted": bad_cases,
            "controls": self.results.controls.len(),
            "controls_refuted": bad_controls,
            "failures": self.results.failures,
            "cells": self.results.cells.iter().map(|row| cell_json(row, self)).collect::<Vec<_>>(),
        });

        if explain && let Some(object) = object.as_object_mut() {
            let cases: Vec<Value> = self.results.cases.iter().map(case_json).collect();
            let controls: Vec<Value> = self.results.controls.iter().map(control_json).collect();
            let trials = self.results.trials.iter();
            let trials = trials.map(|row| json!({"shape": row.shape, "evidence": row.text}));
            object.insert("case_evidence".to_owned(), cases.into());
            object.insert("control_evidence".to_owned(), controls.into());
            object.insert("cell_evidence".to_owned(), trials.collect::<Vec<_>>().into());
        }
        object
    }

    /// Prints the verdict, one witness, and the counts of witnesses and controls.
    pub(super) fn print_verdict(&self) {
        let tally = self.tally();
        say!("\n{}: {}", self.name, self.verdict());
        if let Some(case) = self.results.cases.first() {
            say!("  example   {}", hanging(&case.to_string(), 12));
        }

        let refuted = self.results.cases.iter().filter(|case| case.found.is_witness());
        say!(
            "  {:<9} {} of {} splits, {} of {} pairs of nodes across them",
            "witnesses",
            tally.splits_refuted,
            self.results.splits,
            refuted.count(),
            self.results.cases.len(),
        );
        for reason in tally.reasons(self.results.operations) {
            say!("  {:<9} {reason}", "");
        }

        let witnesses = self.results.controls.iter().filter(|row| row.found.is_witness());
        say!(
            "  {:<9} {}, of which {} have a witness",
            "controls",
            self.results.controls.len(),
            witnesses.count()
        );
        say!("  {:<9} {}", "", self.control_kinds());
    }

    /// Prints the experiments that contradict the theorem, or that have no verdict.
    pub(super) fn print_failures(&self) {
        if self.ending() != Ending::Holds {
            say!("\n{}: {}", self.name, self.verdict());
        }

        let bad_cases = self.results.cases.iter().filter(|case| !case.found.is_witness());
        for case in bad_cases {
            say!("  {} {case}", paint(Tone::Bad, "no witness"));
        }
        let bad_controls = self.results.controls.iter().filter(|row| row.found.is_witness());
        for control in bad_controls {
            say!("  {} {control}", paint(Tone::Bad, "control failed"));
        }
        for failure in &self.results.failures {
            say!("  {} {failure}", paint(Tone::Doubtful, "no verdict"));
        }
    }

    pub(super) fn print_evidence(&self) {
        say!("\n{}: a witness for every pair of nodes", self.name);
        for case in &self.results.cases {
            say!("  {}", hanging(&case.to_string(), 4));
        }
        say!("\n{}: the controls", self.name);
        for control in &self.results.controls {
            say!("  {}", hanging(&control.to_string(), 4));
        }
    }

    pub(super) fn print_cell_evidence(&self) {
        say!("\n{}: the responses behind each table cell", self.name);
        for trial in &self.results.trials {
            say!("  {}", hanging(&format!("{}: {}", trial.shape, trial.text), 4));
        }
    }

    fn verdict(&self) -> String {
        match self.ending() {
            Ending::Holds => paint(Tone::Good, "every split costs consistency or availability"),
            Ending::Unknown => paint(Tone::Doubtful, "unknown"),
            Ending::Violated => paint(Tone::Bad, "the results contradict the CAP theorem"),
        }
    }

    fn control_kinds(&self) -> String {
        let mut kinds: BTreeMap<u8, (usize, &str)> = BTreeMap::new();
        for control in &self.results.controls {
            let (rank, kind) = match control.kind {
                ControlKind::OneNode => (0, "with one node"),
                ControlKind::NoPartition => (1, "without a partition"),
                ControlKind::ServedSide(_) => (2, "within an available side"),
                ControlKind::BoundedDelay(_) => (3, "with bounded delays"),
            };
            kinds.entry(rank).or_insert((0, kind)).0 += 1;
        }
        let kinds = kinds.values().map(|(count, kind)| format!("{count} {kind}"));
        kinds.collect::<Vec<_>>().join(", ")
    }
}

/// The name of an availability class in JSON.
const fn availability_name(availability: Availability) -> &'static str {
    match availability {
        Availability::None => "none",
        Availability::LeaderBound(_) => "leader-bound",
        Availability::Partly(_) => "partly",
        Availability::Side(_) => "side",
        Availability::Sticky => "sticky",
        Availability::Total => "total",
    }
}

fn node_ids(side: Side) -> Vec<u32> {
    side.nodes().map(|node| node.0).collect()
}

fn case_json(row: &CaseRow) -> Value {
    json!({
        "side": node_ids(row.side),
        "update_at": row.update_at.0,
        "observe_at": row.observe_at.0,
        "evidence": row.found.text(),
    })
}

fn control_json(row: &ControlRow) -> Value {
    json!({
        "control": row.kind.to_string(),
        "update_at": row.update_at.0,
        "observe_at": row.observe_at.0,
        "evidence": row.found.text(),
    })
}

fn cell_json(row: &CellRow, report: &Report) -> Value {
    let cell = &row.cell;
    let delays = |latency: Latency| json!({"ns": latency.ns, "link_delays": latency.link_delays});
    json!({
        "operation": report.operation_name(cell.operation),
        "shape": row.family.name(),
        "links": row.shape,
        "side": node_ids(cell.side),
        "availability": availability_name(cell.availability),
        "via": match cell.availability {
            Availability::None => Vec::new(),
            Availability::LeaderBound(node) => vec![node.0],
            Availability::Partly(nodes) => node_ids(nodes),
            Availability::Side(_) | Availability::Sticky | Availability::Total => {
                node_ids(cell.side)
            }
        },
        "fastest": cell.latency.map(|(fastest, _)| delays(fastest)),
        "slowest": cell.latency.map(|(_, slowest)| delays(slowest)),
        "sees": cell.consistency.map(|seen| seen.to_string()),
    })
}

#[cfg(test)]
mod tests {
    use transport::NodeId;

    use super::*;

    const SIDE: Side = Side::EMPTY;

    fn case(found: Found) -> CaseRow {
        CaseRow { side: SIDE, update_at: NodeId(0), observe_at: NodeId(1), found }
    }

    fn control(found: Found) -> ControlRow {
        ControlRow {
            kind: ControlKind::NoPartition,
            update_at: NodeId(0),
            observe_at: NodeId(1),
            found,
        }
    }

    fn witness() -> Found {
        let text = String::new();
        Found::NotLinearizable { text }
    }

    fn nothing() -> Found {
        let text = String::new();
        Found::Nothing { text }
    }

    fn unknown() -> Found {
        let text = String::new();
        Found::Unknown { text }
    }

    fn ending(cases: Vec<CaseRow>, controls: Vec<ControlRow>) -> Ending {
        let results = Results { splits: 1, cases, controls, ..Results::default() };
        Report { name: "test", nodes: 2, results }.ending()
    }

    #[test]
    fn reasons_list_witness_kinds_and_proofs() {
        let mut tally = Tally::default();
        assert_eq!(tally.reasons(["write", "read"]), [""; 0]);
        (tally.updates_unavailable, tally.observes_unavailable) = (6, 5);
        let bound = "no response within 5 s: write in 6, read in 5";
        assert_eq!(tally.reasons(["write", "read"]), [bound]);
        (tally.proofs, tally.not_linearizable) = (4, 1);
        assert_eq!(
            tally.reasons(["write", "read"]),
            [
                format!("{bound}; 4 of them can never complete"),
                "both completed, not linearizable: in 1".to_owned(),
            ]
        );
    }

    #[test]
    fn holds_requires_refuted_cases_and_unrefuted_controls() {
        let holds = ending(vec![case(witness())], vec![control(nothing())]);
        assert_eq!(holds, Ending::Holds);
        let unrefuted = vec![case(witness()), case(nothing())];
        assert_eq!(ending(unrefuted, vec![control(nothing())]), Ending::Violated);
        let refuted_control = vec![control(nothing()), control(witness())];
        assert_eq!(ending(vec![case(witness())], refuted_control), Ending::Violated);
    }

    #[test]
    fn missing_verdict_makes_report_unknown() {
        let unknown_case = vec![case(witness()), case(unknown())];
        assert_eq!(ending(unknown_case, vec![control(nothing())]), Ending::Unknown);
        let unknown_control = vec![control(unknown())];
        assert_eq!(ending(vec![case(witness())], unknown_control), Ending::Unknown);
        assert_eq!(ending(vec![case(witness())], Vec::new()), Ending::Unknown);
        assert_eq!(ending(Vec::new(), vec![control(nothing())]), Ending::Unknown);
        let mut report = Report { name: "test", nodes: 1, results: Results::default() };
        report.results.controls.push(control(nothing()));
        assert_eq!(report.ending(), Ending::Holds, "one node has no split");
        report.results.failures.push("a limit".to_owned());
        assert_eq!(report.ending(), Ending::Unknown);
    }
}
