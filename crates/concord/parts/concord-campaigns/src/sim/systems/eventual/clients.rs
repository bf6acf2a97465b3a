//! Workload for the eventually consistent store: requests to any node, with any causal context seen
//! before.
//!
//! A request carries the key's newest context, an older one, none, or rarely that of another key,
//! which must be rejected. The context usually comes from another node, which may be ahead or
//! behind. Clients never retry, because the store guarantees a local response.
//!
//! Each response must match its request (see `replies`). A node's view of a key must never regress,
//! even after a crash, except for purged tombstones. [`StoreClients::check_latency`] checks the
//! slowest response after the run.

use std::cell::RefCell;
use std::rc::Rc;
use std::slice;
use std::time::Duration;

use clocks::VectorClock;
use concord_harness::clients::{Answer, Dialogue, Kind, LOADED_KEY, Load, Obstacle, Repetition};
use concord_harness::commands::{Commands, Drawn};
use concord_harness::evidence::Evidence;
use concord_harness::limits::Padding;
use concord_harness::situations::Situations;
use consistency::eventual::invariants::InvariantChecker;
use consistency::eventual::{CausalContext, Config, Event, EventualStore, Request, Versions};
use simulator::{Cluster, Violation, WorkloadContext};
use transport::internal::SortedMap;
use transport::{Bytes, NodeId, RequestId, Time};

use super::history::{CheckResult, Log};
use super::keys;
use super::replies::{check_refusal, check_reply};
use super::stale_read::StaleRead;
use super::wipes::Wipes;

pub(super) const SIBLINGS: &str = "concurrent puts";
pub(super) const SURVIVOR: &str = "put survives a delete";

const KEYS: u64 = keys::KEYS.len() as u64;
/// The response time limit without pauses or slow disks: the current fsync and the next one, of at
/// most 2 ms each.
const LATENCY_MAX: Duration = Duration::from_micros(4_100);
/// How many lines of evidence a violation shows.
const EVIDENCE_MAX: usize = 40;

/// The requests of all clients, and the versions that the nodes returned.
pub(crate) struct StoreClients {
    checker: Rc<RefCell<InvariantChecker>>,
    /// For each key, every context that a node has returned, oldest first.
    contexts: Vec<Vec<CausalContext>>,
    /// The last context that each node returned for each key.
    returned: SortedMap<(NodeId, Bytes), VectorClock>,
    commands: Commands,
    next_value: u64,
    pub(super) padding: Padding,
    pub(super) situations: Situations,
    pub(super) wipes: Wipes,
    /// All requests and responses. They are formatted only for a violation.
    log: Vec<Exchange>,
    /// The same operations, in the form that the consistency checkers need.
    history: Log,
    /// The highest latency, and the index of its request in `log`.
    slowest: Option<(Duration, usize)>,
    /// The keys of the request for which these clients have found a violation.
    violated_keys: Vec<Bytes>,
}

struct Exchange {
    node: NodeId,
    request: Request,
    at: Time,
    /// The latency and the response, or `None` if the node crashed first.
    response: Option<(Duration, Event)>,
}

impl Exchange {
    fn evidence(&self) -> Evidence {
        let Self { node, request, .. } = self;
        let Some((latency, event)) = &self.response else {
            return Evidence::untimed(format!("{node} was asked {request:?} and crashed"));
        };
        Evidence {
            call_ms: Some(self.at.as_nanos() / 1_000_000),
            text: format!("{node} was asked {request:?} and answered after {latency:?}: {event:?}"),
        }
    }
}

/// A request in flight.
pub(crate) struct Pending {
    key: u64,
    request: Request,
    node: NodeId,
    sent_at: Time,
    /// Its index in the history.
    index: usize,
}

impl StoreClients {
    pub(super) fn new(checker: Rc<RefCell<InvariantChecker>>, padding: Padding) -> Self {
        Self {
            checker,
            contexts: (0..KEYS).map(|_| Vec::new()).collect(),
            returned: SortedMap::new(),
            commands: Commands::default(),
            next_value: 0,
            padding,
            situations: Situations::default(),
            wipes: Wipes::default(),
            log: Vec::new(),
            history: Log::default(),
            slowest: None,
            violated_keys: Vec::new(),
        }
    }

    /// Checks by latency that the store responds locally: within two fsyncs, even in a partition.
    /// Applies only to a run without pauses, slow steps or slow disks.
    pub(super) fn check_latency(&mut self) -> Option<Violation> {
        let (latency, index) = self.slowest?;
        let request = self.log.get(index)?;
        (latency > LATENCY_MAX).then(|| {
            self.violated_keys = keys_of(&request.request);
            let request = request.evidence();
            let detail =
                format!("a response took {latency:?}, with no pause and no slow disk: {request}");
            Violation::new("availability", detail)
        })
    }

