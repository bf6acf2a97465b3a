//! The shared test state machine: a blocking queue with timers, snapshots and membership changes.

use std::cell::Cell;
use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use raft_core::{Command, Config as RaftConfig, Index, Members, Raft};
use replica::{Config, Machine, Plan};
use serde::{Deserialize, Serialize};
use transport::{NodeId, Time};

#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Op {
    Push(u64),
    /// Pushes the second number after a delay, which the first gives in milliseconds.
    PushLater(u64, u64),
    /// Waits while the queue is empty.
    Pop,
    Len,
    Members(Box<Members>),
    Transfer(Option<NodeId>),
    /// Like `Pop`, but finds the queue empty only when its command is applied.
    PopUnchecked,
}

#[derive(Clone, Debug, Deserialize, Eq, Hash, PartialEq, Serialize)]
pub(crate) enum Entry {
    Push(u64),
    PushAt(Time, u64),
    Pop,
    /// Pushes all scheduled numbers that are due by this time.
    Until(Time),
}

impl Command for Op {
    fn weight_bytes(&self) -> usize {
        if matches!(self, Self::Members(_)) { 1_024 } else { 24 }
    }
}

impl Command for Entry {}

#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub(crate) struct Queue {
    numbers: VecDeque<u64>,
    scheduled: BTreeMap<(Time, u64), ()>,
    /// The last applied index, if the queue simulates its own persistence.
    pub(crate) applied: Option<Index>,
    /// The number of commands applied.
    pub(crate) executed: u64,
}

thread_local! {
    /// The number of requests planned in the current step, and the maximum over all steps.
    static PLANS: Cell<(usize, usize)> = const { Cell::new((0, 0)) };
}

/// Returns and resets the maximum number of requests planned in one step.
pub(crate) fn take_max_plans_per_step() -> usize {
    PLANS.replace((0, 0)).1
}

impl Queue {
    pub(crate) fn with_database() -> Self {
        Self { applied: Some(Index(0)), ..Self::default() }
    }

    pub(crate) fn numbers(&self) -> Vec<u64> {
        self.numbers.iter().copied().collect()
    }

    fn entries(&self) -> Vec<Entry> {
        let scheduled = self.scheduled.keys().map(|&(at, number)| Entry::PushAt(at, number));
        self.numbers.iter().map(|&number| Entry::Push(number)).chain(scheduled).collect()
    }
}

impl Machine for Queue {
    type Request = Op;
    type Command = Entry;
    type Reply = u64;

    fn plan(&self, op: &Op, now: Time, _: &Raft<Entry>) -> Plan<Self> {
        let (step, longest) = PLANS.get();
        PLANS.set((step + 1, longest.max(step + 1)));
        match op {
            Op::Push(number) => Plan::Write(Entry::Push(*number)),
            Op::PushLater(ms, number) => {
                Plan::Write(Entry::PushAt(now + Duration::from_millis(*ms), *number))
            }
            Op::Pop if self.numbers.is_empty() => Plan::Wait,
            Op::Pop | Op::PopUnchecked => Plan::Write(Entry::Pop),
            Op::Len => Plan::Read,
            Op::Members(members) => Plan::Change(members.clone(), 0),
            Op::Transfer(to) => Plan::Transfer(*to, 0),
        }
    }

    fn apply(&mut self, index: Index, entry: &Entry) -> Option<u64> {
        self.executed += 1;
        if let Some(applied) = &mut self.applied {
            *applied = index;
        }
        match entry {
            Entry::Push(number) => self.numbers.push_back(*number),
            Entry::PushAt(at, number) => {
                self.scheduled.insert((*at, *number), ());
            }
            Entry::Pop => return self.numbers.pop_front(),
            Entry::Until(now) => {
                let rest = self.scheduled.split_off(&(now.plus_nanos(1), 0));
                let due = std::mem::replace(&mut self.scheduled, rest);
                self.numbers.extend(due.into_keys().map(|(_, number)| number));
            }
        }
        Some(self.numbers.len() as u64)
    }

    fn read(&self, _: &Op) -> u64 {
        self.numbers.len() as u64
    }

    fn is_read(op: &Op) -> bool {
        *op == Op::Len
    }

    fn snapshot(&self) -> Vec<Entry> {
        self.entries()
    }

    fn clear(&mut self) {
        *self = Self { applied: self.applied, ..Self::default() };
    }

    fn applied(&self) -> Option<Index> {
        self.applied
    }

    fn due(&self) -> Option<Time> {
        // The leader calls this at the end of each step, so reset the per-step count here.
        PLANS.set((0, PLANS.get().1));
        self.scheduled.keys().next().map(|&(at, _)| at)
    }

    fn alarm(&self, now: Time) -> Option<Entry> {
        Some(Entry::Until(now))
    }
}

pub(crate) const IDS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

pub(crate) fn config(id: NodeId) -> Config<Queue> {
    let raft = match id {
        NodeId(0..3) => RaftConfig::new(id, IDS),
        _ => RaftConfig::joining(id),
    };
    let raft = raft.unwrap().allow_membership_changes().outcome_timeout(Duration::from_secs(1));
    Config::new(raft, Queue::default()).snapshots(40, 1 << 20)
}
