//! Negotiation of cluster version 1, which adds read contexts, observed deletes, oversized values
//! and the confirmation of dependencies.
//!
//! A node at version 0 cannot decode the new values and messages, so they are not used until every
//! member has stated its support. These statements are encoded as `Fetch` messages without writes,
//! which a version 0 node ignores and never sends.
//!
//! | state | input | effect |
//! |---|---|---|
//! | version 0 | start, and every exchange interval | send `Offer` to all peers |
//! | version 0 | `Offer` | respond with `Accept`; count the sender |
//! | version 0 | `Accept` | count the sender |
//! | version 0 | all peers are counted; `InForce`; a value or message of version 1 | record version 1 in the log |
//! | version 1 | `Offer` | respond with `InForce` |
//!
//! Invariant: a node is at version 1 only if every member has run a build that supports it. The
//! statements are not durable, so a member must not be downgraded once it has sent one.

use alloc::vec::Vec;

use transport::{NodeId, Time};

use super::Message;
use crate::eventual::Config;

/// The highest cluster version of this build.
pub(super) const VERSION: u32 = 1;

/// A statement that the sender supports [`VERSION`].
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Statement {
    /// Announces support, and asks the receiver to announce its own.
    Offer,
    /// Announces support, in response to an offer.
    Accept,
    /// Every member supports the version.
    InForce,
}

impl Statement {
    /// Decodes a message. Returns `None` if it is not a statement.
    pub(super) fn of(message: &Message) -> Option<Self> {
        let Message::Fetch { key, missing } = message else {
            return None;
        };
        if !missing.is_empty() {
            return None;
        }

        let mut all = [Self::Offer, Self::Accept, Self::InForce].into_iter();
        all.find(|statement| statement.text().as_bytes() == &**key)
    }

    pub(super) fn message(self) -> Message {
        Message::Fetch { key: self.text().into(), missing: Vec::new() }
    }

    /// The wire encoding.
    pub(super) const fn text(self) -> &'static str {
        match self {
            Self::Offer => "offer 1",
            Self::Accept => "accept 1",
            Self::InForce => "in force 1",
        }
    }
}

/// The progress of a negotiation since the node started.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Negotiation {
    /// The peers that have not stated their support yet.
    pending: Vec<NodeId>,
    /// The time of the next offer; `None` before the start.
    pub(super) offer_at: Option<Time>,
}

impl Negotiation {
    pub(super) fn new(config: &Config) -> Self {
        Self { pending: config.peers().collect(), offer_at: None }
    }

    /// Records a peer's statement of support, and returns whether every member supports the
    /// version.
    pub(super) fn record_support(&mut self, from: NodeId, statement: Statement) -> bool {
        self.pending.retain(|peer| *peer != from);
        self.pending.is_empty() || statement == Statement::InForce
    }

    /// One of the peers that have not stated their support yet.
    pub(super) fn pending_peer(&self) -> Option<NodeId> {
        self.pending.first().copied()
    }
}
