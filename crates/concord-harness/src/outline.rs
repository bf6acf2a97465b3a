//! The timeline of a failure report: requests, responses, faults, role changes and the last messages,
//! with repetitions folded.

use std::collections::{BTreeMap, BTreeSet};

use simulator::diagram::space_time::SpaceTime;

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
    let text = run.diagram.as_ref().map(SpaceTime::text).unwrap_or_default();
    let all: Vec<&str> = text.lines().collect();
    let calls_ms = calls_ms(run);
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

/// The words of a line after its time and unit.
fn words(line: &str) -> impl Iterator<Item = &str> {
    line.split_whitespace().skip(2)
}

fn is_message(line: &str) -> bool {
    matches!(words(line).nth(1), Some("->" | "-x"))
}

/// Drops the messages and commits that precede the last [`MESSAGES_MAX`] different messages.
fn without_early_details<'a>(lines: &[&'a str]) -> Vec<&'a str> {
    let mut messages = BTreeSet::<Vec<&str>>::new();
    let last_omitted = lines.iter().rposition(|line| {
        is_message(line) && messages.insert(pattern(line)) && messages.len() > MESSAGES_MAX
    });
    let Some(last_omitted) = last_omitted else {
        return lines.to_vec();
    };

    let (early, late) = lines.split_at(last_omitted + 1);
    let early =
        early.iter().filter(|line| !is_message(line) && words(line).nth(1) != Some("commits"));
    early.chain([&DETAILS_BEGIN]).chain(late).copied().collect()
}

/// The times at which the operations of a counterexample were called.
pub(crate) fn calls_ms(run: &SeedRun) -> Vec<u64> {
    let time = |line: &String| line.strip_prefix("at ")?.split(' ').next()?.parse().ok();
    run.evidence.iter().filter_map(time).collect()
}

/// Keeps only the messages that follow these times. A history is checked after its run, so the last
/// messages have nothing to do with its violation.
fn with_details_after<'a>(times_ms: &[u64], lines: &[&'a str]) -> Vec<&'a str> {
    let mut times_reached = 0;
    let mut messages_left = 0;
    let mut kept = vec![DETAILS_OF_EVIDENCE];
    for &line in lines {
        let now_ms = line.trim_start().split(['.', ' ']).next().and_then(|ms| ms.parse().ok());
        let reached = times_ms.iter().filter(|time_ms| Some(**time_ms) <= now_ms).count();
        if reached > times_reached {
            times_reached = reached;
            messages_left = MESSAGES_MAX / 2;
        }

        if !is_message(line) {
            kept.push(line);
        } else if messages_left > 0 {
            messages_left -= 1;
            kept.push(line);
        }
    }
    kept
}

/// The words of a line, without the IDs and heartbeat rounds that differ in each repetition.
fn pattern(line: &str) -> Vec<&str> {
    words(line).filter(|word| !is_request_id(word) && !word.starts_with("round=")).collect()
}

/// Replaces each run of lines that only repeat earlier ones with a count.
fn fold(lines: &[&str]) -> Vec<String> {
    let (lines, final_lines) = lines.split_at(lines.len().saturating_sub(FINAL_LINES));

    let mut counts = BTreeMap::<Vec<&str>, usize>::new();
    let mut marked = Vec::new();
    for &line in lines {
        let pattern = pattern(line);

        // After a new fault or membership, the same request may have another meaning.
        if !words(line).any(is_request_id) && !is_message(line) && !counts.contains_key(&pattern) {
            counts.clear();
        }
        let count = counts.entry(pattern).or_default();
        *count += 1;
        marked.push((*count > REPETITIONS_MAX, line));
    }

    let mut folded = Vec::new();
    for run in marked.chunk_by(|(first, _), (second, _)| *first && *second) {
        folded.push(match run {
            [(_, line)] => (*line).to_owned(),
            _ => format!("{:16}... {} repetitions of earlier lines ...", "", run.len()),
        });
    }
    folded.extend(final_lines.iter().map(|&line| line.to_owned()));
    folded
}

/// Whether the word is a request ID such as `r7:`, `r4.3:` or `admin-3:`.
fn is_request_id(word: &str) -> bool {
    let number = word.strip_prefix("admin-").or_else(|| word.strip_prefix('r'));
    number.is_some_and(|number| number.starts_with(|first: char| first.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn role_changes_and_last_messages_are_kept() {
        let mut lines: Vec<_> = (0..50).map(|it| format!("{it} ms  n0 -> n1 Ping {it}")).collect();
        lines.insert(3, "3 ms  n0 is the leader in term 1".to_owned());
        // Heartbeats must not displace the messages before them.
        lines.extend(vec![lines[50].clone(); 100]);

        let kept = without_early_details(&lines.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(kept[..2], [lines[3].as_str(), DETAILS_BEGIN]);
        assert_eq!(kept[2..], lines[11..]);
    }

    #[test]
    fn messages_after_counterexample_calls_are_kept() {
        let lines: Vec<_> = (0..99).map(|it| format!("  {it}.500 ms  n0 -> n1 Ping")).collect();
        let kept =
            with_details_after(&[50, 5], &lines.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(kept[1..], [&lines[5..25], &lines[50..70]].concat());
    }

    #[test]
    fn retries_are_folded_around_other_events() {
        let retries = (0..50).flat_map(|attempt| {
            let request = format!("{attempt} ms  n1 request r1.{attempt}: get k0");
            [request, format!("{attempt} ms  n1 rejects r1.{attempt}: not the leader")]
        });
        let mut lines: Vec<String> = retries.collect();
        lines.insert(60, "30 ms  n0 crashes".to_owned());
        lines.insert(20, "10 ms  n0 request admin-1: change membership to 0 1".to_owned());

        let folded = fold(&lines.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(folded[..4], lines[..4]);
        assert!(folded[4].contains("16 repetitions"), "{folded:#?}");
        assert_eq!(folded[5], lines[20]);
        assert!(folded[6].contains("40 repetitions"), "{folded:#?}");
        assert_eq!(folded[7..12], lines[61..66]);
        assert_eq!(folded[13..], lines[lines.len() - FINAL_LINES..]);
    }
}
