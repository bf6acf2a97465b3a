//! Text and JSON output of `concord explore`.

use concord_models::explore::{Found, Run, System, Verdict, wrap};
use serde_json::{Value, json};

use crate::exit::{Ending, name_of};
use crate::say::say;
use crate::terminal::{Tone, paint};

/// The runs of one protocol.
#[derive(Debug)]
pub(super) struct Report {
    system: System,
    runs: Vec<(Run, Found)>,
}

impl Report {
    pub(super) const fn new(system: System) -> Self {
        Self { system, runs: Vec::new() }
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.runs.is_empty()
    }

    pub(super) fn add(&mut self, run: Run, found: Found) {
        self.runs.push((run, found));
    }

    /// Prints one object for the protocol, with the totals and the individual runs.
    pub(super) fn print_json(&self) {
        let all = || self.runs.iter().map(|(_, found)| found);
        let ending = all().map(ending_of).max().unwrap_or(Ending::Unknown);
        let runs = self.runs.iter().map(|(run, found)| run_json(run, found));
        say!(
            "{}",
            json!({
                "protocol": self.system.name(),
                "promise": self.system.guarantee(),
                "nodes": self.runs.first().map(|(run, _)| run.bounds.nodes),
                "states": all().map(|found| found.counts.states).sum::<usize>(),
                "steps": all().map(|found| found.counts.steps).sum::<u64>(),
                "depth": all().map(|found| found.counts.depth).max(),
                "verdict": name_of(ending),
                "story": all().find_map(|found| found.trace.as_ref()),
                "runs": runs.collect::<Vec<Value>>(),
            })
        );
    }
}

pub(super) const fn ending_of(found: &Found) -> Ending {
    match found.verdict {
        Verdict::Holds => Ending::Holds,
        Verdict::Unknown => Ending::Unknown,
        Verdict::Violated => Ending::Violated,
    }
}

fn run_json(run: &Run, found: &Found) -> Value {
    let (bounds, counts) = (&run.bounds, &found.counts);
    let reached = found.reached.iter().map(|(name, value)| ((*name).to_owned(), json!(value)));
    json!({
        "requests": run.requests,
        "nodes": bounds.nodes,
        "wakes": bounds.wakes,
        "pauses": bounds.pauses,
        "losses": bounds.losses,
        "repeats": bounds.repeats,
        "crashes": bounds.crashes,
        "slow_disks": bounds.has_slow_disks,
        "reached": Value::Object(reached.collect()),
        "states": counts.states,
        "steps": counts.steps,
        "depth": counts.depth,
        "verdict": name_of(ending_of(found)),
        "steps_held": found.steps_held,
        "doubts": found.doubts,
        "story": found.trace,
    })
}

/// Prints the result of a search, preceded by the protocol's invariants if it is the first one.
pub(super) fn print(report: &mut Report, run: &Run, found: &Found) {
    if report.is_empty() {
        let heading = format!("{}: {}", report.system.name(), report.system.guarantee());
        wrap(&heading, 80).iter().for_each(|line| say!("{line}"));
        say!("      states  depth  verdict   configuration");
    }

    let tone = match ending_of(found) {
        Ending::Holds => Tone::Good,
        Ending::Unknown => Tone::Doubtful,
        Ending::Violated => Tone::Bad,
    };
    let (counts, verdict) = (&found.counts, format!("{:<8}", name_of(ending_of(found))));
    let reached =
        found.reached.iter().map(|(name, value)| coverage_text(name, *value, found.verdict));
    let mut lines = wrap(&run.configuration(), 49);
    lines.extend(wrap(&format!("reached: {}", reached.collect::<Vec<_>>().join(", ")), 49));
    for doubt in found.doubts.iter().filter(|_| ending_of(found) == Ending::Unknown) {
        lines.extend(wrap(doubt, 49));
    }

    let mut lines = lines.iter();
    let first = lines.next().map_or("", String::as_str);
    let verdict = paint(tone, &verdict);
    say!("  {:>10}  {:>5}  {verdict}  {first}", counts.states, counts.depth);
    lines.for_each(|line| say!("{:31}{line}", ""));
    if let Some(trace) = &found.trace {
        say!("{trace}");
    }
}

/// The maximum of a tracked quantity. `name` is its key in JSON, and a plural.
fn coverage_text(name: &str, value: u64, verdict: Verdict) -> String {
    let noun = match (name, value) {
        ("leaders at once", 1) => "leader",
        ("leaders at once", 2..) if verdict != Verdict::Violated => "leaders in different terms",
        ("snapshots at once", 1) => "snapshot",
        ("committed entries", 1) => "committed entry",
        (_, 1) => name.trim_end_matches('s'),
        _ => name,
    };
    format!("{value} {noun}")
}
