//! Checks on Raft candidates and leaders. They count the votes and acknowledgements delivered to a
//! node independently of the node's own counts. Each step, including the one that wins an election,
//! is judged against the membership from before it.
//!
//! | rule | holds if |
//! |---|---|
//! | `pre-vote` | a node campaigns only with the pre-votes of a quorum, or after `TimeoutNow` (dissertation §9.6) |
//! | `election-quorum` | a new leader has the votes of a quorum in its term, in both halves of a joint membership (§5.2, §6) |
//! | `commit-quorum` | a leader commits only an entry of its term that a write quorum has acknowledged (§5.4.2) |
//! | `match-index` | a response from an earlier term does not raise the match index of its sender (figure 2) |
//! | `membership-change` | a leader appends a membership only after the previous one and an entry of its term are committed, and changes the voters only by joint consensus (§6) |
//! | `check-quorum` | a running leader that loses contact with a write quorum steps down (dissertation §6.2) |

use std::collections::BTreeSet;
use std::time::Duration;

use raft_core::parts::AppendResult;
use raft_core::{Command, Index, Members, Message, Raft, Role, Term};
use simulator::Violation;
use transport::internal::SortedMap;
use transport::{NodeId, Time};

use super::halves;

/// How long a leader may be out of contact with a quorum: two default election timeouts, with room
/// for clock drift and for the transmission of a snapshot chunk.
const SILENCE_MAX: Duration = Duration::from_millis(700);

/// A leader takes a step for each heartbeat. After a longer gap it was paused or busy, and has yet
/// to read its messages.
const STEP_GAP_MAX: Duration = Duration::from_millis(50);

#[derive(Default)]
pub(super) struct Leaders {
    /// The grants delivered so far, as (receiver, kind, granted term, sender).
    grants: BTreeSet<(NodeId, Grant, Term, NodeId)>,
    /// The latest term in which each node was a candidate.
    campaigns: SortedMap<NodeId, Term>,
    leader_states: SortedMap<NodeId, LeaderState>,
    /// The state of each node after its latest step in another role than leader.
    baselines: SortedMap<NodeId, Baseline>,
}

/// The state that a node brings to an election.
struct Baseline {
    members: Members,
    members_since: Index,
}

impl Baseline {
    fn new<T>(raft: &Raft<T>, members: &Members) -> Self {
        Self { members: members.clone(), members_since: raft.members_since() }
    }
}

#[derive(Clone, Copy, Eq, Ord, PartialEq, PartialOrd)]
enum Grant {
    PreVote,
    TimeoutNow,
    Vote,
}

/// A leader's state after its previous step.
struct LeaderState {
    term: Term,
    commit: Index,
    members: Members,
    members_since: Index,
    peers: SortedMap<NodeId, Peer>,
    /// Whether a message of an earlier term has arrived since that step.
    has_stale_message: bool,
    last_step: Time,
    /// The start of the period in which it must have contact with a quorum.
    monitored_since: Time,
}

/// A summary of the messages that a leader has received from one peer.
#[derive(Clone, Copy, Default)]
struct Peer {
    matched: Index,
    last_contact: Time,
}

impl Leaders {
    pub(super) fn on_message<T>(
        &mut self,
        from: NodeId,
        to: NodeId,
        message: &Message<T>,
        now: Time,
    ) {
        let grant = match *message {
            Message::PreVoteReply { term, granted: true } => Some((Grant::PreVote, term)),
            Message::VoteReply { term, granted: true } => Some((Grant::Vote, term)),
            Message::TimeoutNow { term } => term.next().map(|next| (Grant::TimeoutNow, next)),
            _ => None,
        };
        self.grants.extend(grant.map(|(grant, term)| (to, grant, term, from)));

        let Some(tenure) = self.leader_states.get_mut(&to) else {
            return;
        };
        tenure.has_stale_message |= message.term() < tenure.term;
        if message.term() == tenure.term {
            let peer = tenure.peers.entry(from).or_default();
            peer.last_contact = now;
            if let Message::AppendReply { verdict: AppendResult::Matched { index }, .. } = *message
            {
                peer.matched = peer.matched.max(index);
            }
        }
    }

