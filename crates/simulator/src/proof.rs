//! One call that tries a whole service: clients, faults, a recorded history, and the verdict of `checker`.
//!
//! A client does one operation after another. Its operation is
//!
//! | event | in the history | next |
//! |---|---|---|
//! | executed | done, with its output | after a pause |
//! | not executed | failed: it had no effect | at another node |
//! | of unknown fate, at a node that crashes, or without an answer for two seconds | open: it may have its effect at any later time | at another node |
//!
//! With [`Campaign::retry_requests`], an operation of unknown fate stays open while its request is sent again.
//!
//! The clients stop when the faults have ended and each has been served once more.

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
use transport::{Choose, Ended, Ends, Process, RequestId};

use crate::{FaultCounts, FaultSet, Outcome, Simulated, SimulatorError, Violation};

/// How often the checker may ask whether to go on (every 64 steps of the model) before it gives up on a seed. A count, not
/// a clock: the verdict must not depend on the machine.
const QUESTIONS_MAX: u64 = 50_000;

/// Tries a service with three clients under all faults, once for each seed, and checks that its clients see one
/// linearizable object. It stops at the first seed that fails.
///
/// - `configs[i]` configures `NodeId(i)`.
/// - `model` is the correct object: one of `checker`, or a [`Specification`].
/// - `ask` draws an operation. It returns the input for the model, and the request of this name for a node.
/// - `hear` reads an event: `None` if it ends no request.
///
/// [`Trial`] has the settings, and [`Campaign`] also compares replicas and retries requests. The crate's page has an example.
///
/// # Errors
///
/// Those of [`run`](crate::run).
pub fn prove<P, M>(
    configs: &[P::Config],
    model: &M,
    ask: impl Fn(RequestId, &mut dyn Choose) -> (M::Input, P::Request),
    hear: impl Fn(P::Event) -> Option<Ended<M::Output>>,
    seeds: Range<u64>,
) -> Result<Proof, SimulatorError>
where
    P: Simulated + Process<Event: Ends>,
    M: Model,
{
    Trial::default().prove::<P, M>(configs, model, ask, hear, seeds)
}

/// The settings of [`prove`].
///
/// ```
/// use simulator::Trial;
/// let trial = Trial { clients: 5, faults: "crash,loss".parse()?, ..Trial::default() };
/// assert!(trial.operations > 0);
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Trial {
    /// How many clients there are. Default: 3.
    pub clients: u32,
    /// About how many operations each begins while there are faults. Default: 40.
    pub operations: u32,
    /// How long there are faults. Default: 4 s.
    pub chaos: Duration,
    /// The faults that can happen; each seed has some of them. Default: all.
    pub faults: FaultSet,
}

impl Default for Trial {
    fn default() -> Self {
        let (chaos, faults) = (Duration::from_secs(4), FaultSet::all());
        Self { clients: 3, operations: 40, chaos, faults }
    }
}

impl Trial {
    /// [`prove`] with these settings.
    ///
    /// # Errors
    ///
    /// Those of [`run`](crate::run).
    pub fn prove<P, M>(
        &self,
        configs: &[P::Config],
        model: &M,
        ask: impl Fn(RequestId, &mut dyn Choose) -> (M::Input, P::Request),
        hear: impl Fn(P::Event) -> Option<Ended<M::Output>>,
        seeds: Range<u64>,
    ) -> Result<Proof, SimulatorError>
    where
        P: Simulated + Process<Event: Ends>,
        M: Model,
    {
        Campaign::<P>::new(configs).trial(self.clone()).prove(model, ask, hear, seeds)
    }
}

/// The result of [`prove`]. It prints as a short report.
#[derive(Clone, Debug, Default, PartialEq)]
#[must_use]
pub struct Proof {
    /// How many seeds were tried.
    pub seeds: u64,
    /// How many operations were executed, with an answer.
    pub operations: u64,
    /// How often each fault happened.
    pub faults: FaultCounts,
    /// The seeds without a verdict, and why.
    pub unknown: Vec<(u64, String)>,
    /// The first seed that broke a rule.
    pub failure: Option<Box<Failure>>,
}

/// A seed that breaks a rule, with the reason.
#[derive(Clone, Debug, PartialEq)]
pub struct Failure {
    /// The seed. The same call with this one alone gives the same run.
    pub seed: u64,
    /// The rule: `linearizability`, `divergence`, `snapshot`, or one of the simulator.
    pub violation: Violation,
    /// The operations that no order explains, in words.
    pub operations: Vec<String>,
    /// The run. Its timeline has the faults, and what clients asked and heard.
    pub outcome: Outcome,
}

impl Proof {
    /// Whether every seed had a verdict, and none broke a rule. A proof without an operation shows nothing.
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
    let mut questions = 0;
    let verdict = check_linearizable(model, history, &Limits::default(), &mut || {
        questions += 1;
        questions < QUESTIONS_MAX
    });
    match verdict {
        Verdict::Holds(order) => match replay(model, history, &order) {
            Ok(()) => Ok(None),
            Err(error) => Err(format!("the checker's witness does not replay: {error}")),
        },
        Verdict::Violated(violation) => {
            let operations = violation.operations.iter();
            let operations = operations.filter_map(|&OperationId(place)| history.get(place));
            Ok(Some(operations.map(describe).collect()))
        }
        Verdict::Unknown { reason, .. } => Err(format!("too much for the checker: {reason}")),
    }
}

fn describe<I: Debug, O: Debug>(operation: &Operation<I, O>) -> String {
    let ms = |ns: Option<u64>| ns.unwrap_or(0) as f64 / 1e6;
    let Operation { process, call, input, completion } = operation;
    let begun = format!("client {process}, {:.1} ms: {input:?}", ms(call.time_ns));
    match completion {
        Completion::Ok { output, at } => format!("{begun} -> {output:?}, {:.1} ms", ms(at.time_ns)),
        _ => format!("{begun} -> no answer"),
    }
}

impl fmt::Display for Proof {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { seeds, operations, faults, unknown, failure } = self;
        let Some(failure) = failure else {
            let verdict = if self.holds() { "holds" } else { "unknown" };
            write!(f, "{verdict}: {operations} operations in {seeds} seeds, faults: {faults}")?;
            return unknown.iter().try_for_each(|(seed, why)| write!(f, "\nseed {seed}: {why}"));
        };
        write!(f, "seed {} breaks {}", failure.seed, failure.violation)?;
        failure.operations.iter().try_for_each(|operation| write!(f, "\n  {operation}"))
    }
}

/// A correct object as a function: it changes the state, and returns the only right answer. All operations share one state.
///
/// ```
/// use consistency::Model;
/// use simulator::Specification;
/// let counter = Specification::new(0, |count: &mut u64, by: &u64| { *count += by; *count });
/// assert_eq!(counter.step(&1, &2, Some(&3)), Some(3));
/// assert_eq!(counter.step(&1, &2, Some(&4)), None);
/// ```
#[derive(Clone, Copy, Debug)]
pub struct Specification<S, I, O> {
    state: S,
    execute: fn(&mut S, &I) -> O,
}

impl<S, I, O> Specification<S, I, O> {
    /// An object that begins in this state.
    pub const fn new(state: S, execute: fn(&mut S, &I) -> O) -> Self {
        Self { state, execute }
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
        let right = (self.execute)(&mut next, input);
        output.is_none_or(|output| *output == right).then_some(next)
    }
}
