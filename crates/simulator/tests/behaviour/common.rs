//! Two small processes for the tests: a durable counter, and a pinger.

use std::collections::BTreeSet;
use std::time::Duration;

use simulator::{
    Cluster, Episodes, Observer, Outcome, Settings, Simulated, Tape, Violation, Workload,
    WorkloadContext, run,
};
use transport::{Context, Input, NodeId, Process, Recover, Stored, Time, Token};

/// A durable counter that periodically broadcasts its total.
#[derive(Debug)]
pub(crate) struct Counter {
    pub(crate) nodes: u32,
    pub(crate) bug: Bug,
    pub(crate) total: u64,
    pub(crate) highest_received: u64,
    pub(crate) heartbeat_at: Time,
    pub(crate) since_checkpoint: u64,
}

/// An injected bug.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub(crate) enum Bug {
    #[default]
    None,
    /// Responds before the record is durable.
    RespondsEarly,
    /// Ignores its records during recovery.
    IgnoresRecords,
    /// Rejects its own log.
    RejectsOwnLog,
    /// Panics at the third request.
    Panics,
    /// Always requests an immediate wake-up.
    NeverSleeps,
    /// Uses the same token for two records.
    RepeatsToken,
    /// Never responds.
    NeverResponds,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct CounterConfig {
    pub(crate) nodes: u32,
    pub(crate) bug: Bug,
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum CounterRecord {
    Add(u64),
    Total(u64),
}

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) enum CounterEvent {
    Recovered { total: u64 },
    Added { total: u64, token: Token },
}

pub(crate) const HEARTBEAT: Duration = Duration::from_millis(20);

impl Process for Counter {
    type Message = u64;
    type Request = u64;
    type Event = CounterEvent;
    type Record = CounterRecord;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => {
                cx.emit(CounterEvent::Recovered { total: self.total });
                self.heartbeat_at = cx.now() + HEARTBEAT;
            }
            Input::Message { message, .. } => {
                self.highest_received = self.highest_received.max(message)
            }
            Input::Request(amount) => self.add(amount, cx),
            Input::Durable(_) => {}
            Input::Wake => {
                assert!(cx.now() >= self.heartbeat_at, "woken early");
                self.heartbeat_at = cx.now() + HEARTBEAT;
                if self.bug == Bug::NeverSleeps {
                    self.heartbeat_at = cx.now();
                }
                (0..self.nodes).for_each(|peer| cx.send(NodeId(peer), self.total));
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        Some(self.heartbeat_at)
    }
}

impl Counter {
    fn add(&mut self, amount: u64, cx: &mut Context<'_, Self>) {
        self.total += amount;
        assert!(self.bug != Bug::Panics || self.total < 3, "injected panic");
        let token = cx.persist(CounterRecord::Add(amount));

        self.since_checkpoint += 1;
        if self.since_checkpoint == 8 {
            self.since_checkpoint = 0;
            cx.checkpoint(CounterRecord::Total(self.total), token.next());
        }

        let added = CounterEvent::Added { total: self.total, token };
        match self.bug {
            Bug::NeverResponds => {}
            Bug::RespondsEarly => cx.emit_early(added),
            Bug::RepeatsToken => {
                cx.forward(transport::Effect::Persist { token, record: CounterRecord::Add(0) })
            }
            _ => cx.emit(added),
        }
    }
}

#[derive(Debug)]
pub(crate) struct InvalidLog;

impl std::fmt::Display for InvalidLog {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("not a counter's log")
    }
}

impl std::error::Error for InvalidLog {}

impl Recover for Counter {
    type Config = CounterConfig;
    type Error = InvalidLog;

    fn recover(
        config: &CounterConfig,
        records: Vec<Stored<CounterRecord>>,
    ) -> Result<Self, InvalidLog> {
        if config.nodes == 0 || (config.bug == Bug::RejectsOwnLog && !records.is_empty()) {
            return Err(InvalidLog);
        }

        let mut total = 0;
        for (index, stored) in records.iter().enumerate() {
            match stored.record {
                CounterRecord::Add(amount) => total += amount,
                CounterRecord::Total(sum) if index == 0 => total = sum,
                // A checkpoint is valid only as the first record.
                CounterRecord::Total(_) => return Err(InvalidLog),
            }
        }
        if config.bug == Bug::IgnoresRecords {
            total = 0;
        }

        Ok(Self {
            nodes: config.nodes,
            bug: config.bug,
            total,
            highest_received: 0,
            heartbeat_at: Time::ZERO,
            since_checkpoint: 0,
        })
    }
}

/// One client per node, which sends `adds` increments in sequence and checks that no acknowledged
/// increment is lost.
#[derive(Debug)]
pub(crate) struct Adders {
    pub(crate) adds: u64,
    pub(crate) think: Duration,
    pub(crate) clients: Vec<Adder>,
    /// Replaces the disks of all nodes but the first, with this configuration.
    pub(crate) replacement: Option<CounterConfig>,
    pub(crate) disks_replaced: u64,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct Adder {
    pub(crate) added: u64,
    pub(crate) acknowledged: u64,
    pub(crate) starts: u64,
    pub(crate) is_waiting: bool,
}

impl Adders {
    pub(crate) fn new(nodes: u32, adds: u64) -> Self {
        Self {
            adds,
            think: Duration::from_millis(10),
            clients: vec![Adder::default(); nodes as usize],
            replacement: None,
            disks_replaced: 0,
        }
    }

