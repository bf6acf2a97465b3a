//! The store as a process: the state machine, replicated with Raft by the `replica` crate.
//!
//! The store adds no messages or records of its own. It rejects oversized requests before they
//! reach the log.
//!
//! # Limits
//!
//! No node's configuration decides the result of an entry. The leader checks the sizes in a request.
//! If a result also depends on the state, it writes its limit into the command.
//!
//! Logs from before 0.2.0 lack those limits, so the configured ones apply to their entries. A node
//! replaces such entries with a snapshot at once.

use alloc::vec::Vec;

use raft_core::{Index, Raft, RecoverError};
use replica::{EventOf, Plan, Replica};
use transport::{Context, Input, Process, Recover, Stored, Time};

use crate::config::Limits;
use crate::{Applied, Ask, Command, Config, Event, Machine, Operation, Refusal, Reply, Request};

/// Snapshot chunk size limits, which bound the work of one step.
const PART_COMMANDS_MAX: usize = 1_024;
const PART_BYTES_MAX: usize = 256 << 10;

/// One node of the replicated store. The [crate documentation](crate) has an example.
///
/// It holds the log, the state machine and pending requests in memory. A step takes time
/// proportional to its input, and applying a command takes O(log keys).
///
/// ```
/// use kv::{Config, Kv};
/// use transport::{NodeId, Recover};
/// let raft = raft_core::Config::new(NodeId(1), [NodeId(1)]).unwrap();
/// let kv = Kv::recover(&Config::new(raft), vec![]).unwrap();
/// assert_eq!(kv.machine().keys_len(), 0);
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Kv(Replica<Machine>);

impl Kv {
    /// The underlying Raft node.
    #[must_use]
    pub const fn raft(&self) -> &Raft<Command> {
        self.0.raft()
    }

    /// The state machine.
    #[must_use]
    pub const fn machine(&self) -> &Machine {
        self.0.machine()
    }

    /// The number of snapshots taken, and the number restored, since the node started.
    #[must_use]
    pub const fn snapshots(&self) -> (u64, u64) {
        self.0.snapshots()
    }

    /// The number of pending requests. It never exceeds the Raft node's `requests_max`.
    #[must_use]
    pub fn pending_len(&self) -> usize {
        self.0.open_len()
    }

    pub(crate) const fn replica(&self) -> &Replica<Machine> {
        &self.0
    }

    /// Checks the size limits before a request reaches Raft, so that an oversized one is not
    /// replicated.
    fn refusal(&self, ask: &Ask) -> Option<Refusal> {
        let limits = self.machine().limits();
        let (key, value) = match ask {
            Ask::Open | Ask::Change { .. } | Ask::Transfer { .. } => return None,
            Ask::Get { key } => (key, None),
            Ask::Execute { operation, .. } => (operation.key(), operation.longest_value()),
        };
        if key.len() > limits.key_bytes_max {
            let bytes_max = limits.key_bytes_max;
            return Some(Refusal::KeyTooLong { bytes_max });
        }
        if value.is_some_and(|value| value.len() > limits.value_bytes_max) {
            let bytes_max = limits.value_bytes_max;
            return Some(Refusal::ValueTooLong { bytes_max });
        }
        None
    }
}

impl Process for Kv {
    type Message = raft_core::Message<Command>;
    type Request = Request;
    type Event = Event;
    type Record = raft_core::Record<Command>;

    transport::forward_process!(0: Replica<Machine>, except MANAGEMENT, shut_down);

    // The store has its own request and event types, which do not support admitting a joining node.
    transport::forward_management!(0: Replica<Machine>, request: |_| None, event: |_| None);

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        if let Input::Request(request) = &input
            && let Some(refusal) = self.refusal(&request.ask)
        {
            let (request, leader) = (request.clone(), self.raft().leader());
            return cx.emit_early(Event::Refused { request, leader, refusal });
        }
        self.0.step_within(input, cx);
    }

    fn shut_down(&mut self, queued: Vec<Request>, cx: &mut Context<'_, Self>) {
        self.0.shut_down_within(queued, cx);
    }

    fn deadline(&self) -> Option<Time> {
        self.0.deadline()
    }
}

