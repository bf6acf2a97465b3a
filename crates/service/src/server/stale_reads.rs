//! Stale reads that wait until this node has applied an entry, or has checked its replay. They
//! contact no other node.

use std::collections::BTreeMap;

use transport::{RequestId, Time};

use super::{Cx, Event, Query, Server, tasks};
use crate::Reason;

#[derive(Default)]
pub(super) struct StaleReads {
    /// The pending queries and their deadlines, keyed by the `Context::index` that they wait for.
    waiting: BTreeMap<(u64, RequestId), (Query, Time)>,
    /// A lower bound on the deadlines. It is in the past while reads are left over from a long
    /// step.
    pub(super) wake_at: Option<Time>,
}

impl StaleReads {
    pub(super) fn insert(&mut self, id: RequestId, index: u64, query: Query, deadline: Time) {
        self.waiting.insert((index, id), (query, deadline));
        self.wake_at.get_or_insert(deadline);
    }

    pub(super) fn reject_all(&mut self, reason: &Reason, cx: &mut Cx<'_>) {
        while let Some(((_, id), _)) = self.waiting.pop_first() {
            tasks::reject(id, reason.clone(), cx);
        }
        self.wake_at = None;
    }
}

impl Server {
    /// Completes the reads whose entry is applied, and times out the overdue ones, at the end of
    /// each step.
    pub(super) fn serve_stale_reads(&mut self, cx: &mut Cx<'_>) {
        let (reads, machine) = (&mut self.stale_reads, self.replica.machine());
        if self.comparisons.is_fenced() {
            return reads.reject_all(&Reason::Diverged, cx);
        }

        while let Some(first) = reads.waiting.first_entry()
            && first.key().0 <= machine.context().index
            && !machine.is_unchecked()
        {
            let ((_, id), (query, _)) = first.remove_entry();
            cx.emit_early(Event::Ended(id, Ok(query.0(machine))));
            if cx.should_yield() {
                reads.wake_at = Some(Time::ZERO);
                return;
            }
        }

        if reads.wake_at.is_some_and(|at| at <= cx.now()) {
            reads.waiting.retain(|&(_, id), &mut (_, deadline)| {
                if deadline <= cx.now() {
                    tasks::reject(id, Reason::Timeout, cx);
                }
                cx.now() < deadline
            });
            reads.wake_at = reads.waiting.values().map(|(_, deadline)| *deadline).min();
        }
    }
}
