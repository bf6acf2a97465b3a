//! Generator of transaction histories that satisfy an isolation level by construction, for tests
//! and benchmarks.
//!
//! Transactions commit one at a time, and each version records its commit time. The level
//! determines which state a transaction reads:
//!
//! - Serializability: the current state. For strict serializability, the commit lies between the
//!   call and the return. Otherwise each session's clock has its own offset.
//! - Snapshot isolation and prefix consistency: one past state, no older than the session's last
//!   commit. Snapshot isolation uses the current state instead if the past one would cause a
//!   write-write conflict.
//! - Causal and read atomic: the state of the session's replica. A replica receives whole
//!   transactions from other sessions, in their order (causal) or in any order (read atomic). Of
//!   two versions it keeps the one committed later.
//! - Read committed: a separate state for each read, no older than that of the previous read.
//!
//! A replica that misses an append cannot show a list that contains it. So for causal and read
//! atomic, lists are generated as for prefix consistency, which is stronger.

mod planted;

use alloc::{collections::VecDeque, vec, vec::Vec};

pub use planted::Planted;

use super::{Builder, MicroOperation, TransactionOutcome, Transactions};
use crate::order::Arrange;
use crate::{Consistency, Moment, ProcessId, Rng, Value};

/// The parameters of a generated history. The same plan gives the same history.
///
/// ```
/// use consistency::Limits;
/// use consistency::transactions::{Plan, Planted, check, generate};
/// use consistency::verdict::Consistency;
///
/// let plan = Plan { transactions: 200, level: Consistency::SnapshotIsolation, ..Plan::default() };
/// let history = generate(&plan);
/// let mut verdict = |history, level| check(history, level, &Limits::default(), &mut || true);
/// assert!(verdict(&history, Consistency::CausalTransactions).holds());
///
/// let faulty = generate(&Plan { planted: Some(Planted::FracturedRead), ..plan });
/// assert!(verdict(&faulty, Consistency::MonotonicAtomicView).holds());
/// assert!(verdict(&faulty, Consistency::ReadAtomic).anomaly().is_some());
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Plan {
    /// The seed. Default: 1.
    pub seed: u64,
    /// The level that the history satisfies. Default: strict serializability, which is also used
    /// for any non-transactional model.
    pub level: Consistency,
    /// Whether keys are lists that are appended to, instead of registers that are written. Default:
    /// registers.
    pub is_list: bool,
    /// The number of transactions. Default: 1,000.
    pub transactions: usize,
    /// The number of sessions; at least one. Default: 10.
    pub sessions: usize,
    /// The number of keys; at least one. Default: 20.
    pub keys: usize,
    /// Steps of each transaction. Default: 5.
    pub steps: usize,
    /// The percentage of steps that are reads. Default: 50.
    pub reads_percent: u8,
    /// The percentage of transactions that abort, and also the percentage that are indeterminate.
    /// Default: 0.
    pub faults_percent: u8,
    /// The maximum number of transactions by which a snapshot may lag, for the levels that allow
    /// it. Default: 20.
    pub lag: usize,
    /// An anomaly to insert into the history, on separate keys. Default: none.
    pub planted: Option<Planted>,
}

impl Default for Plan {
    fn default() -> Self {
        Self {
            seed: 1,
            level: Consistency::StrictSerializable,
            is_list: false,
            transactions: 1_000,
            sessions: 10,
            keys: 20,
            steps: 5,
            reads_percent: 50,
            faults_percent: 0,
            lag: 20,
            planted: None,
        }
    }
}

/// Generates a history that satisfies [`Plan::level`], except for the planted anomaly. O(steps ·
/// log(versions of a key) + elements read).
#[must_use]
pub fn generate(plan: &Plan) -> Transactions {
    let mut generator = Generator::new(plan);
    for _ in 0..plan.transactions {
        generator.transaction();
    }
    generator.finish()
}

/// An RNG that draws bounded numbers by modulo. Switching to `Rng::below` would change the history
/// that each seed generates.
struct Random(Rng);

impl Random {
    fn below(&mut self, bound: usize) -> usize {
        (self.0.word() >> 1).checked_rem(bound as u64).unwrap_or(0) as usize
    }

    fn percent(&mut self, percent: u8) -> bool {
        self.below(100) < usize::from(percent)
    }
}

/// A step before its values are assigned. `version` counts the versions of the key that it sees.
#[derive(Clone, Copy)]
enum Step {
    Write { key: u32, version: u32 },
    Read { key: u32, version: u32 },
}