    fn next(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, Counter>) {
        if self.clients[node.0 as usize].added < self.adds {
            cx.set_timer(self.think, u64::from(node.0));
        }
    }
}

impl Workload<Counter> for Adders {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Counter>) {
        let nodes: Vec<NodeId> = cx.nodes().collect();
        nodes.into_iter().for_each(|node| self.next(node, cx));
    }

    fn on_event(
        &mut self,
        node: NodeId,
        event: CounterEvent,
        cx: &mut WorkloadContext<'_, Counter>,
    ) {
        let client = &mut self.clients[node.0 as usize];
        match event {
            CounterEvent::Recovered { total } => {
                client.starts += 1;
                if total < client.acknowledged {
                    let detail = format!("{node} had {} and recovers {total}", client.acknowledged);
                    cx.violate(Violation::new("durability", detail));
                }
            }
            CounterEvent::Added { total, .. } => {
                client.acknowledged = total;
                client.added += 1;
                if !std::mem::take(&mut client.is_waiting) {
                    let detail = format!("{node} responds to a request of an earlier incarnation");
                    cx.violate(Violation::new("ghost", detail));
                }
                self.next(node, cx);
            }
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Counter>) {
        let node = NodeId(timer as u32);
        let is_waiting = &mut self.clients[timer as usize].is_waiting;
        if *is_waiting {
            return;
        }
        *is_waiting = cx.request(node, 1);
        if !*is_waiting {
            self.next(node, cx);
        }
    }

    fn on_crash(&mut self, node: NodeId, cx: &mut WorkloadContext<'_, Counter>) {
        // The outcome of any pending request is unknown, so retry.
        self.clients[node.0 as usize].is_waiting = false;
        cx.set_timer(self.think, u64::from(node.0));
    }

    fn replace_disk(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Counter>,
    ) -> Option<CounterConfig> {
        assert!(cluster.process(node).is_some(), "the node is still up");
        let config = self.replacement.filter(|_| node != NodeId(0))?;
        self.disks_replaced += 1;
        self.clients[node.0 as usize].acknowledged = 0;
        Some(config)
    }

    fn is_done(&self) -> bool {
        self.clients.iter().all(|client| client.added >= self.adds)
    }
}

pub(crate) const SECOND: u64 = 1_000_000_000;

pub(crate) fn episodes(gap_ms: u64, length_ms: u64) -> Option<Episodes> {
    Some(Episodes { gap_ns: gap_ms * 1_000_000, length_ns: length_ms * 1_000_000 })
}

pub(crate) fn count(settings: &Settings, bug: Bug, adds: u64, tape: Tape) -> Outcome {
    count_observed(settings, bug, adds, &mut (), tape)
}

pub(crate) fn count_observed<O: Observer<Counter>>(
    settings: &Settings,
    bug: Bug,
    adds: u64,
    observer: &mut O,
    tape: Tape,
) -> Outcome {
    let nodes = settings.nodes;
    let configs = vec![CounterConfig { nodes, bug }; nodes as usize];
    let mut workload = Adders::new(nodes, adds);
    run::<Counter, _, _>(settings, &configs, &mut workload, observer, tape).expect("valid settings")
}

/// Checks that a crash preserves a prefix of the log: there are no gaps, and a durable record stays
/// until a checkpoint replaces it.
#[derive(Debug, Default)]
pub(crate) struct LogsArePrefixes {
    durable_to: Vec<Token>,
    pub(crate) crashes: u64,
}

impl LogsArePrefixes {
    fn check(&mut self, node: NodeId, cluster: &Cluster<'_, Counter>) -> Result<(), Violation> {
        let wrong = |detail: String| Err(Violation::new("prefix", detail));
        let index = node.0 as usize;
        self.durable_to.resize(self.durable_to.len().max(index + 1), Token::NONE);

        let log = cluster.durable(node);
        let mut tokens: Vec<u64> = log.iter().map(|stored| stored.token.0).collect();
        // The checkpoint has its own token, and precedes the records from `keep_from` on.
        if matches!(log.first().map(|first| first.record), Some(CounterRecord::Total(_))) {
            let checkpoint = tokens.remove(0);
            tokens.retain(|&token| token > checkpoint);
            tokens.insert(0, checkpoint);
        } else if tokens.first().is_some_and(|&first| first != 1) {
            return wrong(format!("{node} lost its first record: {tokens:?}"));
        }

        let distinct: BTreeSet<u64> = tokens.iter().copied().collect();
        let (first, last) = (tokens.first().copied(), tokens.last().copied());
        if let (Some(first), Some(last)) = (first, last)
            && (distinct.len() != tokens.len() || last - first + 1 != tokens.len() as u64)
        {
            return wrong(format!("{node} has a gap: {tokens:?}"));
        }

        let last = Token(last.unwrap_or(0));
        if last < self.durable_to[index] {
            return wrong(format!(
                "{node} lost a durable record: {last} of {}",
                self.durable_to[index]
            ));
        }
        self.durable_to[index] = last;
        Ok(())
    }
}

impl Observer<Counter> for LogsArePrefixes {
    fn after_step(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Counter>,
    ) -> Result<(), Violation> {
        self.check(node, cluster)
    }

