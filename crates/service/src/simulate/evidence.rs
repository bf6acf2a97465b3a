//! Diagnostics for a failed run: the final state of each node, and a timeline with repeated entries
//! folded.

use std::collections::BTreeMap;

use raft_core::status::{Peer, PeerState};
use simulator::{Timeline, TimelineEntry, TimelineKind};
use transport::{NodeId, RequestId};

use crate::server::Server;

/// The maximum number of timeline entries recorded. It is large, so that the load phase does not
/// evict the entries of the fault phase.
pub(super) const RECORDED_MAX: usize = 100_000;

/// The number of entries that remain after folding. The middle of a longer timeline is omitted.
const SHOWN_MAX: usize = 2_000;

/// How many similar entries are shown between two faults or operator actions.
const REPETITIONS_MAX: usize = 2;

/// The final entries, which are never folded because they lead to the violation.
const FINAL_ENTRIES: usize = 20;

/// The state of a node, in one line.
pub(super) fn describe(node: NodeId, server: Option<&Server>) -> String {
    let Some(server) = server else {
        return format!("{node}: down");
    };

    let status = server.raft().status();
    let machine = server.machine();
    let mut parts = vec![
        format!("{node}: {} in {}", status.role, status.term),
        format!("{:?}", server.readiness()),
        format!("version {} of {}", machine.tables().version(), machine.build().version),
        format!("compacted {}", server.raft().log().base().index),
        format!("last {}", status.last),
        format!("commit {}", status.commit),
        format!("applied {}", machine.applied_index()),
    ];
    parts.extend(server.raft().members().map(|members| format!("members {members}")));
    parts.extend(status.peers.iter().map(|Peer { id, matched, state, .. }| match state {
        PeerState::Installing { .. } => format!("sends {id} a snapshot"),
        _ => format!("{id} matches {matched}"),
    }));
    parts.join(", ")
}

/// Replaces each sequence of entries that resemble earlier ones with a count.
pub(super) fn fold(timeline: &Timeline) -> String {
    let mut entries: Vec<&TimelineEntry> = timeline.entries().collect();
    let gap = timeline.last.front().filter(|_| timeline.omitted > 0).map(|next| TimelineEntry {
        at_ns: next.at_ns,
        text: format!("({} more)", timeline.omitted),
        kind: TimelineKind::Other,
        node: None,
    });
    if let Some(gap) = &gap {
        entries.insert(timeline.first.len(), gap);
    }

    let mut counts = BTreeMap::<String, usize>::new();
    let mut marked = Vec::new();
    for (position, entry) in entries.iter().enumerate() {
        let pattern = client_pattern(entry);
        // After a new fault, the same request may have another meaning.
        if pattern.is_none() && !counts.contains_key(&entry.text) {
            counts.clear();
        }
        let count = counts.entry(pattern.unwrap_or_else(|| entry.text.clone())).or_default();
        *count += 1;

        let is_final = position + FINAL_ENTRIES >= entries.len();
        marked.push((*count > REPETITIONS_MAX && !is_final, entry));
    }

    let mut folded = Timeline::new(SHOWN_MAX);
    for run in marked.chunk_by(|(first, _), (second, _)| *first && *second) {
        let (_, first) = run[0];
        match run.len() {
            1 => folded.push(first.at_ns, first.text.clone()),
            len => folded.push(first.at_ns, format!("({len} lines like earlier ones)")),
        }
    }
    folded.to_string()
}

/// Normalizes a request or event line by removing all digits outside its node name and payload.
fn client_pattern(entry: &TimelineEntry) -> Option<String> {
    let TimelineEntry {
        kind: TimelineKind::Request | TimelineKind::Event,
        node: Some(node),
        text,
        ..
    } = entry
    else {
        return None;
    };

    // With a request ID, the quoted text is a payload, whose digits distinguish the requests.
    let has_id = without_digits(text).contains(&without_digits(&format!("{:?}", RequestId(0))));
    let (head, payload) = match text.split_once('"') {
        Some(parts) if has_id => parts,
        _ => (text.as_str(), ""),
    };
    Some(format!("{node} {}{payload}", without_digits(head)))
}

fn without_digits(text: &str) -> String {
    text.replace(|it: char| it.is_ascii_digit(), "")
}
