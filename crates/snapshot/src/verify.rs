//! The snapshot verifier: checks that a cut is consistent and that its channel states are exact.
//!
//! Both functions are pure and independent of the snapshot algorithm. All their input is in their
//! arguments, so they can check any algorithm.
//!
//! # Rules
//!
//! 0. *every-member*: the cut has a state of each member, and of no other node.
//! 1. *no-orphan* (Mattern 1989, section 6): for all nodes `i` and `j`, the cut's clock of `i` has
//!    no more steps of `j` than the cut contains. Otherwise a message is received before the cut
//!    and sent after it.
//! 2. *channel-exact* (Chandy and Lamport 1985, section 3.1): the recorded state of the channel
//!    from `i` to `j` consists of the messages that `i` sent to `j` before its cut, without those
//!    that `j` received before its cut, in the same order.
//! 3. *distinct-messages*: received messages are matched with sent ones by content. So there is no
//!    verdict if it would depend on which of two equal messages was received.

use alloc::collections::BTreeMap;
use alloc::vec::Vec;

use clocks::VectorClock;
use thiserror::Error;
use transport::NodeId;

pub use crate::journal::{Direction, JournalEntry, Journaled, Page, Paged};

/// A violation of snapshot consistency, or missing evidence for it.
///
/// ```
/// use snapshot::transport::NodeId;
/// use snapshot::verify::InvariantViolation;
/// let violation =
///     InvariantViolation::Orphan { from: NodeId(0), to: NodeId(1), known: 5, recorded: 4 };
/// assert_eq!(violation.rule(), "no-orphan");
/// let text = "n1's state knows step 5 of n0, whose state was recorded at step 4";
/// assert_eq!(violation.to_string(), text);
/// ```
#[derive(Clone, Debug, Eq, Error, PartialEq)]
#[non_exhaustive]
pub enum InvariantViolation {
    /// A state depends on a step that is after the cut.
    #[error(
        "{to}'s state knows step {known} of {from}, whose state was recorded at step {recorded}"
    )]
    Orphan {
        /// The node that took the step. It sent the message, or one that led to it.
        from: NodeId,
        /// The node whose state depends on it.
        to: NodeId,
        /// The number of the step.
        known: u64,
        /// The number of the last step before the cut.
        recorded: u64,
    },
    /// A message was received before the cut and sent after it.
    #[error("message {place} from {from} to {to} is received before the cut and sent after it")]
    ReceivedBeforeSent {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The index of the message in the channel, from 0.
        place: usize,
    },
    /// A message was in transit and is not recorded.
    #[error("message {place} from {from} to {to} was in transit but is not recorded")]
    Missing {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The index of the message in the channel, from 0.
        place: usize,
    },
    /// A recorded message was not in transit, or not at this position.
    #[error("entry {place} recorded from {from} to {to} was not in transit")]
    Extra {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The index of the entry in the recorded channel, from 0.
        place: usize,
    },
    /// A message was received but never sent, or received more often than sent.
    #[error("entry {place} that {to} received from {from} was not sent")]
    NeverSent {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The index among the messages received on this channel, from 0.
        place: usize,
    },
    /// The cut has no state of a member.
    #[error("{node} is a member and not in the cut")]
    MemberMissing {
        /// The member.
        node: NodeId,
    },
    /// The cut has a state of a node that is not a member.
    #[error("{node} is in the cut and not a member")]
    Stranger {
        /// The node.
        node: NodeId,
    },
    /// Equal messages were sent on a channel, and some of them were received before the cut. The
    /// verdict may depend on which ones, and that is unknown. Number the messages, or stamp them
    /// with [`Traced`](crate::trace::Traced).
    #[error("message {place} from {from} to {to} is equal to another one that was received")]
    Ambiguous {
        /// The sender.
        from: NodeId,
        /// The receiver.
        to: NodeId,
        /// The index of the message in the channel, from 0.
        place: usize,
    },
    /// A node has no clock, or its journal is shorter than its cut requires.
    #[error("{node} is not in the evidence")]
    NoEvidence {
        /// The node.
        node: NodeId,
    },
}

impl InvariantViolation {
    /// The name of the violated rule.
    #[must_use]
    pub const fn rule(&self) -> &'static str {
        match self {
            Self::Orphan { .. } | Self::ReceivedBeforeSent { .. } => "no-orphan",
            Self::Missing { .. } | Self::Extra { .. } => "channel-exact",
            Self::NeverSent { .. } => "sent-before-received",
            Self::MemberMissing { .. } | Self::Stranger { .. } => "every-member",
            Self::Ambiguous { .. } => "distinct-messages",
            Self::NoEvidence { .. } => "evidence",
        }
    }
}

