//! Checks of individual Paxos steps. They catch a mistake when it is made, because it only rarely
//! leads to a conflicting decision.
//!
//! | rule | statement | source |
//! |---|---|---|
//! | `response-is-true` | a response reports a state that its acceptor has had | *Paxos Made Simple*, §2.2, phases 1b and 2b |
//! | `response-is-durable` | the acceptor's disk holds at least that state | §2.5 |
//! | `proposal-is-safe` | a read quorum has promised the ballot, and its highest proposal, if any, has the same value | §2.2, P2c |
//! | `rejoin-keeps-state` | a rejoined node has at least the proposal, and more than the promise, of every other disk at its restart | rule 4 in `paxos-core`'s `rejoin.rs` |
//! | `rejoin-ends-ballots` | no ballot that was in progress at that restart continues | rule 3 in `rejoin.rs` |

use std::collections::{BTreeMap, BTreeSet};

use concord_harness::situations::Situations;
use paxos_core::{Ballot, Message, Paxos, Phase, Proposal};
use simulator::{Cluster, Violation};
use transport::{Describe, NodeId};

const REPORTS_PROPOSAL: &str = "promise with an earlier proposal";
const ADOPTS_PROPOSAL: &str = "rejoin that adopts a proposal";
pub(super) const STAYS_OUT: &str = "node that stays out";

pub(super) const SITUATIONS: &[&str] = &[REPORTS_PROPOSAL, ADOPTS_PROPOSAL, STAYS_OUT];

type Node = Paxos<u64>;
type Accepted = Option<Proposal<u64>>;

#[derive(Default)]
pub(super) struct StepChecks {
    pub(super) situations: Situations,
    /// The accepted proposals that each node has held under each promised ballot. Messages outlive
    /// crashes and lost disks, so nothing is removed.
    states: BTreeMap<(NodeId, Option<Ballot>), Vec<Accepted>>,
    /// For each rejoining node, its peers at the time of its restart.
    rejoins: BTreeMap<NodeId, Vec<Peer>>,
    /// The nodes that have lost a disk.
    pub(super) replaced: BTreeSet<NodeId>,
}

struct Peer {
    /// The peer as it would recover from its disk.
    disk: Node,
    /// Its ballot in progress.
    ballot: Option<Ballot>,
}

impl StepChecks {
    pub(super) fn begin_rejoin(&mut self, id: NodeId, disks: &[Node], cluster: &Cluster<'_, Node>) {
        let peers = cluster.nodes().zip(disks).filter(|&(peer, _)| peer != id);
        let peers = peers.map(|(peer, disk)| Peer {
            disk: disk.clone(),
            ballot: cluster.process(peer).and_then(Paxos::ballot),
        });
        self.rejoins.insert(id, peers.collect());
        self.replaced.insert(id);
    }

    pub(super) fn after_step(
        &mut self,
        node: &Node,
        cluster: &Cluster<'_, Node>,
    ) -> Result<(), Violation> {
        if !is_acceptor(node) {
            return Ok(());
        }

        let id = node.config().id();
        let accepted = node.acceptor().accepted().cloned();
        if let Some(peers) = self.rejoins.remove(&id) {
            peers.iter().try_for_each(|peer| check_rejoin(node, peer, cluster))?;
            self.situations.add(ADOPTS_PROPOSAL, accepted.is_some().into());
        }

        let states = self.states.entry((id, node.acceptor().promised())).or_default();
        if states.contains(&accepted) {
            return Ok(());
        }
        states.push(accepted.clone());

        // A proposer accepts its own proposal before it sends it.
        let own = accepted.filter(|proposal| Some(proposal.ballot) == node.ballot());
        own.map_or(Ok(()), |proposal| self.check_proposal(node, &proposal))
    }

    /// Checks a message when it arrives. `disk` is its sender, as it would recover now.
    pub(super) fn check_response(
        &mut self,
        to: NodeId,
        message: &Message<u64>,
        disk: &Node,
    ) -> Result<(), Violation> {
        let from = disk.config().id();
        let (promised, accepted, is_true) = match message {
            Message::Promise { ballot, accepted } => {
                self.situations.add(REPORTS_PROPOSAL, accepted.is_some().into());
                let is_true = self.held(from, Some(*ballot)).contains(accepted);
                (Some(*ballot), ballot_of(accepted), is_true)
            }
            Message::State { promised, accepted, .. } => {
                (*promised, ballot_of(accepted), self.held(from, *promised).contains(accepted))
            }
            Message::Accepted { ballot } => {
                let ballot = Some(*ballot);
                (ballot, ballot, self.held(from, ballot).iter().any(|it| ballot_of(it) == ballot))
            }
            _ => return Ok(()),
        };
        let violation = |rule, fact: String| {
            let message = collapse_whitespace(&Node::message(message));
            Err(Violation::new(rule, format!("{from} sent \"{message}\" to {to}, but {fact}")))
        };

        if !is_true {
            return violation("response-is-true", self.describe_promise(from, promised));
        }

        // A replaced disk need not hold a response that its receiver can no longer count.
        let is_behind = disk.acceptor().promised() < promised || accepted_ballot(disk) < accepted;
        if is_behind && is_acceptor(disk) && !self.replaced.contains(&from) {
            let fact = format!("after a restart, {}", describe(disk));
            return violation("response-is-durable", fact);
        }
        Ok(())
    }

