//! The message counts of one node, which `counts.rs` compares at each cut.
//!
//! Every message of the process gets the next number of its channel. The counts are not persisted,
//! so after a restart they begin anew at both ends of the node's channels:
//!
//! | links | how the peers learn of it | what a peer does |
//! |---|---|---|
//! | reliable | `Fifo` resets the link, and delivers no earlier message | it counts both directions from zero |
//! | other | its messages name its run, and it announces its start | it counts the messages of each run from zero, and excuses those that it has sent so far |
//!
//! A peer replies to an announcement with its own. If a snapshot fails because either was lost,
//! its initiator takes the announcement from a report, and relays it.
//!
//! A node with an empty log cannot tell a first start from a lost disk, unless the environment
//! vouches for intact logs. Its peer then excuses messages only if it knows of another run.
//!
//! # Damage
//!
//! Some faults do not show in the counts. After one of them, the node aborts every snapshot:
//!
//! - The process has used a channel that the topology omits.
//! - With [`Restarts::AreLosses`], one end of a used channel has restarted.

mod inbound;
pub(crate) use inbound::Arrival;

use alloc::vec::Vec;

use transport::NodeId;
use transport::internal::SortedMap;
use transport::wrapper::Links;

use self::inbound::Inbound;
use crate::AbortReason;
use crate::counts::{
    Announcement, Heard, MessageCounts, MessageNumber, RUNS_MAX, Received, Run, Sent, Start,
};

#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Ledger {
    run: Run,
    start: Start,
    is_vouched: bool,
    pub(crate) tolerates_loss: bool,
    pub(crate) restarts: Restarts,
    outbound: SortedMap<NodeId, Sent>,
    /// The runs of each sender, in the order of their first messages.
    inbound: SortedMap<NodeId, Vec<Inbound>>,
    /// The number of link resets that have been applied.
    resets: u64,
    damage: Option<AbortReason>,
}

/// What a restart means for the messages that may have been in transit.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum Restarts {
    AreExcused,
    AreLosses,
}

impl Ledger {
    pub(crate) fn new(tolerates_loss: bool) -> Self {
        Self {
            run: Run::default(),
            start: Start::First,
            is_vouched: false,
            tolerates_loss,
            restarts: Restarts::AreExcused,
            outbound: SortedMap::new(),
            inbound: SortedMap::new(),
            resets: 0,
            damage: None,
        }
    }

    /// Names the run of a node that has no reliable links.
    pub(crate) const fn begin_run(&mut self, run: Run, start: Start, is_vouched: bool) {
        self.run = run;
        self.start = start;
        self.is_vouched = is_vouched;
    }

    /// Counts a message to a member, and returns its number.
    pub(crate) fn on_send(&mut self, to: NodeId) -> MessageNumber {
        let sent = self.outbound.entry(to).or_default();
        sent.total = sent.total.saturating_add(1);
        MessageNumber::new(self.run, sent.total)
    }

    /// Counts a message from a member.
    pub(crate) fn on_receive(&mut self, from: NodeId, number: MessageNumber) -> Arrival {
        let keeps_gaps = !self.tolerates_loss;
        let runs = self.inbound.entry(from).or_default();
        let is_newest = runs.last().is_some_and(|newest| newest.run() == number.run);
        if let Some(inbound) = runs.iter_mut().rfind(|inbound| inbound.run() == number.run) {
            return match inbound.insert(number.sequence(), keeps_gaps) {
                Arrival::InOrder if !is_newest => Arrival::Overtaken(number.run),
                arrival => arrival,
            };
        }

        let mut inbound = Inbound::starting_at(number, runs_seen(runs).saturating_add(1));
        let arrival = inbound.insert(number.sequence(), keeps_gaps);
        remember(runs, inbound);
        arrival
    }

    /// The announcement for the channel from `sender`.
    pub(crate) fn announcement(&self, sender: NodeId) -> Announcement {
        let runs_seen = self.inbound.get(&sender).map_or(0, |runs| runs_seen(runs));
        Announcement { run: self.run, runs_seen }
    }

    /// Handles an announcement of `receiver`. `is_timely` is whether it was sent at the start.
    pub(crate) fn hear(&mut self, receiver: NodeId, announcement: Announcement, is_timely: bool) {
        let Sent { total, heard } = self.outbound.entry(receiver).or_default();
        match heard.iter_mut().find(|known| known.announcement.run == announcement.run) {
            Some(known) => known.announcement = announcement,
            None => remember(heard, Heard { announcement, sent_before: *total, is_timely }),
        }
    }

    /// Begins the counts anew for each reliable link that was reset since the last call.
    pub(crate) fn apply_resets(&mut self, links: &Links) {
        if links.resets() == self.resets {
            return;
        }

        for peer in links.reset_since(self.resets) {
            let has_sent = self.outbound.remove(&peer).is_some();
            let has_received = self.inbound.remove(&peer).is_some();
            if (has_sent || has_received) && self.restarts == Restarts::AreLosses {
                self.on_loss(AbortReason::LossAtRestart { node: peer });
            }
        }
        self.resets = links.resets();
    }

    /// Notes a loss that the counts do not show.
    pub(crate) fn on_loss(&mut self, reason: AbortReason) {
        if !self.tolerates_loss {
            self.on_damage(reason);
        }
    }

    /// Notes a fault that nothing excuses.
    pub(crate) fn on_damage(&mut self, reason: AbortReason) {
        self.damage.get_or_insert(reason);
    }

    /// The reason why this node takes part in no snapshot.
    pub(crate) fn damage(&self) -> Option<AbortReason> {
        self.damage.clone()
    }

    /// The counts at this node's cut, so far without the incoming channels.
    pub(crate) fn cut(&self) -> Result<MessageCounts, AbortReason> {
        if let Some(reason) = self.damage() {
            return Err(reason);
        }

        Ok(MessageCounts {
            run: self.run,
            start: self.start,
            is_vouched: self.is_vouched,
            tolerates_loss: self.tolerates_loss,
            sent: self.outbound.iter().map(|(&to, sent)| (to, sent.clone())).collect(),
            received: Vec::new(),
        })
    }

    /// The counts of the channel from `from`, for each run of that node.
    pub(crate) fn received(&self, from: NodeId) -> impl Iterator<Item = Received> {
        self.inbound.get(&from).into_iter().flatten().map(Inbound::received)
    }
}

/// The number of runs that a channel has seen, including those that it has forgotten.
fn runs_seen(runs: &[Inbound]) -> u64 {
    runs.last().map_or(0, |newest| newest.received().ordinal)
}

fn remember<T>(runs: &mut Vec<T>, run: T) {
    if runs.len() == RUNS_MAX {
        runs.remove(0);
    }
    runs.push(run);
}
