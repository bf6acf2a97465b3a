//! Statistics of the `consistency` benchmark: one contender's rounds of one case, as one row.

use serde::Serialize;

use super::targets::Measured;
use super::{Case, Done, Outcome, Targets};
use crate::Spread;

const MIB: f64 = 1_048_576.0;

/// The result of one contender in one case, which is also a line of the JSON output.
///
/// The figures cover the rounds that completed, and are `None` if there are none.
#[derive(Debug, Serialize)]
pub(super) struct Row<'a> {
    bench: &'static str,
    pub(super) case: &'a str,
    pub(super) contender: &'a str,
    /// The number of rounds, completed or not.
    #[serde(rename = "n")]
    rounds: usize,
    /// The checker's verdict, or the reason why there is none.
    pub(super) verdict: String,
    /// The size of the input in units of `item`; 0 if no round completed.
    items: u64,
    pub(super) item: &'a str,
    /// The median CPU time.
    pub(super) cpu_s: Option<f64>,
    /// The shortest and the longest CPU time.
    cpu_s_range: Option<[f64; 2]>,
    /// The highest peak memory of any round.
    pub(super) peak_mib: Option<f64>,
    /// Items per second of the median CPU time.
    pub(super) rate: Option<f64>,
    /// For a competitor: its CPU time divided by ours, the median of the rounds.
    pub(super) ratio: Option<f64>,
    /// For our row: the targets of the case, if it has any.
    #[serde(rename = "bar")]
    pub(super) targets: Option<String>,
    /// Whether all of them are met. It is set exactly if `targets` is.
    pub(super) met: Option<bool>,
    /// A figure that was published elsewhere, with its source. Empty if there is none.
    #[serde(rename = "quoted")]
    published: &'a str,
}

impl<'a> Row<'a> {
    /// Our own row, which is compared with the targets.
    pub(super) fn ours(case: &'a Case, contender: &'a str, rounds: &[Outcome]) -> Self {
        let mut row = Self::new(case, contender, rounds);
        if case.bar != Targets::default() {
            let measured = Measured { cpu_s: row.cpu_s, peak_mib: row.peak_mib, rate: row.rate };
            row.targets = Some(case.bar.to_string());
            row.met = Some(case.bar.are_met_by(measured));
        }
        row
    }

    /// A competitor's row, which is compared with our rounds.
    pub(super) fn competitor(
        case: &'a Case,
        contender: &'a str,
        rounds: &[Outcome],
        our_rounds: &[Outcome],
    ) -> Self {
        // Only a round that both completed has a ratio. The lower bound keeps it finite.
        let ratio = |(theirs, ours): (&Outcome, &Outcome)| {
            Some(cpu_s(completed(theirs)?) / cpu_s(completed(ours)?).max(1e-6))
        };
        let ratios: Vec<f64> = rounds.iter().zip(our_rounds).filter_map(ratio).collect();

        let ratio = Spread::of(&ratios).map(|spread| spread.median);
        Self { ratio, ..Self::new(case, contender, rounds) }
    }

    /// A row without any comparison.
    fn new(case: &'a Case, contender: &'a str, rounds: &[Outcome]) -> Self {
        let spread_of = |figure: fn(&Done) -> f64| {
            let samples: Vec<f64> = rounds.iter().filter_map(completed).map(figure).collect();
            Spread::of(&samples)
        };
        let cpu = spread_of(cpu_s);
        let peak = spread_of(|done| done.peak_bytes as f64 / MIB);

        // Every round has the same input.
        let items = rounds.iter().find_map(completed).map_or(0, |done| done.items);
        Self {
            bench: "consistency",
            case: case.name,
            contender,
            rounds: rounds.len(),
            verdict: verdict(rounds),
            items,
            item: case.item,
            cpu_s: cpu.map(|cpu| cpu.median),
            cpu_s_range: cpu.map(|cpu| [cpu.min, cpu.max]),
            peak_mib: peak.map(|peak| peak.max),
            rate: cpu.map(|cpu| items as f64 / cpu.median.max(1e-9)),
            ratio: None,
            targets: None,
            met: None,
            published: case.quoted,
        }
    }
}

/// The verdict of the first round that completed, or else why the first round did not.
fn verdict(rounds: &[Outcome]) -> String {
    let first_completed = rounds.iter().find(|round| completed(round).is_some());
    match first_completed.or(rounds.first()) {
        Some(Outcome::Done(done)) => done.verdict.clone(),
        Some(Outcome::GivenUp(seconds)) => format!("no answer after {seconds} s"),
        Some(Outcome::Failed(why)) => why.clone(),
        None => "not run".to_owned(),
    }
}

const fn completed(round: &Outcome) -> Option<&Done> {
    match round {
        Outcome::Done(done) => Some(done),
        Outcome::GivenUp(_) | Outcome::Failed(_) => None,
    }
}

fn cpu_s(done: &Done) -> f64 {
    done.cpu_ns as f64 / 1e9
}
