//! The Pub/Sub subscriptions of one connection.

use std::collections::BTreeSet;

pub(super) use crate::SubscriptionKind as Kind;

impl Kind {
    /// The subscription kind of a command, and whether it subscribes (`true`) or unsubscribes.
    pub(super) fn of(command: &[u8]) -> Option<(Self, bool)> {
        Some(match command {
            b"SUBSCRIBE" => (Self::Channel, true),
            b"PSUBSCRIBE" => (Self::Pattern, true),
            b"SSUBSCRIBE" => (Self::Shard, true),
            b"UNSUBSCRIBE" => (Self::Channel, false),
            b"PUNSUBSCRIBE" => (Self::Pattern, false),
            b"SUNSUBSCRIBE" => (Self::Shard, false),
            _ => return None,
        })
    }

    /// The prefix of this kind's command and message names.
    pub(super) const fn prefix(self) -> &'static str {
        match self {
            Self::Channel => "",
            Self::Pattern => "p",
            Self::Shard => "s",
        }
    }
}

/// The subscribed names of one connection, by kind.
#[derive(Debug, Default)]
pub(super) struct Subscriptions {
    pub(super) names: [BTreeSet<Box<[u8]>>; 3],
    pub(super) bytes: usize,
}

impl Subscriptions {
    pub(super) fn is_empty(&self) -> bool {
        self.names.iter().all(BTreeSet::is_empty)
    }

    pub(super) fn len(&self, kind: Kind) -> usize {
        self.names[kind as usize].len()
    }

    /// The subscription count in a confirmation to the client.
    pub(super) fn reported_count(&self, kind: Kind) -> i64 {
        let count = match kind {
            Kind::Shard => self.len(kind),
            _ => self.len(Kind::Channel) + self.len(Kind::Pattern),
        };
        count as i64
    }
}
