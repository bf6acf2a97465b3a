//! Message counts at the cut, and the check that each channel delivered exactly what was sent.
//!
//! Chandy and Lamport assume reliable FIFO channels. Each report lists what its node had sent when
//! it recorded its state, and what it had received when each marker arrived. The initiator compares
//! the two ends of every channel:
//!
//! | finding | reason | excused by `tolerates_loss` |
//! |---|---|---|
//! | the receiver does not record the channel | `ChannelOmitted` | no |
//! | a restart of either end may hide a message that was sent after the marker and preceded it | `RestartUnannounced` | no; the initiator informs the sender, and retries |
//! | a message that was sent after the marker preceded it | `ChannelNotFifo` | no |
//! | a message that was sent before the marker is missing | `MessagesLost` | yes |
//! | a message arrived twice | `MessagesRepeated` | yes |
//! | a recorded message arrived after a later one | `ChannelNotFifo` | yes |
//!
//! # Runs
//!
//! A *run* lasts from one start of a node to its crash. Runs have no order, because a lost disk
//! resets every counter. The check relies on causality instead. An [`Announcement`] names the
//! receiver's run, and says how many runs of the sender it has seen. If the sender had it at its cut:
//!
//! - The receiver's earlier runs ended before that cut, so they received nothing that followed it.
//! - The runs that it counts began before that cut, so none of them follows the sender's.
//!
//! An announcement stays true, so it may be late, repeated, or relayed by any node. Without a
//! restart, the check needs none. Without `Fifo`, a node announces its start to each neighbour. If
//! that message is lost, a snapshot may need one more attempt.

use alloc::vec::Vec;

use transport::NodeId;

use crate::AbortReason;

/// The most runs of a peer that one end of a channel remembers. It forgets the one that it saw first.
pub(crate) const RUNS_MAX: usize = 8;

/// The position of a message on its channel. It takes eight bytes.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct MessageNumber {
    pub(crate) run: Run,
    /// The number within the run, counted from 1, modulo 2³². An integer could take five bytes.
    sequence: [u8; 4],
}

impl MessageNumber {
    pub(crate) const fn new(run: Run, number: u64) -> Self {
        Self { run, sequence: (number as u32).to_be_bytes() }
    }

    pub(crate) const fn sequence(self) -> u32 {
        u32::from_be_bytes(self.sequence)
    }
}

/// The ID of a run: the lowest byte of its incarnation, and three random bytes for the case that a
/// lost disk repeats the incarnation.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub(crate) struct Run([u8; 4]);

impl Run {
    pub(crate) const fn new(incarnation: u64, random: u64) -> Self {
        let [.., high, middle, low] = random.to_be_bytes();
        Self([incarnation as u8, high, middle, low])
    }
}

/// The kind of start with which a run began.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub(crate) enum Start {
    /// Certainly the first, or one that reliable links report.
    #[default]
    First,
    /// Either the first, or one after a lost disk.
    EmptyLog,
    /// A restart from a log.
    Restart,
}

/// A receiver's account of the restarts of both ends of a channel, for the sender.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct Announcement {
    /// The run of the receiver.
    pub(crate) run: Run,
    /// The number of runs of the sender from which it has received a message.
    pub(crate) runs_seen: u64,
}

/// How many messages a node had sent and received at its cut. The default is none.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub struct MessageCounts {
    pub(crate) run: Run,
    pub(crate) start: Start,
    /// Whether the environment vouches for intact logs, so that no first start is announced.
    pub(crate) is_vouched: bool,
    pub(crate) tolerates_loss: bool,
    /// The outgoing channels that have been used, or have had an announcement.
    pub(crate) sent: Vec<(NodeId, Sent)>,
    /// The incoming channels that have been used, with an element for each run of the sender.
    pub(crate) received: Vec<(NodeId, Received)>,
}

impl MessageCounts {
    pub(crate) fn has_sent_to(&self, node: NodeId) -> bool {
        self.sent_to(node).is_some_and(|sent| sent.total > 0)
    }

    /// The announcement for the channel from `sender`.
    pub(crate) fn announcement(&self, sender: NodeId) -> Announcement {
        let runs_seen = self.received_from(sender).map(|it| it.ordinal).max().unwrap_or(0);
        Announcement { run: self.run, runs_seen }
    }

    fn sent_to(&self, node: NodeId) -> Option<&Sent> {
        self.sent.iter().find(|(to, _)| *to == node).map(|(_, sent)| sent)
    }

    fn received_from(&self, node: NodeId) -> impl Iterator<Item = &Received> {
        self.received.iter().filter(move |(from, _)| *from == node).map(|(_, received)| received)
    }
}

