//! The responses that have been emitted, and that wait for the disk.
//!
//! The environment holds the responses themselves. The store tracks their request IDs to bound
//! their number, and to reject an ID that is still in use.

use alloc::collections::{BTreeSet, VecDeque};

use transport::{RequestId, Token};

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(super) struct PendingResponses {
    /// In the order of their tokens, none of which is durable.
    queue: VecDeque<Pending>,
    /// Exactly the IDs in `queue`.
    ids: BTreeSet<RequestId>,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
struct Pending {
    /// The log position of the record that the response waits for.
    token: Token,
    id: RequestId,
}

impl PendingResponses {
    /// Adds a response that waits for `token`, which must not precede those of earlier responses.
    /// `id` must not be pending, which `EventualStore::check` ensures.
    pub(super) fn push(&mut self, id: RequestId, token: Token) {
        self.queue.push_back(Pending { token, id });
        self.ids.insert(id);
        debug_assert_eq!(self.queue.len(), self.ids.len(), "each waiting request has one ID");
    }

    /// Removes the responses whose records are durable.
    pub(super) fn release(&mut self, durable: Token) {
        while let Some(&Pending { token, id }) = self.queue.front()
            && token <= durable
        {
            self.queue.pop_front();
            self.ids.remove(&id);
        }
    }

    pub(super) fn contains(&self, id: RequestId) -> bool {
        self.ids.contains(&id)
    }

    pub(super) fn len(&self) -> usize {
        self.queue.len()
    }
}
