//! Peer addresses from log entries that are stored but not applied.
//!
//! Raft uses the newest members of its log, committed or not, and a restarted node applies nothing
//! until a leader is elected. So the addresses that an election needs cannot wait to be applied.

use std::collections::BTreeMap;

use raft_core::Record;
use transport::NodeId;

use crate::entry::{Action, Entry};
use crate::machine::StateMachine;

#[derive(Default)]
pub(super) struct Addresses {
    /// The newest entry with an address, for each node.
    newest: BTreeMap<NodeId, Stored>,
    /// Counts the changes.
    pub(super) revision: u64,
}

struct Stored {
    index: u64,
    address: String,
    /// The node has reported it itself, which takes precedence over the argument of `add`.
    is_own: bool,
}

impl Addresses {
    /// Takes a record that was recovered, or is being written.
    pub(super) fn observe(&mut self, record: &Record<Entry>) {
        let Record::Append(batch) = record else {
            return;
        };
        for (index, entry) in (batch.first().0..).zip(batch.entries()) {
            let (node, address, is_own) = match entry {
                Entry::Stamped(_, Action::Open(open)) => (open.node, &open.address, true),
                Entry::Stamped(_, Action::Address(node, address)) => (*node, address, false),
                _ => continue,
            };
            if is_own || self.newest.get(&node).is_none_or(|stored| !stored.is_own) {
                self.newest.insert(node, Stored { index, address: address.clone(), is_own });
                self.revision += 1;
            }
        }
    }

    /// Discards what the machine has applied.
    pub(super) fn prune(&mut self, applied: u64) {
        self.newest.retain(|_, stored| stored.index > applied);
    }

    pub(super) fn get(&self, node: NodeId, machine: &StateMachine) -> Option<String> {
        let has_session = machine.tables().version_of(node).is_some();
        let stored = self.newest.get(&node).filter(|stored| stored.is_own || !has_session);
        stored.map(|stored| &stored.address).or(machine.tables().addresses().get(&node)).cloned()
    }
}