struct Draft {
    session: u32,
    outcome: TransactionOutcome,
    /// The commit time.
    moment: u64,
    steps_end: u32,
}

/// A committed version. The n-th write to a key writes the value n.
#[derive(Clone, Copy)]
struct Version {
    moment: u32,
    value: u32,
}

/// The commit time plus one, and the values written to each key.
type Commit = (u32, Vec<(u32, u32)>);

/// The number of replicas, for the models that have them.
const REPLICAS: usize = 4;
/// The distance between two commits, in event positions.
const TICKS: u64 = 16;

struct Generator<'a> {
    plan: &'a Plan,
    level: Consistency,
    random: Random,
    /// The versions of each key, in commit order.
    versions: Vec<Vec<Version>>,
    values: Vec<u32>,
    /// The time of each session's last commit, plus one.
    session_moments: Vec<u32>,
    /// For each replica and key, the stored version: its commit time plus one, and its value.
    replicas: Vec<Vec<(u32, u32)>>,
    /// The commits that each replica has not received yet.
    pending: Vec<VecDeque<Commit>>,
    drafts: Vec<Draft>,
    steps: Vec<Step>,
    moment: u32,
}

impl<'a> Generator<'a> {
    fn new(plan: &'a Plan) -> Self {
        let level = match plan.level.with_sessions() {
            Consistency::StrongSessionParallelSnapshotIsolation => {
                Consistency::StrongSessionSnapshotIsolation
            }
            level if level.is_transactional() && level.keeps_real_time() => {
                Consistency::StrictSerializable
            }
            Consistency::StrongSessionReadCommitted | Consistency::ReadUncommitted => {
                Consistency::StrongSessionMonotonicAtomicView
            }
            Consistency::StrongSessionCausalTransactions | Consistency::StrongSessionReadAtomic
                if plan.is_list =>
            {
                Consistency::StrongSessionPrefix
            }
            level => level,
        };

        let has_replicas = matches!(
            level,
            Consistency::StrongSessionCausalTransactions | Consistency::StrongSessionReadAtomic
        );
        let replicas = if has_replicas { REPLICAS } else { 0 };
        let keys = plan.keys.max(1);

        Self {
            plan,
            level,
            random: Random(Rng::new(plan.seed)),
            versions: vec![Vec::new(); keys],
            values: vec![0; keys],
            session_moments: vec![0; plan.sessions.max(1)],
            replicas: vec![vec![(0, 0); keys]; replicas],
            pending: vec![VecDeque::new(); replicas],
            drafts: Vec::new(),
            steps: Vec::new(),
            moment: 0,
        }
    }

    fn transaction(&mut self) {
        let session = self.random.below(self.session_moments.len());
        let replica = session.checked_rem(self.replicas.len()).unwrap_or(0);
        self.deliver(replica);

        let outcome = match self.random.percent(self.plan.faults_percent) {
            true => TransactionOutcome::Aborted,
            false if self.random.percent(self.plan.faults_percent) => {
                TransactionOutcome::Indeterminate
            }
            false => TransactionOutcome::Committed,
        };

        let mut snapshot = self.snapshot(session);
        let keys = self.values.len();
        let plan: Vec<(u32, bool)> = (0..self.plan.steps)
            .map(|_| {
                let is_read = self.random.percent(self.plan.reads_percent);
                (self.random.below(keys) as u32, is_read)
            })
            .collect();

        // A stale snapshot would cause a write-write conflict, so use the current state.
        if self.level == Consistency::StrongSessionSnapshotIsolation {
            let writes = plan.iter().filter(|(_, is_read)| !is_read);
            let is_stale = writes.clone().any(|(key, _)| {
                let last = self.versions.get(*key as usize).and_then(|it| it.last());
                last.is_some_and(|last| last.moment >= snapshot)
            });
            if is_stale {
                snapshot = self.moment;
            }
        }

        let mut own: Vec<(u32, u32)> = Vec::new();
        for (key, is_read) in plan {
            if !is_read {
                let value = self.values.get_mut(key as usize).map_or(0, |value| {
                    *value = value.saturating_add(1);
                    *value
                });
                own.push((key, value));
                self.steps.push(Step::Write { key, version: value });
                continue;
            }

            if self.level == Consistency::StrongSessionMonotonicAtomicView {
                snapshot = self.later(snapshot);
            }
            let own_write = own.iter().rev().find(|(written, _)| *written == key);
            let version = match (own_write, self.replicas.get(replica)) {
                (Some((_, value)), _) if !self.plan.is_list => *value,
                (None, Some(replica)) => replica.get(key as usize).map_or(0, |stored| stored.1),
                _ => self.version_at(key, snapshot),
            };
            self.steps.push(Step::Read { key, version });
        }

        let takes_effect = match outcome {
            TransactionOutcome::Committed => true,
            TransactionOutcome::Aborted => false,
            TransactionOutcome::Indeterminate => self.random.below(2) == 0,
        };
        if takes_effect {
            self.commit(replica, &own);
        }
        if let (Some(last), TransactionOutcome::Committed) =
            (self.session_moments.get_mut(session), outcome)
        {
            *last = self.moment.saturating_add(1);
        }

        self.drafts.push(Draft {
            session: session as u32,
            outcome,
            moment: u64::from(self.moment),
            steps_end: self.steps.len() as u32,
        });
        self.moment = self.moment.saturating_add(1);
    }

