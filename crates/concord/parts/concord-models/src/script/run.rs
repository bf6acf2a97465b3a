//! Execution of a Raft script on an in-memory cluster.
//!
//! # Model
//!
//! - A *step* is one input of one node: a message, a proposal, a timer or a restart. Its writes are
//!   durable at once, and the invariants of figure 3 are checked after it.
//! - Messages wait in the order in which they were sent. One that has no working link, or whose
//!   receiver is down, is lost at once.
//! - All nodes share one clock. Only `timeout` and `run` advance it, and only they fire timers.
//! - An `AppendEntries` has at most one entry, so that a script can stop between two.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::invariants::{InvariantChecker, log_matching};
use raft_core::{Batch, Config, Index, Message, Record, Request, Role, Term};
use simulator::diagram::Finding;
use simulator::diagram::space_time::{Condition, NodeState, Point, Row, SpaceTime};
use transport::cluster::{Cluster, ClusterError};
use transport::{Describe, Input, NodeId, Process, RequestId, Summary, Time, weakness};

use super::{Command, End, Link, Location, Played, Script, Setup};
use crate::rows;

/// A command is the number of the request that proposed it, or 0 in an initial log.
type Raft = raft_core::Raft<u64>;

const STEPS_MAX: u64 = 5_000;
/// The number of timers that one `timeout` fires while none has a visible effect.
const SILENT_TIMERS_MAX: usize = 8;
const START: Location = Location { line: 1, column: 1 };

pub(super) fn play(script: &Script, title: &str) -> Played {
    let names = (0..script.setup.logs.len() as u32).map(|id| NodeId(id).to_string());
    let diagram = SpaceTime::new(title, names).untimed().showing_crashed_states();
    let mut player = match Player::new(&script.setup, diagram.clone()) {
        Ok(player) => player,
        Err(error) => {
            let error = START.error("a cluster that starts", format!("but {error}"));
            return Played { diagram, end: End::Failed(error) };
        }
    };

    let outcome = script.commands.iter().try_for_each(|(location, command)| {
        player.location = *location;
        player.execute(command)
    });
    player.finish(outcome.err().unwrap_or(End::Holds))
}

struct InFlight {
    link: Link,
    message: Message<u64>,
    sent: Point,
}

struct Player {
    cluster: Cluster<Raft>,
    checker: InvariantChecker<u64>,
    in_flight: VecDeque<InFlight>,
    /// The nodes on one side of the partition; empty if there is none.
    side: Vec<NodeId>,
    has_catch_up: bool,
    has_noted_catch_up: bool,
    diagram: SpaceTime,
    /// The title of each chapter, with its first step.
    chapters: Vec<(u64, String)>,
    /// The number of the current step, which is its time in the diagram.
    step: u64,
    requests: u64,
    /// The location of the current command.
    location: Location,
}

impl Player {
    fn new(setup: &Setup, mut diagram: SpaceTime) -> Result<Self, Box<dyn std::error::Error>> {
        let ids = || (0..setup.logs.len() as u32).map(NodeId);
        let config = |id| Config::new(id, ids())?.append_entries_max(1);
        let configs: Vec<Config> = ids().map(config).collect::<Result<_, _>>()?;

        let mut cluster = Cluster::new(ids(), |id| configs[id.0 as usize].clone());
        for (id, log) in ids().zip(&setup.logs) {
            cluster.replace_disk(id, records(setup.term, log))?;
        }
        let cluster = cluster.start()?;

        for id in ids() {
            let (state, rows) = picture(cluster.running(id)?);
            diagram.begin_with_rows(id.0 as usize, state, &rows);
        }
        Ok(Self {
            cluster,
            checker: InvariantChecker::new(),
            in_flight: VecDeque::new(),
            side: Vec::new(),
            has_catch_up: setup.has_catch_up,
            has_noted_catch_up: false,
            diagram,
            chapters: Vec::new(),
            step: 0,
            requests: 0,
            location: START,
        })
    }

