//! Sequential consistency checker: looks for a total order of all operations that respects program
//! order.
//!
//! Lamport 1979: "the result of any execution is the same as if the operations of all the
//! processors were executed in some sequential order, and the operations of each individual
//! processor appear in this sequence in the order specified by its program." Real time does not
//! count: a read may be stale, as long as its process never returns to an older state.
//!
//! Sequential consistency is **not compositional** (not *local*, in Herlihy and Wing 1990, section
//! 3.3): two objects may each be sequentially consistent although their combination is not. So the
//! history is never split by key, and the search works on the states of all objects at once.

mod argument;
mod budget;
mod forced;
mod graph;
mod problem;
mod registers;
mod replay;
mod schedule;
mod search;
mod shrink;
mod timely;
mod tree;

use alloc::vec::Vec;

pub use replay::replay_sequential;

use crate::order::Arrange;
use crate::{
    Anomaly, Judgement, Limits, Model, Operation, OperationId, Shape, UnknownReason, Verdict,
    check_linearizable, linearizable::Outcome,
};
use problem::{Problem, by_process};
use registers::Registers;
use search::Search;

/// Step budget of the preliminary per-object checks.
const STEPS_PER_OPERATION: u64 = 64;
const STEPS_MIN: u64 = 20_000;

/// Step budget of the general search after the register searches have failed. It rarely finishes in
/// that case, unless the history is short or has few processes.
const FALLBACK_STEPS_PER_OPERATION: u64 = 16;
const FALLBACK_STEPS_MIN: u64 = 4_000_000;

/// Decides whether `history` is sequentially consistent (Lamport 1979) on all its objects together.
///
/// The program order of a process is the order of its calls. A failed operation did not happen. An
/// indeterminate one may take effect anywhere after the operations that its process had completed
/// before, or never. A witness is a total order of all operations, which [`replay_sequential`]
/// verifies independently. A violation names a 1-minimal core, in the sense of
/// [`Violation`](crate::Violation). Its edges end in a cycle, and may also name the writers of the
/// values read. It has no edges if no single cycle was found.
///
/// NP-complete (Gibbons and Korach 1997): O(n^processes) configurations in the worst case, each
/// O(log(keys × processes)) bytes. Two cases are decided key by key, without that search: a
/// linearizable history, and one with an object that is not sequentially consistent alone.
///
/// Registers and stores use a specialized search if each value that was read was written only once.
/// It derives the write order that the reads force, tries the real-time order of the writes first,
/// and learns from conflicts. It typically takes O(n log n) time and about 1 KiB per operation, and
/// is exponential in the worst case.
///
/// With deletes or repeated values, a read may have several possible writes. Real time then guides
/// their choice, which can prove that the history holds, and the other reads can prove a violation.
/// If neither does, the general search is bounded, and may end in
/// [`UnknownReason::AmbiguousReads`].
///
/// The result is [`Judgement::NotCheckable`] if a process has two operations open at once, because
/// it then has no program order.
///
/// ```
/// use consistency::history::{ProcessId, Recorder};
/// use consistency::linearizable::replay_sequential;
/// use consistency::model::{KeyValue, KvInput, KvOutput};
/// use consistency::{Limits, Value, check_linearizable, check_sequential};
///
/// let mut recorder = Recorder::new();
/// let put = recorder.invoke(ProcessId(0), KvInput::put("x", 1), 0)?;
/// recorder.ok(put, KvOutput::Done, 1)?;
/// let stale = recorder.invoke(ProcessId(1), KvInput::get("x"), 2)?;
/// recorder.ok(stale, KvOutput::Value(Value::Nil), 3)?;
/// let (model, history) = (KeyValue::new(Value::Nil), recorder.finish());
///
/// let limits = Limits::default();
/// assert!(!check_linearizable(&model, &history, &limits, &mut || true).holds());
/// let judgement = check_sequential(&model, &history, &limits, &mut || true);
/// assert_eq!(judgement, consistency::verdict::Judgement::Holds(vec![stale, put]));
/// replay_sequential(&model, &history, &[stale, put])?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn check_sequential<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Vec<OperationId>> {
    if !keep_going() {
        return Judgement::Unknown(UnknownReason::Interrupted);
    }
    let processes = match by_process(history) {
        Ok(processes) => processes,
        Err(reason) => return Judgement::NotCheckable(reason),
    };

    // For registers, the searches below are faster than a long search for a linearization.
    let count = history.len() as u64;
    let steps_max = match model.shape() {
        Some(Shape::Register) => count.saturating_mul(STEPS_PER_OPERATION).max(STEPS_MIN),
        _ => u64::MAX,
    };
    let is_cut_short = match by_real_time(model, history, limits, steps_max, keep_going) {
        Ok(Some(order)) => return Judgement::Holds(order),
        Ok(None) => false,
        Err(UnknownReason::StepBound) => true,
        Err(reason) => return Judgement::Unknown(reason),
    };

    let mut unknown_reason = None;
    if let Some(registers) = Registers::new(model, history, &processes) {
        match registers.decide(model, history, limits, keep_going) {
            // The general search needs less memory for a long history of few processes.
            Judgement::Unknown(
                reason @ (UnknownReason::MemoryBound | UnknownReason::AmbiguousReads),
            ) => unknown_reason = Some(reason),
            judgement => return judgement,
        }
    }
    drop(processes);

    if is_cut_short {
        match by_real_time(model, history, limits, u64::MAX, keep_going) {
            Ok(Some(order)) => return Judgement::Holds(order),
            Ok(None) => {}
            Err(reason) => return Judgement::Unknown(reason),
        }
    }

    let fallback_steps = count.saturating_mul(FALLBACK_STEPS_PER_OPERATION).max(FALLBACK_STEPS_MIN);
    let steps_max = unknown_reason.map(|_| fallback_steps);
    match (by_search(model, history, limits, steps_max, keep_going), unknown_reason) {
        (Judgement::Unknown(UnknownReason::StepBound), Some(reason)) => Judgement::Unknown(reason),
        (judgement, _) => judgement,
    }
}

