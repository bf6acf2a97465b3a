//! Withdrawal of requests that have not started.

use std::collections::BTreeSet;

use transport::{Bytes, Context, RequestId};

use crate::{CallsBuilder, Event, Node, Request};

/// The ID of all requests that withdraw others.
pub(super) const WITHDRAWAL: RequestId = RequestId(u64::MAX - 18);

impl Request {
    /// Creates a request that withdraws others. Those that still wait at this node, for a leader or
    /// under overload, are rejected. Those that have started continue, and so do
    /// [blocking](Self::blocking) requests. This request itself ends at once, without replies.
    #[must_use]
    pub fn withdraw(ids: impl IntoIterator<Item = RequestId>) -> Self {
        let ids: Vec<u8> = ids.into_iter().flat_map(|id| id.0.to_le_bytes()).collect();
        let mut calls = CallsBuilder::default();
        calls.push([&b"WITHDRAW"[..], &ids]);
        Self { id: WITHDRAWAL, calls: calls.finish(2), is_read: false }
    }
}

impl Node {
    /// Handles a request that [`Request::withdraw`] has created.
    #[cold]
    pub(super) fn withdraw(&mut self, request: &Request, cx: &mut Context<'_, Self>) {
        let call = request.calls.iter().next().unwrap_or_default();
        let (ids, _) = call.get(1).copied().unwrap_or_default().as_chunks();
        let ids: BTreeSet<u64> = ids.iter().copied().map(u64::from_le_bytes).collect();

        self.routed.withdraw_within(|id| ids.contains(&id.0), cx);
        cx.emit_early(Event::Done { id: WITHDRAWAL, replies: Bytes::default() });
    }
}
