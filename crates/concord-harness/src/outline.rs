//! The timeline of a failure report: requests, responses and faults, with repetitions folded.

use std::collections::BTreeMap;

use simulator::diagram::space_time::SpaceTime;

use super::system::SeedRun;

/// The maximum number of lines. The middle of a longer timeline is omitted.
const LINES_MAX: usize = 1_000;
/// How often a request or response is shown between two other events.
const REPETITIONS_MAX: usize = 2;
/// The number of final lines that are never folded, because they lead to the violation.
const FINAL_LINES: usize = 10;

/// The timeline of a recorded run.
pub fn outline(run: &SeedRun) -> Vec<String> {
    let text = run.diagram.as_ref().map(SpaceTime::outline).unwrap_or_default();
    let mut lines = fold(&text.lines().collect::<Vec<_>>());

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

/// Replaces each run of lines that only repeat earlier ones with a count.
fn fold(lines: &[&str]) -> Vec<String> {
    let (lines, final_lines) = lines.split_at(lines.len().saturating_sub(FINAL_LINES));

    let mut counts = BTreeMap::<Vec<&str>, usize>::new();
    let mut marked = Vec::new();
    for &line in lines {
        // A line begins with a time and its unit.
        let words = line.split_whitespace().skip(2);
        let pattern: Vec<&str> = words.clone().filter(|word| !is_request_id(word)).collect();

        // After a new fault or membership, the same request may have another meaning.
        if !words.clone().any(is_request_id) && !counts.contains_key(&pattern) {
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

/// Whether the word is a request ID such as `r7:`, `r4.3:` or `ro.3:`.
fn is_request_id(word: &str) -> bool {
    let number = word.strip_prefix("ro.").or_else(|| word.strip_prefix('r'));
    number.is_some_and(|number| number.starts_with(|first: char| first.is_ascii_digit()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn retries_are_folded_around_other_events() {
        let retries = (0..50).flat_map(|attempt| {
            let request = format!("{attempt} ms  n1 is asked r1.{attempt}: get k0");
            [request, format!("{attempt} ms  n1 refuses r1.{attempt}: not the leader")]
        });
        let mut lines: Vec<String> = retries.collect();
        lines.insert(60, "30 ms  n0 crashes".to_owned());
        lines.insert(20, "10 ms  n0 is asked ro.1: change the members to 0 1".to_owned());

        let folded = fold(&lines.iter().map(String::as_str).collect::<Vec<_>>());
        assert_eq!(folded[..4], lines[..4]);
        assert!(folded[4].contains("16 repetitions"), "{folded:#?}");
        assert_eq!(folded[5], lines[20]);
        assert!(folded[6].contains("40 repetitions"), "{folded:#?}");
        assert_eq!(folded[7..12], lines[61..66]);
        assert_eq!(folded[13..], lines[lines.len() - FINAL_LINES..]);
    }
}