/// Checks that a cut is consistent, given the vector clocks at which its states were recorded.
/// O(n²).
///
/// `cut` holds the clock of each of the `members`. The slots of the clocks belong to them in
/// ascending order of their IDs, as in [`Traced`](crate::trace::Traced), whatever the order of the
/// slice. The members are an argument because a cut without one of them may look consistent.
///
/// ```
/// use snapshot::clocks::VectorClock;
/// use snapshot::transport::NodeId;
/// use snapshot::verify::{InvariantViolation, verify_cut};
///
/// let members = [NodeId(0), NodeId(1)];
/// let clock = |counters: &[u64]| VectorClock::from_counters(counters);
/// let consistent = [(NodeId(0), clock(&[4, 1])?), (NodeId(1), clock(&[3, 2])?)];
/// assert_eq!(verify_cut(&members, &consistent.into()), Ok(()));
///
/// // n1 depends on step 5 of n0, which n0 had not yet taken.
/// let orphan = [(NodeId(0), clock(&[4, 1])?), (NodeId(1), clock(&[5, 2])?)];
/// let violation =
///     InvariantViolation::Orphan { from: NodeId(0), to: NodeId(1), known: 5, recorded: 4 };
/// assert_eq!(verify_cut(&members, &orphan.into()), Err(violation));
///
/// let violation = InvariantViolation::MemberMissing { node: NodeId(0) };
/// assert_eq!(verify_cut(&members, &[].into()), Err(violation));
/// # Ok::<(), snapshot::clocks::ClockError>(())
/// ```
///
/// # Errors
///
/// [`InvariantViolation::MemberMissing`], [`InvariantViolation::Stranger`],
/// [`InvariantViolation::Orphan`]; [`InvariantViolation::NoEvidence`] when a clock has events in
/// more slots than there are members.
pub fn verify_cut(
    members: &[NodeId],
    cut: &BTreeMap<NodeId, VectorClock>,
) -> Result<(), InvariantViolation> {
    if let Some(&node) = members.iter().find(|member| !cut.contains_key(member)) {
        return Err(InvariantViolation::MemberMissing { node });
    }
    if let Some(&node) = cut.keys().find(|node| !members.contains(node)) {
        return Err(InvariantViolation::Stranger { node });
    }

    for (&to, clock) in cut {
        // Steps in a slot without a member could not be compared with any recorded state.
        let beyond = clock.as_slice().get(cut.len()..).unwrap_or(&[]);
        if beyond.iter().any(|&count| count > 0) {
            return Err(InvariantViolation::NoEvidence { node: to });
        }

        // Rule 1: a node's own entry counts its steps before the cut. A higher entry elsewhere can
        // only come from a message that it sent afterwards.
        for (slot, (&from, own)) in cut.iter().enumerate() {
            let known = clock.get(slot);
            let recorded = own.get(slot);
            if known > recorded {
                return Err(InvariantViolation::Orphan { from, to, known, recorded });
            }
        }
    }
    Ok(())
}

/// The message journal of one node, and the position of the cut in it.
#[derive(Debug)]
pub struct NodeCut<'a, M> {
    /// Every message it sent and received, in order.
    pub journal: &'a [JournalEntry<M>],
    /// The number of these entries before the cut.
    pub entries: usize,
}

impl<M> Clone for NodeCut<'_, M> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<M> Copy for NodeCut<'_, M> {}

impl<M> NodeCut<'_, M> {
    fn before(&self) -> Option<&[JournalEntry<M>]> {
        self.journal.get(..self.entries)
    }
}

/// Checks the recorded channel states against the journals of both ends.
///
/// It checks every recorded channel, and every pair of nodes that exchanged messages before the
/// cut. The messages of a channel should be distinct: if only some of several equal messages were
/// received before the cut, the result is inconclusive. O(nodes² × entries + m²) for `m` messages
/// on a channel.
///
/// ```
/// use snapshot::transport::NodeId;
/// use snapshot::verify::{Direction, InvariantViolation, JournalEntry, NodeCut, verify_channels};
///
/// let (n0, n1) = (NodeId(0), NodeId(1));
/// let entry = |direction, peer, message| JournalEntry { direction, peer, message };
/// // n0 sends 'a' and 'b' before its cut; n1 receives 'a' before its own.
/// let sent = [entry(Direction::Sent, n1, 'a'), entry(Direction::Sent, n1, 'b')];
/// let received = [entry(Direction::Received, n0, 'a')];
/// let cuts = [
///     (n0, NodeCut { journal: &sent[..], entries: 2 }),
///     (n1, NodeCut { journal: &received[..], entries: 1 }),
/// ]
/// .into();
///
/// assert_eq!(verify_channels(&[((n0, n1), vec!['b'])].into(), &cuts), Ok(()));
/// let violation = InvariantViolation::Missing { from: n0, to: n1, place: 1 };
/// assert_eq!(verify_channels(&[((n0, n1), vec![])].into(), &cuts), Err(violation));
/// ```
///
/// # Errors
///
/// [`InvariantViolation::ReceivedBeforeSent`], [`InvariantViolation::NeverSent`],
/// [`InvariantViolation::Missing`], [`InvariantViolation::Extra`],
/// [`InvariantViolation::Ambiguous`], [`InvariantViolation::NoEvidence`].
pub fn verify_channels<M: PartialEq>(
    channels: &BTreeMap<(NodeId, NodeId), Vec<M>>,
    cuts: &BTreeMap<NodeId, NodeCut<'_, M>>,
) -> Result<(), InvariantViolation> {
    let ends = channels.keys().flat_map(|&(from, to)| [from, to]);
    if let Some(node) = ends.into_iter().find(|node| !cuts.contains_key(node)) {
        return Err(InvariantViolation::NoEvidence { node });
    }

    // All pairs are checked, so that a channel that the snapshot omits counts as recorded empty.
    for (&from, sender) in cuts {
        for (&to, receiver) in cuts {
            let recorded = channels.get(&(from, to)).map_or(&[][..], Vec::as_slice);
            verify_channel((from, to), sender, receiver, recorded)?;
        }
    }
    Ok(())
}

