//! Publish/subscribe check: each node reports the messages of every entry that it applies, in
//! order, and all nodes report the same messages.

use std::collections::BTreeMap;

use redis_machine::Publication;
use simulator::Violation;
use transport::NodeId;
use transport::internal::{SortedMap, SortedSet};

#[derive(Default)]
pub(super) struct Messages {
    /// The messages of each entry, as first reported by any node.
    by_entry: BTreeMap<u64, Vec<Publication>>,
    /// The last entry that each node has reported since it started or loaded a snapshot.
    last: SortedMap<NodeId, u64>,
    /// Nodes whose next report may span the snapshot that they have loaded.
    missed: SortedSet<NodeId>,
}

impl Messages {
    pub(super) fn on_publications(
        &mut self,
        node: NodeId,
        publications: &[Publication],
    ) -> Result<(), Violation> {
        let may_skip = self.missed.remove(&node);
        for batch in publications.chunk_by(|one, next| one.entry == next.entry) {
            let entry = batch[0].entry;
            let violation =
                |detail| Err(Violation::new("messages", format!("{node} reports {detail}")));
            let first = self.by_entry.entry(entry).or_insert_with(|| batch.to_vec());
            if first != batch {
                return violation(format!("{batch:?}, but a peer has reported {first:?}"));
            }

            let before = self.by_entry.range(..entry).next_back().map(|(&entry, _)| entry);
            if !may_skip
                && let Some(last) = self.last.insert(node, entry)
                && Some(last) != before
            {
                return violation(format!("entry {entry} after {last}: a gap or a repetition"));
            }
        }
        Ok(())
    }

    /// Resets a node that has crashed, or has notified its subscribers of missed entries.
    pub(super) fn forget(&mut self, node: NodeId) {
        self.last.remove(&node);
        self.missed.insert(node);
    }
}
