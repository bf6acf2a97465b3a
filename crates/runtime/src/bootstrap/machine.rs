//! The sans-IO state machine that decides whether a node founds a cluster, joins one, or waits.
//!
//! An empty data directory gets a random *token*. The node then works in rounds: it queries all
//! initial members, itself included, and takes the first row that matches.
//!
//! | stage | the reports of a round | next |
//! |---|---|---|
//! | empty | one has this node's token among those of the initial members | member, with the ID of that position |
//! | empty | the leader has reserved an ID | reserved |
//! | empty | one is of a cluster | empty; it requests an ID |
//! | empty | all initial members are empty and know of no cluster, with the same list and the tokens of the previous round | member, with its position in the list as ID, if it is listed |
//! | reserved | the leader has added it | learner |
//! | learner | the leader has promoted it, or it leads itself | member |
//! | any | otherwise | the same, without a timeout |
//!
//! # Invariants
//!
//! - **An initial ID is used by one data directory.** A directory never becomes empty again, so two
//!   equal rounds prove that all initial members were empty at one instant between them. Whatever
//!   was founded before the last such instant has left no trace on them, and each later initial member has
//!   a token of that instant. One round would not do: its reports can be of different times.
//! - **An initial member that is late still founds**, by the first row. Otherwise the first one would wait
//!   for a majority that waits to be added.
//! - **A removed node never rejoins**: only the stage *reserved* asks to be added.
//! - **A namesake is removed only while it is silent**, and while its name leads to the new node.
//! - The caller stores the state before it reports it or acts on it.

use std::fmt;

use transport::NodeId;

/// The most addresses in a round, in a report, and in each list of the state.
pub(super) const ADDRESSES_MAX: usize = 128;

/// A node and the address at which it is dialled.
pub(super) type Peer = (NodeId, String);

#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(super) enum Stage {
    #[default]
    Empty,
    Reserved(NodeId),
    Learner(NodeId),
    Member(NodeId),
}

/// The durable state of a node.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct State {
    pub(super) token: u64,
    pub(super) stage: Stage,
    /// The tokens of the initial members, if this node is one of them.
    pub(super) founders: Vec<u64>,
    /// The addresses of the initial members, as configured.
    pub(super) list: Vec<String>,
    /// The members, this node included.
    pub(super) peers: Vec<Peer>,
    /// Addresses that an edit of the list has replaced. They are never dialled.
    pub(super) replaced: Vec<String>,
}

/// A request to the leader. Other nodes only report.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(super) struct Query {
    pub(super) address: String,
    pub(super) token: u64,
    /// The stage that the node wants to leave. `None`: it has no request.
    pub(super) stage: Option<Stage>,
}

/// The response to a query.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub(super) struct Report {
    pub(super) address: String,
    pub(super) state: State,
    pub(super) has_leader: bool,
    /// From an empty node: its last round has found a cluster, perhaps at nodes that are not listed.
    pub(super) sees_cluster: bool,
    /// From the leader: the next stage of the querying node, or why it has to wait.
    pub(super) verdict: Option<Result<Stage, String>>,
}

/// The address that was queried, and its report or why there is none.
pub(super) type Reply = (String, Result<Report, String>);

/// Why a node is not a member yet.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Waiting {
    /// No cluster was found, and these initial members prevent founding one: each with the reason.
    InitialMembers(Vec<(String, String)>),
    /// No cluster was found, and this node is not listed.
    Unlisted,
    /// A cluster exists, but has no leader. If a majority of it is lost, it needs forced recovery.
    NoLeader,
    /// The leader is adding this node. The text is its last objection, or empty.
    Leader(String),
}

/// A running node's view of its cluster.
#[derive(Clone, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub struct View {
    /// The leader, if one is known.
    pub leader: Option<NodeId>,
    /// Voters and learners, including those whose addition or removal is not committed.
    pub members: Vec<NodeId>,
    /// The voters of the newest membership.
    pub voters: Vec<NodeId>,
    /// The addresses in the log.
    pub addresses: Vec<(NodeId, String)>,
    /// The peers to which a link is up.
    pub connected: Vec<NodeId>,
}

