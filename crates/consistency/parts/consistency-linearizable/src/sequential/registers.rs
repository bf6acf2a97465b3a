//! Sequential consistency checker for registers.
//!
//! It applies if every operation is a read, a write, a delete, or a compare-and-set that succeeded
//! or is indeterminate. A read is *ambiguous* if its value has several possible writes. The initial
//! value counts as a write, and a delete writes nil. Without such reads, [`schedule`] decides the
//! history. With them there are three bounded attempts:
//!
//! | attempt | proves |
//! |---|---|
//! | [`timely`]: place the writes in real-time order, and each read as early as its value allows | holds |
//! | assign each ambiguous read to the last write called before it returned, and schedule | holds |
//! | omit the ambiguous reads, and schedule | violated |

use alloc::{collections::BTreeMap, vec::Vec};

use super::{
    budget::Budget,
    graph::{Access, Graph, NONE, Source},
    schedule::{Schedule, schedule},
    shrink,
    timely::{self, Effect, Timeouts},
};
use crate::{
    Completion, Judgement, Limits, Model, Operation, OperationId, Role, Shape, UnknownReason,
    Value,
    linearizable::{Attempt, DeadEnd, Outcome, forget},
};

/// The maximum history length. Each operation has up to three vertices, with 32-bit indices.
const OPERATIONS_MAX: usize = (u32::MAX / 8) as usize;

/// The step budget of each attempt on a history with ambiguous reads.
const STEPS_PER_ACCESS: u64 = 2_048;
const STEPS_MIN: u64 = 1 << 23;

/// Histories up to this length are refuted by the general search, whose counterexamples are
/// minimal.
const SHORT_MAX: usize = 64;

pub(super) struct Registers {
    /// Ambiguous reads have [`Source::Nothing`].
    accesses: Vec<Access>,
    /// The operation of each access, and its values.
    ids: Vec<OperationId>,
    effects: Vec<Effect>,
    versions: Vec<Version>,
    /// The accesses with an ambiguous read, ascending.
    ambiguous: Vec<usize>,
}

/// A value of a key.
#[derive(Clone, Copy)]
struct Version {
    key: u32,
    writers: Writers,
    /// Whether a read shows that it is the initial value.
    is_initial: bool,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Writers {
    None,
    One(u32),
    Several,
}

impl Version {
    /// The source of any read of this version, or `None` if it is ambiguous.
    const fn source(self) -> Option<Source> {
        match (self.writers, self.is_initial) {
            (Writers::None, true) => Some(Source::Initial),
            (Writers::None, false) => Some(Source::Unwritten),
            (Writers::One(write), false) => Some(Source::Write(write)),
            _ => None,
        }
    }
}

impl Registers {
    /// `None` for a history to which this check does not apply. `processes` lists the operations
    /// that did not fail.
    pub(super) fn new<M: Model>(
        model: &M,
        history: &[Operation<M::Input, M::Output>],
        processes: &[Vec<OperationId>],
    ) -> Option<Self> {
        if model.shape() != Some(Shape::Register) || history.len() > OPERATIONS_MAX {
            return None;
        }

        let (mut accesses, mut ids, mut effects) = (Vec::new(), Vec::new(), Vec::new());
        let mut versions: Vec<Version> = Vec::new();
        let mut keys = BTreeMap::new();
        let mut numbers: BTreeMap<(u32, &Value), u32> = BTreeMap::new();
        for (process, id) in
            (0..).zip(processes).flat_map(|(it, own)| own.iter().map(move |id| (it, *id)))
        {
            let operation = history.get(id.0)?;
            let (input, output) = (&operation.input, operation.completion.output());
            let (read, written) = match model.role(input, output) {
                Some(Role::Nothing) => continue,
                Some(Role::Observe(value)) => (Some(value), None),
                Some(Role::Insert(value)) => (None, Some(value)),
                _ if model.erases(input, output) => (None, Some(&Value::Nil)),
                _ => model.swap(input, output).map(|(old, new)| (Some(old), Some(new)))?,
            };

            let fresh = keys.len() as u32;
            let (key, initial) =
                keys.entry(model.key(input)).or_insert_with_key(|key| (fresh, model.initial(key)));
            let [read, written] = [read, written].map(|value| {
                let Some(value) = value else { return NONE };
                *numbers.entry((*key, value)).or_insert_with(|| {
                    versions.push(Version { key: *key, writers: Writers::None, is_initial: false });
                    versions.len() as u32 - 1
                })
            });
            if let Some(version) = versions.get_mut(written as usize) {
                version.writers = match version.writers {
                    Writers::None => Writers::One(accesses.len() as u32),
                    Writers::One(_) | Writers::Several => Writers::Several,
                };
            }
            if let Some(version) = versions.get_mut(read as usize) {
                // An indeterminate compare-and-set is legal in every state, and changes only the
                // one that it expects.
                let after = model.step(initial, input, output);
                version.is_initial |= after.is_some_and(|it| output.is_some() || it != *initial);
            }

            let timeout = match operation.completion {
                Completion::Info { at } => Some(at.map_or(u64::MAX, |at| at.position)),
                _ => None,
            };
            ids.push(id);
            effects.push(Effect { read, written, timeout });
            accesses.push(Access {
                process,
                key: *key,
                source: Source::Nothing,
                is_write: written != NONE,
                call: operation.call.position,
                end: operation.return_position(),
            });
        }

        let mut ambiguous = Vec::new();
        for (index, (access, effect)) in accesses.iter_mut().zip(&effects).enumerate() {
            match versions.get(effect.read as usize).map(|version| version.source()) {
                Some(Some(source)) => access.source = source,
                Some(None) => ambiguous.push(index),
                None => {}
            }
        }
        Some(Self { accesses, ids, effects, versions, ambiguous })
    }