    fn execute(&mut self, command: &Command) -> Result<(), End> {
        match command {
            Command::Timeout(node) => self.time_out(*node),
            Command::Propose { node, count } => (0..*count).try_for_each(|_| self.propose(*node)),
            Command::DeliverAll => self.deliver_all(),
            Command::DeliverOldest(link) => self.deliver(self.oldest_on(*link)?),
            Command::DeliverUntilLeads(node) => self.deliver_until_leads(*node),
            Command::DropAll => self.drop_messages(|_| true),
            Command::Drop(link) => self.drop_messages(|other| other == *link),
            Command::Partition(side) => self.partition(side),
            Command::Heal => self.partition(&[]),
            Command::Crash(node) => self.crash(*node),
            Command::Restart(node) => self.restart(*node),
            Command::Run { duration_ms } => self.run(Duration::from_millis(*duration_ms)),
            Command::Chapter(title) => {
                self.chapters.push((self.step + 1, title.clone()));
                Ok(())
            }
        }
    }

    fn finish(mut self, end: End) -> Played {
        for InFlight { link, message, sent } in &self.in_flight {
            self.diagram.under_way(self.step, lanes(*link), *sent, Raft::message(message));
        }
        self.diagram.separate_notifications();

        match &end {
            End::Holds => self.diagram.end(Finding::Holds, "no invariant was violated"),
            End::Violated(violation) => self.diagram.end(Finding::Violated, violation),
            End::Failed(error) => self.diagram.end(Finding::Unknown, error.to_string()),
        }

        for (step, title) in self.chapters {
            if let Some(event) = self.diagram.find(None, &|event| event.at_ns() >= step) {
                self.diagram.chapter(event, title, "");
            }
        }
        let last = self.diagram.find(None, &|event| event.at_ns() == self.step);
        if let (End::Violated(_), Some(last)) = (&end, last) {
            self.diagram.open_at(last);
        }
        Played { diagram: self.diagram, end }
    }
}

/// Timers and requests.
impl Player {
    /// Fires the node's timers until one sends a message or changes its role.
    fn time_out(&mut self, node: NodeId) -> Result<(), End> {
        let before = self.cluster.now();
        for _ in 0..SILENT_TIMERS_MAX {
            if self.fire_timer(node)? {
                break;
            }
        }
        self.note_missed_heartbeats(node, before);
        Ok(())
    }

    /// Explains that the timeout of `node` has silenced a leader since `before`.
    fn note_missed_heartbeats(&mut self, node: NodeId, before: Time) {
        let now = self.cluster.now();
        let leaders = self.processes().filter(|(_, raft)| raft.role() == Role::Leader);
        let Some((leader, raft)) = leaders.max_by_key(|(_, raft)| raft.term()) else {
            return;
        };

        if leader != node && now > before && raft.deadline().is_some_and(|due| due < now) {
            let text = format!(
                "note: the shared clock has advanced by {} ms without a heartbeat of {leader}, which may \
                 end its term. `run` fires the timers of all nodes",
                now.since(before).as_millis()
            );
            self.diagram.note(self.step, text);
        }
    }

    /// Advances the clock to the node's deadline, and wakes it. Returns whether that had an effect.
    fn fire_timer(&mut self, node: NodeId) -> Result<bool, End> {
        let before = self.running(node)?.summary();
        self.apply(|cluster| cluster.wake(node))?;
        if self.cluster.wire.is_empty() && self.running(node)?.summary() == before {
            return Ok(false);
        }

        self.begin_step()?;
        self.diagram.acts(self.step, node.0 as usize, "times out");
        self.end_step(node).map(|()| true)
    }

    /// Delivers messages without delay and fires timers, until the time is over.
    fn run(&mut self, duration: Duration) -> Result<(), End> {
        let end = self.cluster.now() + duration;
        for _ in 0..STEPS_MAX {
            self.deliver_all()?;
            let timers = self.processes().filter_map(|(id, raft)| Some((raft.deadline()?, id)));
            let Some((_, node)) = timers.min().filter(|(deadline, _)| *deadline <= end) else {
                self.cluster.advance(end.since(self.cluster.now()));
                return Ok(());
            };
            self.fire_timer(node)?;
        }
        Err(self.too_long())
    }

    fn propose(&mut self, node: NodeId) -> Result<(), End> {
        self.running(node)?;
        self.requests += 1;
        let request = Request::Propose { id: RequestId(self.requests), command: self.requests };

        self.begin_step()?;
        self.diagram.requested(self.step, node.0 as usize, Raft::request(&request));
        self.apply(|cluster| cluster.request(node, request))?;
        self.end_step(node)
    }
}