/// A step by which the leader admits a node. Each is complete when it is committed, and can be
/// repeated.
#[derive(Clone, Debug, Eq, PartialEq)]
pub enum Change {
    /// Allocates an ID that was never used, for a node at this address.
    Reserve(String),
    /// Removes a member.
    Remove(NodeId),
    /// Adds a learner at this address.
    Learn(NodeId, String),
    /// Promotes the learner at this address.
    Promote(NodeId, String),
}

#[derive(Clone, Debug)]
pub(super) struct Machine {
    pub(super) address: String,
    pub(super) state: State,
    /// The tokens of the previous round, if all initial members were empty in it.
    previous: Option<Vec<u64>>,
    /// The members that the previous round has named. Empty if it has found no cluster.
    hints: Vec<String>,
    pub(super) waiting: Option<Waiting>,
}

impl Stage {
    pub(super) const fn id(self) -> Option<NodeId> {
        match self {
            Self::Empty => None,
            Self::Reserved(id) | Self::Learner(id) | Self::Member(id) => Some(id),
        }
    }
}

impl Machine {
    /// Starts with a stored state, and with the address and list of the configuration.
    pub(super) fn new(address: String, list: Vec<String>, mut state: State) -> Self {
        state.relist(list);
        if let Some(id) = state.stage.id() {
            state.replaced.retain(|old| *old != address);
            state.set_address(id, &address);
        }
        Self { address, state, previous: None, hints: Vec::new(), waiting: None }
    }

    /// The query of the next round, and its targets. A round begins after the previous one has ended.
    pub(super) fn round(&self) -> (Query, Vec<String>) {
        let State { token, stage, list, peers, replaced, .. } = &self.state;
        let stage = match stage {
            Stage::Empty if self.hints.is_empty() => None,
            Stage::Member(_) => None,
            stage => Some(*stage),
        };
        let mut targets = list.clone();
        for address in self.hints.iter().chain(peers.iter().map(|peer| &peer.1)) {
            if !targets.contains(address) && !replaced.contains(address) {
                targets.push(address.clone());
            }
        }
        targets.truncate(ADDRESSES_MAX);
        (Query { address: self.address.clone(), token: *token, stage }, targets)
    }

    pub(super) const fn sees_cluster(&self) -> bool {
        !self.hints.is_empty()
    }

    /// Takes the replies of a round.
    pub(super) fn step(&mut self, replies: &[Reply]) {
        // A stale name can lead to another node, whose report says nothing about the one queried.
        let reports = replies.iter().filter_map(|(target, reply)| {
            reply.as_ref().ok().filter(|report| report.address == *target)
        });
        let is_other = |report: &&Report| report.state.token != self.state.token;
        let members: Vec<&Report> =
            reports.filter(is_other).filter(|it| it.state.stage != Stage::Empty).collect();
        let previous = self.previous.take();
        self.hints.clear();
        if self.state.stage == Stage::Empty && members.is_empty() {
            return self.found(replies, previous);
        }
        let named = members.iter().flat_map(|report| &report.state.peers);
        self.hints.extend(named.map(|peer| peer.1.clone()));
        self.waiting = Some(match members.iter().any(|report| report.has_leader) {
            true => Waiting::Leader(String::new()),
            false => Waiting::NoLeader,
        });
        if self.state.stage == Stage::Empty {
            members.iter().for_each(|report| self.adopt(&report.state));
        }
        for report in members {
            self.follow(report);
        }
        if matches!(self.state.stage, Stage::Member(_)) {
            self.waiting = None;
        }
    }