    pub(super) fn decide<M: Model>(
        &self,
        model: &M,
        history: &[Operation<M::Input, M::Output>],
        limits: &Limits,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Judgement<Vec<OperationId>> {
        let found = if self.ambiguous.is_empty() {
            let budget = &mut Budget::new(limits, u64::MAX, keep_going);
            solve(&self.accesses, &self.known(), budget)
        } else {
            self.solve_ambiguous(limits, keep_going)
        };

        match found {
            Err(reason) => Judgement::Unknown(reason),
            Ok(Solution::Order(order)) => {
                Judgement::Holds(order.into_iter().map(|it| self.ids[it as usize]).collect())
            }
            Ok(Solution::Conflict(mut core)) => {
                debug_assert_ne!(
                    self.attempt(&core, limits, u64::MAX, &mut || true).is_violated,
                    Some(false),
                    "conflict core has a valid order"
                );

                let is_pure = |access: usize| !self.accesses[access].is_write;
                let is_minimal =
                    forget(&mut core, &is_pure, limits.shrink_steps_max, &mut |rest, steps_max| {
                        self.attempt(rest, limits, steps_max, keep_going)
                    });
                // The omitted condition of a compare-and-set might make a smaller core suffice.
                let is_minimal = is_minimal && self.ambiguous.iter().copied().all(is_pure);

                let mut operations: Vec<_> = core.into_iter().map(|it| self.ids[it]).collect();
                operations.sort_unstable();
                Judgement::Violated(shrink::anomaly(model, history, operations, is_minimal).into())
            }
        }
    }

    /// The accesses that returned ok, ascending.
    fn known(&self) -> Vec<usize> {
        (0..self.effects.len()).filter(|index| self.effects[*index].timeout.is_none()).collect()
    }

    /// Runs the three attempts listed in the module documentation.
    fn solve_ambiguous(
        &self,
        limits: &Limits,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Solution, UnknownReason> {
        let steps_max = (self.accesses.len() as u64 * STEPS_PER_ACCESS).max(STEPS_MIN);
        let mut unknown_reason = UnknownReason::AmbiguousReads;
        let mut bounded =
            |attempt: &dyn Fn(&mut Budget<'_>) -> Result<Solution, UnknownReason>| match attempt(
                &mut Budget::new(limits, steps_max, keep_going),
            ) {
                Ok(solution) => Ok(Some(solution)),
                Err(UnknownReason::StepBound) => Ok(None),
                Err(UnknownReason::MemoryBound) => {
                    unknown_reason = UnknownReason::MemoryBound;
                    Ok(None)
                }
                Err(reason) => Err(reason),
            };

        let initial = (0..).zip(&self.versions).filter(|(_, version)| version.is_initial);
        let initial: Vec<(u32, u32)> = initial.map(|(number, it)| (it.key, number)).collect();
        let has_timeouts = self.effects.iter().any(|effect| effect.timeout.is_some());
        for timeouts in
            [Timeouts::Expire].into_iter().chain(has_timeouts.then_some(Timeouts::Linger))
        {
            let found = bounded(&|budget| {
                timely::search(&self.accesses, &self.effects, &initial, timeouts, budget)
                    .map(Solution::Order)
            })?;
            if let Some(order) = found {
                return Ok(order);
            }
        }

        let mut known = self.known();
        let guessed = bounded(&|budget| solve(&self.guess_sources(), &known, budget))?;
        if let Some(order @ Solution::Order(_)) = guessed {
            return Ok(order);
        }

        if self.accesses.len() > SHORT_MAX {
            known.retain(|it| {
                self.accesses[*it].is_write || self.ambiguous.binary_search(it).is_err()
            });
            let relaxed = bounded(&|budget| solve(&self.accesses, &known, budget))?;
            if let Some(conflict @ Solution::Conflict(_)) = relaxed {
                return Ok(conflict);
            }
        }
        Err(unknown_reason)
    }

    /// Returns the accesses, with each ambiguous read assigned to the last matching write called
    /// before the read returned.
    fn guess_sources(&self) -> Vec<Access> {
        let mut writes = Vec::new();
        for (index, (access, effect)) in (0_u32..).zip(self.accesses.iter().zip(&self.effects)) {
            writes.extend(access.is_write.then_some((effect.written, access.call, index)));
        }
        writes.sort_unstable();

        let mut accesses = self.accesses.clone();
        for reader in self.ambiguous.iter().copied() {
            let version = self.effects[reader].read;
            let first = writes.partition_point(|write| write.0 < version);
            let end = writes.partition_point(|it| (it.0, it.1) <= (version, accesses[reader].end));
            let last = writes[first..end].iter().rfind(|write| write.2 as usize != reader);
            accesses[reader].source = match last {
                Some((.., write)) => Source::Write(*write),
                None if self.versions[version as usize].is_initial => Source::Initial,
                // An ambiguous version that is not initial has several writes.
                None => Source::Write(writes[first].2),
            };
        }
        accesses
    }

    /// Tests whether the history is violated when only the results of `core` are known.
    fn attempt(
        &self,
        core: &[usize],
        limits: &Limits,
        steps_max: u64,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Attempt {
        let mut budget = Budget::new(limits, steps_max, keep_going);
        let outcome = schedule(&Graph::new(&self.accesses, core), &mut budget);
        let outcome = outcome.map_or_else(Outcome::Unknown, |schedule| match schedule {
            Schedule::Order(_) => Outcome::Holds(Vec::new()),
            Schedule::Conflict(_) => Outcome::Violated(DeadEnd::default()),
        });
        Attempt::new(&outcome, budget.steps() + core.len() as u64)
    }
}

/// The result of a search, as access indices.
enum Solution {
    Order(Vec<u32>),
    /// A sorted subset of the accesses that has no valid order.
    Conflict(Vec<usize>),
}

/// Schedules the accesses, of which those in `known` are required.
fn solve(
    accesses: &[Access],
    known: &[usize],
    budget: &mut Budget<'_>,
) -> Result<Solution, UnknownReason> {
    let graph = Graph::new(accesses, known);
    let node = |number: u32| &graph.nodes[number as usize];
    Ok(match schedule(&graph, budget)? {
        Schedule::Order(order) => {
            Solution::Order(order.into_iter().map(|it| node(it).access).collect())
        }
        Schedule::Conflict(nodes) => {
            let required = nodes.into_iter().map(node).filter(|it| it.is_required);
            Solution::Conflict(required.map(|it| it.access as usize).collect())
        }
    })
}