    /// Checks the history of each key.
    pub(super) fn check_history(&self) -> CheckResult {
        self.history.check(KEYS)
    }

    /// The operations which show that the store is not linearizable, if this run has any.
    pub(super) fn stale_read(&self) -> Option<StaleRead> {
        self.history.stale_read()
    }

    /// The requests and responses for the key of a violation. Without `key`, they are those for
    /// the keys of the request that failed a check here.
    pub(super) fn evidence(&self, key: Option<&Bytes>) -> Vec<Evidence> {
        let keys = key.map_or(&self.violated_keys[..], slice::from_ref);
        let is_relevant = |exchange: &&Exchange| keys.contains(exchange.request.key());
        let exchanges: Vec<&Exchange> = self.log.iter().filter(is_relevant).collect();
        let from = exchanges.len().saturating_sub(EVIDENCE_MAX);
        exchanges[from..].iter().map(|exchange| exchange.evidence()).collect()
    }

    fn new_operation(&mut self, kind: Kind, number: u64, context: CausalContext) -> Pending {
        let key = Bytes::from(keys::KEYS[number as usize]);
        let id = RequestId::default();
        let request = match kind {
            Kind::Read => Request::Get { id, key },
            Kind::Write => {
                // Every value is written once.
                self.next_value += 1;
                let text = format!("v{}", self.next_value);
                let text = self.padding.apply(text, self.next_value);
                Request::Put { id, key, value: Bytes::from(text.as_str()), context }
            }
            Kind::Delete => Request::Delete { id, key, context },
        };
        Pending { key: number, request, node: NodeId::default(), sent_at: Time::ZERO, index: 0 }
    }

    fn count_conflicts(&mut self, request: &Request, siblings: usize) {
        match request {
            Request::Put { .. } if siblings > 1 => self.situations.add(SIBLINGS, 1),
            Request::Delete { context, .. } if siblings > 0 && !context.is_empty() => {
                self.situations.add(SURVIVOR, 1);
            }
            _ => {}
        }
    }

    /// Picks the newest context that a node has returned for the key, an older one, or none.
    fn draw_context(&self, key: u64, cx: &mut WorkloadContext<'_, EventualStore>) -> CausalContext {
        // Occasionally use the context of a random key, as a buggy client would.
        let key = if cx.choose(32) == 31 { cx.choose(KEYS) } else { key };
        let index = usize::try_from(key).unwrap_or(0);
        let known = self.contexts.get(index).map_or(&[][..], Vec::as_slice);
        let age = match cx.choose(8) {
            0..=4 => 0,
            5 | 6 => cx.choose(known.len() as u64),
            _ => return CausalContext::default(),
        };
        let age = usize::try_from(age).unwrap_or(0);
        known.iter().rev().nth(age).cloned().unwrap_or_default()
    }

    /// Records a response, and checks it against its request.
    fn check_response(
        &mut self,
        pending: &Pending,
        event: Event,
        now: Time,
    ) -> Result<Answer, Violation> {
        self.record(pending, Some((now.since(pending.sent_at), event.clone())));
        self.checker.borrow_mut().on_response(&pending.request, &event);
        let reply = match event {
            Event::Done { reply, .. } => reply,
            Event::Refused { refusal, .. } => {
                self.history.rejected(pending.index, now.as_nanos());
                self.wipes.reports_loss(pending.node, refusal)?;
                check_refusal(&pending.request, &refusal)?;
                return Ok(Answer::Hopeless);
            }
            Event::LimitsDiffer { .. } | Event::DiskLost { .. } => {
                let detail = format!("no limit differs and no disk was lost, but: {event:?}");
                return Err(Violation::new("answers", detail));
            }
        };

        self.history.done(pending.index, &reply, now.as_nanos());
        if self.checker.borrow().purged(pending.request.key()).is_some() {
            self.history.purged(pending.index);
        }

        check_reply(&pending.request, &reply)?;
        self.check_monotonic(pending, reply.versions())?;
        self.count_conflicts(&pending.request, reply.versions().siblings().len());

        let index = usize::try_from(pending.key).unwrap_or(0);
        if let Some(contexts) = self.contexts.get_mut(index) {
            contexts.push(reply.context());
        }
        Ok(Answer::Done)
    }