    fn check_proposal(&self, proposer: &Node, proposal: &Proposal<u64>) -> Result<(), Violation> {
        let quorums = proposer.config().quorums();
        let ballot = Some(proposal.ballot);
        let reports = |&node: &NodeId| {
            self.held(node, ballot).iter().filter(move |&accepted| ballot_of(accepted) < ballot)
        };

        // The check does not know which quorum the proposer used, so try each promise that is
        // compatible with the value as the one with the highest accepted ballot.
        let allows = |report: &&Accepted| report.iter().all(|it| it.value == proposal.value);
        let is_safe = quorums.members().flat_map(reports).filter(allows).any(|highest| {
            let is_lower = |report: &Accepted| ballot_of(report) <= ballot_of(highest);
            quorums.is_read_quorum(|node| reports(node).any(is_lower))
        });
        if is_safe {
            return Ok(());
        }

        let promises = quorums.members().map(|&node| self.describe_promise(node, ballot));
        let promises = promises.collect::<Vec<_>>().join("; ");
        let Proposal { ballot, value } = proposal;
        let detail = format!("{} proposes {value} in {ballot}, but {promises}", ballot.node);
        Err(Violation::new("proposal-is-safe", detail))
    }

    fn held(&self, node: NodeId, promised: Option<Ballot>) -> &[Accepted] {
        self.states.get(&(node, promised)).map_or(&[], Vec::as_slice)
    }

    fn describe_promise(&self, node: NodeId, promised: Option<Ballot>) -> String {
        match self.held(node, promised).first() {
            None => format!("{node} never made that promise"),
            Some(None) => format!("{node} had accepted nothing when it promised"),
            Some(Some(Proposal { ballot, value })) => {
                format!("{node} had accepted {value} in {ballot} when it promised")
            }
        }
    }
}

fn check_rejoin(node: &Node, peer: &Peer, cluster: &Cluster<'_, Node>) -> Result<(), Violation> {
    // A peer that knows the decision responds with it, so the node must not return as an acceptor.
    if peer.disk.decided().is_some()
        || accepted_ballot(node) < accepted_ballot(&peer.disk)
        || node.acceptor().promised() <= peer.disk.acceptor().promised()
    {
        let [node, peer] = [node, &peer.disk].map(describe);
        let detail = format!("after its rejoin, {node}; but on disk before it, {peer}");
        return Err(Violation::new("rejoin-keeps-state", detail));
    }

    // A ballot that never reached its owner's disk may be started again after a crash.
    if let Some(ballot) = peer.ballot.filter(|&it| Some(it) <= peer.disk.acceptor().promised())
        && cluster.process(ballot.node).and_then(Paxos::ballot) == Some(ballot)
    {
        let id = node.config().id();
        let detail = format!("{} still runs {ballot}, from before {id} rejoined", ballot.node);
        return Err(Violation::new("rejoin-ends-ballots", detail));
    }
    Ok(())
}

fn is_acceptor(node: &Node) -> bool {
    !matches!(node.phase(), Phase::Decided | Phase::Rejoining)
}

fn ballot_of(accepted: &Accepted) -> Option<Ballot> {
    accepted.as_ref().map(|proposal| proposal.ballot)
}

fn accepted_ballot(node: &Node) -> Option<Ballot> {
    node.acceptor().accepted().map(|proposal| proposal.ballot)
}

/// A node with its promise and its proposal, or with its decision.
pub(super) fn describe(node: &Node) -> String {
    let id = node.config().id();
    let accepted = match node.acceptor().accepted() {
        Some(Proposal { ballot, value }) => format!("{value} in {ballot}"),
        None => "nothing".to_owned(),
    };
    match (node.phase(), node.decided(), node.acceptor().promised()) {
        (Phase::Rejoining, ..) => format!("{id} is rejoining"),
        (_, Some(value), _) => format!("{id} has decided {value}"),
        (_, None, Some(ballot)) => format!("{id} has promised {ballot} and accepted {accepted}"),
        (_, None, None) => format!("{id} has promised nothing and accepted {accepted}"),
    }
}

/// Removes the padding of a trace line.
fn collapse_whitespace(line: &str) -> String {
    line.split_whitespace().collect::<Vec<_>>().join(" ")
}
