//! Simulation campaigns: run a service with clients under faults, and check each history for
//! linearizability.
//!
//! A `Campaign` holds the options, and a `Test` adds the specification. `runner` executes a
//! `scenario` with the `clients`, and `history` gives the verdict.

mod campaign;
pub use campaign::Campaign;

mod clients;
mod description;
mod drawing;
mod eventually;
mod factory;
mod history;
mod kinds;
mod notes;
mod observers;

mod operator;
pub use operator::OPERATOR_TIMER;

mod patience;
mod rejections;

mod replay;
pub use replay::Replay;

mod replicas;

mod report;
pub use report::{Failure, SimulationReport};

mod responses;
mod rounds;
mod runner;
mod scenario;
mod stalls;
mod stuck_nodes;

mod test;
pub use test::Test;

mod unanswered;

use std::ops::Range;
use std::time::Duration;

use consistency_linearizable::Model;
use transport::environment::Choose;
use transport::{FinalEvent, Process, RequestId, RequestOutcome};

use crate::{FaultSet, Simulated, SimulatorError};

/// Simulates a service with three clients under random faults, once per seed, and checks
/// linearizability and liveness. It stops at the first failing seed.
///
/// This is short for [`Campaign::new`], [`Campaign::test`] and [`Test::simulate`], which describe
/// the arguments. A [`Test`] also minimizes and draws a failure.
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
    Campaign::<P>::new(configs).test(model, generate, outcome_of).simulate(seeds)
}

/// The clients and faults of a [`Campaign`].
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
    /// The duration of the chaos phase, which an [outage](crate::Outage) extends. Default: 4 s.
    pub chaos: Duration,
    /// The enabled faults. Each seed uses a random subset. A fault that is
    /// [named](FaultSet::named) must occur, or the verdict is unknown. Default: all.
    pub faults: FaultSet,
}

impl Default for Trial {
    fn default() -> Self {
        let (chaos, faults) = (Duration::from_secs(4), FaultSet::all());
        Self { clients: 3, operations: 40, chaos, faults }
    }
}

impl Trial {
    fn chaos_ns(&self) -> u64 {
        u64::try_from(self.chaos.as_nanos()).unwrap_or(u64::MAX).max(1)
    }
}