    /// Checks that a node's context for a key never regresses.
    fn check_monotonic(&mut self, pending: &Pending, versions: &Versions) -> Result<(), Violation> {
        let node_key = (pending.node, pending.request.key().clone());
        let now = versions.context().clone();
        let Some(before) = self.returned.insert(node_key, now.clone()) else {
            return Ok(());
        };

        let checker = self.checker.borrow();
        let purged = checker.purged(pending.request.key());
        let is_explained = |(slot, returned): (usize, u64)| {
            returned <= now.get(slot).max(purged.map_or(0, |purged| purged.get(slot)))
        };
        if before.iter().all(is_explained) {
            return Ok(());
        }

        let (node, key) = (pending.node, pending.request.key());
        let detail = format!("{node} showed {now} of {key:?} after it had shown {before}");
        Err(Violation::new("shown-stays", detail))
    }

    fn record(&mut self, pending: &Pending, response: Option<(Duration, Event)>) {
        let latency = response.as_ref().map(|(latency, _)| *latency);
        if latency > self.slowest.map(|(highest, _)| highest) {
            self.slowest = latency.map(|latency| (latency, self.log.len()));
        }
        self.log.push(Exchange {
            node: pending.node,
            request: pending.request.clone(),
            at: pending.sent_at,
            response,
        });
    }
}

/// The key of a request, and that of its context.
fn keys_of(request: &Request) -> Vec<Bytes> {
    let of_context = request.context().map(CausalContext::key);
    [request.key()].into_iter().chain(of_context).cloned().collect()
}

impl Dialogue for StoreClients {
    type Process = EventualStore;
    type Operation = Pending;

    const TIMEOUT: Option<Duration> = None;
    const SETTLING: Option<Duration> = Some(super::SETTLING);

    fn operations_after_heal(_: usize) -> u64 {
        1
    }

    fn begin(
        &mut self,
        _: usize,
        _: u64,
        cx: &mut WorkloadContext<'_, EventualStore>,
    ) -> Result<Pending, Violation> {
        let Drawn { kind, key } = self.commands.draw(10, KEYS, cx);
        let (kind, context) = match kind {
            0..=3 => (Kind::Read, CausalContext::default()),
            4..=7 => (Kind::Write, self.draw_context(key, cx)),
            _ => (Kind::Delete, self.draw_context(key, cx)),
        };
        Ok(self.new_operation(kind, key, context))
    }

    fn request(&mut self, _: usize, request_id: RequestId, pending: &mut Pending) -> Request {
        let (Request::Get { id, .. } | Request::Put { id, .. } | Request::Delete { id, .. }) =
            &mut pending.request;
        *id = request_id;
        pending.request.clone()
    }

    fn asked(&mut self, node: NodeId, pending: &mut Pending, now: Time) {
        (pending.node, pending.sent_at) = (node, now);
        self.checker.borrow_mut().on_request(&pending.request);
        pending.index = self.history.invoke(pending.key, node, &pending.request, now.as_nanos());
    }

    fn answer(
        &mut self,
        _: usize,
        pending: &mut Pending,
        event: Event,
        now: Time,
    ) -> Result<Answer, Violation> {
        self.check_response(pending, event, now)
            .inspect_err(|_| self.violated_keys = keys_of(&pending.request))
    }

    fn repetition(_: &Pending) -> Repetition {
        Repetition::Never
    }

    fn give_up(
        &mut self,
        _: usize,
        pending: Pending,
        is_in_doubt: bool,
        _: Time,
    ) -> Result<(), Violation> {
        if is_in_doubt {
            self.record(&pending, None);
        }
        Ok(())
    }

    fn replace_disk(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, EventualStore>,
    ) -> Option<Config> {
        self.wipes.wipe(node, cluster, |store| store)
    }

    fn back_off(
        &self,
        _: &mut NodeId,
        _: Option<NodeId>,
        _: &mut WorkloadContext<'_, EventualStore>,
    ) -> Option<Duration> {
        None
    }
}

impl Load for StoreClients {
    const KINDS: &[Kind] = &[Kind::Read, Kind::Write, Kind::Delete];

    fn begin_load(
        &mut self,
        _: usize,
        kind: Kind,
        _: &mut WorkloadContext<'_, EventualStore>,
    ) -> Result<Pending, Violation> {
        let newest = self.contexts[LOADED_KEY as usize].last().cloned();
        Ok(self.new_operation(kind, LOADED_KEY, newest.unwrap_or_default()))
    }

    fn may_stay_out(&self, node: NodeId) -> bool {
        self.wipes.contains(node)
    }

    fn lag(cx: &WorkloadContext<'_, EventualStore>) -> Option<Obstacle> {
        let replicas = cx.nodes().filter_map(|node| cx.process(node));
        keys::difference(replicas, |store| store, keys::state)
    }

    fn tombstones(store: &EventualStore) -> Vec<Bytes> {
        let deleted = store.iter().filter(|(_, versions)| versions.siblings().is_empty());
        deleted.map(|(key, _)| key.clone()).collect()
    }

    fn last_purge(store: &EventualStore) -> u64 {
        store.purges().entered
    }
}