/// The network.
impl Player {
    fn deliver_all(&mut self) -> Result<(), End> {
        while !self.in_flight.is_empty() {
            self.deliver(0)?;
        }
        Ok(())
    }

    fn deliver_until_leads(&mut self, node: NodeId) -> Result<(), End> {
        while self.running(node)?.role() != Role::Leader {
            if self.in_flight.is_empty() {
                let expected = format!("{node} to become leader");
                return Err(self.failure(expected, "but no message is left to deliver"));
            }
            self.deliver(0)?;
        }
        Ok(())
    }

    fn oldest_on(&self, link: Link) -> Result<usize, End> {
        self.in_flight.iter().position(|it| it.link == link).ok_or_else(|| {
            let expected = format!("a message from {} to {}", link.source, link.target);
            self.failure(expected, "but none is in flight")
        })
    }

    fn deliver(&mut self, position: usize) -> Result<(), End> {
        self.begin_step()?;
        let Some(InFlight { link, message, sent }) = self.in_flight.remove(position) else {
            return Ok(());
        };

        self.diagram.received(self.step, lanes(link), sent, Raft::message(&message));
        let term = self.running(link.target)?.term();
        let input = Input::Message { from: link.source, message };
        self.apply(|cluster| cluster.step(link.target, input))?;
        self.end_step(link.target)?;

        let voter = self.running(link.target)?;
        if voter.term() > term && voter.vote() == Some(link.source) && weakness("vote-not-recorded")
        {
            let text = format!(
                "note: {} stores this vote together with its new term. The injected bug loses only a vote \
                 in a term that the voter already knew",
                link.target
            );
            self.diagram.note(self.step, text);
        }
        Ok(())
    }

    fn drop_messages(&mut self, is_dropped: impl Fn(Link) -> bool) -> Result<(), End> {
        if self.in_flight.iter().any(|it| is_dropped(it.link)) {
            self.begin_step()?;
            self.lose(|_, link| is_dropped(link).then_some("dropped"));
        }
        Ok(())
    }

    /// Replaces the partition. An empty side heals it.
    fn partition(&mut self, side: &[NodeId]) -> Result<(), End> {
        self.begin_step()?;
        self.side = side.to_vec();

        let ids = || self.cluster.nodes().keys().copied();
        let links = ids().flat_map(|source| ids().map(move |target| Link { source, target }));
        let cut = links.filter(|link| self.is_cut(*link)).map(lanes).collect();
        let names: Vec<String> = side.iter().map(NodeId::to_string).collect();
        let text = match side {
            [] => "the network heals".to_owned(),
            _ => format!("a partition cuts off {}", names.join(", ")),
        };
        self.diagram.links(self.step, cut, text);
        self.lose(Self::obstacle);
        Ok(())
    }

    fn is_cut(&self, link: Link) -> bool {
        self.side.contains(&link.source) != self.side.contains(&link.target)
    }

    /// The reason why no message crosses this link.
    fn obstacle(&self, link: Link) -> Option<&'static str> {
        if self.cluster.process(link.target).is_none() {
            return Some("the receiver is down");
        }
        self.is_cut(link).then_some("partition")
    }

    /// Loses the messages in flight for whose link there is a reason.
    fn lose(&mut self, reason: impl Fn(&Self, Link) -> Option<&'static str>) {
        for in_flight in std::mem::take(&mut self.in_flight) {
            let InFlight { link, message, sent } = &in_flight;
            match reason(self, *link) {
                Some(why) => {
                    self.diagram.lost(self.step, lanes(*link), *sent, Raft::message(message), why);
                }
                None => self.in_flight.push_back(in_flight),
            }
        }
    }
}

/// Crashes, and the bookkeeping of a step.
impl Player {
    fn crash(&mut self, node: NodeId) -> Result<(), End> {
        self.running(node)?;
        self.begin_step()?;
        self.apply(|cluster| cluster.crash(node, 0))?;
        self.checker.forget(node);

        let text = format!("{node} crashes");
        self.diagram.condition(self.step, node.0 as usize, Condition::Down, text);
        self.lose(Self::obstacle);
        Ok(())
    }

    fn restart(&mut self, node: NodeId) -> Result<(), End> {
        if self.cluster.process(node).is_some() {
            return Err(self.failure("a node that has crashed", format!("but {node} is running")));
        }

        self.begin_step()?;
        let text = format!("{node} restarts");
        self.diagram.condition(self.step, node.0 as usize, Condition::Up, text);
        self.apply(|cluster| cluster.restart(node))?;
        self.end_step(node)
    }

