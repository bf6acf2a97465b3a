//! A liveness check under sustained load, between the end of the faults and the operator's repairs.
//!
//! A pause in client traffic, a restart or a membership change resolves many stalls, and would hide
//! them. The leader therefore receives writes, and reads more often than it sends heartbeats,
//! throughout these stages:
//!
//! | stage | ends when | violation otherwise |
//! |---|---|---|
//! | electing | a leader has committed an entry of its term, and its membership | `progress` |
//! | catching up | every member has applied what was committed then, and has completed a request of each kind | `progress` |
//! | compacting | every member has compacted what was committed at the end of the previous stage | the log bound |
//!
//! All nodes are running, so a quorum exists. The members are those of the leader's configuration,
//! including learners. If an earlier membership change completes, the check restarts.
//!
//! # The log bound
//!
//! Once all members have caught up, no snapshot transfer retains entries. The next snapshot begins
//! within one interval, but may keep entries that a follower has yet to acknowledge. The following
//! snapshot cannot. So an entry is compacted after two intervals plus the time to write a snapshot.

use std::fmt::Debug;
use std::time::Duration;

use raft_core::{Index, Raft, Role, Term};
use simulator::Violation;
use transport::environment::Choose;
use transport::internal::SortedMap;
use transport::{NodeId, RequestId, Time};

/// The interval between two ticks. It is below the heartbeat interval of 30 ms, even on a fast
/// clock.
pub const LOAD_TICK: Duration = Duration::from_millis(20);

/// The time limit for the check: twice the longest timeout that a lost message can trigger.
const TIMEOUT: Duration = Duration::from_secs(20);

/// How long a healthy node may take to write a snapshot.
const SNAPSHOT_TIME_MAX: Duration = Duration::from_secs(2);

/// The longest snapshot interval that is checked. The writes for a longer interval would dominate
/// the cost of a run.
const INTERVAL_MAX: u64 = 64;

const TICKS_PER_SPARSE_WRITE: u64 = 10;

/// A kind of request that every member must complete.
pub trait RequestKind: Copy + Debug + Ord {
    /// A linearizable read.
    const READ: Self;
    /// A request that appends a log entry.
    const WRITE: Self;
    /// The name under which the program's guide lists the log bound.
    const LOG_RULE: &'static str;
}

/// The sans-IO check. Its owner calls [`tick`](Self::tick) every [`LOAD_TICK`], sends the requests,
/// and reports their outcomes.
#[derive(Debug)]
pub struct ProgressCheck<K> {
    kinds: Vec<K>,
    deadline: Time,
    ticks: u64,
    writes: Writes,
    stage: Stage,
    members: Vec<NodeId>,
    probes: SortedMap<(NodeId, K), Probe>,
    /// The time at which each member had applied two snapshot intervals beyond the target.
    snapshot_due: SortedMap<NodeId, Time>,
}

/// The rate of writes before the last stage. They can both cause and end a stall, so it varies
/// between runs.
#[derive(Clone, Copy, Debug)]
enum Writes {
    Dense,
    Sparse,
    /// Sparse, and none while a member lags: a compaction restarts a stalled snapshot transfer.
    PausedByLag,
}

#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Stage {
    Electing,
    CatchingUp(Index),
    Compacting(Index),
    Done,
}

/// The requests of one kind at one member.
#[derive(Debug, Default)]
struct Probe {
    pending: Option<RequestId>,
    last_error: Option<String>,
    has_succeeded: bool,
}

/// The observed state of a running node.
#[derive(Clone, Debug)]
pub struct NodeProgress {
    id: NodeId,
    term: Term,
    /// The members, if the node is the leader and has committed its configuration and an entry of
    /// its term.
    leads: Option<Vec<NodeId>>,
    commit: Index,
    applied: Index,
    compacted: Index,
    interval: Option<u64>,
}

impl NodeProgress {
    /// Observes a node. `interval` is the number of entries that triggers a snapshot, or `None` if
    /// the node may keep its log.
    #[must_use]
    pub fn new<T>(raft: &Raft<T>, interval: Option<u64>) -> Self {
        let is_established = raft.role() == Role::Leader
            && raft.log().term_at(raft.commit_index()) == Some(raft.term())
            && raft.members_since() <= raft.commit_index();
        Self {
            id: raft.config().id(),
            term: raft.term(),
            leads: raft.members().filter(|_| is_established).map(raft_core::Members::ids),
            commit: raft.commit_index(),
            applied: raft.applied(),
            compacted: raft.log().base().index,
            interval: interval.filter(|entries| *entries <= INTERVAL_MAX),
        }
    }
}

