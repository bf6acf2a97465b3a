//! Transfers of databases of gigabytes over a link of 1 Gbit/s, while clients write.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raft_core::compaction::{SnapshotReport, SnapshotTask, ViewId};
use raft_core::{Command, Config, Event, Message, Position, Raft, Record, RecoverError, Request};
use transport::cluster::Cluster;
use transport::{
    Context, Effect, Effects, Input, NodeId, Process, Recover, RequestId, Stored, Time,
};

const NODES: [NodeId; 3] = [NodeId(1), NodeId(2), NodeId(3)];
const LEADER: NodeId = NODES[0];
const LATE: NodeId = NODES[2];

const ROW_BYTES: usize = 512 << 10;
const ROWS_PER_GIB: usize = (1 << 30) / ROW_BYTES;

const TICK: Duration = Duration::from_millis(25);
const TICKS_PER_SECOND: u64 = 40;
const LINK_BYTES_PER_TICK: usize = 3_125_000;

/// A large row that takes no memory.
#[derive(Clone, Debug)]
struct Row;

impl Command for Row {
    fn weight_bytes(&self) -> usize {
        ROW_BYTES
    }
}

#[derive(Clone, Copy)]
struct Scenario {
    rows: usize,
    /// Each write is one row.
    ticks_per_write: u64,
    log_bytes_max: Option<usize>,
    /// After this many rows, the receiver stores no more, but still responds.
    stored_rows_max: usize,
}

impl Scenario {
    const fn new(gib: usize, mib_per_second: u64) -> Self {
        Self {
            rows: gib * ROWS_PER_GIB,
            ticks_per_write: TICKS_PER_SECOND / 2 / mib_per_second,
            log_bytes_max: None,
            stored_rows_max: usize::MAX,
        }
    }
}

#[derive(Debug, PartialEq)]
enum Verdict {
    CaughtUp,
    /// The leader has closed the view, or opened a second one, after this many seconds.
    StartedOver(u64),
}

struct Node {
    raft: Raft<Row>,
    effects: Effects<Raft<Row>>,
    scenario: Scenario,
    position: Position,
    /// The position of each view, and its unread rows.
    views: BTreeMap<ViewId, (Position, usize)>,
    stored_rows: usize,
    has_closed_unread_view: bool,
}

impl Node {
    fn execute(&mut self, task: SnapshotTask<Row>) -> Option<SnapshotReport<Row>> {
        match task {
            SnapshotTask::Read { view, .. } => {
                let opened = (self.position, self.scenario.rows);
                let (position, unread) = self.views.entry(view).or_insert(opened);
                *unread -= 1;
                let (position, is_last) = (*position, *unread == 0);
                Some(SnapshotReport::Read { view, position, commands: vec![Row], is_last })
            }
            SnapshotTask::Close { view } => {
                self.has_closed_unread_view |= self.views[&view].1 > 0;
                None
            }
            SnapshotTask::Store { .. } => {
                self.stored_rows += 1;
                let is_stored = self.stored_rows <= self.scenario.stored_rows_max;
                is_stored.then_some(SnapshotReport::Stored)
            }
            SnapshotTask::Install { position } => {
                self.position = position;
                Some(SnapshotReport::Installed)
            }
            _ => None,
        }
    }

    fn forward(&mut self, cx: &mut Context<'_, Self>) {
        for effect in self.effects.drain() {
            if let Effect::Emit { event: Event::Committed(batch), .. } = &effect {
                self.position = Position { term: batch.term(), index: batch.last() };
            }
            cx.forward(effect);
        }
    }
}

impl Process for Node {
    type Message = Message<Row>;
    type Request = Request<Row>;
    type Event = Event<Row>;
    type Record = Record<Row>;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        cx.nested_sharing(&mut self.effects, |cx| self.raft.step(input.cast(), cx));
        self.forward(cx);
        while let Some(task) = self.raft.next_snapshot_task(cx.now()) {
            if let Some(report) = self.execute(task) {
                cx.nested_sharing(&mut self.effects, |cx| self.raft.report_snapshot(report, cx));
                self.forward(cx);
            }
        }
    }

    fn deadline(&self) -> Option<Time> {
        self.raft.deadline()
    }
}

impl Recover for Node {
    type Config = (NodeId, Scenario);
    type Error = RecoverError;

    fn recover(
        &(id, scenario): &Self::Config,
        records: Vec<Stored<Record<Row>>>,
    ) -> Result<Self, RecoverError> {
        let position = Position::default();
        let mut config = Config::new(id, NODES).unwrap().external_snapshots(position);
        if let Some(bytes_max) = scenario.log_bytes_max {
            config = config.transfer_log_bytes_max(bytes_max);
        }
        let (raft, effects) = Raft::resume(&config, records)?;
        let views = BTreeMap::new();
        Ok(Self {
            raft,
            effects,
            scenario,
            position,
            views,
            stored_rows: 0,
            has_closed_unread_view: false,
        })
    }
}