fn verify_channel<M: PartialEq>(
    (from, to): (NodeId, NodeId),
    sender: &NodeCut<'_, M>,
    receiver: &NodeCut<'_, M>,
    recorded: &[M],
) -> Result<(), InvariantViolation> {
    let sent_before = sender.before().ok_or(InvariantViolation::NoEvidence { node: from })?;
    let received_before = receiver.before().ok_or(InvariantViolation::NoEvidence { node: to })?;
    let all_sent: Vec<&M> = messages_with(sender.journal, Direction::Sent, to).collect();
    let sent_len = messages_with(sent_before, Direction::Sent, to).count();

    // Find the sent messages that were received before the cut, by matching each received message
    // with the first equal unmatched one. Any other matching could only find more violations, so a
    // violation found here is real.
    let mut is_matched: Vec<bool> = all_sent.iter().map(|_| false).collect();
    let mut first_unmatched = 0;
    for (place, message) in messages_with(received_before, Direction::Received, from).enumerate() {
        let candidates = all_sent.iter().zip(&is_matched).enumerate().skip(first_unmatched);
        let mut matching =
            candidates.filter(|(_, (sent, matched))| !**matched && **sent == message);
        let Some((index, _)) = matching.next() else {
            return Err(InvariantViolation::NeverSent { from, to, place });
        };

        // Rule 1: the only match was sent after the sender's cut.
        if index >= sent_len {
            let place = index;
            return Err(InvariantViolation::ReceivedBeforeSent { from, to, place });
        }

        if let Some(matched) = is_matched.get_mut(index) {
            *matched = true;
        }
        while is_matched.get(first_unmatched).is_some_and(|matched| *matched) {
            first_unmatched = first_unmatched.saturating_add(1);
        }
    }

    // Rule 3: if an unmatched message equals a matched one, swapping them could change the verdict.
    let candidates = all_sent.iter().zip(&is_matched).enumerate();
    for (place, (message, _)) in candidates.filter(|(_, (_, matched))| !**matched) {
        let mut received = all_sent.iter().zip(&is_matched).filter(|(_, matched)| **matched);
        if received.any(|(other, _)| other == message) {
            return Err(InvariantViolation::Ambiguous { from, to, place });
        }
    }

    // Rule 2: whatever was sent before the cut and not received was in transit, and must equal the
    // recording, in order.
    let sent = all_sent.iter().zip(&is_matched).take(sent_len).enumerate();
    let mut in_transit = sent.filter(|(_, (_, matched))| !**matched);
    let mut entries = recorded.iter().enumerate();
    loop {
        match (in_transit.next(), entries.next()) {
            (None, None) => return Ok(()),
            (Some((place, (sent, _))), Some((entry, message))) if *sent != message => {
                // Either the sent message was skipped, or the recorded one was added.
                let is_skipped = recorded.iter().skip(entry).all(|later| later != *sent);
                return Err(if is_skipped {
                    InvariantViolation::Missing { from, to, place }
                } else {
                    let place = entry;
                    InvariantViolation::Extra { from, to, place }
                });
            }
            (Some(_), Some(_)) => {}
            (Some((place, _)), None) => {
                return Err(InvariantViolation::Missing { from, to, place });
            }
            (None, Some((place, _))) => return Err(InvariantViolation::Extra { from, to, place }),
        }
    }
}

fn messages_with<M>(
    entries: &[JournalEntry<M>],
    direction: Direction,
    peer: NodeId,
) -> impl Iterator<Item = &M> {
    let matching =
        move |entry: &&JournalEntry<M>| entry.direction == direction && entry.peer == peer;
    entries.iter().filter(matching).map(|entry| &entry.message)
}
