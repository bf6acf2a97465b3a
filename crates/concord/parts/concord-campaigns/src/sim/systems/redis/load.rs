//! The requests that `ProgressCheck` sends after the faults, to check progress under load.

use std::time::Duration;

use raft_core::Command as _;
use redis_commands::internal::Layout;
use redis_machine::{Command, Event, Machine, Node};
use simulator::WorkloadContext;
use simulator_lifecycle::{NodeProgress, RequestKind};
use transport::Time;

use super::commands::{Call, call};
use super::entry::EXACT_VERSION;
use super::features::{COMMAND_BYTES_MAX, Features};
use super::model::{Kind, Model, tag};
use super::replies;

/// A key that never exists, so that no request needs memory or wakes a client.
const KEY: &str = "load";

/// The timeout spans several reads, which must not postpone it.
const BLOCKING_TIMEOUT: Duration = Duration::from_millis(50);

#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(super) enum Load {
    Read,
    Write,
    Transaction,
    Script,
    Blocking,
}

impl RequestKind for Load {
    const READ: Self = Self::Read;
    const WRITE: Self = Self::Write;
    const LOG_RULE: &'static str = "bounded-log";
}

impl Load {
    /// The request kinds that the run enables and that its cluster version is known to support.
    pub(super) fn kinds(features: &Features, model: &Model) -> Vec<Self> {
        let mut kinds = vec![Self::Read, Self::Write];
        if model.machine.cluster_version() >= EXACT_VERSION {
            kinds.extend(features.transactions.then_some(Self::Transaction));
            kinds.extend(features.scripts.then_some(Self::Script));
            kinds.extend(features.blocking.then_some(Self::Blocking));
        }
        kinds
    }

    /// The calls of the request with this number.
    pub(super) fn request(self, number: usize, now: Time) -> (Kind, Vec<Call>) {
        match self {
            Self::Read => (Kind::Read, vec![call(&["GET", KEY])]),
            Self::Write => (Kind::Write, vec![call(&["DEL", KEY])]),
            // The tag counts as the transaction's second command.
            Self::Transaction => (Kind::Write, vec![call(&["EXEC", "2"]), call(&["DEL", KEY])]),
            Self::Script => (Kind::Write, vec![call(&["EVAL", "return 1", "0"])]),
            Self::Blocking => {
                let pop = call(&["BLPOP", KEY, &tag(number)]);
                (Kind::Blocking(Some(now + BLOCKING_TIMEOUT)), vec![pop])
            }
        }
    }
}

/// Whether the final event of a request reports its success.
pub(super) fn outcome(event: &Event) -> Result<(), String> {
    match event {
        Event::Done { replies, .. } if !replies::is_error(replies) => Ok(()),
        _ => Err(format!("{event:?}")),
    }
}

pub(super) fn running(features: &Features, cx: &WorkloadContext<'_, Node>) -> Vec<NodeProgress> {
    let view = |node: &Node| {
        // A snapshot is due only after as many entries as the state has keys.
        let keys = node.machine().keys_len() as u64;
        let interval = features.snapshot_entries.map(|entries| entries.max(keys));
        let layout = features.snapshot_layout(node.raft().config().id());
        let has_frame_limit = features.large_values && features.codec;
        let is_rejected = has_frame_limit && has_oversized_snapshot(node.machine(), layout);
        NodeProgress::new(node.raft(), interval.filter(|_| !is_rejected))
    };
    cx.nodes().filter_map(|id| cx.process(id)).map(view).collect()
}

/// Whether a snapshot has a command that Raft rejects. Only cluster version 5 can split one, so
/// the log grows until the upgrade.
fn has_oversized_snapshot(machine: &Machine, layout: Layout) -> bool {
    let is_oversized = |command: Command| command.weight_bytes() > COMMAND_BYTES_MAX;
    machine.cluster_version() < 5 && machine.snapshot().with_layout(layout).any(is_oversized)
}

#[cfg(test)]
mod tests {
    use raft_core::Index;
    use redis_machine::Calls;

    use super::*;

    #[test]
    fn only_unsplittable_value_lifts_log_bound() {
        let layout = Layout { command_bytes: COMMAND_BYTES_MAX / 2, ..Layout::STANDARD };
        let mut machine = Machine::default();
        let mut index = Index(0);
        let mut is_exempt_after = |call: &[&str]| {
            index = index.next();
            machine.apply(index, &Command { time_ms: 1, calls: Calls::new([call]) }, None);
            has_oversized_snapshot(&machine, layout)
        };

        // Together these exceed the limit, but the layout spreads them over several commands.
        let value = "x".repeat(COMMAND_BYTES_MAX / 4);
        for key in ["a", "b", "c", "d", "e"] {
            assert!(!is_exempt_after(&["SET", key, &value]));
        }
        assert!(is_exempt_after(&["SET", "large", &value.repeat(5)]));
        assert!(!is_exempt_after(&["RULES", "5", "77"]));
    }
}
