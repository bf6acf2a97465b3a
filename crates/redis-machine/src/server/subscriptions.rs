//! The Pub/Sub subscriptions of one connection.

use std::collections::BTreeSet;

pub(super) use crate::SubscriptionKind as Kind;

impl Kind {
    /// The kind that a command is about, and whether it subscribes.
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

    /// The first letters of its commands and messages.
    pub(super) const fn letter(self) -> &'static str {
        match self {
            Self::Channel => "",
            Self::Pattern => "p",
            Self::Shard => "s",
        }
    }
}

/// What one connection listens to.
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

    /// The count that a client is told.
    pub(super) fn told(&self, kind: Kind) -> i64 {
        let count = match kind {
            Kind::Shard => self.len(kind),
            _ => self.len(Kind::Channel) + self.len(Kind::Pattern),
        };
        count as i64
    }
}