    fn found(&mut self, replies: &[Reply], previous: Option<Vec<u64>>) {
        let Some(position) = self.state.list.iter().position(|it| *it == self.address) else {
            return self.waiting = Some(Waiting::Unlisted);
        };
        let (mut tokens, mut missing) = (Vec::new(), Vec::new());
        for listed in &self.state.list {
            let reply = replies.iter().find(|(target, _)| target == listed);
            let why = match reply.map(|(_, reply)| reply) {
                None => "no response".to_owned(),
                Some(Err(why)) => why.clone(),
                Some(Ok(it)) if it.address != *listed => format!("it leads to {}", it.address),
                Some(Ok(it)) if it.sees_cluster => "it has found a cluster".to_owned(),
                Some(Ok(it)) if it.state.list != self.state.list => {
                    format!("it has another list: {}", it.state.list.join(","))
                }
                Some(Ok(it))
                    if (*listed == self.address) != (it.state.token == self.state.token) =>
                {
                    "two nodes have this name, or copies of one data directory".to_owned()
                }
                Some(Ok(it)) => {
                    tokens.push(it.state.token);
                    continue;
                }
            };
            missing.push((listed.clone(), why));
        }
        if !missing.is_empty() {
            return self.waiting = Some(Waiting::InitialMembers(missing));
        }
        self.waiting = None;
        if previous.as_ref() != Some(&tokens) {
            return self.previous = Some(tokens);
        }
        self.state.peers = (1..).map(NodeId).zip(self.state.list.iter().cloned()).collect();
        (self.state.stage, self.state.founders) = (Stage::Member(founder(position)), tokens);
    }

    /// Takes the ID that another initial member has recorded for this data directory.
    fn adopt(&mut self, other: &State) {
        let position = other.founders.iter().position(|token| *token == self.state.token);
        let id = position.map(founder).filter(|id| other.address_of(*id).is_some());
        if let Some(id) = id {
            (self.state.stage, self.state.founders) = (Stage::Member(id), other.founders.clone());
        }
    }

    /// Takes the verdict and the addresses in the report of a member.
    fn follow(&mut self, report: &Report) {
        match (self.state.stage, &report.verdict) {
            (Stage::Empty, Some(Ok(next @ Stage::Reserved(_)))) => self.state.stage = *next,
            (Stage::Reserved(id), Some(Ok(Stage::Learner(_)))) => {
                self.state.stage = Stage::Learner(id);
            }
            (Stage::Learner(id), Some(Ok(Stage::Member(_)))) => {
                self.state.stage = Stage::Member(id);
            }
            (_, Some(Err(why))) => self.waiting = Some(Waiting::Leader(why.clone())),
            _ => {}
        }
        let Some(own) = self.state.stage.id() else {
            return;
        };
        self.state.set_address(own, &self.address);
        for (id, address) in &report.state.peers {
            if self.state.address_of(*id).is_none() {
                self.state.set_address(*id, address);
            }
        }
    }

    /// Takes the view of the running node. Returns whether it needs another round.
    pub(super) fn observe(&mut self, view: &View) -> bool {
        let Some(own) = self.state.stage.id() else {
            return true;
        };
        let is_voter = view.voters.contains(&own);
        // The leader's verdict may have been lost, and only a committed learner is promoted.
        if is_voter && self.state.stage == Stage::Reserved(own) {
            self.state.stage = Stage::Learner(own);
        }
        if is_voter && view.leader == Some(own) {
            self.state.stage = Stage::Member(own);
        }
        if is_voter && view.leader.is_some() {
            // A greater ID may belong to a member that this node's log does not name yet.
            let is_kept =
                |id: &NodeId| view.members.contains(id) || view.members.iter().all(|it| it < id);
            self.state.peers.retain(|(id, _)| is_kept(id));
        }
        for (id, address) in &view.addresses {
            if *id != own && view.members.contains(id) {
                self.state.set_address(*id, address);
            }
        }
        let lacks_address = view.members.iter().any(|id| self.state.address_of(*id).is_none());
        self.state.stage != Stage::Member(own) || lacks_address
    }
}

impl State {
    pub(super) fn address_of(&self, id: NodeId) -> Option<&str> {
        self.peers.iter().find(|peer| peer.0 == id).map(|peer| peer.1.as_str())
    }

    fn set_address(&mut self, id: NodeId, address: &str) {
        if self.replaced.iter().any(|old| old == address) {
            return;
        }
        match self.peers.iter().position(|peer| peer.0 == id) {
            Some(at) => address.clone_into(&mut self.peers[at].1),
            None if self.peers.len() < ADDRESSES_MAX => self.peers.push((id, address.to_owned())),
            None => {}
        }
    }

