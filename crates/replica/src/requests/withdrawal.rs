//! Withdrawal of requests: those that have not started if their clients have left or the node stops,
//! and all if the node has diverged.
//!
//! # State
//!
//! Owns none. It removes requests from `open`.

use raft_core::Refusal::Stopped;
use transport::{Context, Process, RequestId, Token};

use super::open::Stage;
use crate::message::{MessageOf, Origin, Resolution, Wire};
use crate::replica::ReplicaProcess;
use crate::{EventOf, Machine, Refusal, Replica, Routed};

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
                matches!(open.stage(), Stage::Parked(_) | Stage::Queued(_))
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

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Ends the requests of this node's clients, because their results would come from a state that
    /// has diverged. Cluster changes and follow-ups continue.
    #[cold]
    pub(crate) fn fence_requests<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        for ticket in self.open.tickets() {
            let Some(open) = self.open.get(ticket).filter(|open| {
                matches!(open.origin, Origin::Client(_))
                    && !M::is_follow_up(&open.ask)
                    && self.machine().cluster_change(&open.ask).is_none()
            }) else {
                continue;
            };
            let resolution = if open.stage().may_be_executed() && !M::is_read(&open.ask) {
                Resolution::Unknown
            } else {
                Resolution::Refused(Refusal::Diverged, self.raft.leader())
            };
            self.complete(ticket, resolution, Token::NONE, cx);
        }
    }
}
