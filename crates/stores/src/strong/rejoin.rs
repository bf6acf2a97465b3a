//! The rejoin protocol: safe recovery of a replica that has lost its storage.
//!
//! | status | behaviour |
//! |---|---|
//! | `Member` | serves peers and clients |
//! | `Rejoining` | announces the loss to every other member, then copies the versions of each; serves nobody until it has them all |
//! | `DiskLost` | has detected an undeclared loss; serves nobody until it is restarted with [`Config::replaces_lost_disk`](super::Config::replaces_lost_disk) |
//!
//! # Safety
//!
//! - Responses from before the loss may still be in flight. A member that learns of the loss
//!   discards those already counted, and renumbers its operations so that no other matches.
//! - Once all members know of the loss, only completed operations depend on the lost storage. Each
//!   left its version on a quorum that includes another member. The node then copies all versions,
//!   so it has them again before it responds. A node that is a write quorum by itself may have held
//!   the only copy, and cannot rejoin.
//! - Its new timestamps differ from all that it used before the loss. Before sending its versions,
//!   each member durably raises its floor far above every timestamp that it knows. The node adopts
//!   the highest floor and writes above it. Its operation IDs start at a random incarnation number.
//! - Like every member, it rejects updates from before the last purge. No purge completes without
//!   it.
//!
//! Two nodes that lose their storage at the same time wait for each other forever.

use alloc::vec::Vec;

use transport::{Bytes, Context, NodeId, Time};

use super::{Event, Message, Store, Timestamp, Version};
use crate::registers::{Kept, Purges, Standing};

/// The gap between the timestamps before and after a loss: more writes than a node can have made
/// without a peer seeing them.
const WRITES_UNKNOWN_MAX: u64 = 1 << 32;
/// After a loss, the incarnation number is random and above that of any node that never lost its
/// storage.
const INCARNATION_MIN: u64 = 1 << 20;
const INCARNATIONS: u64 = 1 << 47;

/// The state of a rejoin in progress.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(super) struct Rejoin {
    /// A random nonce, so that responses to an earlier rejoin do not count.
    number: u64,
    /// Every other member knows of the loss.
    is_known: bool,
    /// The members that have not responded, or whose versions are not complete, with the last key
    /// of each.
    missing: Vec<(NodeId, Option<Bytes>)>,
    /// The maximum of the peers' purge states and timestamps.
    purges: Purges<Timestamp>,
    wait_ns: u64,
    due: Time,
}

/// A number below `n` that differs across restarts, even if a replay always draws zero.
fn draw(n: u64, cx: &mut Context<'_, Store>) -> u64 {
    cx.choose(n).wrapping_add(cx.now().as_nanos()) % n
}

impl Store {
    /// Starts a rejoin, before any other record is written.
    pub(super) fn begin_rejoin(&mut self, cx: &mut Context<'_, Self>) {
        // This record is the first: without it, a crash would leave a log that looks like that of a
        // member.
        self.replica.stand(Standing::Rejoining, cx);
        self.replica.incarnation = INCARNATION_MIN + draw(INCARNATIONS, cx);
    }

    /// Asks every other member. Called at each start of a node that has not finished.
    pub(super) fn ask_for_versions(&mut self, cx: &mut Context<'_, Self>) {
        self.rejoin = Some(Rejoin {
            // Four bytes: a page with the largest version must fit a frame.
            number: draw(u64::from(u32::MAX), cx),
            is_known: false,
            missing: self.all_others(),
            purges: Purges::default(),
            wait_ns: self.config.resend_after_ns,
            due: cx.now(),
        });
        self.rejoin_if_due(cx);
    }

    fn all_others(&self) -> Vec<(NodeId, Option<Bytes>)> {
        let others = self.config.others();
        others.map(|(_, member)| (member, None)).collect()
    }

    pub(super) fn rejoin_due(&self) -> Option<Time> {
        self.rejoin.as_ref().map(|rejoin| rejoin.due)
    }

    pub(super) fn rejoin_if_due(&mut self, cx: &mut Context<'_, Self>) {
        let Some(rejoin) = self.rejoin.as_mut().filter(|rejoin| rejoin.due <= cx.now()) else {
            return;
        };
        rejoin.due = cx.now().plus_nanos(rejoin.wait_ns);
        let longest_ns = self.config.resend_interval_max_ns.max(self.config.resend_after_ns);
        rejoin.wait_ns = rejoin.wait_ns.saturating_mul(2).min(longest_ns);
        let number = rejoin.number;
        for (member, after) in &rejoin.missing {
            let after = after.clone();
            let message = match rejoin.is_known {
                true => Message::Copy { number, after },
                false => Message::DiskLost { number },
            };
            cx.send(*member, message);
        }
    }

