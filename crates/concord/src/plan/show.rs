//! Text output of `concord plan`: summaries, with optional tables, partitions and explanations.

mod summary;

mod partitions;

mod tables;

use self::partitions::{describe_split, pacelc, partitions};
use self::summary::format_percent;
pub(super) use self::summary::summary;
use self::tables::{costs, fault_tolerance, round_up, times};
use super::table::{WIDTH_MAX, print, wrapped, wrapped_at};
use crate::say::say;
use crate::terminal::{Tone, paint};
use planner::Given;
use planner::outcome::{Outcome, Quorums, Timing};
use planner::text::{cut, rounded};

/// The maximum number of quorums shown for a strategy.
const QUORUMS_MAX: usize = 24;

/// The maximum width of a summary line.
const SUMMARY_WIDTH_MAX: usize = 80;

const TOLERANCE_LEGEND: &str = "durability, reads, writes: failures tolerated, in the worst case";

/// The level of detail for each candidate.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Verbosity {
    /// One table of the failures that each candidate tolerates.
    Table,
    /// All tables, unmet limits and unknown results.
    Brief,
    /// The summaries.
    Normal,
    /// Tables, summaries, all partitions and all notes.
    All,
    /// Everything in `All`, plus strategies and explanations.
    Explained,
}

/// Prints the results of all candidates.
pub(super) fn show(about: &str, outcomes: &[Outcome], given: Given, verbosity: Verbosity) {
    if verbosity == Verbosity::Table {
        print(&fault_tolerance(outcomes));
        return say!("{}", paint(Tone::Quiet, TOLERANCE_LEGEND));
    }

    say!("{}", wrapped(about, 0));
    let has_tables = verbosity != Verbosity::Normal;
    if has_tables {
        tables(outcomes);
    }

    let shared = shared_notes(outcomes, verbosity);
    for outcome in outcomes {
        print_candidate(outcome, given, verbosity, shared);
    }
    if !has_tables {
        say!("");
    }
    for note in shared {
        say!("{}", wrapped_at(&format!("note: {note}"), 0, width(verbosity)));
    }
    if !has_tables {
        let legend = "more: --all; reasons: --explain; terms: --format-help";
        say!("{}", paint(Tone::Quiet, legend));
    }
}

const fn width(verbosity: Verbosity) -> usize {
    match verbosity {
        Verbosity::Normal => SUMMARY_WIDTH_MAX,
        _ => WIDTH_MAX,
    }
}

fn tables(outcomes: &[Outcome]) {
    say!("");
    print(&fault_tolerance(outcomes));
    say!("{}\n", paint(Tone::Quiet, TOLERANCE_LEGEND));
    print(&costs(outcomes));
    let mut legend = "terms: concord plan --format-help".to_owned();
    if outcomes.iter().any(|outcome| outcome.timing.is_some()) {
        say!("");
        print(&times(outcomes));
        legend.insert_str(0, "±: error in probability, not in milliseconds; ");
        if outcomes.iter().any(|outcome| !outcome.dominated_by.is_empty()) {
            legend.insert_str(0, "dominated by: latency is compared at p99\n");
        }
    }
    say!("");
    say!("{}", paint(Tone::Quiet, &legend));
}

/// The notes of a candidate that are printed at this level of detail.
fn notes(outcome: &Outcome, verbosity: Verbosity) -> &[String] {
    match verbosity {
        Verbosity::Normal => outcome.notes.get(..outcome.notes_of_figures).unwrap_or_default(),
        _ => &outcome.notes,
    }
}

/// The notes that all candidates begin with. They are printed once.
fn shared_notes(outcomes: &[Outcome], verbosity: Verbosity) -> &[String] {
    let [first, others @ ..] = outcomes else {
        return &[];
    };
    let first = notes(first, verbosity);
    let is_shared = |(index, note): &(usize, &String)| {
        let has = |other: &Outcome| notes(other, verbosity).get(*index) == Some(*note);
        !others.is_empty() && others.iter().all(has)
    };
    let count = first.iter().enumerate().take_while(is_shared).count();
    &first[..count]
}