    pub(super) fn crashed(&mut self, node: NodeId) {
        self.leader_states.remove(&node);
        self.baselines.remove(&node);
    }

    pub(super) fn after_step<T: Command>(
        &mut self,
        raft: &Raft<T>,
        now: Time,
    ) -> Result<(), Violation> {
        let (node, term) = (raft.config().id(), raft.term());
        let Some(members) = raft.members() else {
            return Ok(());
        };

        let is_current = |baseline: &Baseline| {
            baseline.members_since == raft.members_since() && baseline.members == *members
        };
        if raft.role() != Role::Leader && !self.baselines.get(&node).is_some_and(is_current) {
            self.baselines.insert(node, Baseline::new(raft, members));
        }

        match raft.role() {
            Role::Leader => match self.leader_states.get_mut(&node).filter(|it| it.term == term) {
                Some(tenure) => {
                    tenure.check_matches(raft)?;
                    tenure.check_commit(raft)?;
                    tenure.check_change(raft, members, now)?;
                    tenure.check_quorum_contact(node, now)
                }
                None => self.begin_tenure(raft, members, now),
            },
            Role::Candidate if self.campaigns.insert(node, term) != Some(term) => {
                self.check_campaign(node, term, members)
            }
            _ => Ok(()),
        }
    }

    /// Checks the step in which a node has become the leader.
    fn begin_tenure<T>(
        &mut self,
        raft: &Raft<T>,
        members: &Members,
        now: Time,
    ) -> Result<(), Violation> {
        // A node has no baseline if it wins in its first step. The first leader of a cluster appends
        // the initial members, which is no change.
        let node = raft.config().id();
        let changed_from = self.baselines.remove(&node).filter(|it| it.members != *members);
        let baseline = changed_from.unwrap_or_else(|| Baseline::new(raft, members));
        self.check_election(node, raft.term(), &baseline.members)?;

        let mut tenure = LeaderState::new(raft, baseline, now);
        tenure.check_change(raft, members, now)?;
        self.leader_states.insert(node, tenure);
        Ok(())
    }

    fn check_campaign(&self, node: NodeId, term: Term, members: &Members) -> Result<(), Violation> {
        let is_transfer = !self.granted(node, Grant::TimeoutNow, term).is_empty();
        let granted = self.granted(node, Grant::PreVote, term);
        if is_transfer || is_election_quorum(members, node, &granted) {
            return Ok(());
        }
        let granted = names(&[&[node], &granted[..]].concat());
        let detail = format!(
            "{node} campaigns in {term} with pre-votes only from {granted}, \
             which is not a quorum of the members {members}"
        );
        Err(Violation::new("pre-vote", detail))
    }

    fn check_election(&self, node: NodeId, term: Term, members: &Members) -> Result<(), Violation> {
        let granted = self.granted(node, Grant::Vote, term);
        if is_election_quorum(members, node, &granted) {
            return Ok(());
        }
        let granted = names(&[&[node], &granted[..]].concat());
        let detail = format!(
            "{node} leads {term} with votes only from {granted}, \
             which is not a quorum of the members {members}"
        );
        Err(Violation::new("election-quorum", detail))
    }

    /// The peers whose grant has reached `node`.
    fn granted(&self, node: NodeId, grant: Grant, term: Term) -> Vec<NodeId> {
        let range = (node, grant, term, NodeId(0))..=(node, grant, term, NodeId(u32::MAX));
        self.grants.range(range).map(|&(.., from)| from).collect()
    }
}

impl LeaderState {
    fn new<T>(raft: &Raft<T>, baseline: Baseline, now: Time) -> Self {
        Self {
            term: raft.term(),
            commit: raft.commit_index(),
            members: baseline.members,
            members_since: baseline.members_since,
            peers: SortedMap::new(),
            has_stale_message: false,
            last_step: now,
            monitored_since: now,
        }
    }

