//! Workload for Paxos: proposals, and queries for the decision.
//!
//! Each proposal has a unique value, which its retries repeat. A cluster decides only once, so all
//! clients start together, at a random time that lets faults begin first. Pauses are short until a
//! node learns the decision.
//!
//! After the faults, every node must serve a query and a proposal. While there is no decision, the
//! queries come first, and only one node proposes, so that it cannot rely on the ballot of another.
//!
//! In the history, a proposal is a compare-and-set from nil, and a query is a read.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::case::{Case, nanos};
use concord_harness::clients::{
    Answer, Dialogue, Kind, Load, Obstacle, Repetition, any_node, backoff,
};
use concord_harness::disks::{LostDisks, WipedDisks};
use concord_harness::linearizable::KvHistory;
use consistency::Value;
use consistency::history::OperationId;
use consistency::model::{KvInput, KvOutput};
use paxos_core::invariants::InvariantChecker;
use paxos_core::{Config, Event, Paxos, Phase, Request};
use simulator::{Cluster, Violation, WorkloadContext};
use transport::internal::SortedSet;
use transport::{NodeId, RequestId, Time};

/// The greatest value that any client proposes. Later operations are all queries.
const VALUES_MAX: u64 = 1_000;
/// The time window in which all clients start their first operation.
const BURST_NS: u64 = 20_000_000;
/// The name of the one register in the history.
const KEY: &str = "decision";

type Cx<'a> = WorkloadContext<'a, Paxos<u64>>;

/// The proposals and queries of all clients.
pub(crate) struct Proposals {
    pub(super) history: KvHistory,
    /// Records the proposed values, for the validity check.
    checker: Rc<RefCell<InvariantChecker<u64>>>,
    chaos_ns: u64,
    next_value: u64,
    /// The nodes that have learned the decision since their last restart.
    learned: SortedSet<NodeId>,
    nodes: usize,
    pub(super) disks: LostDisks,
    /// Whether a lost disk is wiped, instead of being declared.
    runs_founding: bool,
    /// Shared with the invariants.
    pub(super) wiped: Rc<RefCell<WipedDisks>>,
    /// How often a wiped node has reported its loss.
    pub(super) stays_out: u64,
    proposes_late: bool,
    load: LoadStage,
}

/// The progress of the load after the faults, while there is no decision.
enum LoadStage {
    NotStarted,
    /// These nodes have reported that there is no decision.
    Querying(SortedSet<NodeId>),
    Proposing,
}

/// An operation in progress.
pub(crate) struct Pending {
    id: OperationId,
    /// The proposed value, or `None` for a query.
    value: Option<u64>,
}

impl Proposals {
    pub(super) fn new(
        case: &Case,
        chaos: Duration,
        checker: Rc<RefCell<InvariantChecker<u64>>>,
        proposes_late: bool,
    ) -> Self {
        Self {
            history: KvHistory::new(case),
            checker,
            chaos_ns: nanos(chaos),
            next_value: 0,
            learned: SortedSet::new(),
            nodes: case.nodes as usize,
            disks: LostDisks::default(),
            runs_founding: case.runs_founding,
            wiped: Rc::default(),
            stays_out: 0,
            proposes_late,
            load: LoadStage::NotStarted,
        }
    }

    /// Whether `nodes` has every node whose disk was not wiped.
    fn has_all_intact(&self, nodes: &SortedSet<NodeId>) -> bool {
        (0..self.nodes as u32)
            .map(NodeId)
            .all(|node| nodes.contains(&node) || self.may_stay_out(node))
    }

    fn operation(&mut self, client: usize, kind: Kind, now: Time) -> Result<Pending, Violation> {
        let value = (kind == Kind::Write && self.next_value < VALUES_MAX).then(|| {
            self.next_value += 1;
            self.next_value
        });

        let name = Value::from(KEY);
        let input = match value {
            Some(value) => KvInput::cas(name, Value::Nil, to_value(value)),
            None => KvInput::get(name),
        };
        let id = self.history.begin(client, input, now)?;
        Ok(Pending { id, value })
    }
}

impl Dialogue for Proposals {
    type Process = Paxos<u64>;
    type Operation = Pending;

    /// The run ends as soon as every node knows the decision.
    const SETTLING: Option<Duration> = None;

    fn operations_after_heal(_: usize) -> u64 {
        1
    }

    fn begin(&mut self, client: usize, _: u64, cx: &mut Cx<'_>) -> Result<Pending, Violation> {
        // After the faults, client 0 always proposes, so that there is a decision.
        let proposes = cx.choose(4) < 3 || (cx.is_healed() && client == 0);
        let may_propose = cx.is_healed() || !self.proposes_late;
        let kind = if proposes && may_propose { Kind::Write } else { Kind::Read };
        self.operation(client, kind, cx.now())
    }

    fn request(&mut self, _: usize, id: RequestId, pending: &mut Pending) -> Request<u64> {
        match pending.value {
            Some(value) => {
                self.checker.borrow_mut().propose(value);
                Request::Propose { id, value }
            }
            None => Request::Learn { id },
        }
    }