/// Prints one candidate.
fn print_candidate(outcome: &Outcome, given: Given, verbosity: Verbosity, shared: &[String]) {
    let is_brief = verbosity == Verbosity::Brief;
    if is_brief && outcome.unknown.is_empty() && outcome.infeasible.is_none() {
        return;
    }

    // Continuation lines have a hanging indent.
    let print_sentence = |text: &str| {
        let text = wrapped_at(text, 4, width(verbosity));
        say!("{}", text.get(2..).unwrap_or_default());
    };

    say!("");
    say!("{}", outcome.name);
    if !is_brief {
        summary(outcome, given).iter().for_each(|line| print_sentence(line));
    }
    if matches!(verbosity, Verbosity::All | Verbosity::Explained) {
        print_details(outcome, verbosity == Verbosity::Explained);
    } else if !is_brief && given.is_shape && !outcome.partitions.is_empty() {
        partitions(&outcome.partitions, false);
    }

    if let Some(why) = &outcome.infeasible {
        print_sentence(&format!("infeasible: {why}"));
    }
    for unknown in &outcome.unknown {
        let unknown = wrapped_at(&format!("unknown: {unknown}"), 2, width(verbosity));
        say!("{}", paint(Tone::Doubtful, &unknown));
    }
    let notes = notes(outcome, verbosity).get(shared.len()..);
    for note in notes.unwrap_or_default().iter().filter(|_| !is_brief) {
        print_sentence(&format!("note: {note}"));
    }
}

/// Prints the quorums (with `explain`), the probability of a fresh read, and each partition shape.
fn print_details(outcome: &Outcome, explain: bool) {
    if explain {
        quorums(outcome);
    }
    let timing = outcome.timing.as_ref();
    let visibility = timing.map(visibility);
    if let Some(visibility) = visibility.filter(|visibility| !visibility.is_empty()) {
        say!("{}", wrapped(&format!("a read sees a completed write: {visibility}"), 2));
    }
    if !outcome.partitions.is_empty() {
        if let Some(sentence) = describe_split(&outcome.partitions) {
            say!("{}", wrapped(&sentence, 2));
        }
        partitions(&outcome.partitions, explain);
    }
    for claim in &outcome.claims {
        pacelc(claim, explain);
    }
}

/// The probability that a read sees a write, over time. Empty if intersecting quorums guarantee it.
fn visibility(timing: &Timing) -> String {
    // Without intersecting quorums, a sample without stale reads guarantees nothing.
    let is_guaranteed = timing.consistent_within_versions.is_empty();
    let mut at: Vec<(f64, f64)> =
        timing.consistent_at.iter().map(|(t, p)| (t.parse().unwrap_or(0.0), *p)).collect();
    at.sort_by(|one, other| one.0.total_cmp(&other.0));
    if is_guaranteed && at.iter().all(|(_, share)| *share == 1.0) {
        return String::new();
    }
    let each = at.iter().map(|(t, share)| {
        let share = format_percent(*share, is_guaranteed);
        format!("{share} % after {} ms", rounded(*t))
    });
    each.collect::<Vec<String>>().join(", ")
}

fn quorums(outcome: &Outcome) {
    for (operation, text) in [("reads", &outcome.reads), ("writes", &outcome.writes)] {
        if let Some(text) = text {
            say!("{}", wrapped(&format!("{operation}  {}", cut(text, 4 * WIDTH_MAX)), 2));
        }
    }

    let Some(cost) = &outcome.cost else {
        return;
    };
    let Quorums { reads, writes } = &cost.strategy;
    for (operation, quorums) in [("read", reads), ("write", writes)] {
        for (nodes, share) in quorums.iter().take(QUORUMS_MAX) {
            let nodes = cut(&nodes.join(" "), 70);
            say!("  {operation:<5}  {:>7} %  {nodes}", rounded(100.0 * share));
        }
        if let Some(more) = quorums.len().checked_sub(QUORUMS_MAX).filter(|more| *more > 0) {
            say!("  {operation:<5}  and {more} more");
        }
    }

    if reads.is_empty() && writes.is_empty() {
        return say!("  the contacted nodes are fixed: there is no strategy to choose");
    }
    let gap = &cost.certificate;
    say!(
        "  no strategy is below {} (this one: {}, gap {})",
        rounded(gap.bound),
        rounded(gap.value),
        round_up(gap.gap.max(0.0))
    );
}
