//! Simulation campaigns: run a service with clients under faults, and check each history for
//! linearizability.
//!
//! Each client executes one operation at a time:
//!
//! | outcome | in the history | next operation |
//! |---|---|---|
//! | executed | succeeded, with its output | after a pause |
//! | not executed | failed, without any effect | at another node |
//! | unknown outcome, a crash of the node, or no response for two seconds | indeterminate: it may take effect at any later time | at another node |
//!
//! With [`Campaign::retry_requests`], an operation with an unknown outcome stays pending while its
//! request is resent.
//!
//! A client stops once it has completed an operation after the chaos phase.

mod campaign;
pub use campaign::Campaign;

mod clients;

mod operator;
pub use operator::OPERATOR_TIMER;

mod replicas;

use std::fmt::{self, Debug};
use std::hash::Hash;
use std::ops::Range;
use std::time::Duration;

use consistency_linearizable::{
    Completion, Limits, Model, Operation, OperationId, Recorder, Verdict, check_linearizable,
    replay,
};
use transport::environment::Choose;
use transport::{FinalEvent, Process, RequestId, RequestOutcome};

use crate::{FaultCounts, FaultSet, Outcome, Simulated, SimulatorError, Violation};

/// The checker's budget for a seed, in polls of its callback (one per 64 steps of the model). It is
/// a count and not a timeout, so that the verdict does not depend on the machine.
const POLLS_MAX: u64 = 50_000;

/// Simulates a service with three clients under random faults, once per seed, and checks that
/// each history is linearizable. It stops at the first failing seed.
///
/// - `configs[i]` configures `NodeId(i)`.
/// - `model` is the sequential specification: a model of the crate `consistency`, or a
///   [`Specification`].
/// - `generate` draws an operation. It returns the model's input, and a request with the given ID.
/// - `outcome_of` returns the outcome of the request that an event completes, or `None` for any
///   other event.
///
/// [`Trial`] changes the settings, and [`Campaign`] also compares replicas and retries requests.
/// The [crate documentation](crate) has an example.
///
/// # Errors
///
/// The same as [`run`](crate::run).
pub fn simulate<P, M>(
    configs: &[P::Config],
    model: &M,
    generate: impl Fn(RequestId, &mut dyn Choose) -> (M::Input, P::Request),
    outcome_of: impl Fn(P::Event) -> Option<RequestOutcome<M::Output>>,
    seeds: Range<u64>,
) -> Result<SimulationReport, SimulatorError>
where
    P: Simulated + Process<Event: FinalEvent>,
    M: Model,
{
    Trial::default().simulate::<P, M>(configs, model, generate, outcome_of, seeds)
}

/// The settings of [`simulate`].
///
/// ```
/// use simulator::Trial;
/// let trial = Trial { clients: 5, faults: "crash,loss".parse()?, ..Trial::default() };
/// assert!(trial.operations > 0);
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Trial {
    /// The number of clients. Default: 3.
    pub clients: u32,
    /// The approximate number of operations per client in the chaos phase. Default: 40.
    pub operations: u32,
    /// The duration of the chaos phase. Default: 4 s.
    pub chaos: Duration,
    /// The enabled faults. Each seed uses a random subset. Default: all.
    pub faults: FaultSet,
}

impl Default for Trial {
    fn default() -> Self {
        let (chaos, faults) = (Duration::from_secs(4), FaultSet::all());
        Self { clients: 3, operations: 40, chaos, faults }
    }
}

impl Trial {
    /// Like [`simulate`], with these settings.
    ///
    /// # Errors
    ///
    /// The same as [`run`](crate::run).
    pub fn simulate<P, M>(
        &self,
        configs: &[P::Config],
        model: &M,
        generate: impl Fn(RequestId, &mut dyn Choose) -> (M::Input, P::Request),
        outcome_of: impl Fn(P::Event) -> Option<RequestOutcome<M::Output>>,
        seeds: Range<u64>,
    ) -> Result<SimulationReport, SimulatorError>
    where
        P: Simulated + Process<Event: FinalEvent>,
        M: Model,
    {
        Campaign::<P>::new(configs).trial(self.clone()).simulate(model, generate, outcome_of, seeds)
    }
}

/// The result of [`simulate`]. Its `Display` form is a short report.
#[derive(Clone, Debug, Default, PartialEq)]
#[must_use]
pub struct SimulationReport {
    /// The number of seeds that were run.
    pub seeds: u64,
    /// The number of successful operations.
    pub operations: u64,
    /// The number of times each fault was injected.
    pub faults: FaultCounts,
    /// The seeds without a verdict, each with the reason.
    pub unknown: Vec<(u64, String)>,
    /// The first failing seed.
    pub failure: Option<Box<Failure>>,
}

/// A failing seed, with its violation.
#[derive(Clone, Debug, PartialEq)]
pub struct Failure {
    /// The seed. Running it alone reproduces the failure.
    pub seed: u64,
    /// The violation: `linearizability`, `divergence`, `snapshot`, or one of the simulator's own.
    pub violation: Violation,
    /// Descriptions of the operations that have no linearization.
    pub operations: Vec<String>,
    /// The run. Its timeline has the faults, requests and responses.
    pub outcome: Outcome,
}

impl SimulationReport {
    /// Returns `true` if every seed passed, and at least one operation succeeded.
    #[must_use]
    pub fn holds(&self) -> bool {
        self.failure.is_none() && self.unknown.is_empty() && self.operations > 0
    }

