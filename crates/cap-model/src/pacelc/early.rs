//! Linearizability violations without a partition, caused by responding too early.
//!
//! 1. *Stale read*: an update has returned, and an immediate read at another node misses it.
//! 2. *New-old inversion*: during an update, one read sees it and a later read at another node does
//!    not. The search covers the message arrival times: 0, ½, 1, … 4 delays.
//!
//! A violation is *blamed* on each operation that some node completed without waiting for the
//! network.

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use objects::{
    Completion, Model, Moment, Operation as Recorded, ProcessId, Verdict, Violation,
    check_every_order,
};
use transport::{NodeId, RequestId, Time};

use crate::client::Client;
use crate::evidence::{Answered, Splice};
use crate::subject::{OperationResult, OutputOf};
use crate::{Adversary, CapError, Harness, Operation, Shape, Subject};

/// The latest observation time after an update is invoked, in units of half a link delay.
const HALF_DELAYS_MAX: u64 = 8;

/// A history without a partition that is not linearizable.
///
/// ```
/// # use cap_model::pacelc::{Early, Injection, derive};
/// # use cap_model::{Adversary, Settings, sample::SampleStore};
/// # let subject = SampleStore::local(2)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// let derivation = derive(&adversary, &Injection::uniform(2)?)?;
/// let early = derivation.claims[1].otherwise.early.as_ref().unwrap();
/// assert!(matches!(early, Early::Lagging(_)));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub enum Early<M: Model> {
    /// The update had returned, and the observation missed it.
    Lagging(Box<Splice<M>>),
    /// One observation saw the update, and a later one did not.
    Inversion(Box<Inversion<M>>),
}

/// A new-old inversion: during an update, one observation sees it and a later one does not.
///
/// ```
/// # use cap_model::pacelc::{Early, Injection, derive};
/// # use cap_model::{Adversary, Settings, sample::SampleStore};
/// # let subject = SampleStore::write_all(3)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// let derivation = derive(&adversary, &Injection::uniform(3)?)?;
/// let Some(Early::Inversion(inversion)) = &derivation.claims[1].otherwise.early else { panic!() };
/// assert!(inversion.seen.at < inversion.missed.from);
/// assert_ne!(inversion.seen.output, inversion.missed.output);
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Inversion<M: Model> {
    /// The node that received the update.
    pub update_at: NodeId,
    /// The invocation time of the update.
    pub update_from: Time,
    /// The observation that saw it.
    pub seen: Answered<M::Output>,
    /// The later observation that missed it.
    pub missed: Answered<M::Output>,
    /// The history of the three operations.
    pub history: Vec<Recorded<M::Input, M::Output>>,
    /// The checker's evidence.
    pub violation: Violation<M::Key>,
}

/// Returns, for each operation, a violation for which it is blamed.
pub(super) fn measure<S: Subject>(
    adversary: &Adversary<'_, S>,
) -> Result<[Option<Early<S::Model>>; 2], CapError> {
    let shape = Shape::whole(adversary.base().shape().nodes())?;
    // Do not delay messages to observers: that would hide the inversions.
    let measured = adversary.run_seed(&shape, 0)?;

    let delay_ns = adversary.base().settings().link_delay_ns.max(1);
    let is_local = |operation| {
        let mut trials = measured.trials.iter();
        trials.any(|trial| {
            let answered = trial.result.as_ref();
            trial.operation == operation
                && answered.is_ok_and(|answered| answered.latency_ns() < delay_ns)
        })
    };
    let local = Operation::BOTH.map(is_local);

    let early = measured.pairs.iter().find_map(|pair| pair.evidence.clone());
    let mut early = early.map(Early::Lagging);
    if early.is_none() && local[1] {
        early = inversion(adversary.base())?.map(|found| Early::Inversion(Box::new(found)));
    }

    // If both operations waited for the network, blame the observation.
    let blamed = if local == [false, false] { [false, true] } else { local };
    Ok(blamed.map(|is_blamed| early.clone().filter(|_| is_blamed)))
}

