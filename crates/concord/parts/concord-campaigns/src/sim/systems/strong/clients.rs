//! Workload for the strong store: reads and writes at any node.
//!
//! Writes are not idempotent, so a client retries one only after a rejection, which had no effect.
//! It always retries reads.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::case::Case;
use concord_harness::clients::{Answer, Dialogue, Kind, LOADED_KEY, Load, Obstacle, Repetition};
use concord_harness::commands::{Commands, Drawn};
use concord_harness::disks::{LostDisks, WipedDisks};
use concord_harness::limits::Padding;
use concord_harness::linearizable::KvHistory;
use consistency::Value;
use consistency::history::OperationId;
use consistency::model::{KvInput, KvOutput};
use consistency::strong::invariants::InvariantChecker;
use consistency::strong::{Config, Event, Refusal, Request, Standing, Store};
use simulator::{Cluster, Violation, WorkloadContext};
use transport::{Bytes, NodeId, RequestId, Time};

use super::invariants::to_violation;
use crate::sim::systems::eventual::keys;

const KEYS: u64 = keys::KEYS.len() as u64;

/// Two acknowledged writes have the same counter, so only their node IDs order them.
pub(super) const TIE: &str = "tie of timestamps";

/// The reads and writes of all clients.
pub(crate) struct Registers {
    pub(super) history: KvHistory,
    /// Records acknowledged writes, for the durability check.
    checker: Rc<RefCell<InvariantChecker>>,
    commands: Commands,
    next_value: u64,
    pub(super) padding: Padding,
    pub(super) disks: LostDisks,
    /// Present if the run includes the founding handshake. Losses are then not declared.
    wiped: Option<WipedDisks>,
    /// How often a wiped node has found that its cluster exists.
    pub(super) stays_out: u64,
    /// A node that keeps its disk, because it has no room for a copy of the others.
    undersized: Option<NodeId>,
    /// The key and the timestamp counter of each acknowledged write.
    written: BTreeSet<(Bytes, u64)>,
    /// The number of acknowledged writes with the same key and counter as an earlier write.
    pub(super) ties: u64,
}

/// An operation in progress.
pub(crate) struct Pending {
    id: OperationId,
    key: Bytes,
    call: Call,
}

#[derive(Clone)]
enum Call {
    Read,
    Write(Option<Bytes>),
}

impl Registers {
    pub(super) fn new(
        case: &Case,
        checker: Rc<RefCell<InvariantChecker>>,
        padding: Padding,
        undersized: Option<NodeId>,
    ) -> Self {
        Self {
            history: KvHistory::new(case),
            checker,
            commands: Commands::default(),
            next_value: 0,
            padding,
            disks: LostDisks::default(),
            wiped: case.runs_founding.then(WipedDisks::default),
            stays_out: 0,
            undersized,
            written: BTreeSet::new(),
            ties: 0,
        }
    }

    fn operation(
        &mut self,
        client: usize,
        kind: Kind,
        key: u64,
        now: Time,
    ) -> Result<Pending, Violation> {
        let call = self.call(kind);
        let name = format!("k{key}");
        let input = match &call {
            Call::Read => KvInput::get(name.as_str()),
            Call::Write(None) => KvInput::delete(name.as_str()),
            Call::Write(Some(value)) => KvInput::put(name.as_str(), Value::from_bytes(value)),
        };
        Ok(Pending { id: self.history.begin(client, input, now)?, key: name.as_str().into(), call })
    }

    fn call(&mut self, kind: Kind) -> Call {
        self.next_value += 1;
        match kind {
            Kind::Read => Call::Read,
            // Values are unique, so that a read identifies the write that it saw.
            Kind::Write => {
                let text = self.next_value.to_string();
                let text = self.padding.apply(text, self.next_value);
                Call::Write(Some(text.as_str().into()))
            }
            Kind::Delete => Call::Write(None),
        }
    }
}

impl Dialogue for Registers {
    type Process = Store;
    type Operation = Pending;

    /// Abandoned requests must still complete. This covers the longest retry interval of an
    /// operation, with a margin.
    const SETTLING: Option<Duration> = Some(Duration::from_secs(3));

    fn operations_after_heal(client: usize) -> u64 {
        if client == 0 { KEYS } else { 1 }
    }

