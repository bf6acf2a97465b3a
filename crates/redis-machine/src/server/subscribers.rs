//! Subscriber counts of the cluster, on the server's side of `node/subscribers.rs`.
//!
//! Outgoing: the changes of one loop iteration go to the node as one request, and only one such
//! request is open at a time. A connection that has changed a subscription is paused, with its
//! confirmation unsent, until that request completes. So the other nodes count a subscription after
//! it has started to receive messages, but before its client gets the confirmation.
//!
//! Incoming: the node's thread writes the counts of other nodes into [`RemoteCounts`] before it
//! acknowledges them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use redis_commands::internal::glob_matches;
use transport::{Bytes, NodeId, RequestId};

use super::connection::Connection;
use super::subscriptions::Kind;
use crate::SubscriberCount;

/// The ID of the request that reports counts. It differs from all connection IDs.
pub(super) const REPORT: RequestId = RequestId(u64::MAX - 64);

/// For each name, the other nodes that have subscribers, and how many.
type Names = BTreeMap<Bytes, Vec<(NodeId, u32)>>;

/// The subscriptions at the other nodes, by kind. Clones share them.
#[derive(Clone, Debug, Default)]
pub(super) struct RemoteCounts(Arc<Mutex<[Names; 3]>>);

impl RemoteCounts {
    /// Applies an [`Event::Subscribers`](crate::Event::Subscribers).
    pub(super) fn update(&self, node: NodeId, replaces_all: bool, counts: Vec<SubscriberCount>) {
        let forget = |nodes: &mut Vec<(NodeId, u32)>| {
            nodes.retain(|&(other, _)| other != node);
            nodes.is_empty()
        };
        let mut kinds = self.lock();
        if replaces_all {
            kinds.iter_mut().for_each(|names| names.retain(|_, nodes| !forget(nodes)));
        }
        for SubscriberCount { kind, name, count } in counts {
            let names = &mut kinds[kind as usize];
            if names.get_mut(&name).is_some_and(forget) {
                names.remove(&name);
            }
            if count > 0 {
                names.entry(name).or_default().push((node, count));
            }
        }
    }

    /// The number of subscribers of exactly this name.
    pub(super) fn count(&self, kind: Kind, name: &[u8]) -> i64 {
        self.lock()[kind as usize].get(name).map_or(0, |nodes| sum(nodes))
    }

    /// The number of subscriptions whose pattern matches a channel.
    pub(super) fn count_matching(&self, channel: &[u8]) -> i64 {
        let kinds = self.lock();
        let patterns = kinds[Kind::Pattern as usize].iter();
        patterns.filter(|(name, _)| glob_matches(name, channel)).map(|(_, nodes)| sum(nodes)).sum()
    }

    pub(super) fn names(&self, kind: Kind) -> Vec<Bytes> {
        self.lock()[kind as usize].keys().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, [Names; 3]> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

fn sum(nodes: &[(NodeId, u32)]) -> i64 {
    nodes.iter().map(|&(_, count)| i64::from(count)).sum()
}

/// Local subscription changes that may not have reached the other nodes yet.
#[derive(Debug, Default)]
pub(super) struct Reports {
    pub(super) next: Report,
    /// The connections that wait for the in-flight report, if there is one.
    pub(super) open: Option<BTreeSet<u64>>,
}

#[derive(Debug, Default)]
pub(super) struct Report {
    pub(super) names: BTreeSet<(Kind, Bytes)>,
    /// The connections that wait for this report.
    pub(super) connections: BTreeSet<u64>,
}

impl Reports {
    /// Records that a connection has changed the count of a name.
    pub(super) fn add(&mut self, kind: Kind, name: &[u8], connection: &mut Connection) {
        self.next.names.insert((kind, name.into()));
        self.next.connections.insert(connection.id);
        connection.awaits_report = true;
    }

    /// Whether a report is ready to be submitted.
    pub(super) fn is_due(&self) -> bool {
        self.open.is_none() && !self.next.names.is_empty()
    }
}
