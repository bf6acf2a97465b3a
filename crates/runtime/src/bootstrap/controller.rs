//! Bootstrap controller: reports the join progress of a running node.

use std::sync::{Arc, Mutex};

use transport::NodeId;

use super::Waiting;
use crate::lifecycle::Lifecycle;
use crate::sockets::lock;

/// The progress of a bootstrap in a running node.
#[derive(Debug)]
pub struct Controller(Arc<Mailbox>);

/// The state that a controller shares with the event loop.
#[derive(Debug, Default)]
pub(crate) struct Mailbox(Mutex<Shared>);

#[derive(Debug, Default)]
struct Shared {
    members: Vec<(NodeId, String)>,
    has_joined: bool,
    waiting: Option<Waiting>,
}

impl Controller {
    pub(super) const fn new(mailbox: Arc<Mailbox>) -> Self {
        Self(mailbox)
    }

    /// The addresses at which to dial the members, this node included. They replace those in the
    /// log, and change with the membership.
    #[must_use]
    pub fn members(&self) -> Vec<(NodeId, String)> {
        lock(&self.0.0).members.clone()
    }

    /// Whether this node is an initial member, or has completed its join.
    #[must_use]
    pub fn has_joined(&self) -> bool {
        lock(&self.0.0).has_joined
    }

    /// The reason why the join is not complete.
    #[must_use]
    pub fn waiting(&self) -> Option<Waiting> {
        lock(&self.0.0).waiting.clone()
    }
}

impl Mailbox {
    pub(crate) fn publish(&self, lifecycle: &Lifecycle) {
        let mut shared = lock(&self.0);
        lifecycle.members().clone_into(&mut shared.members);
        shared.has_joined = lifecycle.has_joined();
        shared.waiting = lifecycle.waiting().cloned();
    }
}
