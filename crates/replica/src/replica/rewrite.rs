//! Log rewrite: saves the state in memory after the environment has lost durable records.

use core::mem;

use raft_core::{Index, Term};
use transport::Context;

use super::{Marker, Replica, ReplicaProcess};
use crate::Machine;
use crate::message::Wire;

impl<M: Machine, W: Wire<M>> Replica<M, W> {
    /// Whether there is anything to save. Raft never stores a ballot of term 0, so wrappers use that
    /// record as a marker.
    pub(super) fn has_state(&self) -> bool {
        self.raft.term() > Term(0)
    }

    #[cold]
    pub(super) fn rewrite_log<P: ReplicaProcess<M>>(&mut self, cx: &mut Context<'_, P>) {
        // The checkpoint keeps the newest divergence marker, so that must be a new record too.
        if self.marker != Marker::NONE {
            self.marker.write(cx);
        }

        let mut effects = mem::take(&mut self.effects);
        cx.nested_sharing(&mut effects, |cx| self.raft.rewrite_log(cx));
        self.execute_effects(effects, cx);

        // Earlier releases may reject a rewritten log that has no snapshot.
        if self.raft.snapshot().is_none() && self.reached > Index(0) {
            self.snapshots.request();
        }
    }
}
