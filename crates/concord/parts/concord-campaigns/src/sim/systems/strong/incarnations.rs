//! The rule `durable-incarnation`: a query carries an incarnation number that is on its sender's
//! disk.
//!
//! Otherwise the sender may crash, reuse the operation ID, and count a response to the old query.
//! That leads to a stale read too rarely for the history to show it.

use std::collections::{BTreeMap, BTreeSet};

use consistency::strong::{Message, Record, Store};
use simulator::{Cluster, Observer, Violation};
use transport::founding::{self, Stage};
use transport::{NodeId, Stored};

/// Compares arriving queries with the disks of their senders.
#[derive(Default)]
pub(crate) struct Incarnations {
    /// The highest number found on each disk, so that a disk is read once per incarnation.
    durable: BTreeMap<NodeId, u64>,
    /// Nodes whose disk was empty after a crash. It may be a new one, and a query from the time of
    /// the old one can arrive at any later point.
    emptied: BTreeSet<NodeId>,
}

impl Observer<Store> for Incarnations {
    fn after_step(&mut self, _: NodeId, _: &Cluster<'_, Store>) -> Result<(), Violation> {
        Ok(())
    }

    fn on_message(
        &mut self,
        from: NodeId,
        _: NodeId,
        message: &Message,
        cluster: &Cluster<'_, Store>,
    ) -> Result<(), Violation> {
        let Message::Query { operation, .. } = message else { return Ok(()) };
        let (sent, durable) = (operation.incarnation, self.durable.entry(from).or_default());
        if sent <= *durable || self.emptied.contains(&from) {
            return Ok(());
        }

        *durable = cluster.durable(from).iter().filter_map(incarnation).max().unwrap_or(0);
        if sent <= *durable {
            return Ok(());
        }
        let detail = format!("{from} sent a query before its incarnation {sent} was durable");
        Err(Violation::new("durable-incarnation", detail))
    }

    fn after_crash(&mut self, node: NodeId, cluster: &Cluster<'_, Store>) -> Result<(), Violation> {
        if cluster.durable(node).is_empty() {
            self.emptied.insert(node);
        }
        Ok(())
    }
}

const fn incarnation(stored: &Stored<Record>) -> Option<u64> {
    match stored.record {
        Record::Incarnation { number: incarnation }
        | Record::Checkpoint { incarnation, .. }
        | Record::Page { incarnation, .. } => Some(incarnation),
        Record::Founding(founding::Record { stage: Stage::Founded, .. }) => Some(1),
        _ => None,
    }
}