    fn answer(
        &mut self,
        client: usize,
        pending: &mut Pending,
        event: Event<u64>,
        now: Time,
    ) -> Result<Answer, Violation> {
        let output = match (&event, pending.value) {
            (Event::Unknown { .. }, _) => return Ok(Answer::Unknown),
            (Event::Refused { .. }, _) => return Ok(Answer::Refused(None)),
            (Event::Decided { value, is_own, .. }, Some(own)) if *is_own == (*value == own) => {
                if *is_own {
                    KvOutput::Done
                } else {
                    KvOutput::Found(to_value(*value))
                }
            }
            (Event::Decided { value, is_own, .. }, None) if !*is_own => {
                KvOutput::Value(to_value(*value))
            }
            (Event::Undecided { .. }, None) => KvOutput::Value(Value::Nil),
            _ => {
                let request =
                    pending.value.map_or("query".into(), |own| format!("proposal of {own}"));
                let detail = format!("client {client} received {event:?} for its {request}");
                return Err(Violation::new("answers", detail));
            }
        };
        self.history.done(pending.id, output, now)?;
        Ok(Answer::Done)
    }

    /// A retry proposes the same value, and a query has no effect.
    fn repetition(pending: &Pending) -> Repetition {
        match pending.value {
            Some(_) => Repetition::Idempotent,
            None => Repetition::Harmless,
        }
    }

    fn give_up(
        &mut self,
        client: usize,
        pending: Pending,
        is_in_doubt: bool,
        now: Time,
    ) -> Result<(), Violation> {
        self.history.give_up(client, pending.id, is_in_doubt, now)
    }

    fn heard(&mut self, node: NodeId, event: &Event<u64>) -> Result<(), Violation> {
        if let (Event::Undecided { .. }, LoadStage::Querying(served)) = (event, &mut self.load) {
            served.insert(node);
        }

        let detail = match event {
            Event::Learned { value } if !self.learned.insert(node) => {
                format!("learned {value}, its second decision without a restart")
            }
            Event::RecordsLost { ballot } if ballot.round == 0 && self.may_stay_out(node) => {
                self.stays_out += 1;
                return Ok(());
            }
            Event::RecordsLost { ballot } => {
                format!("runs without a record of its {ballot}, or stays out with its own disk")
            }
            _ => return Ok(()),
        };
        Err(Violation::new("answers", format!("{node} {detail}")))
    }

    fn crashed(&mut self, node: NodeId) {
        self.learned.remove(&node);
    }

    fn replace_disk(&mut self, node: NodeId, cluster: &Cluster<'_, Paxos<u64>>) -> Option<Config> {
        if self.runs_founding {
            let quorums = cluster.config(node)?.quorums();
            return self.wiped.borrow_mut().wipe(node, cluster, |has_disk| {
                quorums.is_read_quorum(has_disk) && quorums.is_write_quorum(has_disk)
            });
        }

        let config = cluster.config(node)?.clone().replaces_lost_disk(true);
        let is_rejoining = |paxos: &Paxos<u64>| paxos.phase() == Phase::Rejoining;
        let can_lose = self.disks.can_lose(node, &config, cluster, is_rejoining);
        can_lose.then_some(config)
    }

    /// Gives up more often than the default, because many operations share a single decision.
    fn back_off(&self, node: &mut NodeId, _: Option<NodeId>, cx: &mut Cx<'_>) -> Option<Duration> {
        let gives_up = !cx.is_healed() && cx.choose(6) == 5;
        let pause = backoff(cx);
        *node = any_node(cx);
        (!gives_up).then_some(pause)
    }

    fn start_ns(&self, cx: &mut Cx<'_>) -> u64 {
        cx.choose(self.chaos_ns)
    }

    fn pause_max_ns(&self, mean_ns: u64) -> u64 {
        if self.learned.is_empty() { BURST_NS } else { mean_ns.saturating_mul(2) }
    }

    fn is_settled(&self) -> bool {
        self.has_all_intact(&self.learned)
    }
}

impl Load for Proposals {
    const KINDS: &[Kind] = &[Kind::Read, Kind::Write];

    fn is_ready(&self, _: usize, kind: Kind) -> bool {
        kind == Kind::Read
            || self.checker.borrow().decided().is_some()
            || matches!(&self.load, LoadStage::Querying(served) if self.has_all_intact(served))
    }

    fn may_stay_out(&self, node: NodeId) -> bool {
        self.wiped.borrow().contains(node)
    }

    fn begin_load(
        &mut self,
        client: usize,
        kind: Kind,
        cx: &mut Cx<'_>,
    ) -> Result<Pending, Violation> {
        match (kind, &self.load) {
            (Kind::Write, _) => self.load = LoadStage::Proposing,
            (_, LoadStage::NotStarted) => self.load = LoadStage::Querying(SortedSet::new()),
            _ => {}
        }
        self.operation(client, kind, cx.now())
    }

    /// A node that serves a proposal knows the decision, and has nothing else to catch up on.
    fn lag(_: &Cx<'_>) -> Option<Obstacle> {
        None
    }
}

fn to_value(value: u64) -> Value {
    Value::from(i64::try_from(value).unwrap_or(i64::MAX))
}
