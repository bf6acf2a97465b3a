//! Liveness checks for leaderless protocols: progress under client load, and garbage collection.
//!
//! Idle clients would hide a bug in which traffic keeps resetting a timer. So when the faults end,
//! requests of every kind go to the nodes in round-robin order. A request is retried only at its
//! own node. All requests use [`LOADED_KEY`], so that they cannot repair the other keys.
//!
//! | state | condition | next state |
//! |---|---|---|
//! | faults | they end | load |
//! | load | each node has completed each kind of request, and no replica lags | the last operations of [`Clients`] |
//! | load | [`DURATION_MAX`] has passed | violation of `progress-under-load` |
//! | idle, with purges | for [`QUIET`], no node has a tombstone, enters a purge or receives one | the end of the run |
//! | idle, with purges | [`COLLECTION_MAX`] has passed since the faults | violation of `garbage-collection` |
//!
//! In one of every [`RUNS_PER_LONG_LOAD`] runs, the load is *long*: it lasts at least [`LONG`], and
//! also waits for tombstone purges, whose retransmissions may be seconds apart. Its idle cluster
//! must stay quiet for [`LONG_QUIET`].

use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

use simulator::{Cluster, Observer, Simulated, Violation, Workload, WorkloadContext};
use transport::{Bytes, FinalEvent, NodeId, Process, Recover, Time};

use super::{Busy, Clients, Dialogue, SETTLED};

/// The number of the key that the load reads and writes.
pub const LOADED_KEY: u64 = 0;

/// The time between two requests to one node: less than any timer for retransmission or
/// anti-entropy.
const ROUND: Duration = Duration::from_millis(40);
/// Bounds the rate of requests in clusters of more than eight nodes.
const PAUSE_MIN: Duration = Duration::from_millis(5);
/// The time limit per 25 clients. It leaves time to settle before the simulator's own deadline.
const DURATION_MAX: Duration = Duration::from_secs(20);
const LONG: Duration = Duration::from_millis(500);
const RUNS_PER_LONG_LOAD: u64 = 16;
/// More than two of the longest purge intervals.
const QUIET: Duration = Duration::from_millis(500);
/// More than the longest retransmission backoff at the shortest purge interval.
const LONG_QUIET: Duration = Duration::from_millis(1_500);
/// The time limit per 25 clients, just before the simulator's own deadline.
const COLLECTION_MAX: Duration = Duration::from_secs(28);

/// The ID of the timer that sends the next request.
const TICK: u64 = SETTLED - 1;

/// A kind of request.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Kind {
    /// Returns a value.
    Read,
    /// Changes a value.
    Write,
    /// Removes a key.
    Delete,
}

/// What keeps a run from ending.
#[derive(Debug)]
pub struct Obstacle {
    /// The description for the report.
    pub text: String,
    /// The key that is affected, if there is one.
    pub key: Option<Bytes>,
}

impl Obstacle {
    /// An obstacle that concerns no particular key.
    pub const fn without_key(text: String) -> Self {
        Self { text, key: None }
    }
}

/// Client logic that can keep generating load after the faults.
pub trait Load: Dialogue {
    /// The requests that every node must complete.
    const KINDS: &[Kind];

    /// Whether the client can send this kind of request now. If not, it sends a read.
    fn is_ready(&self, _client: usize, _: Kind) -> bool {
        true
    }

    /// Begins an operation on [`LOADED_KEY`].
    fn begin_load(
        &mut self,
        client: usize,
        kind: Kind,
        cx: &mut WorkloadContext<'_, Self::Process>,
    ) -> Result<Self::Operation, Violation>;

    /// Whether the node's disk was wiped. It then gets no load, and may block all purges.
    fn may_stay_out(&self, _: NodeId) -> bool {
        false
    }

