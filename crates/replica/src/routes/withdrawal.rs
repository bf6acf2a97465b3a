//! Withdrawal of requests that have not started, because their clients have left or the node stops.
//!
//! # State
//!
//! Owns none. It removes parked and queued requests from `open`.

use raft_core::Refusal::Stopped;
use transport::{Context, Process, RequestId, Token};

use crate::message::{MessageOf, Origin, Resolution};
use crate::replica::Stage;
use crate::{EventOf, Machine, Refusal, Routed};

impl<M: Machine> Routed<M> {
    /// Rejects the selected requests of this node's clients with `raft_core::Refusal::Stopped`, if
    /// they wait for a leader or for room in the [window](crate::Config::window_bytes). Requests
    /// that have started continue, and so do [follow-ups](Machine::is_follow_up).
    ///
    /// A wrapping process calls it in a step. It visits every open request.
    pub fn withdraw_within<P>(
        &mut self,
        is_selected: impl Fn(RequestId) -> bool,
        cx: &mut Context<'_, P>,
    ) where
        P: Process<
                Message = MessageOf<M>,
                Event: From<EventOf<M>>,
                Record = raft_core::Record<M::Command>,
            >,
    {
        for ticket in self.open.tickets() {
            let is_withdrawn = self.open.get(ticket).is_some_and(|open| {
                matches!(open.stage(), Stage::Parked | Stage::Queued)
                    && matches!(open.origin, Origin::Client(id) if is_selected(id))
                    && !open.has_unsettled_attempt
                    && !M::is_follow_up(&open.ask)
            });
            if is_withdrawn {
                let resolution = Resolution::Refused(Refusal::Raft(Stopped), self.raft.leader());
                self.complete(ticket, resolution, Token::NONE, cx);
            }
        }
    }
}
