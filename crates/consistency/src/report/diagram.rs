//! Model of the timeline: a bar for each operation, witness orders, and dependency arrows.

use alloc::{collections::BTreeSet, string::String, vec::Vec};

use crate::history::{Annotations, Moment, OperationId, ProcessId};

/// The maximum number of operations drawn. A longer history is cut to those around the evidence.
const BARS_MAX: usize = 50_000;

/// One operation in the diagram.
#[derive(Clone, Debug)]
pub(super) struct Bar {
    pub(super) id: usize,
    pub(super) process: u64,
    pub(super) call: Moment,
    /// The completion event, whatever its type.
    pub(super) end: Option<Moment>,
    pub(super) outcome: Outcome,
    pub(super) is_update: bool,
    pub(super) key: Option<String>,
    /// A short label: the part of the input that is relevant to the violation.
    pub(super) short: Option<String>,
    /// The input.
    pub(super) call_text: String,
    /// The output.
    pub(super) end_text: String,
    pub(super) line: Option<u64>,
    pub(super) end_line: Option<u64>,
    pub(super) mark: Mark,
}

impl Bar {
    /// The node that served the operation, according to its completion or else its invocation.
    pub(super) fn node<'a>(&self, annotations: &'a Annotations) -> Option<&'a str> {
        let mut lines = self.end_line.into_iter().chain(self.line);
        lines.find_map(|line| annotations.node(ProcessId(self.process), line))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Outcome {
    Happened,
    Failed,
    Open,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Mark {
    None,
    /// Part of the evidence, with its label.
    Core(String),
    /// An operation that could not be linearized next.
    Blocked,
}

/// An order of operations, drawn through the bars.
#[derive(Clone, Debug)]
pub(super) struct Order {
    pub(super) label: String,
    /// Whether the order respects real time, so that its line runs from left to right.
    pub(super) is_timed: bool,
    pub(super) ids: Vec<OperationId>,
}

/// A dependency edge.
#[derive(Clone, Debug)]
pub(super) struct Arrow {
    pub(super) source: OperationId,
    pub(super) target: OperationId,
    /// Its kind in one word.
    pub(super) kind: &'static str,
    /// The key and the value that it concerns, as up to two short lines.
    pub(super) subject: Vec<String>,
    pub(super) sentence: String,
}

/// The operations in the diagram, ascending: all of them, or the evidence and the operations around
/// it.
pub(super) fn shown(count: usize, marked: &BTreeSet<usize>) -> Vec<usize> {
    if count <= BARS_MAX {
        return (0..count).collect();
    }
    let first = marked.first().copied().unwrap_or(0);
    let start = first.saturating_sub(BARS_MAX / 2).min(count.saturating_sub(BARS_MAX));
    let window = start..start.saturating_add(BARS_MAX).min(count);
    let mut ids: BTreeSet<usize> = window.collect();
    ids.extend(marked.iter().copied().take(BARS_MAX).filter(|id| *id < count));
    ids.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn truncated_timeline_keeps_evidence() {
        let marked = BTreeSet::from([3, 900_000, 900_010]);
        let ids = shown(1_000_000, &marked);
        assert!(ids.len() <= BARS_MAX + 3);
        assert!(marked.iter().all(|id| ids.contains(id)));
        assert_eq!(shown(7, &BTreeSet::new()).len(), 7);
        assert_eq!(shown(1_000_000, &BTreeSet::new()).len(), BARS_MAX);
    }
}
