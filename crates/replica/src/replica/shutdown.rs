//! Shutdown: the final events of the requests that are open when a node stops.

use alloc::vec::Vec;
use core::mem;

use transport::{Context, Process};

use super::{Open, Replica, Stage};
use crate::message::Origin;
use crate::{Event, EventOf, Machine, Refusal, Request};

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
        let (leader, refusal) = (None, Refusal::Raft(raft_core::Refusal::Stopped));
        for Open { origin, ask, stage, .. } in mem::take(&mut self.open).into_values() {
            let Origin::Client(id) = origin else {
                continue;
            };
            let event = match stage {
                Stage::Forwarded(..) | Stage::Write | Stage::Settle(_) => Event::Unknown { id },
                Stage::Parked | Stage::Read | Stage::Wait => {
                    Event::Refused { request: Request { id, ask }, leader, refusal }
                }
            };
            cx.emit_early(event.into());
        }

        for request in queued {
            cx.emit_early(Event::Refused { request: request.into(), leader, refusal }.into());
        }
        self.sync_database();
    }
}
