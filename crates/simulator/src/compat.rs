//! Methods under the names of earlier releases. Each forwards to its current name.

use std::ops::Range;

use consistency_linearizable::Model;
use transport::environment::Choose;
use transport::{FinalEvent, Process, RequestId, RequestOutcome};

use crate::{Simulated, SimulationReport, SimulatorError, Trial};

impl Trial {
    #[doc(hidden)]
    pub fn prove<P, M>(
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
        self.simulate::<P, M>(configs, model, generate, outcome_of, seeds)
    }
}