/// The sender's end of a channel.
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub(crate) struct Sent {
    /// The number of messages.
    pub(crate) total: u64,
    /// The runs of the receiver that have been announced.
    pub(crate) heard: Vec<Heard>,
}

/// The sender's knowledge of one run of the receiver.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub(crate) struct Heard {
    pub(crate) announcement: Announcement,
    /// The number of messages before the first announcement. They may have gone to an earlier run.
    pub(crate) sent_before: u64,
    /// Whether the receiver sent that announcement at its start, and not at some later time.
    pub(crate) is_timely: bool,
}

/// The receiver's end of a channel, for one run of the sender. Its numbers do not wrap, and 0 stands
/// for none.
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[cfg_attr(feature = "serde", derive(serde::Deserialize, serde::Serialize))]
pub(crate) struct Received {
    pub(crate) run: Run,
    /// The position of the run among those that the receiver has seen, counted from 1.
    pub(crate) ordinal: u64,
    pub(crate) highest: u64,
    /// The highest number below `highest` that has not arrived.
    pub(crate) missing: u64,
    /// The highest number that has arrived twice.
    pub(crate) repeated: u64,
    /// The highest number that the receiver's previous run may have taken, judging by the first
    /// message that this one saw.
    pub(crate) baseline: u64,
    /// Whether a message in the channel state arrived after a later one.
    pub(crate) is_reordered: bool,
    /// Whether the channel state has a message of this run that followed one of a run seen later.
    pub(crate) is_overtaken: bool,
}

impl Received {
    /// The number nearest to `highest` that equals `sequence` modulo 2³².
    pub(crate) fn locate(&self, sequence: u32) -> u64 {
        if self.highest == 0 {
            return sequence.into();
        }
        let distance = sequence.wrapping_sub(self.highest as u32).cast_signed();
        self.highest.saturating_add_signed(distance.into())
    }
}

/// One end of a channel.
#[derive(Clone, Copy)]
pub(crate) struct End<'a> {
    pub(crate) node: NodeId,
    pub(crate) counts: &'a MessageCounts,
}

/// Checks a channel that the receiver has recorded.
pub(crate) fn check_channel([sender, receiver]: [End<'_>; 2]) -> Result<(), AbortReason> {
    let (from, to) = (sender.node, receiver.node);
    let unannounced = AbortReason::RestartUnannounced { from, to };
    let (sender, receiver) = (sender.counts, receiver.counts);

    let unused = Sent::default();
    let sent = sender.sent_to(to).unwrap_or(&unused);
    let heard = sent.heard.iter().find(|heard| heard.announcement.run == receiver.run);

    // The receiver's state may hold a message that only its earlier run has counted.
    if receiver.start == Start::Restart && heard.is_none() {
        return Err(unannounced);
    }

    // A run that the announcement does not count may be later than the sender's. A node's own
    // runs are all earlier.
    let runs_seen = heard.map_or(0, |heard| heard.announcement.runs_seen);
    let may_be_later = |it: &Received| it.run != sender.run && it.ordinal > runs_seen;
    if from != to && receiver.received_from(from).any(may_be_later) {
        return Err(unannounced);
    }

    let known = receiver.received_from(from).find(|it| it.run == sender.run);
    let received = known.copied().unwrap_or_default();
    let last = received.locate(sent.total as u32);
    if received.highest > last {
        return Err(AbortReason::ChannelNotFifo { from, to });
    }
    if receiver.tolerates_loss {
        return Ok(());
    }

    let has_earlier_run = match receiver.start {
        Start::First => false,
        Start::EmptyLog => sender.is_vouched || sent.heard.len() > 1,
        Start::Restart => true,
    };
    let restart = heard.filter(|_| has_earlier_run);

    // The messages up to `excused` may have gone to an earlier run of the receiver. If the sender
    // has missed the start, the receiver's estimate of their number may be lower.
    let due = sent.total.saturating_sub(restart.map_or(0, |heard| heard.sent_before));
    let mut excused = last.checked_sub(due);
    if known.is_some() && restart.is_some_and(|heard| !heard.is_timely) {
        excused = excused.min(Some(received.baseline));
    }

    let is_reordered = |it: &Received| it.is_reordered || it.is_overtaken && it.run != sender.run;
    let missing = if received.highest < last { last } else { received.missing };
    if Some(missing) > excused {
        let may_be_excused = receiver.start == Start::EmptyLog && heard.is_none();
        Err(if may_be_excused { unannounced } else { AbortReason::MessagesLost { from, to } })
    } else if Some(received.repeated) > excused {
        Err(AbortReason::MessagesRepeated { from, to })
    } else if receiver.received_from(from).any(is_reordered) {
        Err(AbortReason::ChannelNotFifo { from, to })
    } else {
        Ok(())
    }
}