    /// Handles a peer's announcement that it lost its storage.
    pub(super) fn on_disk_lost(
        &mut self,
        (place, from): (usize, NodeId),
        number: u64,
        cx: &mut Context<'_, Self>,
    ) {
        // A duplicate must not discard responses sent after the rejoin.
        if self.losses.insert(from, number) != Some(number) {
            self.operations.distrust(place);
            for operation in self.operations.numbers() {
                self.ask(operation, cx);
            }
        }
        cx.send(from, Message::DiskLostHeard { number });
    }

    /// Counts a peer's acknowledgement of the loss.
    pub(super) fn on_disk_lost_heard(
        &mut self,
        from: NodeId,
        number: u64,
        cx: &mut Context<'_, Self>,
    ) {
        let others = self.all_others();
        let Some(rejoin) = &mut self.rejoin else {
            return;
        };
        if rejoin.number != number || rejoin.is_known {
            return;
        }
        rejoin.missing.retain(|(member, _)| *member != from);
        if rejoin.missing.is_empty() {
            (rejoin.is_known, rejoin.missing) = (true, others);
            (rejoin.due, rejoin.wait_ns) = (cx.now(), self.config.resend_after_ns);
            self.rejoin_if_due(cx);
        }
    }

    /// Sends the page of versions that follows `after`.
    pub(super) fn on_copy(
        &mut self,
        from: NodeId,
        number: u64,
        after: Option<&Bytes>,
        cx: &mut Context<'_, Self>,
    ) {
        // Only once per rejoin, because 65,536 raises would exhaust the counters.
        if self.returns.insert(from, number) != Some(number) {
            self.replica.raise_floor(WRITES_UNKNOWN_MAX, cx);
        }
        let (registers, has_more) = self.replica.page(after, &self.config);
        let purges = self.replica.purges;
        let message = Message::Versions { number, registers, has_more, purges };
        cx.send(from, message);
    }

    /// Stores a page of versions on the rejoining node.
    pub(super) fn on_versions(
        &mut self,
        from: NodeId,
        number: u64,
        registers: &[(Bytes, Version)],
        (has_more, purges): (bool, Purges<Timestamp>),
        cx: &mut Context<'_, Self>,
    ) {
        let Some(mut rejoin) =
            self.rejoin.take_if(|rejoin| rejoin.is_known && rejoin.number == number)
        else {
            return;
        };
        let is_next = |&&mut (member, ref last): &&mut (NodeId, Option<Bytes>)| {
            member == from && registers.first().is_none_or(|(key, _)| last.as_ref() < Some(key))
        };
        let Some((_, last)) = rejoin.missing.iter_mut().find(is_next) else {
            self.rejoin = Some(rejoin);
            return;
        };
        let greatest = &mut rejoin.purges;
        greatest.entered = greatest.entered.max(purges.entered);
        greatest.dropped = greatest.dropped.max(purges.dropped);
        greatest.floor = greatest.floor.max(purges.floor);
        for (key, version) in registers {
            greatest.floor = greatest.floor.max(version.timestamp);
            let is_possible = self.config.is_possible(key, version);
            if !is_possible || self.replica.store(key, version, cx) == Kept::Full {
                self.ignore();
            }
        }
        if let Some((key, _)) = registers.last().filter(|_| has_more) {
            *last = Some(key.clone());
            let after = last.clone();
            cx.send(from, Message::Copy { number, after });
        } else {
            rejoin.missing.retain(|(member, _)| *member != from);
        }
        if rejoin.missing.is_empty() {
            self.end_rejoin(rejoin.purges, cx);
        } else {
            self.rejoin = Some(rejoin);
        }
    }

    fn end_rejoin(&mut self, mut purges: Purges<Timestamp>, cx: &mut Context<'_, Self>) {
        purges.floor.node = self.config.id();
        self.replica.purges = purges;
        self.replica.persist_purges(Vec::new(), cx);
        self.replica.stand(Standing::Member, cx);
        self.changes = self.changes.saturating_add(1);
    }

    /// Detects storage loss: a peer has a version of this node that the node lacks.
    pub(super) fn notice_lost_disk(
        &mut self,
        peer: NodeId,
        key: &Bytes,
        version: &Version,
        cx: &mut Context<'_, Self>,
    ) -> bool {
        let known = self.replica.timestamp(key).max(self.replica.purges.floor);
        let is_lost = version.timestamp.node == self.config.id() && version.timestamp > known;
        if is_lost {
            self.replica.stand(Standing::DiskLost, cx);
            let key = key.clone();
            cx.emit_early(Event::DiskLost { peer, key });
        }
        is_lost
    }
}
