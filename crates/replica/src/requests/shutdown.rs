//! Shutdown: the final events of the requests that are open when a node stops.
//!
//! # State
//!
//! Owns none. It empties `open`.

use alloc::vec::Vec;

use transport::{Context, Process};

use crate::message::Origin;
use crate::{Event, EventOf, Machine, Refusal, Replica, Request};

impl<M: Machine, W> Replica<M, W> {
    /// Implements [`Process::shut_down`] for a wrapping process, like
    /// [`step_within`](Self::step_within) for its steps.
    ///
    /// A request that may be in a log ends as [`Event::Unknown`]. All others are rejected with
    /// `raft_core::Refusal::Stopped`. A [`Database`](crate::Database) gets a durable commit, unless
    /// the node stops because of an error or a panic.
    pub fn shut_down_within<P>(&mut self, queued: Vec<P::Request>, cx: &mut Context<'_, P>)
    where
        P: Process<Event: From<EventOf<M>>, Request: Into<Request<M::Request>>>,
    {
        let leader = None;
        let refusal = Refusal::Raft(raft_core::Refusal::Stopped);
        for open in self.open.take_all() {
            // A peer's request ends at that peer, after a leader change or its timeout.
            let Origin::Client(id) = open.origin else {
                continue;
            };
            let event = if open.stage().may_be_executed() {
                Event::Unknown { id }
            } else {
                Event::Refused { request: Request { id, ask: open.ask }, leader, refusal }
            };
            cx.emit_early(event.into());
        }

        for request in queued {
            cx.emit_early(Event::Refused { request: request.into(), leader, refusal }.into());
        }
        self.sync_database();
    }
}