    fn check_matches<T: Command>(&mut self, raft: &Raft<T>) -> Result<(), Violation> {
        if !std::mem::take(&mut self.has_stale_message) {
            return Ok(());
        }

        let acknowledged = |id| self.peers.get(&id).map_or(Index(0), |peer| peer.matched);
        let peers = raft.status().peers;
        let Some(peer) = peers.iter().find(|peer| peer.matched > acknowledged(peer.id)) else {
            return Ok(());
        };

        let detail = format!(
            "{} counts entry {} as stored by {}, which has not acknowledged it in {}",
            raft.config().id(),
            peer.matched,
            peer.id,
            self.term
        );
        Err(Violation::new("match-index", detail))
    }

    /// Uses the membership from before the step, because a commit may append the next one.
    fn check_commit<T>(&mut self, raft: &Raft<T>) -> Result<(), Violation> {
        let (node, index) = (raft.config().id(), raft.commit_index());
        if index <= std::mem::replace(&mut self.commit, index) {
            return Ok(());
        }
        let holds = |id: &NodeId| match *id == node {
            true => raft.durable_index() >= index,
            false => self.peers.get(id).is_some_and(|peer| peer.matched >= index),
        };

        let detail = if raft.log().term_at(index) != Some(self.term) {
            let older = raft.log().term_at(index).unwrap_or_default();
            format!(
                "{node} leads {}, and commits entry {index} of {older} by counting replicas",
                self.term
            )
        } else if !halves(&self.members).all(|voters| voters.is_write_quorum(holds)) {
            let holders: Vec<NodeId> = self.members.ids().into_iter().filter(holds).collect();
            let (holders, members) = (names(&holders), &self.members);
            format!(
                "{node} commits entry {index}, durable only on {holders}, \
                 which is not a quorum of the members {members}"
            )
        } else {
            return Ok(());
        };
        Err(Violation::new("commit-quorum", detail))
    }

    fn check_change<T>(
        &mut self,
        raft: &Raft<T>,
        new: &Members,
        now: Time,
    ) -> Result<(), Violation> {
        // The index falls to zero when the entry is compacted.
        if raft.members_since() <= self.members_since {
            return Ok(());
        }
        let old = std::mem::replace(&mut self.members, new.clone());
        let old_index = std::mem::replace(&mut self.members_since, raft.members_since());
        self.monitored_since = now;

        let overlaps = match new.outgoing() {
            Some(outgoing) => !old.is_joint() && outgoing == old.voters(),
            None => new.voters() == old.voters(),
        };
        let reason = if old_index > raft.commit_index() {
            format!("before entry {old_index} with {old} is committed")
        } else if raft.log().term_at(raft.commit_index()) != Some(self.term) {
            format!("before it has committed an entry in {}", self.term)
        } else if !overlaps {
            format!("directly after {old}")
        } else {
            return Ok(());
        };
        let detail = format!("{} appends the membership {new} {reason}", raft.config().id());
        Err(Violation::new("membership-change", detail))
    }

    fn check_quorum_contact(&mut self, node: NodeId, now: Time) -> Result<(), Violation> {
        if now.since(std::mem::replace(&mut self.last_step, now)) > STEP_GAP_MAX {
            self.monitored_since = now;
        }
        if now.since(self.monitored_since) <= SILENCE_MAX {
            return Ok(());
        }

        let is_in_contact = |id: &NodeId| {
            *id == node
                || self.peers.get(id).is_some_and(|it| now.since(it.last_contact) <= SILENCE_MAX)
        };
        if halves(&self.members).all(|voters| voters.is_write_quorum(is_in_contact)) {
            return Ok(());
        }
        let detail = format!("{node} still leads after losing its quorum for {SILENCE_MAX:?}");
        Err(Violation::new("check-quorum", detail))
    }
}

/// Whether these peers and the candidate itself are an election quorum.
fn is_election_quorum(members: &Members, candidate: NodeId, granted: &[NodeId]) -> bool {
    halves(members)
        .all(|voters| voters.is_read_quorum(|id| *id == candidate || granted.contains(id)))
}

fn names(nodes: &[NodeId]) -> String {
    let names: Vec<String> = nodes.iter().map(NodeId::to_string).collect();
    if names.is_empty() { "nobody".to_owned() } else { names.join(" ") }
}