    /// Takes an edited list: each new address replaces the one that has left its position. If all
    /// have left, the cluster was moved or copied, and the unlisted addresses are outdated too.
    fn relist(&mut self, list: Vec<String>) {
        let old = std::mem::replace(&mut self.list, list);
        if self.stage == Stage::Empty {
            return;
        }
        let is_moved = !old.is_empty() && old.iter().all(|it| !self.list.contains(it));
        if is_moved && self.list.iter().any(|it| self.replaced.contains(it)) {
            // A return to an earlier list, for example after a typing error.
            self.replaced.clear();
        }
        for (old, new) in old.iter().zip(&self.list).filter(|(_, new)| !old.contains(new)) {
            if !self.list.contains(old) {
                self.peers.iter_mut().filter(|it| it.1 == *old).for_each(|it| it.1.clone_from(new));
                self.replaced.push(old.clone());
            }
        }
        if is_moved {
            let unlisted = self.peers.extract_if(.., |peer| !self.list.contains(&peer.1));
            self.replaced.extend(unlisted.map(|peer| peer.1));
        }
        self.replaced.retain(|it| !self.list.contains(it));
        self.replaced.drain(..self.replaced.len().saturating_sub(ADDRESSES_MAX));
    }

    /// The leader's next step for a query. `named` is the report from the address in the query.
    ///
    /// # Errors
    ///
    /// Why the node has to wait.
    pub(super) fn admit(
        &self,
        view: &View,
        query: &Query,
        named: Result<Report, String>,
    ) -> Result<Change, String> {
        let address = query.address.clone();
        let named = named.map_err(|why| format!("the leader cannot reach {address}: {why}"))?;
        if named.state.token != query.token {
            return Err(format!("at the leader, {address} leads to another process"));
        }
        let Some(id) = query.stage.and_then(Stage::id) else {
            return Ok(Change::Reserve(address));
        };
        let is_learner = query.stage == Some(Stage::Learner(id));
        if is_learner && !view.members.contains(&id) {
            return Err(format!("node {} was removed: it needs an empty data directory", id.0));
        }
        let is_silent = |it: &&NodeId| !view.connected.contains(it) && view.leader != Some(**it);
        let mut silent = view.voters.iter().filter(is_silent);
        // It may be the namesake, and would stay a voter.
        if let Some(NodeId(node)) = silent.find(|it| **it != id && self.address_of(**it).is_none())
        {
            return Err(format!(
                "node {node} is silent and has no known address: start or remove it"
            ));
        }
        let is_namesake = |it: &&NodeId| **it != id && self.address_of(**it) == Some(&address);
        match view.members.iter().find(is_namesake) {
            Some(old) if view.connected.contains(old) || view.leader == Some(*old) => {
                Err(format!("node {} has the same address, and still responds", old.0))
            }
            Some(old) => Ok(Change::Remove(*old)),
            None if is_learner => Ok(Change::Promote(id, address)),
            None => Ok(Change::Learn(id, address)),
        }
    }
}

impl Change {
    /// The stage of the new node once this change is committed. `id` is the result of `Reserve`.
    pub(super) const fn completed(&self, id: NodeId) -> Option<Stage> {
        match self {
            Self::Reserve(_) => Some(Stage::Reserved(id)),
            Self::Remove(_) => None,
            Self::Learn(id, _) => Some(Stage::Learner(*id)),
            Self::Promote(id, _) => Some(Stage::Member(*id)),
        }
    }
}

impl fmt::Display for Waiting {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::InitialMembers(missing) => {
                f.write_str("no cluster was found, and a new one needs all initial members")?;
                missing.iter().try_for_each(|(address, why)| write!(f, "; {address}: {why}"))
            }
            Self::Unlisted => {
                f.write_str("no cluster was found, and this node's address is not listed")
            }
            Self::NoLeader => f.write_str("a cluster exists, but it has no leader"),
            Self::Leader(why) if why.is_empty() => f.write_str("the leader is adding this node"),
            Self::Leader(why) => write!(f, "the leader has not added this node yet: {why}"),
        }
    }
}

/// The ID of the initial member at a position of the list.
const fn founder(position: usize) -> NodeId {
    NodeId(position as u32 + 1)
}