/// Searches for an observer that sees an update in progress, and a later one that does not.
fn inversion<S: Subject>(base: &Harness<'_, S>) -> Result<Option<Inversion<S::Model>>, CapError> {
    let nodes = || (0..base.shape().nodes()).map(NodeId);
    let half_ns = base.settings().link_delay_ns.max(2) / 2;
    for update_at in nodes() {
        let mut updating = base.clone();
        let update_from = updating.now();
        let id = updating.request(Operation::Update, update_at)?;
        for half_delays in 0..=HALF_DELAYS_MAX {
            // Observe one nanosecond after the messages of this instant arrive.
            let at = update_from.plus_nanos(half_delays.saturating_mul(half_ns).saturating_add(1));
            updating.run_until(at)?;

            for first in nodes() {
                let mut after_first = updating.clone();
                let Ok(seen) =
                    Client::sticky(first).execute(&mut after_first, Operation::Observe)?
                else {
                    continue;
                };
                after_first.run_until(seen.at.plus_nanos(1))?;
                for second in nodes().filter(|&second| second != first) {
                    let mut after_second = after_first.clone();
                    let observer = Client::sticky(second);
                    let Ok(missed) = observer.execute(&mut after_second, Operation::Observe)?
                    else {
                        continue;
                    };

                    let seen = seen.clone();
                    let found =
                        check_inversion(after_second, (id, update_at, update_from), seen, missed)?;
                    if found.is_some() {
                        return Ok(found);
                    }
                }
            }
        }
    }
    Ok(None)
}

/// Checks the history of an update and two successive observations for linearizability.
fn check_inversion<S: Subject>(
    mut harness: Harness<'_, S>,
    (id, update_at, update_from): (RequestId, NodeId, Time),
    seen: Answered<OutputOf<S>>,
    missed: Answered<OutputOf<S>>,
) -> Result<Option<Inversion<S::Model>>, CapError> {
    // Let the update complete.
    let end = update_from.plus_nanos(harness.settings().settle_ns);
    harness.run_until(end)?;
    let subject = harness.subject();
    let mut answers = harness.answers().iter();
    let update = answers.find(|answer| answer.id == id);
    let Some((OperationResult::Answered(output), returned)) =
        update.map(|answer| (answer.heard.clone(), answer.at))
    else {
        return Ok(None);
    };

    let history = history(
        [Operation::Update, Operation::Observe, Operation::Observe]
            .map(|operation| subject.input(operation)),
        [
            (update_from, returned, output),
            (seen.from, seen.at, seen.output.clone()),
            (missed.from, missed.at, missed.output.clone()),
        ],
    );

    let model = subject.model();
    match check_every_order(&model, &history) {
        Verdict::Holds(_) => Ok(None),
        Verdict::Violated(violation) => Ok(Some(Inversion {
            update_at,
            update_from,
            seen,
            missed,
            history,
            violation: *violation,
        })),
        Verdict::Unknown { reason, .. } => Err(CapError::Unjudged { reason }),
    }
}

/// Builds a history of three operations. Operations whose intervals share an endpoint are
/// concurrent.
fn history<I, O>(inputs: [I; 3], times: [(Time, Time, O); 3]) -> Vec<Recorded<I, O>> {
    // At equal times, invocations sort before returns.
    let mut events: Vec<(Time, bool, u64)> = Vec::new();
    for (index, (from, at, _)) in (0..).zip(&times) {
        events.push((*from, false, index));
        events.push((*at, true, index));
    }
    events.sort_unstable();

    let moment = |time: Time, is_return: bool, index: u64| {
        let event = (time, is_return, index);
        let position = events.iter().position(|&other| other == event);
        Moment {
            position: position.map_or(u64::MAX, |position| position as u64),
            time_ns: Some(time.as_nanos()),
        }
    };

    let mut operations = vec![];
    for (index, (input, (from, at, output))) in (0..).zip(inputs.into_iter().zip(times)) {
        operations.push(Recorded {
            process: ProcessId(index),
            call: moment(from, false, index),
            input,
            completion: Completion::Ok { at: moment(at, true, index), output },
        });
    }
    operations
}

impl<M: Model> Early<M> {
    /// The non-linearizable history.
    #[must_use]
    pub fn history(&self) -> &[Recorded<M::Input, M::Output>] {
        match self {
            Self::Lagging(splice) => &splice.history,
            Self::Inversion(inversion) => &inversion.history,
        }
    }
}

impl<M: Model> fmt::Display for Early<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lagging(splice) => {
                write!(
                    f,
                    "stale read without a partition: {}; then {}",
                    splice.update, splice.observe
                )
            }
            Self::Inversion(inversion) => {
                let Inversion { update_at, seen, missed, .. } = &**inversion;
                write!(
                    f,
                    "new-old inversion without a partition: during an update by the client of {update_at}, {seen}; then {missed}"
                )
            }
        }
    }
}