impl From<EventOf<Machine>> for Event {
    fn from(event: EventOf<Machine>) -> Self {
        match event {
            replica::Event::Done { id, reply: Ok(reply) } => Self::Done { id, reply },
            replica::Event::Done { id, reply: Err(rejection) } => Self::Rejected { id, rejection },
            replica::Event::Refused { request, leader, refusal } => {
                let refusal = match refusal {
                    replica::Refusal::Raft(refusal) => Refusal::Raft(refusal),
                    replica::Refusal::NoLiveQuorum => Refusal::NoLiveQuorum,
                    _ => Refusal::RepeatedId,
                };
                Self::Refused { request, leader, refusal }
            }
            replica::Event::Lost { id } => Self::Lost { id },
            replica::Event::Unknown { id } => Self::Unknown { id },
            replica::Event::Leader { term, leader } => Self::Leader { term, leader },
            replica::Event::Members { index, members } => Self::Members { index, members },
        }
    }
}

impl replica::Machine for Machine {
    type Request = Ask;
    type Command = Command;
    type Reply = Applied;

    fn plan(&self, ask: &Ask, _: Time, _: &Raft<Command>) -> Plan<Self> {
        let Limits { sessions_max, value_bytes_max, .. } = self.limits();
        match ask.clone() {
            Ask::Get { .. } => Plan::Read,
            Ask::Open => Plan::Write(Command::OpenWithin { sessions_max }),
            Ask::Execute { session, sequence, operation: operation @ Operation::Append { .. } } => {
                let command =
                    Command::ExecuteWithin { session, sequence, operation, value_bytes_max };
                Plan::Write(command)
            }
            Ask::Execute { session, sequence, operation } => {
                Plan::Write(Command::Execute { session, sequence, operation })
            }
            Ask::Change { members } => Plan::Change(members, Ok(Reply::Changed)),
            Ask::Transfer { to } => Plan::Transfer(to, Ok(Reply::HandedOver)),
        }
    }

    fn apply(&mut self, index: Index, command: &Command) -> Option<Applied> {
        Some(self.apply_admitted(index, command))
    }

    fn read(&self, ask: &Ask) -> Applied {
        let value = match ask {
            Ask::Get { key } => self.get(key).cloned(),
            _ => None,
        };
        Ok(Reply::Value { value })
    }

    fn is_read(ask: &Ask) -> bool {
        matches!(ask, Ask::Get { .. })
    }

    fn snapshot(&self) -> Vec<Command> {
        let mut copy = self.clone();
        copy.freeze();
        copy.next_part(usize::MAX, usize::MAX).0
    }

    fn next_chunk(&mut self, is_first: bool) -> Option<(Vec<Command>, bool)> {
        if is_first {
            self.freeze();
        }
        Some(self.next_part(PART_COMMANDS_MAX, PART_BYTES_MAX))
    }

    fn wants_snapshot(&self) -> bool {
        self.depends_on_config()
    }

    fn abandon_snapshot(&mut self) {
        Self::thaw(self);
    }

    fn clear(&mut self) {
        Self::load(self, [], true);
    }

    fn load(&mut self, _: Index, command: &Command) {
        Self::load(self, [command.clone()], false);
    }

    fn reached(&mut self, index: Index) {
        self.loaded(index);
    }

    fn applied(&self) -> Option<Index> {
        Some(Self::applied(self))
    }

    fn keys_len(&self) -> Option<usize> {
        Some(Self::keys_len(self))
    }
}

impl Recover for Kv {
    type Config = Config;
    type Error = RecoverError;

    fn recover(config: &Config, records: Vec<Stored<Self::Record>>) -> Result<Self, RecoverError> {
        Self::recover_from(config, &mut raft_core::Record::checkpoint_first(records).into_iter())
    }

    fn recover_from(
        config: &Config,
        records: &mut dyn Iterator<Item = Stored<Self::Record>>,
    ) -> Result<Self, RecoverError> {
        let snapshots = config.snapshots;
        let replica = replica::Config::new(config.raft().clone(), Machine::new(config));
        Replica::recover_from(&replica.snapshots(snapshots.entries, snapshots.bytes), records)
            .map(Self)
    }

    fn record_weight_bytes(record: &Self::Record) -> usize {
        record.weight_bytes()
    }
}