fn bytes_of(message: &Message<Row>) -> usize {
    match message {
        Message::Append { entries, .. } => entries.weight_bytes(),
        Message::InstallSnapshot { commands, .. } => commands.weight_bytes(),
        _ => 0,
    }
}

fn compact(cluster: &mut Cluster<Node>) {
    let index = cluster.running(LEADER).unwrap().position.index;
    let request = Request::Snapshot { id: RequestId(0), index, commands: vec![], is_last: true };
    cluster.request(LEADER, request).unwrap();
}

fn write(cluster: &mut Cluster<Node>) {
    cluster.request(LEADER, Request::Propose { id: RequestId(1), command: Row }).unwrap();
}

/// Returns a cluster in which `LATE` needs a snapshot.
fn lagging(scenario: Scenario) -> Cluster<Node> {
    let mut cluster = Cluster::<Node>::new(NODES, |id| (id, scenario)).start().unwrap();
    cluster.settle().unwrap();
    cluster.wake(LEADER).unwrap();
    cluster.settle().unwrap();

    cluster.partition(&[LATE]);
    (0..100).for_each(|_| write(&mut cluster));
    cluster.run(Duration::from_secs(11)).unwrap();
    compact(&mut cluster);
    cluster.heal();
    cluster
}

fn transfer(scenario: Scenario) -> Verdict {
    let mut cluster = lagging(scenario);
    let mut link = VecDeque::new();
    let mut credit = 0;
    for tick in 1..600 * TICKS_PER_SECOND {
        cluster.advance(TICK);
        if tick % scenario.ticks_per_write == 0 {
            write(&mut cluster);
        }
        if tick % 10 == 0 {
            compact(&mut cluster);
        }
        for id in NODES {
            if cluster.nodes()[&id].deadline().is_some_and(|at| at <= cluster.now()) {
                cluster.wake(id).unwrap();
            }
            cluster.take_events(id);
        }

        // Only the link to the late node is limited.
        credit = if link.is_empty() { 0 } else { credit } + LINK_BYTES_PER_TICK;
        loop {
            let envelope = match cluster.wire.pop_front() {
                Some(envelope) if envelope.target == LATE => {
                    link.push_back(envelope);
                    continue;
                }
                Some(envelope) => envelope,
                None if link.front().is_some_and(|it| bytes_of(&it.message) <= credit) => {
                    credit -= bytes_of(&link[0].message);
                    link.pop_front().unwrap()
                }
                None => break,
            };
            let input = Input::Message { from: envelope.source, message: envelope.message };
            cluster.step(envelope.target, input).unwrap();
        }

        let [leader, late] = [LEADER, LATE].map(|id| cluster.running(id).unwrap());
        if leader.has_closed_unread_view || leader.views.len() > 1 {
            return Verdict::StartedOver(tick / TICKS_PER_SECOND);
        }
        if late.raft.log().last() == leader.raft.log().last() {
            assert_eq!(late.stored_rows, scenario.rows);
            return Verdict::CaughtUp;
        }
    }
    panic!("the transfer neither ends nor starts over");
}

#[test]
fn ten_gib_arrive_under_writes_of_one_mib_per_second() {
    assert_eq!(transfer(Scenario::new(10, 1)), Verdict::CaughtUp);
}

/// About 260 MiB are written during the transfer, and the log is compacted during the catch-up.
#[test]
fn receiver_keeps_its_limit_until_it_has_caught_up() {
    assert_eq!(transfer(Scenario::new(3, 10)), Verdict::CaughtUp);
}

#[test]
fn writes_above_an_eighth_of_the_link_restart_transfer() {
    assert_eq!(transfer(Scenario::new(3, 20)), Verdict::StartedOver(3));
}

#[test]
fn explicit_limit_does_not_grow() {
    let scenario = Scenario { log_bytes_max: Some(64 << 20), ..Scenario::new(3, 10) };
    assert_eq!(transfer(scenario), Verdict::StartedOver(6));
}

/// The transfer stalls after 17 s, with a limit of 256 MiB that the writes would reach after 64 s.
#[test]
fn stalled_transfer_loses_its_higher_limit() {
    let scenario = Scenario { stored_rows_max: 2 * ROWS_PER_GIB, ..Scenario::new(3, 4) };
    assert_eq!(transfer(scenario), Verdict::StartedOver(27));
}