    /// Chooses a snapshot. The transaction sees the commits before this time.
    fn snapshot(&mut self, session: usize) -> u32 {
        match self.level {
            Consistency::StrongSessionSnapshotIsolation | Consistency::StrongSessionPrefix => {
                let least = self.session_moments.get(session).copied().unwrap_or(0);
                let lag = self.random.below(self.plan.lag.saturating_add(1)) as u32;
                self.moment.saturating_sub(lag).max(least)
            }
            Consistency::StrongSessionMonotonicAtomicView => {
                let lag = self.random.below(self.plan.lag.saturating_add(1)) as u32;
                self.moment.saturating_sub(lag)
            }
            _ => self.moment,
        }
    }

    fn later(&mut self, snapshot: u32) -> u32 {
        let room = self.moment.saturating_sub(snapshot) as usize;
        snapshot.saturating_add(self.random.below(room.saturating_add(1)) as u32)
    }

    /// The value of a register, or the number of elements of a list.
    fn version_at(&self, key: u32, snapshot: u32) -> u32 {
        let versions = self.versions.get(key as usize).map_or(&[][..], Vec::as_slice);
        let count = versions.partition_point(|version| version.moment < snapshot);
        if self.plan.is_list {
            return count as u32;
        }
        let last = count.checked_sub(1).and_then(|last| versions.get(last));
        last.map_or(0, |version| version.value)
    }

    fn commit(&mut self, replica: usize, own: &[(u32, u32)]) {
        for (key, value) in own {
            if let Some(versions) = self.versions.get_mut(*key as usize) {
                versions.push(Version { moment: self.moment, value: *value });
            }
        }

        let moment = self.moment.saturating_add(1);
        apply(self.replicas.get_mut(replica), moment, own);
        for (other, pending) in self.pending.iter_mut().enumerate() {
            if other != replica {
                pending.push_back((moment, own.to_vec()));
            }
        }
    }

    /// Delivers commits until the replica's lag is within a random bound. Delivery in commit order
    /// preserves causality.
    fn deliver(&mut self, replica: usize) {
        let Some(pending) = self.pending.get_mut(replica) else {
            return;
        };

        let lag = self.random.below(self.plan.lag.saturating_add(1));
        while pending.len() > lag {
            let index = match self.level {
                Consistency::StrongSessionReadAtomic => self.random.below(pending.len()),
                _ => 0,
            };
            if let Some((moment, writes)) = pending.remove(index) {
                apply(self.replicas.get_mut(replica), moment, &writes);
            }
        }
    }

    fn finish(mut self) -> Transactions {
        let spans = self.spans();
        let mut calls: Vec<u32> = (0..self.drafts.len() as u32).collect();
        calls.arrange_by_key(|draft| spans.get(*draft as usize).map(|span| span.0));

        // Spread the planted transactions through the history.
        let mut builder = Builder::new();
        let planted = self.plan.planted.map(|planted| planted.drafts(self.plan.is_list));
        let mut planted = planted.unwrap_or_default().into_iter().enumerate().peekable();
        let spacing = self.drafts.len() / 8;
        for (count, draft) in calls.into_iter().enumerate() {
            let (call, end) = spans.get(draft as usize).copied().unwrap_or_default();
            while let Some((_, anomalous)) =
                planted.next_if(|(nth, _)| spacing.saturating_mul(nth.saturating_add(1)) <= count)
            {
                anomalous.put(&mut builder, self.session_moments.len(), call);
            }
            self.put(&mut builder, draft, call, end);
        }

        let after = u64::from(self.moment).saturating_add(1).saturating_mul(TICKS * 4);
        for (_, anomalous) in planted {
            anomalous.put(&mut builder, self.session_moments.len(), after);
        }
        builder.finish()
    }

