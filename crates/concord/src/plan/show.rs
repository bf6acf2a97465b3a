//! Text output of `concord plan`: summaries, and on request tables, partitions and reasons.

mod answers;

mod partitions;

mod tables;

pub(super) use self::answers::answers;
use self::answers::share_of;
use self::partitions::{in_a_split, pacelc, partitions};
use self::tables::{costs, rough, survived, times};
use super::table::{WIDTH_MAX, print, wrapped, wrapped_at};
use crate::paint::{Tone, paint};
use crate::say::say;
use planner::Given;
use planner::outcome::{Outcome, Quorums, Timing};
use planner::text::{cut, rounded};

/// The maximum number of quorums shown for a strategy.
const QUORUMS_MAX: usize = 24;

/// The maximum width of a summary line.
const ANSWER_MAX: usize = 80;

/// How much is printed of each candidate.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Depth {
    /// The failures that each survives, in one table.
    Table,
    /// All tables, unmet limits and unknown results.
    Brief,
    /// The summaries.
    Usual,
    /// Tables, summaries, all partitions and all notes.
    All,
    /// Strategies and reasons too.
    Explained,
}

/// Prints everything.
pub(super) fn show(about: &str, outcomes: &[Outcome], given: Given, depth: Depth) {
    if depth == Depth::Table {
        print(&survived(outcomes));
        let legend = "after: the number of nodes that may fail, whichever they are";
        return say!("{}", paint(Tone::Quiet, legend));
    }
    say!("{}", wrapped(about, 0));
    let has_tables = depth != Depth::Usual;
    if has_tables {
        tables(outcomes);
    }
    let shared = shared_notes(outcomes, depth);
    for outcome in outcomes {
        detail(outcome, given, depth, shared);
    }
    if !has_tables {
        say!("");
    }
    for note in shared {
        say!("{}", wrapped_at(&format!("note: {note}"), 0, width(depth)));
    }
    if !has_tables {
        let legend = "more: --all; reasons: --explain; words: --format-help";
        say!("{}", paint(Tone::Quiet, legend));
    }
}

const fn width(depth: Depth) -> usize {
    match depth {
        Depth::Usual => ANSWER_MAX,
        _ => WIDTH_MAX,
    }
}

fn tables(outcomes: &[Outcome]) {
    say!("");
    print(&survived(outcomes));
    say!("");
    print(&costs(outcomes));
    let mut legend = "words: concord plan --format-help".to_owned();
    if outcomes.iter().any(|outcome| outcome.timing.is_some()) {
        say!("");
        print(&times(outcomes));
        legend.insert_str(0, "±: of a probability, not of milliseconds; ");
    }
    say!("");
    say!("{}", paint(Tone::Quiet, &legend));
}

/// The notes of a candidate that belong to this depth.
fn notes(outcome: &Outcome, depth: Depth) -> &[String] {
    match depth {
        Depth::Usual => outcome.notes.get(..outcome.notes_of_figures).unwrap_or_default(),
        _ => &outcome.notes,
    }
}

/// The notes that all candidates begin with. They are printed once.
fn shared_notes(outcomes: &[Outcome], depth: Depth) -> &[String] {
    let [first, others @ ..] = outcomes else {
        return &[];
    };
    let first = notes(first, depth);
    let is_shared = |(place, note): &(usize, &String)| {
        let has = |other: &Outcome| notes(other, depth).get(*place) == Some(*note);
        !others.is_empty() && others.iter().all(has)
    };
    let count = first.iter().enumerate().take_while(is_shared).count();
    &first[..count]
}

/// Prints one candidate.
fn detail(outcome: &Outcome, given: Given, depth: Depth, shared: &[String]) {
    let is_brief = depth == Depth::Brief;
    if is_brief && outcome.unknown.is_empty() && outcome.infeasible.is_none() {
        return;
    }
    // The second line of an answer stands further in than the first.
    let print_answer = |text: &str| {
        let text = wrapped_at(text, 4, width(depth));
        say!("{}", text.get(2..).unwrap_or_default());
    };
    say!("");
    say!("{}", outcome.name);
    if !is_brief {
        answers(outcome, given).iter().for_each(|line| print_answer(line));
    }
    if matches!(depth, Depth::All | Depth::Explained) {
        details(outcome, depth == Depth::Explained);
    } else if !is_brief && given.is_shape && !outcome.partitions.is_empty() {
        partitions(&outcome.partitions, false);
    }
    if let Some(why) = &outcome.infeasible {
        print_answer(&format!("infeasible: {why}"));
    }
    for unknown in &outcome.unknown {
        let unknown = wrapped_at(&format!("unknown: {unknown}"), 2, width(depth));
        say!("{}", paint(Tone::Doubtful, &unknown));
    }
    let notes = notes(outcome, depth).get(shared.len()..);
    for note in notes.unwrap_or_default().iter().filter(|_| !is_brief) {
        print_answer(&format!("note: {note}"));
    }
}

/// Its quorums if it is explained, how likely reads see a write, and each shape of partition.
fn details(outcome: &Outcome, explain: bool) {
    if explain {
        quorums(outcome);
    }
    let timing = outcome.timing.as_ref();
    let seen = timing.map(seen);
    if let Some(seen) = seen.filter(|seen| !seen.is_empty()) {
        say!("{}", wrapped(&format!("a read sees a write that returned: {seen}"), 2));
    }
    if !outcome.partitions.is_empty() {
        if let Some(sentence) = in_a_split(&outcome.partitions) {
            say!("{}", wrapped(&sentence, 2));
        }
        partitions(&outcome.partitions, explain);
    }
    for claim in &outcome.claims {
        pacelc(claim, explain);
    }
}

/// The probability that a read sees a write, over time. Empty if intersecting quorums guarantee it.
fn seen(timing: &Timing) -> String {
    // Without intersecting quorums, a sample without stale reads guarantees nothing.
    let is_sure = timing.consistent_within_versions.is_empty();
    let mut at: Vec<(f64, f64)> =
        timing.consistent_at.iter().map(|(t, p)| (t.parse().unwrap_or(0.0), *p)).collect();
    at.sort_by(|one, other| one.0.total_cmp(&other.0));
    if is_sure && at.iter().all(|(_, share)| *share == 1.0) {
        return String::new();
    }
    let each = at.iter().map(|(t, share)| {
        let share = share_of(*share, is_sure);
        format!("{share} % after {} ms", rounded(*t))
    });
    each.collect::<Vec<String>>().join(", ")
}

fn quorums(outcome: &Outcome) {
    for (what, text) in [("reads", &outcome.reads), ("writes", &outcome.writes)] {
        if let Some(text) = text {
            say!("{}", wrapped(&format!("{what}  {}", cut(text, 4 * WIDTH_MAX)), 2));
        }
    }
    let Some(cost) = &outcome.cost else {
        return;
    };
    let Quorums { reads, writes } = &cost.strategy;
    for (what, quorums) in [("read", reads), ("write", writes)] {
        for (nodes, share) in quorums.iter().take(QUORUMS_MAX) {
            let nodes = cut(&nodes.join(" "), 70);
            say!("  {what:<5}  {:>7} %  {nodes}", rounded(100.0 * share));
        }
        if let Some(more) = quorums.len().checked_sub(QUORUMS_MAX).filter(|more| *more > 0) {
            say!("  {what:<5}  and {more} more");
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
        rough(gap.gap.max(0.0))
    );
}