    fn begin(
        &mut self,
        client: usize,
        left: u64,
        cx: &mut WorkloadContext<'_, Store>,
    ) -> Result<Pending, Violation> {
        // After the faults, the first client reads every key, to detect any lost write.
        if cx.is_healed() && client == 0 {
            return self.operation(client, Kind::Read, left, cx.now());
        }

        let Drawn { kind, key } = self.commands.draw(10, KEYS, cx);
        let kind = match kind {
            0..=4 => Kind::Read,
            5..=8 => Kind::Write,
            _ => Kind::Delete,
        };
        self.operation(client, kind, key, cx.now())
    }

    fn request(&mut self, _: usize, id: RequestId, pending: &mut Pending) -> Request {
        let key = pending.key.clone();
        match pending.call.clone() {
            Call::Read => Request::Read { id, key },
            Call::Write(value) => Request::Write { id, key, value },
        }
    }

    fn answer(
        &mut self,
        client: usize,
        pending: &mut Pending,
        event: Event,
        now: Time,
    ) -> Result<Answer, Violation> {
        let output = match (event, &pending.call) {
            (Event::Read { version, .. }, Call::Read) => {
                let value = version.value.as_deref();
                KvOutput::Value(value.map_or(Value::Nil, Value::from_bytes))
            }
            (Event::Written { key, timestamp, .. }, Call::Write(_)) => {
                self.ties += u64::from(!self.written.insert((key, timestamp.counter)));
                KvOutput::Done
            }
            // A full store stays full, so a retry would not help.
            (Event::Refused { refusal: Refusal::Full, .. }, _) => return Ok(Answer::Hopeless),
            (Event::Refused { .. }, _) => return Ok(Answer::Refused(None)),
            (Event::Unknown { .. }, _) => return Ok(Answer::Unknown),
            (event, _) => {
                let detail = format!("client {client} received the mismatched response {event:?}");
                return Err(Violation::new("answers", detail));
            }
        };

        self.history.done(pending.id, output, now)?;
        Ok(Answer::Done)
    }

    fn repetition(pending: &Pending) -> Repetition {
        match pending.call {
            Call::Read => Repetition::Harmless,
            Call::Write(_) => Repetition::Never,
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

    fn replace_disk(&mut self, node: NodeId, cluster: &Cluster<'_, Store>) -> Option<Config> {
        if let Some(wiped) = &mut self.wiped {
            let quorums = cluster.config(node)?.quorums();
            return wiped.wipe(node, cluster, |has| {
                let serves = |node: &NodeId| has(node) && self.undersized != Some(*node);
                quorums.is_read_quorum(serves) && quorums.is_write_quorum(serves)
            });
        }

        if self.undersized == Some(node) {
            return None;
        }
        let config = cluster.config(node)?.clone().replaces_lost_disk(true);
        let is_rejoining = |store: &Store| store.standing() != Standing::Member;
        let can_lose = self.disks.can_lose(node, &config, cluster, is_rejoining);
        can_lose.then_some(config)
    }

    fn heard(&mut self, node: NodeId, event: &Event) -> Result<(), Violation> {
        if let Event::DiskLost { peer, key } = event {
            if self.may_stay_out(node) && key.is_empty() {
                self.stays_out += 1;
                return Ok(());
            }

            let key = key.escape_ascii();
            let detail = format!(
                "{node} has its disk, but {peer} has shown it a loss of records (key: {key})"
            );
            return Err(Violation::new("answers", detail));
        }
        self.checker.borrow_mut().acknowledge(event).map_err(to_violation)
    }
}

impl Load for Registers {
    const KINDS: &[Kind] = &[Kind::Read, Kind::Write, Kind::Delete];

    fn begin_load(
        &mut self,
        client: usize,
        kind: Kind,
        cx: &mut WorkloadContext<'_, Store>,
    ) -> Result<Pending, Violation> {
        self.operation(client, kind, LOADED_KEY, cx.now())
    }

    fn may_stay_out(&self, node: NodeId) -> bool {
        self.wiped.as_ref().is_some_and(|wiped| wiped.contains(node))
    }

    /// The store has no anti-entropy: only a rejoining replica has to catch up.
    fn lag(cx: &WorkloadContext<'_, Store>) -> Option<Obstacle> {
        let is_rejoining = |store: &Store| store.standing() == Standing::Rejoining;
        let node = cx.nodes().find(|&node| cx.process(node).is_some_and(is_rejoining))?;
        Some(Obstacle::without_key(format!("{node} has not rejoined")))
    }

    fn tombstones(store: &Store) -> Vec<Bytes> {
        let deleted = store.versions().filter(|(_, version)| version.value.is_none());
        deleted.map(|(key, _)| key.clone()).collect()
    }

    fn last_purge(store: &Store) -> u64 {
        store.purges().entered
    }
}