impl<K: RequestKind> ProgressCheck<K> {
    /// Starts the check. Call it when the faults end.
    pub fn new(kinds: Vec<K>, now: Time, choices: &mut impl Choose) -> Self {
        Self {
            kinds,
            deadline: now + TIMEOUT,
            ticks: 0,
            writes: match choices.choose(4) {
                0 => Writes::Sparse,
                3 => Writes::Dense,
                _ => Writes::PausedByLag,
            },
            stage: Stage::Electing,
            members: Vec::new(),
            probes: SortedMap::new(),
            snapshot_due: SortedMap::new(),
        }
    }

    /// Returns the requests to send now. After the last stage, these only sustain the load.
    ///
    /// # Errors
    ///
    /// The cluster has stalled, or a log has exceeded its bound.
    pub fn tick(
        &mut self,
        nodes: &[NodeProgress],
        now: Time,
    ) -> Result<Vec<(NodeId, K)>, Violation> {
        self.ticks += 1;
        let leader = nodes.iter().filter(|node| node.leads.is_some()).max_by_key(|node| node.term);
        let blocker = match leader {
            _ if self.is_done() => None,
            Some(leader) => self.advance(leader, nodes, now)?,
            None => Some("no leader has committed its first entry and its membership".to_owned()),
        };
        if let Some(blocker) = blocker.filter(|_| now > self.deadline) {
            let detail = format!("after {TIMEOUT:?} of load without faults, {blocker}");
            return Err(Violation::new("progress", detail));
        }

        let is_idle = |probe: &Probe| !probe.has_succeeded && probe.pending.is_none();
        let idle = self.probes.iter().filter(|(_, probe)| is_idle(probe));
        let mut requests: Vec<(NodeId, K)> = idle.map(|(request, _)| *request).collect();

        // The other nodes receive reads in round-robin order, even during an election.
        let next = nodes.get(self.ticks as usize % nodes.len().max(1));
        let next = next.filter(|node| leader.is_none() || self.members.contains(&node.id));
        requests.extend(leader.into_iter().chain(next).map(|node| (node.id, K::READ)));
        if self.is_write_due(nodes) {
            requests.extend(leader.map(|node| (node.id, K::WRITE)));
        }

        requests.sort_unstable();
        requests.dedup();
        Ok(requests)
    }

    /// Records that a request from [`tick`](Self::tick) was sent with this ID.
    pub fn on_request(&mut self, id: RequestId, node: NodeId, kind: K) {
        if let Some(probe) = self.probes.get_mut(&(node, kind)) {
            probe.pending.get_or_insert(id);
        }
    }

    /// Records the outcome of a request. A failed request is retried.
    pub fn on_response(&mut self, id: RequestId, outcome: Result<(), String>) {
        if let Some(probe) = self.probes.values_mut().find(|probe| probe.pending == Some(id)) {
            probe.pending = None;
            probe.has_succeeded |= outcome.is_ok();
            probe.last_error = outcome.err();
        }
    }

    /// Restarts the check after a node has exited because of an earlier fault.
    pub fn on_crash(&mut self) {
        self.members.clear();
    }

    /// Whether all stages have ended.
    #[must_use]
    pub fn is_done(&self) -> bool {
        self.stage == Stage::Done
    }

    fn is_write_due(&self, nodes: &[NodeProgress]) -> bool {
        let lags =
            |target| nodes.iter().any(|it| self.members.contains(&it.id) && it.applied < target);
        match (self.writes, self.stage) {
            (Writes::Dense, _) | (_, Stage::Compacting(_)) => true,
            (Writes::PausedByLag, Stage::CatchingUp(target)) if lags(target) => false,
            _ => self.ticks.is_multiple_of(TICKS_PER_SPARSE_WRITE),
        }
    }

    /// Advances past the completed stages, and returns what blocks the next stage.
    fn advance(
        &mut self,
        leader: &NodeProgress,
        nodes: &[NodeProgress],
        now: Time,
    ) -> Result<Option<String>, Violation> {
        if let Some(members) = leader.leads.as_ref().filter(|members| **members != self.members) {
            self.begin(members, leader.commit);
        }

        let mut members = Vec::new();
        for &id in &self.members {
            match nodes.iter().find(|node| node.id == id) {
                Some(node) => members.push(node),
                None => return Ok(Some(format!("{id} is down"))),
            }
        }

        if let Stage::CatchingUp(target) = self.stage {
            let blocker = lagging(&members, target, leader).or_else(|| self.unserved());
            if blocker.is_some() {
                return Ok(blocker);
            }
            self.stage = Stage::Compacting(leader.commit);
        }

        if let Stage::Compacting(target) = self.stage {
            if let Some(blocker) = self.uncompacted(&members, target, now)? {
                return Ok(Some(blocker));
            }
            self.stage = Stage::Done;
        }
        Ok(None)
    }