    /// Describes a replica that has not caught up.
    fn lag(cx: &WorkloadContext<'_, Self::Process>) -> Option<Obstacle>;

    /// The deleted keys that a replica still holds.
    fn tombstones(_: &Self::Process) -> Vec<Bytes> {
        Vec::new()
    }

    /// The number of the last purge that a replica has entered.
    fn last_purge(_: &Self::Process) -> u64 {
        0
    }
}

/// The progress that can be expected, given the node limits of a run.
#[derive(Clone, Copy, Debug)]
pub struct Expectations {
    /// Whether the store has room for every key. If not, a final rejection also completes a write.
    pub has_room: bool,
    /// Whether tombstones must be purged too.
    pub has_purges: bool,
}

/// Clients whose load continues until the cluster has made progress.
pub struct LoadedClients<D: Load> {
    /// The ordinary clients.
    pub inner: Clients<D>,
    expectations: Expectations,
    since: Time,
    is_long: bool,
    /// The round-robin counter that selects the next node.
    turns: usize,
    /// For each node, the position of its next request in the cycle of kinds.
    positions: Vec<usize>,
    /// The requests that have not completed yet.
    missing: Vec<(NodeId, Kind)>,
    purge_messages: Rc<Cell<u64>>,
    /// The activity up to the last inspection of the idle cluster, if that found no tombstone.
    clean_after: Option<PurgeActivity>,
    /// The key that caused a violation of `progress-under-load` or `garbage-collection`.
    pub stalled_key: Option<Bytes>,
}

#[derive(Clone, Copy, Eq, PartialEq)]
struct PurgeActivity {
    /// The number of the newest purge. A single node purges without messages.
    newest: Option<u64>,
    messages: u64,
}

/// The observer that counts the messages of purges, including retransmissions.
pub struct PurgeTraffic<M> {
    is_purge: fn(&M) -> bool,
    count: Rc<Cell<u64>>,
}

impl<P: Simulated> Observer<P> for PurgeTraffic<P::Message> {
    fn after_step(&mut self, _: NodeId, _: &Cluster<'_, P>) -> Result<(), Violation> {
        Ok(())
    }

    fn on_message(
        &mut self,
        _: NodeId,
        _: NodeId,
        message: &P::Message,
        _: &Cluster<'_, P>,
    ) -> Result<(), Violation> {
        self.count.set(self.count.get() + u64::from((self.is_purge)(message)));
        Ok(())
    }
}

impl<D: Load> LoadedClients<D> {
    /// Wraps `inner` so that it generates load after the last fault.
    pub fn new(inner: Clients<D>, expectations: Expectations) -> Self {
        Self {
            inner,
            expectations,
            since: Time::ZERO,
            is_long: false,
            turns: 0,
            positions: Vec::new(),
            missing: Vec::new(),
            purge_messages: Rc::default(),
            clean_after: None,
            stalled_key: None,
        }
    }

    /// Creates the observer that reports the messages of purges to these clients.
    pub fn purge_traffic<M>(&self, is_purge: fn(&M) -> bool) -> PurgeTraffic<M> {
        PurgeTraffic { is_purge, count: Rc::clone(&self.purge_messages) }
    }

    fn tick(&mut self, cx: &mut WorkloadContext<'_, D::Process>) -> Result<(), Violation> {
        let elapsed = cx.now().since(self.since);
        let duration_max = self.scaled(DURATION_MAX);
        match self.missing_progress(cx) {
            None if !self.is_long || elapsed >= LONG => {
                self.inner.is_under_load = false;
                self.inner.on_heal(cx);
                Ok(())
            }
            Some(obstacle) if elapsed >= duration_max => {
                Err(self.timed_out("progress-under-load", duration_max, obstacle))
            }
            _ => {
                cx.set_timer(PAUSE_MIN.max(ROUND / self.positions.len() as u32), TICK);
                self.send_next(cx)
            }
        }
    }

    /// Describes the progress that is still missing, or returns `None` if the load can stop.
    fn missing_progress(&self, cx: &WorkloadContext<'_, D::Process>) -> Option<Obstacle> {
        if let Some(lag) = D::lag(cx) {
            return Some(lag);
        }
        if let Some((node, kind)) = self.missing.first() {
            return Some(Obstacle::without_key(format!("{node} has completed no {kind:?}")));
        }
        if !self.is_long || !self.expectations.has_purges {
            return None;
        }
        let loaded = format!("k{LOADED_KEY}");
        Self::tombstone(cx, |key| key != loaded.as_bytes())
    }

    /// Describes a tombstone that any node holds for one of these keys.
    fn tombstone(
        cx: &WorkloadContext<'_, D::Process>,
        is_included: impl Fn(&[u8]) -> bool,
    ) -> Option<Obstacle> {
        cx.nodes().find_map(|node| {
            let key = D::tombstones(cx.process(node)?).into_iter().find(|key| is_included(key))?;
            let text = format!("{node} still has the tombstone of {}", key.escape_ascii());
            Some(Obstacle { text, key: Some(key) })
        })
    }