    fn after_crash(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Counter>,
    ) -> Result<(), Violation> {
        self.crashes += 1;
        assert!(cluster.process(node).is_none());
        self.check(node, cluster)
    }

    fn after_restart(
        &mut self,
        node: NodeId,
        cluster: &Cluster<'_, Counter>,
    ) -> Result<(), Violation> {
        assert!(cluster.process(node).is_some());
        self.check(node, cluster)
    }
}

/// Sends numbered messages to all peers at a fixed rate, and records the messages that arrive.
#[derive(Debug)]
pub(crate) struct Pinger {
    pub(crate) node: u32,
    pub(crate) nodes: u32,
    pub(crate) gap: Duration,
    pub(crate) next_at: Option<Time>,
    pub(crate) sent: u64,
    pub(crate) sends_max: u64,
    /// The sender and number of each received message.
    pub(crate) arrived: Vec<(NodeId, u64)>,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct PingerConfig {
    pub(crate) node: u32,
    pub(crate) nodes: u32,
    pub(crate) gap: Duration,
    pub(crate) sends_max: u64,
}

impl Process for Pinger {
    type Message = u64;
    type Request = ();
    type Event = (NodeId, u64);
    type Record = ();

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Start => self.next_at = Some(cx.now() + self.gap),
            Input::Message { from, message } => {
                self.arrived.push((from, message));
                cx.emit((from, message));
            }
            Input::Wake if self.sent < self.sends_max => {
                for peer in (0..self.nodes).filter(|&peer| peer != self.node) {
                    cx.send(NodeId(peer), self.sent);
                }
                self.sent += 1;
                self.next_at = self.next_at.map(|at| at + self.gap);
            }
            _ => self.next_at = None,
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.next_at
    }
}

impl Recover for Pinger {
    type Config = PingerConfig;
    type Error = std::convert::Infallible;

    fn recover(config: &PingerConfig, _: Vec<Stored<()>>) -> Result<Self, Self::Error> {
        Ok(Self {
            node: config.node,
            nodes: config.nodes,
            gap: config.gap,
            next_at: None,
            sent: 0,
            sends_max: config.sends_max,
            arrived: Vec::new(),
        })
    }
}

/// A workload that records all message arrivals for `span` of virtual time.
#[derive(Debug)]
pub(crate) struct Arrivals {
    pub(crate) span: Duration,
    /// Receiver, sender, number, virtual time.
    pub(crate) seen: Vec<(NodeId, NodeId, u64, u64)>,
    /// The delay after which the workload cuts links, and those links.
    pub(crate) cuts: Option<(Duration, Vec<(NodeId, NodeId)>)>,
    is_over: bool,
}

impl Arrivals {
    pub(crate) fn during(span: Duration) -> Self {
        Self { span, seen: Vec::new(), cuts: None, is_over: false }
    }
}

impl<P: Simulated + Process<Event = (NodeId, u64)>> Workload<P> for Arrivals {
    fn start(&mut self, cx: &mut WorkloadContext<'_, P>) {
        cx.set_timer(self.span, 0);
        if let Some((after, _)) = self.cuts {
            cx.set_timer(after, 1);
        }
    }

    fn on_event(
        &mut self,
        node: NodeId,
        (from, number): (NodeId, u64),
        cx: &mut WorkloadContext<'_, P>,
    ) {
        self.seen.push((node, from, number, cx.now().as_nanos()));
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, P>) {
        match &self.cuts {
            Some((_, links)) if timer == 1 => {
                assert_eq!(cx.cut(links.iter().copied()), !cx.is_healed());
            }
            _ => self.is_over = true,
        }
    }

    fn is_done(&self) -> bool {
        self.is_over
    }
}

pub(crate) fn ping(
    settings: &Settings,
    gap: Duration,
    sends_max: u64,
    span: Duration,
    tape: Tape,
) -> (Outcome, Arrivals) {
    ping_cut(settings, gap, sends_max, Arrivals::during(span), tape)
}

pub(crate) fn ping_cut(
    settings: &Settings,
    gap: Duration,
    sends_max: u64,
    mut arrivals: Arrivals,
    tape: Tape,
) -> (Outcome, Arrivals) {
    let nodes = settings.nodes;
    let configs: Vec<_> =
        (0..nodes).map(|node| PingerConfig { node, nodes, gap, sends_max }).collect();
    let outcome = run::<Pinger, _, _>(settings, &configs, &mut arrivals, &mut (), tape);
    (outcome.expect("valid settings"), arrivals)
}
