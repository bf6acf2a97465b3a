//! Tags: which forwarded request an entry executes.
//!
//! The leader tags each entry that it proposes for a peer. Every node keeps the tags in memory until
//! a compaction, and attaches them whenever it sends their entries, so the next leader relays them.
//! They are never stored.
//!
//! # Invariants
//!
//! - A position never gets another tag, because it identifies one entry.
//! - A missing tag proves nothing: a node that has restarted sends its entries without tags.
//!
//! # State
//!
//! Owns [`Tags`], and changes nothing else.

use alloc::boxed::Box;
use alloc::collections::VecDeque;
use alloc::vec::Vec;

use raft_core::Message::{Append, CatchUpReply};
use raft_core::{Index, Position};

use crate::Message;
use crate::message::{Tag, Tagged};

/// An upper bound on the size of a tag, in any encoding.
pub(crate) const TAG_BYTES_MAX: usize = 256;

/// Tags in the order of their positions. Some may belong to entries that were overwritten.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Tags(VecDeque<Tag>);

impl Tags {
    /// Adds a tag, unless it is known.
    #[inline]
    pub(crate) fn insert(&mut self, tag: Tag) {
        let at = self.first_from(tag.position);
        match self.0.get(at) {
            None => self.0.push_back(tag),
            Some(next) if next.position != tag.position => self.0.insert(at, tag),
            Some(_) => {}
        }
    }

    /// Removes the tags up to `position`, and returns the ticket of that position.
    #[inline]
    pub(crate) fn take_up_to(&mut self, position: Position) -> Option<u64> {
        while let Some(&tag) = self.0.front()
            && tag.position <= position
        {
            self.0.pop_front();
            if tag.position == position {
                return Some(tag.ticket);
            }
        }
        None
    }

    /// The index of the newest tagged entry.
    pub(crate) fn newest(&self) -> Option<Index> {
        self.0.back().map(|tag| tag.position.index)
    }

    /// Adds the tags of its entries to a message.
    #[inline]
    pub(crate) fn attach<C, Q, R>(&self, message: raft_core::Message<C>) -> Message<C, Q, R> {
        if let Some(newest) = self.0.back()
            && let Append { previous, entries, .. } | CatchUpReply { previous, entries, .. } =
                &message
            && *previous < newest.position
        {
            let mut tags = Vec::new();
            for batch in entries.batches() {
                let at = |index| Position { term: batch.term(), index };
                let first = self.first_from(at(batch.first()));
                tags.extend(self.0.range(first..self.first_from(at(batch.last().next()))));
            }
            if !tags.is_empty() {
                return Message::Tagged(Box::new(Tagged { message, tags }));
            }
        }
        Message::Raft(message)
    }

    /// The place of the first tag at or after `position`, which is usually near the end.
    #[inline]
    fn first_from(&self, position: Position) -> usize {
        let Some(newest) = self.0.back().filter(|it| it.position >= position) else {
            return self.0.len();
        };

        // This is the place if all later entries have tags.
        let later = newest.position.index.0.wrapping_sub(position.index.0);
        match usize::try_from(later).ok().and_then(|later| (self.0.len() - 1).checked_sub(later)) {
            Some(at) if self.0[at].position == position => at,
            _ => self.0.partition_point(|tag| tag.position < position),
        }
    }
}

#[cfg(test)]
mod tests {
    use raft_core::Term;
    use transport::NodeId;

    use super::*;

    fn position(term: u64, index: u64) -> Position {
        Position { term: Term(term), index: Index(index) }
    }

    #[test]
    fn tag_of_overwritten_entry_is_not_taken() {
        let mut tags = Tags::default();
        for (term, index, ticket) in [(2, 6, 1), (1, 5, 2), (1, 7, 3), (2, 6, 1), (2, 9, 4)] {
            let position = position(term, index);
            tags.insert(Tag { position, node: NodeId(1), incarnation: 0, ticket });
        }
        assert_eq!(tags.0.len(), 4);

        let applied = [(1, 5), (2, 6), (2, 7), (2, 8), (2, 9)];
        let tickets = applied.map(|(term, index)| tags.take_up_to(position(term, index)));
        assert_eq!(tickets, [Some(2), Some(1), None, None, Some(4)]);
    }
}