    /// Ends the run once the idle cluster has collected its garbage, and has stopped purging.
    fn await_purges(&mut self, cx: &mut WorkloadContext<'_, D::Process>) -> Result<(), Violation> {
        let tombstone = Self::tombstone(cx, |_| true);
        let newest = cx.nodes().filter_map(|node| cx.process(node)).map(D::last_purge).max();
        let activity = PurgeActivity { newest, messages: self.purge_messages.get() };
        let clean_after = tombstone.is_none().then_some(activity);
        if clean_after.is_some() && clean_after == self.clean_after {
            self.inner.on_timer(SETTLED, cx);
            return Ok(());
        }
        let is_newly_clean = clean_after.is_some() && self.clean_after.is_none();
        self.clean_after = clean_after;

        let duration_max = self.scaled(COLLECTION_MAX);
        if is_newly_clean || cx.now().since(self.since) < duration_max {
            let is_long = self.is_long && clean_after.is_some();
            cx.set_timer(if is_long { LONG_QUIET } else { QUIET }, SETTLED);
            return Ok(());
        }
        let obstacle = tombstone
            .unwrap_or_else(|| Obstacle::without_key("the idle cluster keeps purging".to_owned()));
        Err(self.timed_out("garbage-collection", duration_max, obstacle))
    }

    fn timed_out(&mut self, rule: &str, limit: Duration, obstacle: Obstacle) -> Violation {
        self.stalled_key = obstacle.key;
        Violation::new(rule, format!("{limit:?} after the last fault, {}", obstacle.text))
    }

    /// Scales a time limit to the number of clients.
    fn scaled(&self, limit: Duration) -> Duration {
        limit * self.inner.clients.len().div_ceil(25) as u32
    }

    fn send_next(&mut self, cx: &mut WorkloadContext<'_, D::Process>) -> Result<(), Violation> {
        let Clients { clients, dialogue, .. } = &mut self.inner;
        let Some(number) = clients.iter().position(|client| client.busy.is_none()) else {
            return Ok(());
        };
        let index = self.turns % self.positions.len();
        let node = NodeId(index as u32);
        self.turns += 1;

        // A stalled node must not absorb all clients, which would end the load on the others.
        let is_busy = clients.iter().any(|client| client.node == node && client.load().is_some());
        if is_busy || dialogue.may_stay_out(node) {
            return Ok(());
        }

        let mut kind = D::KINDS[self.positions[index] % D::KINDS.len()];
        if dialogue.is_ready(number, kind) {
            self.positions[index] += 1;
        } else {
            kind = Kind::Read;
        }

        let operation = dialogue.begin_load(number, kind, cx)?;
        clients[number].node = node;
        clients[number].busy = Some(Busy::new(operation, Some(kind)));
        self.inner.send_request(number, cx);
        Ok(())
    }
}

impl<D: Load> Workload<D::Process> for LoadedClients<D> {
    fn start(&mut self, cx: &mut WorkloadContext<'_, D::Process>) {
        self.inner.is_under_load = true;
        self.inner.start(cx);
    }

    fn on_event(
        &mut self,
        node: NodeId,
        event: <D::Process as Process>::Event,
        cx: &mut WorkloadContext<'_, D::Process>,
    ) {
        let number = event.ends().and_then(|id| self.inner.current(id.0));
        let kind = number.and_then(|number| self.inner.clients[number].load());
        let before = self.inner.tally;
        if let Err(Violation { rule, detail }) = self.inner.handle_event(node, event, cx) {
            return cx.violate(Violation::new(rule, format!("at {node}, {detail}")));
        }

        let Some(kind) = kind else { return };
        let after = self.inner.tally;
        let may_fail = kind != Kind::Read && !self.expectations.has_room;
        if after.ok > before.ok || may_fail && after.failed > before.failed {
            self.missing.retain(|request| *request != (node, kind));
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, D::Process>) {
        let checked = match timer {
            TICK => self.tick(cx),
            SETTLED if self.expectations.has_purges => self.await_purges(cx),
            _ => return self.inner.on_timer(timer, cx),
        };
        if let Err(violation) = checked {
            cx.violate(violation);
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, D::Process>) {
        self.inner.on_crash(node, cx);
    }

    fn replace_disk(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, D::Process>,
    ) -> Option<<D::Process as Recover>::Config> {
        self.inner.replace_disk(node, cluster)
    }

    fn on_heal(&mut self, cx: &mut WorkloadContext<'_, D::Process>) {
        self.inner.clients.iter_mut().for_each(|client| client.left = 0);
        self.since = cx.now();
        self.is_long = cx.choose(RUNS_PER_LONG_LOAD) == RUNS_PER_LONG_LOAD - 1;

        // The nodes start with different kinds, so that reads and writes alternate.
        for (index, node) in cx.nodes().enumerate() {
            self.positions.push(index);
            if self.inner.dialogue.may_stay_out(node) {
                self.expectations.has_purges = false;
            } else {
                self.missing.extend(D::KINDS.iter().map(|&kind| (node, kind)));
            }
        }
        cx.set_timer(Duration::ZERO, TICK);
    }

    fn is_done(&self) -> bool {
        self.inner.is_done()
    }
}
