//! Comparison of the nodes' state digests, as reported by `INFO`. Every node reports the results
//! for all nodes.

use std::collections::BTreeMap;
use std::io;
use std::time::{Duration, Instant};

use super::{PAUSE, field_equals};
use crate::ctl::client::{Client, info};

/// How long to wait for the other nodes once the queried node has its digest, in addition to the
/// duration of its scan.
const REPORT_MAX: Duration = Duration::from_secs(5);

/// A line `raft_digest_NODE` of `INFO`.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Report {
    /// The last entry that the digest includes.
    pub(super) index: u64,
    pub(super) digest: String,
    pub(super) verdict: String,
    pub(super) verdict_index: u64,
}

impl Report {
    fn of(node: u32, info: &BTreeMap<String, String>) -> Option<Self> {
        let line = info.get(&format!("raft_digest_{node}"))?;
        let field = |name| line.split(',').find_map(|field| field.strip_prefix(name));
        Some(Self {
            index: field("index=")?.parse().ok()?,
            digest: field("digest=")?.to_owned(),
            verdict: field("verdict=")?.to_owned(),
            verdict_index: field("verdict_index=")?.parse().ok()?,
        })
    }

    /// The latest report about `node` in any of `infos`. At the same index, a conclusive verdict
    /// overrides `differs`.
    pub(super) fn latest(node: u32, infos: &[&BTreeMap<String, String>]) -> Option<Self> {
        let reports = infos.iter().filter_map(|info| Self::of(node, info));
        reports.max_by_key(|it| {
            // A divergence persists through later inconclusive comparisons.
            let at = if it.verdict == "diverged" { it.index } else { it.verdict_index };
            (it.index, at, it.verdict == "agrees", it.verdict == "diverged")
        })
    }
}

/// Whether the verdicts in `other` apply to the node whose `INFO` is `own`. A peer with another
/// digest version only has verdicts from before an upgrade, which no comparison would ever correct.
/// `own` is `None` if the node is unreachable.
pub(super) fn is_comparable(
    own: Option<&BTreeMap<String, String>>,
    other: &BTreeMap<String, String>,
) -> bool {
    const VERSION: &str = "raft_digest_version";
    own.is_none_or(|own| own.get(VERSION) == other.get(VERSION))
}

/// Starts a comparison, waits for these nodes to report, and returns its log index.
pub(super) fn compare(client: &mut Client, nodes: &[u32]) -> io::Result<u64> {
    let index = client.request_text(&["CLUSTER", "COMPARE"]).map_err(|error| {
        io::Error::other(format!(
            "cannot compare (it needs a leader and cluster version 5): {error}"
        ))
    })?;
    let index: u64 = index.parse().map_err(io::Error::other)?;
    let (begin, mut scan_time) = (Instant::now(), Duration::ZERO);
    loop {
        let info = info(client)?;
        let has_reported =
            |&node: &u32| Report::of(node, &info).is_some_and(|it| it.index >= index);
        let has_own =
            super::number(&info, "raft_node_id").is_some_and(|own| has_reported(&(own as u32)));
        if !has_own && field_equals(&info, "raft_digest_in_progress", "1") {
            scan_time = begin.elapsed();
        }
        if nodes.iter().all(has_reported) || begin.elapsed() > 2 * scan_time + REPORT_MAX {
            return Ok(index);
        }
        std::thread::sleep(PAUSE);
    }
}

/// Describes the problem with a node's state, if any. `requested` is the log index of a comparison
/// in which the node should have taken part.
pub(super) fn problem(report: Option<&Report>, requested: Option<u64>) -> Option<String> {
    let (verdict, at) = report.map_or(("", 0), |it| (it.verdict.as_str(), it.verdict_index));
    match verdict {
        "diverged" => Some(format!(
            "diverged from the majority at entry {at}, and does not serve: restart it, and replace it if it still differs"
        )),
        "differs" => Some(format!(
            "its state differs from another node's at entry {at}, and no majority decides"
        )),
        _ => requested
            .filter(|&index| at < index)
            .map(|index| format!("not compared at entry {index}")),
    }
}

/// If the node reports that it has diverged, returns a message that also suggests a healthy node.
pub(in crate::ctl) fn divergence(info: &BTreeMap<String, String>) -> Option<String> {
    let has = |node, verdict| Report::of(node, info).is_some_and(|it| it.verdict == verdict);
    let own = info.get("raft_node_id")?.parse().ok().filter(|&own| has(own, "diverged"))?;

    let mut text = format!("node {own} has diverged from the majority, and cannot be backed up");
    let mut compared = info.keys().filter_map(|it| it.strip_prefix("raft_digest_")?.parse().ok());
    if let Some(other) = compared.find(|&node| has(node, "agrees")) {
        text.push_str(&format!("; node {other} agrees"));
    }
    Some(text)
}

/// The entry at which all nodes have agreed on one digest, and that digest.
pub(super) fn agreement(reports: &[Option<&Report>]) -> Option<String> {
    let first = (*reports.first()?)?;
    let is_agreed = first.verdict == "agrees" && first.verdict_index == first.index;
    (is_agreed && reports.iter().all(|report| *report == Some(first))).then(|| {
        format!("all nodes had the same state at entry {}: digest {}", first.index, first.digest)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn latest(lines: &[(u64, &str, u64)]) -> Option<Report> {
        let info = |&(index, verdict, at): &(u64, &str, u64)| {
            let line = format!("index={index},digest=00ff,verdict={verdict},verdict_index={at}");
            BTreeMap::from([("raft_digest_2".to_owned(), line)])
        };
        let infos: Vec<_> = lines.iter().map(info).collect();
        Report::latest(2, &infos.iter().collect::<Vec<_>>())
    }

    #[test]
    fn latest_verdict_wins() {
        let verdict = |lines| latest(lines).unwrap().verdict;
        assert_eq!(verdict(&[(9, "agrees", 9), (5, "diverged", 5)]), "agrees");
        assert_eq!(verdict(&[(9, "diverged", 5), (9, "differs", 9)]), "diverged");
        assert_eq!(verdict(&[(9, "differs", 9), (5, "agrees", 5)]), "differs");
        assert_eq!(verdict(&[(9, "differs", 9), (9, "agrees", 5)]), "differs");
        assert_eq!(verdict(&[(9, "agrees", 9), (9, "diverged", 5)]), "agrees");
    }

    #[test]
    fn verdicts_of_other_digest_versions_are_ignored() {
        let [old, new] =
            ["1", "2"].map(|it| BTreeMap::from([("raft_digest_version".into(), it.into())]));
        assert!(!is_comparable(Some(&new), &old));
        assert!(is_comparable(Some(&new), &new) && is_comparable(None, &old));
    }

    #[test]
    fn missed_requested_comparison_is_reported() {
        let old = latest(&[(9, "agrees", 5)]);
        assert_eq!(problem(old.as_ref(), None), None);
        assert_eq!(problem(old.as_ref(), Some(9)).unwrap(), "not compared at entry 9");
        assert_eq!(problem(None, Some(9)).unwrap(), "not compared at entry 9");
        assert_eq!(agreement(&[old.as_ref()]), None);
    }
}
