//! The time of each follower's last contact with each leader, on which reads and leases rely.
//!
//! A follower that accepts a message from its leader has not elected another leader yet. With
//! leases, it also promises not to vote for one election timeout (dissertation §6.4.1), except in a
//! leadership transfer. The rule `lease-promise` checks this, including across restarts.

use std::time::Duration;

use concord_harness::raft_checks::halves;
use kv::Command;
use raft_core::{Members, Message, Position, Raft, Term};
use simulator::{Cluster, Violation};
use transport::internal::SortedMap;
use transport::{NodeId, Time};

use super::KvNode;

/// The shortest no-vote period in real time: the election timeout of 150 ms, on a clock that runs
/// 10% fast. A lease must not be longer.
const NO_VOTE_PERIOD: Duration = Duration::from_nanos(150_000_000 * 10 / 11);

pub(super) struct Contacts {
    has_leases: bool,
    /// Keyed by (follower, leader).
    latest: SortedMap<(NodeId, NodeId), Contact>,
    /// The (follower, leader) pairs whose latest message may still be queued behind a pause or a
    /// slow step.
    queued: Vec<(NodeId, NodeId)>,
    /// The latest time at which each node is known to have promised not to vote.
    promises: SortedMap<NodeId, Time>,
    /// The receiver, the candidate and the term of a vote request that arrives during a promise.
    forbidden: Option<(NodeId, NodeId, Term)>,
}

/// The latest message of a leader's highest term to a follower.
struct Contact {
    term: Term,
    /// The latest time at which the follower may have handled it.
    at: Time,
}

impl Contacts {
    pub(super) const fn new(has_leases: bool) -> Self {
        Self {
            has_leases,
            latest: SortedMap::new(),
            queued: Vec::new(),
            promises: SortedMap::new(),
            forbidden: None,
        }
    }

    pub(super) fn on_message(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<Command>,
        cluster: &Cluster<'_, KvNode>,
    ) {
        let Some(node) = cluster.process(to) else {
            return;
        };
        let raft = node.raft();
        let (term, now, is_idle) = (message.term(), cluster.now(), cluster.is_idle(to));
        if is_idle {
            self.queued.retain(|(follower, _)| *follower != to);
        }

        match message {
            Message::Append { .. }
            | Message::AppendMembers { .. }
            | Message::InstallSnapshot { .. }
                if term >= raft.term() =>
            {
                // A paused node's term lags, so the guard also admits messages of an earlier term.
                if self.latest.get(&(to, from)).is_none_or(|latest| latest.term <= term) {
                    self.latest.insert((to, from), Contact { term, at: now });
                    if !is_idle && !self.queued.contains(&(to, from)) {
                        self.queued.push((to, from));
                    }
                }

                // A node without any record has acknowledged nothing.
                let follows = term == raft.term() && raft.leader() == Some(from);
                let is_accepted = is_idle && follows && !may_drop(node, message);
                if is_accepted && !cluster.durable(to).is_empty() {
                    self.promises.insert(to, now);
                }
            }
            Message::Vote { .. } if self.has_leases && is_idle => {
                let is_bound =
                    self.promises.get(&to).is_some_and(|&at| now.since(at) < NO_VOTE_PERIOD);
                let has_granted = raft.term() == term && raft.vote() == Some(from);
                self.forbidden = (is_bound && !has_granted).then_some((to, from, term));
            }
            _ => {}
        }
    }

    pub(super) fn after_step(&mut self, raft: &Raft<Command>, now: Time) -> Result<(), Violation> {
        let node = raft.config().id();
        for link in self.queued.iter().filter(|(follower, _)| *follower == node) {
            if let Some(contact) = self.latest.get_mut(link) {
                contact.at = now;
            }
        }

        match self.forbidden.take_if(|(voter, ..)| *voter == node) {
            Some((_, candidate, term)) if raft.term() == term && raft.vote() == Some(candidate) => {
                let detail = format!(
                    "{node} votes for {candidate} in {term}, while a leader's lease may rely on it"
                );
                Err(Violation::new("lease-promise", detail))
            }
            _ => Ok(()),
        }
    }

    pub(super) fn crashed(&mut self, node: NodeId) {
        self.queued.retain(|(follower, _)| *follower != node);
        self.forbidden.take_if(|(voter, ..)| *voter == node);
    }

    /// The earliest time at which contact with a follower can confirm a read sent at `sent`.
    pub(super) fn earliest(&self, sent: Time) -> Time {
        if self.has_leases { lease_before(sent) } else { sent }
    }

    /// Whether a write quorum of `members` has received a message of the leader's current term, at
    /// or after `since`.
    pub(super) fn confirm(&self, leader: &Raft<Command>, members: &Members, since: Time) -> bool {
        let node = leader.config().id();
        let has_contact = |peer: &NodeId| {
            let contact = self.latest.get(&(*peer, node));
            *peer == node || contact.is_some_and(|it| it.term == leader.term() && it.at >= since)
        };
        halves(members).all(|voters| voters.is_write_quorum(has_contact))
    }
}

/// Whether the backpressure of `replica` may drop a leader's message before Raft sees it. A dropped
/// message is not acknowledged, so no lease relies on it.
///
/// The lag at which appends are dropped is private, so any lag counts for one that leaves a gap.
fn may_drop(node: &KvNode, message: &Message<Command>) -> bool {
    let KvNode::InMemory(kv, _) = node else {
        return false;
    };

    let (raft, applied) = (kv.raft(), kv.machine().applied());
    let is_lagging = applied < raft.commit_index();
    let is_loading = raft.snapshot().is_some_and(|snapshot| applied < snapshot.position().index);
    let leaves_gap = |previous: &Position| previous.index > raft.log().last().index;
    match message {
        Message::Append { previous, entries, .. } => {
            is_lagging && leaves_gap(previous) && !entries.is_empty()
        }
        Message::AppendMembers { previous, .. } => is_lagging && leaves_gap(previous),
        Message::InstallSnapshot { commands, is_last, .. } => {
            is_loading && (*is_last || !commands.is_empty())
        }
        _ => false,
    }
}

/// The start of the longest lease that is still valid at `time`.
pub(super) fn lease_before(time: Time) -> Time {
    Time::from_nanos(time.as_nanos().saturating_sub(NO_VOTE_PERIOD.as_nanos() as u64))
}
