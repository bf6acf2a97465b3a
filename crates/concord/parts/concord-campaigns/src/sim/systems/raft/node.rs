//! A simulated node of the key-value store, with its state in memory or in a database.
//!
//! Both are one process type, because each type adds a copy of the simulator to the binary.

use std::cell::RefCell;
use std::rc::Rc;

use concord_harness::nested;
use kv::{Command, Event, Kv, Machine, Request};
use raft_core::{Message, Raft, Record, RecoverError};
use transport::{
    Context, Describe, Effects, Input, LimitError, Limits, Process, Recover, RequestId, Stored,
    Summary, Time,
};

use super::database::{Database, Disk, SnapshotKind, State};

pub(crate) enum KvNode {
    /// The unmodified `kv` store, and its effect buffer.
    InMemory(Box<Kv>, Effects<Kv>),
    /// Its state machine in a database.
    OnDisk(Box<Database>),
}

#[derive(Clone)]
pub(crate) struct KvConfig {
    kv: kv::Config,
    disk: Option<Disk>,
}

impl KvConfig {
    pub(crate) const fn in_memory(kv: kv::Config) -> Self {
        Self { kv, disk: None }
    }

    /// A node with an empty database, which compacts its log after `snapshot_entries`.
    pub(super) fn on_disk(kv: kv::Config, snapshots: SnapshotKind, snapshot_entries: u64) -> Self {
        let empty = Machine::new(&kv);
        let durable = Rc::new(RefCell::new(State::new(empty.clone())));
        Self {
            kv,
            disk: Some(Disk {
                durable,
                rollback: Rc::default(),
                empty,
                snapshots,
                snapshot_entries,
            }),
        }
    }

    /// This configuration with a new, empty database, if it has one.
    pub(super) fn without_database_contents(self) -> Self {
        match self.disk {
            Some(disk) => Self::on_disk(self.kv, disk.snapshots, disk.snapshot_entries),
            None => self,
        }
    }

    /// The state machine before the first entry.
    pub(super) fn empty(&self) -> Machine {
        Machine::new(&self.kv)
    }
}

impl KvNode {
    pub(crate) fn raft(&self) -> &Raft<Command> {
        match self {
            Self::InMemory(kv, _) => kv.raft(),
            Self::OnDisk(database) => &database.raft,
        }
    }

    pub(super) fn machine(&self) -> &Machine {
        match self {
            Self::InMemory(kv, _) => kv.machine(),
            Self::OnDisk(database) => &database.state.machine,
        }
    }
}

impl Process for KvNode {
    type Message = Message<Command>;
    type Request = Request;
    type Event = Event;
    type Record = Record<Command>;

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match self {
            Self::InMemory(kv, effects) => nested::step(&mut **kv, effects, input, cx),
            Self::OnDisk(database) => database.step(input, cx),
        }
    }

    fn deadline(&self) -> Option<Time> {
        match self {
            Self::InMemory(kv, _) => kv.deadline(),
            Self::OnDisk(database) => database.deadline(),
        }
    }

    fn fit(&mut self, limits: Limits<Self::Record>) -> Result<(), LimitError> {
        match self {
            Self::InMemory(kv, _) => kv.fit(limits),
            Self::OnDisk(database) => database.raft.fit(limits),
        }
    }
}

impl Recover for KvNode {
    type Config = KvConfig;
    type Error = RecoverError;

    fn recover(
        config: &KvConfig,
        records: Vec<Stored<Self::Record>>,
    ) -> Result<Self, RecoverError> {
        Ok(match &config.disk {
            None => Self::InMemory(Kv::recover(&config.kv, records)?.into(), Effects::new()),
            Some(disk) => Self::OnDisk(Database::open(config.kv.raft(), disk, records)?.into()),
        })
    }
}

impl Describe for KvNode {
    fn message(message: &Message<Command>) -> String {
        Kv::message(message)
    }

    fn message_pattern(message: &Message<Command>) -> Option<String> {
        Kv::message_pattern(message)
    }

    fn request(request: &Request) -> String {
        Kv::request(request)
    }

    fn event(event: &Event) -> Option<String> {
        Kv::event(event)
    }

    fn responds_to(event: &Event) -> Option<RequestId> {
        Kv::responds_to(event)
    }

    fn summary(&self) -> Summary {
        match self {
            Self::InMemory(kv, _) => kv.summary(),
            Self::OnDisk(database) => database.raft.summary(),
        }
    }
}