    fn begin_step(&mut self) -> Result<(), End> {
        if self.step == STEPS_MAX {
            return Err(self.too_long());
        }
        self.step += 1;
        Ok(())
    }

    /// Acts on the cluster, and lets the node write and send what it has batched.
    fn apply(
        &mut self,
        action: impl FnOnce(&mut Cluster<Raft>) -> Result<(), ClusterError>,
    ) -> Result<(), End> {
        let result = action(&mut self.cluster).and_then(|()| self.cluster.flush());
        result.map(drop).map_err(|error| self.failure("a possible step", format!("but {error}")))
    }

    /// Draws the effects of the node's step, and checks the invariants.
    fn end_step(&mut self, node: NodeId) -> Result<(), End> {
        let lane = node.0 as usize;
        let (state, rows) = picture(self.running(node)?);
        self.diagram.state_with_rows(self.step, lane, state, rows);
        for event in &self.cluster.take_events(node) {
            if let Some(text) = Raft::event(event) {
                self.diagram.emitted(
                    self.step,
                    lane,
                    Raft::responds_to(event).map(|id| id.0),
                    text,
                );
            }
        }

        let sent = self.diagram.point(self.step);
        for envelope in self.cluster.wire.drain(..) {
            if self.has_catch_up || !envelope.message.is_catch_up() {
                let link = Link { source: envelope.source, target: envelope.target };
                self.in_flight.push_back(InFlight { link, message: envelope.message, sent });
            }
        }
        self.note_catch_up(node);
        self.lose(Self::obstacle);
        self.check(node)
    }

    /// Explains the first request for log catch-up, which changes who can win an election.
    fn note_catch_up(&mut self, node: NodeId) {
        if !self.has_noted_catch_up && self.in_flight.iter().any(|it| it.message.is_catch_up()) {
            self.has_noted_catch_up = true;
            let text = format!(
                "note: {node} begins a log catch-up, so a node with an old log may win. The paper has no \
                 such step: add `catch-up off` for its exercises"
            );
            self.diagram.note(self.step, text);
        }
    }

    fn check(&mut self, node: NodeId) -> Result<(), End> {
        let Some(raft) = self.cluster.process(node) else {
            return Ok(());
        };
        let result = self.checker.observe(raft).and_then(|()| {
            self.processes().try_for_each(|(_, other)| log_matching(raft.log(), other.log()))
        });
        result.map_err(|violation| End::Violated(violation.to_string()))
    }

    fn processes(&self) -> impl Iterator<Item = (NodeId, &Raft)> {
        self.cluster.nodes().iter().filter_map(|(id, node)| Some((*id, node.process()?)))
    }

    fn running(&self, node: NodeId) -> Result<&Raft, End> {
        let failure = || self.failure("a running node", format!("but {node} has crashed"));
        self.cluster.process(node).ok_or_else(failure)
    }

    fn too_long(&self) -> End {
        self.failure(format!("a run of at most {STEPS_MAX} steps"), "but this command needs more")
    }

    fn failure(&self, expected: impl Into<String>, found: impl Into<String>) -> End {
        End::Failed(self.location.error(expected, found))
    }
}

/// The disk of a node in `term` whose log has entries of these terms.
fn records(term: u64, log: &[u64]) -> Vec<Record<u64>> {
    let ballot = (term > 0).then_some(Record::Ballot { term: Term(term), vote: None });
    let entry = |(index, term): (u64, &u64)| Batch::commands(Term(*term), Index(index), [0]);
    ballot.into_iter().chain((1..).zip(log).filter_map(entry).map(Record::Append)).collect()
}

/// The state of a node, as the diagram shows it.
fn picture(raft: &Raft) -> (NodeState, Vec<Row>) {
    let Summary { role, rank, round, news, rest } = raft.summary();
    let name = |command: &u64| match command {
        0 => String::new(),
        request => RequestId(*request).to_string(),
    };
    (NodeState { role, rank, round, news, rest }, rows::raft(raft, name))
}

const fn lanes(link: Link) -> (usize, usize) {
    (link.source.0 as usize, link.target.0 as usize)
}