    fn begin(&mut self, members: &[NodeId], commit: Index) {
        self.stage = Stage::CatchingUp(commit);
        self.members = members.to_vec();
        self.snapshot_due = SortedMap::new();
        self.probes = SortedMap::new();
        for &node in members {
            self.probes.extend(self.kinds.iter().map(|&kind| ((node, kind), Probe::default())));
        }
    }

    fn unserved(&self) -> Option<String> {
        let ((node, kind), probe) = self.probes.iter().find(|(_, probe)| !probe.has_succeeded)?;
        let cause = probe.last_error.as_deref().unwrap_or("no response");
        Some(format!("{node} has completed no `{kind:?}` request: {cause}"))
    }

    fn uncompacted(
        &mut self,
        members: &[&NodeProgress],
        target: Index,
        now: Time,
    ) -> Result<Option<String>, Violation> {
        let mut blocker = None;
        for node in members.iter().filter(|node| node.compacted < target) {
            let NodeProgress { id, applied, compacted, interval: Some(interval), .. } = **node
            else {
                continue;
            };
            let state = format!(
                "{id} has applied entry {applied} and compacted only up to {compacted}, although a \
                 snapshot is due every {interval} entries"
            );

            if applied.0 >= target.0 + 2 * interval {
                let due = *self.snapshot_due.entry(id).or_insert(now);
                if now > due + SNAPSHOT_TIME_MAX {
                    return Err(Violation::new(K::LOG_RULE, format!("under load, {state}")));
                }
            }
            blocker = Some(state);
        }
        Ok(blocker)
    }
}

fn lagging(members: &[&NodeProgress], target: Index, leader: &NodeProgress) -> Option<String> {
    let node = members.iter().find(|node| node.applied < target)?;
    Some(format!(
        "{} has applied only entry {}, while its leader {} has committed {} and compacted up to {}",
        node.id, node.applied, leader.id, leader.commit, leader.compacted
    ))
}

#[cfg(test)]
mod tests {
    use transport::environment::Seeded;

    use super::*;

    impl RequestKind for char {
        const READ: Self = 'r';
        const WRITE: Self = 'w';
        const LOG_RULE: &'static str = "log-bound";
    }

    /// Checks two nodes that commit an entry per tick. `stall` edits the follower, which never
    /// responds to requests of the kind `ignored`.
    fn run(stall: fn(&mut NodeProgress), ignored: Option<char>) -> Result<(), Violation> {
        let mut check = ProgressCheck::new(vec!['r', 'w', 'x'], Time::ZERO, &mut Seeded::new(1));
        let mut ids = (0..).map(RequestId);
        for tick in 10..2_000 {
            let index = u64::from(tick);
            let leader = NodeProgress {
                id: NodeId(0),
                term: Term(1),
                leads: Some(vec![NodeId(0), NodeId(1)]),
                commit: Index(index),
                applied: Index(index),
                compacted: Index(index / 8 * 8),
                interval: Some(8),
            };
            let mut follower = NodeProgress { id: NodeId(1), leads: None, ..leader };
            stall(&mut follower);

            let requests = check.tick(&[leader, follower], Time::ZERO + LOAD_TICK * tick)?;
            assert!(requests.contains(&(NodeId(0), 'r')));
            for ((node, kind), id) in requests.into_iter().zip(&mut ids) {
                check.on_request(id, node, kind);
                if node == NodeId(0) || Some(kind) != ignored {
                    check.on_response(id, Ok(()));
                }
            }
        }
        assert!(check.is_done());
        Ok(())
    }

    #[test]
    fn healthy_cluster_passes_all_stages() {
        assert_eq!(run(|_| {}, None), Ok(()));
    }

    #[test]
    fn lagging_member_is_reported() {
        let violation = run(|node| node.applied = Index(3), None).unwrap_err();
        assert!(violation.detail.contains("n1 has applied only entry 3"), "{violation}");
    }

    #[test]
    fn unserved_request_kind_is_reported() {
        let violation = run(|_| {}, Some('x')).unwrap_err();
        assert!(violation.detail.contains("n1 has completed no `'x'` request"), "{violation}");
    }

    #[test]
    fn uncompacted_log_violates_bound() {
        assert_eq!(run(|node| node.compacted = Index(0), None).unwrap_err().rule, "log-bound");
    }
}