    fn put(&self, builder: &mut Builder, draft: u32, call: u64, end: u64) {
        let index = draft as usize;
        let Some(draft) = self.drafts.get(index) else {
            return;
        };
        let before = index.checked_sub(1).and_then(|before| self.drafts.get(before));
        let start = before.map_or(0, |before| before.steps_end as usize);
        let steps = self.steps.get(start..draft.steps_end as usize);
        let steps = steps.unwrap_or_default();

        let id = builder.invoke(ProcessId(u64::from(draft.session)), Moment::at(call));
        let operations = steps.iter().enumerate().map(|(index, step)| {
            let earlier = steps.get(..index).unwrap_or_default();
            self.to_micro_operation(*step, earlier, draft.outcome)
        });
        // A transaction that was just invoked is open, so this call cannot fail.
        let _ = builder.complete(id, draft.outcome, Some(Moment::at(end)), operations);
    }

    fn to_micro_operation(
        &self,
        step: Step,
        earlier: &[Step],
        outcome: TransactionOutcome,
    ) -> MicroOperation {
        let has_results = outcome == TransactionOutcome::Committed;
        let name = |key: u32| Value::Int(i64::from(key));
        let number = |value: u32| Value::Int(i64::from(value));

        match step {
            Step::Write { key, version } if self.plan.is_list => {
                MicroOperation::Append { key: name(key), value: number(version) }
            }
            Step::Write { key, version } => {
                MicroOperation::Write { key: name(key), value: number(version) }
            }
            Step::Read { key, version } if self.plan.is_list => {
                let versions = self.versions.get(key as usize).map_or(&[][..], Vec::as_slice);
                let seen = versions.get(..version as usize).unwrap_or_default().iter();
                let own = earlier.iter().filter_map(|step| match step {
                    Step::Write { key: on, version } if *on == key => Some(*version),
                    _ => None,
                });
                let values = seen.map(|version| version.value).chain(own).map(number);
                MicroOperation::ReadList {
                    key: name(key),
                    values: has_results.then(|| values.collect()),
                }
            }
            Step::Read { key, version } => MicroOperation::Read {
                key: name(key),
                value: has_results.then(|| match version {
                    0 => Value::Nil,
                    version => number(version),
                }),
            },
        }
    }

    /// Chooses call and return positions, so that each commit lies between them and a session runs
    /// one transaction at a time.
    fn spans(&mut self) -> Vec<(u64, u64)> {
        let mut skews = vec![0; self.session_moments.len()];
        if self.level != Consistency::StrictSerializable && self.plan.level.is_transactional() {
            for skew in &mut skews {
                *skew = (self.random.below(20) as u64).saturating_mul(TICKS);
            }
        }

        let mut last: Vec<Option<(usize, u64)>> = vec![None; skews.len()];
        let mut spans: Vec<(u64, u64)> = Vec::with_capacity(self.drafts.len());
        for draft in &self.drafts {
            let session = draft.session as usize;
            let skew = skews.get(session).copied().unwrap_or(0);
            let commit = draft.moment.saturating_add(1).saturating_mul(TICKS).saturating_add(skew);
            let mut call = commit.saturating_sub(self.random.below(6 * TICKS as usize) as u64);
            let mut end = commit.saturating_add(self.random.below(6 * TICKS as usize) as u64);

            // Avoid an overlap with the previous transaction of the session.
            if let Some(Some((before, commit_before))) = last.get(session).copied() {
                let middle = commit.midpoint(commit_before);
                if let Some((_, end_before)) = spans.get_mut(before) {
                    *end_before = (*end_before).min(middle);
                }
                call = call.max(middle.saturating_add(1));
            }

            end = end.max(commit);
            if let Some(last) = last.get_mut(session) {
                *last = Some((spans.len(), commit));
            }
            spans.push((call, end));
        }
        spans
    }
}

fn apply(replica: Option<&mut Vec<(u32, u32)>>, moment: u32, writes: &[(u32, u32)]) {
    let Some(replica) = replica else {
        return;
    };
    for (key, value) in writes {
        if let Some(stored) = replica.get_mut(*key as usize)
            && stored.0 <= moment
        {
            *stored = (moment, *value);
        }
    }
}
