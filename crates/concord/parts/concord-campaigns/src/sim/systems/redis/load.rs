//! The requests that `ProgressCheck` sends after the faults, to check progress under load.
//!
//! The leader gets writes, and a read every 20 ms. Every member must catch up within 20 s
//! (`progress`). With frequent snapshots, it must then compact its log within two snapshot
//! intervals and 2 s (`bounded-log`). In one of eight seeds, this load also lasts until all earlier
//! requests have finished, and no client is blocked while its element is available.

use std::time::Duration;

use redis_machine::{Event, Node};
use simulator::WorkloadContext;
use simulator_lifecycle::{NodeProgress, RequestKind};
use transport::Time;

use super::commands::{Call, call};
use super::features::Features;
use super::model::{Kind, tag};
use super::{loads, replies};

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
    /// The request kinds that the run enables.
    pub(super) fn kinds(features: &Features) -> Vec<Self> {
        let mut kinds = vec![Self::Read, Self::Write];
        kinds.extend(features.transactions.then_some(Self::Transaction));
        kinds.extend(features.scripts.then_some(Self::Script));
        kinds.extend(features.blocking.then_some(Self::Blocking));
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
        // A restore from the time of the faults may not have ended yet.
        Event::Done { replies, .. } if loads::is_loading(replies) => Ok(()),
        Event::Done { replies, .. } if !replies::is_error(replies) => Ok(()),
        _ => Err(format!("{event:?}")),
    }
}

pub(super) fn running(features: &Features, cx: &WorkloadContext<'_, Node>) -> Vec<NodeProgress> {
    let view = |node: &Node| {
        // A snapshot is due only after as many entries as the state has keys.
        let keys = node.machine().keys_len() as u64;
        let interval = features.snapshot_entries.map(|entries| entries.max(keys));
        NodeProgress::new(node.raft(), interval)
    };
    cx.nodes().filter_map(|id| cx.process(id)).map(view).collect()
}
