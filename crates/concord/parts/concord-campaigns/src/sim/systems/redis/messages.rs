//! Publish/subscribe check: each node reports the messages of every entry that it applies, in
//! order, and all nodes report the same messages.

use std::collections::BTreeMap;

use redis_machine::News;
use simulator::Violation;
use transport::NodeId;
use transport::internal::{SortedMap, SortedSet};

#[derive(Default)]
pub(super) struct Messages {
    /// The messages of each entry, as first reported by any node.
    by_entry: BTreeMap<u64, Vec<News>>,
    /// The last entry that each node has reported since it started or loaded a snapshot.
    last: SortedMap<NodeId, u64>,
    /// Nodes whose next report may span the snapshot that they have loaded.
    missed: SortedSet<NodeId>,
}

impl Messages {
    pub(super) fn on_news(&mut self, node: NodeId, news: &[News]) -> Result<(), Violation> {
        let may_skip = self.missed.remove(&node);
        for news in news.chunk_by(|one, next| one.entry == next.entry) {
            let entry = news[0].entry;
            let violation =
                |detail| Err(Violation::new("messages", format!("{node} reports {detail}")));
            let first = self.by_entry.entry(entry).or_insert_with(|| news.to_vec());
            if first != news {
                return violation(format!("{news:?}, but a peer has reported {first:?}"));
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