    fn add<M: Model>(
        &mut self,
        seed: u64,
        outcome: Outcome,
        model: &M,
        recorder: Recorder<M::Input, M::Output>,
    ) {
        let history = recorder.finish();
        let done = history.iter().filter(|it| matches!(it.completion, Completion::Ok { .. }));
        self.seeds += 1;
        self.operations += done.count() as u64;
        self.faults.merge(&outcome.faults);

        let (violation, operations) = match (&outcome.violation, &outcome.unknown) {
            (Some(violation), _) => (violation.clone(), Vec::new()),
            (None, Some(reason)) => return self.unknown.push((seed, reason.clone())),
            (None, None) => match check_history(model, &history) {
                Ok(None) => return,
                Ok(Some(operations)) => {
                    let detail = format!("no order explains {} operations", operations.len());
                    (Violation::new("linearizability", detail), operations)
                }
                Err(reason) => return self.unknown.push((seed, reason)),
            },
        };

        self.failure = Some(Box::new(Failure { seed, violation, operations, outcome }));
    }
}

/// The operations behind a violation, or the reason why there is no verdict.
fn check_history<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
) -> Result<Option<Vec<String>>, String> {
    let mut polls = 0;
    let verdict = check_linearizable(model, history, &Limits::default(), &mut || {
        polls += 1;
        polls < POLLS_MAX
    });

    match verdict {
        Verdict::Holds(order) => match replay(model, history, &order) {
            Ok(()) => Ok(None),
            Err(error) => Err(format!("the checker's witness does not replay: {error}")),
        },
        Verdict::Violated(violation) => {
            let operations = violation.operations.iter();
            let operations = operations.filter_map(|&OperationId(index)| history.get(index));
            Ok(Some(operations.map(describe).collect()))
        }
        Verdict::Unknown { reason, .. } => {
            Err(format!("the checker exceeded its budget: {reason}"))
        }
    }
}

fn describe<I: Debug, O: Debug>(operation: &Operation<I, O>) -> String {
    let ms = |ns: Option<u64>| ns.unwrap_or(0) as f64 / 1e6;
    let Operation { process, call, input, completion } = operation;
    let invocation = format!("client {process}, {:.1} ms: {input:?}", ms(call.time_ns));
    match completion {
        Completion::Ok { output, at } => {
            format!("{invocation} -> {output:?}, {:.1} ms", ms(at.time_ns))
        }
        _ => format!("{invocation} -> no answer"),
    }
}

impl fmt::Display for SimulationReport {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, operations, faults, unknown, failure } = self;
        let Some(failure) = failure else {
            let verdict = if self.holds() { "holds" } else { "unknown" };
            let noun = if *seeds == 1 { "seed" } else { "seeds" };
            write!(f, "{verdict}: {operations} operations in {seeds} {noun}, faults: {faults}")?;
            return unknown.iter().try_for_each(|(seed, why)| write!(f, "\nseed {seed}: {why}"));
        };
        write!(f, "seed {} breaks {}", failure.seed, failure.violation)?;
        failure.operations.iter().try_for_each(|operation| write!(f, "\n  {operation}"))
    }
}

/// A sequential specification given as a function that updates the state and returns the only
/// correct output. All operations share one state.
///
/// ```
/// use simulator::Specification;
/// use simulator::objects::Model;
/// let counter = Specification::new(0, |count: &mut u64, by: &u64| { *count += by; *count });
/// assert_eq!(counter.step(&1, &2, Some(&3)), Some(3));
/// assert_eq!(counter.step(&1, &2, Some(&4)), None);
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Specification<S, I, O> {
    state: S,
    execute: fn(&mut S, &I) -> O,
    is_read: fn(&I) -> bool,
}

impl<S, I, O> Specification<S, I, O> {
    /// Creates a specification with this initial state.
    pub const fn new(state: S, execute: fn(&mut S, &I) -> O) -> Self {
        Self { state, execute, is_read: |_| false }
    }

    /// Declares the inputs that never change the state. The checker then need not try the orders of
    /// concurrent reads, which matters with many clients.
    ///
    /// ```
    /// use simulator::Specification;
    /// use simulator::objects::Model;
    /// let counter = Specification::new(0, |count: &mut u64, by: &u64| { *count += by; *count });
    /// let counter = counter.reads(|by| *by == 0);
    /// assert!(counter.is_pure(&0, None) && !counter.is_pure(&2, None));
    /// ```
    #[must_use]
    pub fn reads(self, is_read: fn(&I) -> bool) -> Self {
        Self { is_read, ..self }
    }
}

impl<S, I, O> Model for Specification<S, I, O>
where
    S: Clone + Debug + Eq + Hash,
    I: Clone + Debug + Eq + Hash,
    O: Clone + Debug + PartialEq,
{
    type State = S;
    type Input = I;
    type Output = O;
    type Key = ();

    fn key(&self, _: &I) {}

    fn initial(&self, (): &()) -> S {
        self.state.clone()
    }

    fn step(&self, state: &S, input: &I, output: Option<&O>) -> Option<S> {
        let mut next = state.clone();
        let expected = (self.execute)(&mut next, input);
        output.is_none_or(|output| *output == expected).then_some(next)
    }

    fn is_pure(&self, input: &I, _: Option<&O>) -> bool {
        (self.is_read)(input)
    }
}