/// Runs the general search on each object separately, and then on all objects together.
fn by_search<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    limits: &Limits,
    steps_max: Option<u64>,
    keep_going: &mut dyn FnMut() -> bool,
) -> Judgement<Vec<OperationId>> {
    let problem = match Problem::new(model, history, None, None) {
        Ok(problem) => problem,
        Err(reason) => return Judgement::NotCheckable(reason),
    };

    if problem.keys.len() > 1 {
        match by_key(model, history, &problem, limits, keep_going) {
            Ok(Some(anomaly)) => return Judgement::Violated(anomaly.into()),
            Ok(None) => {}
            Err(reason) => return Judgement::Unknown(reason),
        }
    }

    let outcome = Search::new(model, &problem, limits, steps_max).run(keep_going);
    match outcome {
        Outcome::Holds(order) => Judgement::Holds(order),
        Outcome::Unknown(reason) => Judgement::Unknown(reason),
        Outcome::Violated(_) => {
            Judgement::Violated(shrink::shrink(model, history, None, limits, keep_going).into())
        }
    }
}

/// Looks for a linearization, which can be checked key by key and implies sequential consistency.
///
/// The per-key orders are merged by linearization point. An operation's point is the latest call up
/// to it in its key's order. That point lies between the operation's call and return, so the merge
/// preserves program order.
fn by_real_time<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    limits: &Limits,
    steps_max: u64,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Option<Vec<OperationId>>, UnknownReason> {
    let limits = Limits { shrink_steps_max: 0, ..*limits };
    let mut polls = 0..steps_max / u64::from(limits.steps_per_question.max(1));
    let mut stop = UnknownReason::StepBound;
    let verdict = check_linearizable(model, history, &limits, &mut || {
        if !keep_going() {
            stop = UnknownReason::Interrupted;
        }
        stop != UnknownReason::Interrupted && polls.next().is_some()
    });
    let orders = match verdict {
        Verdict::Holds(linearization) => linearization.orders,
        Verdict::Unknown { reason: UnknownReason::Interrupted, .. } => return Err(stop),
        Verdict::Unknown { .. } | Verdict::Violated(_) => return Ok(None),
    };

    let mut points = Vec::new();
    for (_, order) in orders {
        let mut point = 0;
        for id in order {
            point = point.max(history.get(id.0).map_or(0, |it| it.call.position));
            points.push((point, id));
        }
    }

    // The sort is stable, so operations of one key that share a point stay in their order.
    points.arrange_by_key(|(point, _)| *point);
    let order: Vec<OperationId> = points.into_iter().map(|(_, id)| id).collect();

    // If events of one process share a position, real-time order may be weaker than program order.
    let is_witness = replay_sequential(model, history, &order).is_ok();
    Ok(is_witness.then_some(order))
}

/// Runs a bounded search for an object that is not sequentially consistent by itself.
fn by_key<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    problem: &Problem<'_, M>,
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Result<Option<Anomaly>, UnknownReason> {
    let share = history.len() as u64 / problem.keys.len().max(1) as u64;
    let steps_max = share.saturating_mul(STEPS_PER_OPERATION).max(STEPS_MIN);

    for part in problem.parts() {
        let mut search = Search::new(model, &part, limits, Some(steps_max));
        match search.run(keep_going) {
            Outcome::Violated(_) => {
                let scope = part.keys.first().map(|key| &key.key);
                let anomaly = shrink::shrink(model, history, scope, limits, keep_going);
                return Ok(Some(anomaly));
            }
            Outcome::Unknown(UnknownReason::Interrupted) => {
                return Err(UnknownReason::Interrupted);
            }
            Outcome::Holds(_) | Outcome::Unknown(_) => {}
        }
    }
    Ok(None)
}
