//! The timeline of a failure report: requests, responses, faults, role changes and the last messages,
//! with repetitions folded.

use std::collections::{BTreeMap, BTreeSet};

use simulator::diagram::space_time::{Line, LineKind, SpaceTime};

use super::clients::is_request_id;
use super::system::SeedRun;

/// The maximum number of lines. The middle of a longer timeline is omitted.
const LINES_MAX: usize = 1_000;
/// How often a request, response or message is shown between two other events.
const REPETITIONS_MAX: usize = 2;
/// The number of final lines that are never folded, because they lead to the violation.
const FINAL_LINES: usize = 10;
/// The number of different messages that are shown before the violation.
const MESSAGES_MAX: usize = 40;

const DETAILS_OF_EVIDENCE: &str =
    "Messages are shown only near the counterexample; --trace shows all.";
const DETAILS_BEGIN: &str =
    "                ... earlier messages are omitted; --trace shows all ...";

/// The timeline of a recorded run.
pub fn outline(run: &SeedRun) -> Vec<String> {
    let all = run.diagram.as_ref().map(SpaceTime::lines).unwrap_or_default();
    let calls_ms: Vec<u64> = run.calls_ms().collect();
    let mut lines = if calls_ms.is_empty() {
        fold(&without_early_details(&all))
    } else {
        fold(&with_details_after(&calls_ms, &all))
    };

    let surplus = lines.len().saturating_sub(LINES_MAX);
    if surplus > 0 {
        let half = LINES_MAX / 2;
        lines.splice(half..half + surplus, [format!("  ... {surplus} more ...")]);
    }
    lines
}

/// The state of each node at the end of a recorded run.
pub fn final_states(run: &SeedRun) -> Vec<String> {
    run.diagram.iter().flat_map(SpaceTime::last_states).collect()
}

fn is_message(line: &Line) -> bool {
    line.kind == LineKind::Message
}

/// Drops the messages and news, such as commits, that precede the last [`MESSAGES_MAX`] different
/// messages.
fn without_early_details(lines: &[Line]) -> Vec<Line> {
    let mut messages = BTreeSet::<Vec<&str>>::new();
    let last_omitted = lines.iter().rposition(|line| {
        is_message(line) && messages.insert(pattern(line)) && messages.len() > MESSAGES_MAX
    });
    let Some(last_omitted) = last_omitted else {
        return lines.to_vec();
    };

    let (early, late) = lines.split_at(last_omitted + 1);
    let early = early.iter().filter(|line| !is_message(line) && line.kind != LineKind::News);
    early.chain([&Line::remark(DETAILS_BEGIN)]).chain(late).cloned().collect()
}

/// Keeps only the messages that follow these times. A history is checked after its run, so the last
/// messages have nothing to do with its violation.
fn with_details_after(times_ms: &[u64], lines: &[Line]) -> Vec<Line> {
    let mut times_reached = 0;
    let mut messages_left = 0;
    let mut kept = vec![Line::remark(DETAILS_OF_EVIDENCE)];
    for line in lines {
        let now_ms = line.at_ns / 1_000_000;
        let reached = times_ms.iter().filter(|time_ms| **time_ms <= now_ms).count();
        if reached > times_reached {
            times_reached = reached;
            messages_left = MESSAGES_MAX / 2;
        }

        if !is_message(line) {
            kept.push(line.clone());
        } else if messages_left > 0 {
            messages_left -= 1;
            kept.push(line.clone());
        }
    }
    kept
}

/// The words of a line, without the IDs and heartbeat rounds that differ in each repetition.
fn pattern(line: &Line) -> Vec<&str> {
    let words = line.pattern.as_ref().unwrap_or(&line.text).split_whitespace();
    words.filter(|word| !is_request_id(word)).collect()
}

/// Replaces each run of lines that only repeat earlier ones with a count.
fn fold(lines: &[Line]) -> Vec<String> {
    let (lines, final_lines) = lines.split_at(lines.len().saturating_sub(FINAL_LINES));

    let mut counts = BTreeMap::<Vec<&str>, usize>::new();
    let mut marked = Vec::new();
    for line in lines {
        let pattern = pattern(line);
        let has_request = line.text.split_whitespace().any(is_request_id);

        // After a new fault or membership, the same request may have another meaning.
        if !has_request && !is_message(line) && !counts.contains_key(&pattern) {
            counts.clear();
        }
        let count = counts.entry(pattern).or_default();
        *count += 1;
        marked.push((*count > REPETITIONS_MAX, line));
    }

    let mut folded = Vec::new();
    for run in marked.chunk_by(|(first, _), (second, _)| *first && *second) {
        folded.push(match run {
            [(_, line)] => line.to_string(),
            _ => format!("{:16}... {} repetitions of earlier lines ...", "", run.len()),
        });
    }
    folded.extend(final_lines.iter().map(Line::to_string));
    folded
}

#[cfg(test)]
mod tests {
    use simulator::diagram::space_time::NodeState;

    use super::*;

    const MS: u64 = 1_000_000;

    fn two_nodes() -> SpaceTime {
        SpaceTime::new("a run", ["n0", "n1"])
    }

    fn deliver(run: &mut SpaceTime, at_ns: u64, text: &str) {
        run.received(at_ns, (0, 1), run.point(at_ns), text);
    }

    fn printed(lines: &[Line]) -> Vec<String> {
        lines.iter().map(Line::to_string).collect()
    }

    #[test]
    fn role_changes_and_last_messages_are_kept() {
        let mut run = two_nodes();
        let state = NodeState {
            role: "a candidate".into(),
            news: "commits 1".into(),
            ..NodeState::default()
        };
        run.state(0, 0, state);
        (0..50).for_each(|number| deliver(&mut run, MS, &format!("Ping {number}")));
        // Heartbeats must not displace the messages before them.
        for round in 0..100 {
            deliver(&mut run, MS, &format!("Ping 49 round={round}"));
            run.pattern(Some("Ping 49".into()));
        }

        let lines = printed(&run.lines());
        let kept = printed(&without_early_details(&run.lines()));
        assert_eq!(kept[..2], [lines[0].as_str(), DETAILS_BEGIN]);
        assert_eq!(kept[2..], lines[12..]);
    }

    #[test]
    fn messages_after_counterexample_calls_are_kept() {
        let mut run = two_nodes();
        (0..99).for_each(|at_ms| deliver(&mut run, at_ms * MS + MS / 2, "Ping"));

        let lines = printed(&run.lines());
        let kept = printed(&with_details_after(&[50, 5], &run.lines()));
        assert_eq!(kept[1..], [&lines[5..25], &lines[50..70]].concat());
    }

    #[test]
    fn retries_are_folded_around_other_events() {
        let mut run = two_nodes();
        for attempt in 0..50 {
            let at_ns = attempt * MS;
            match attempt {
                10 => run.requested(at_ns, 0, "admin-1: change membership to 0 1"),
                30 => run.note(at_ns, "n0 crashes"),
                _ => {}
            }
            run.requested(at_ns, 1, format!("r1.{attempt}: get k0"));
            run.told(at_ns, 1, format!("rejects r1.{attempt}: not the leader"));
        }

        let lines = printed(&run.lines());
        let folded = fold(&run.lines());
        assert_eq!(folded[..4], lines[..4]);
        assert!(folded[4].contains("16 repetitions"), "{folded:#?}");
        assert_eq!(folded[5], lines[20]);
        assert!(folded[6].contains("40 repetitions"), "{folded:#?}");
        assert_eq!(folded[7..12], lines[61..66]);
        assert_eq!(folded[13..], lines[lines.len() - FINAL_LINES..]);
    }
}
