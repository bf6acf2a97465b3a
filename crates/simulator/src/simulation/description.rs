//! The user's description of a protocol's operations.

use transport::environment::Choose;
use transport::{Process, RequestId, RequestOutcome};

type Generate<'a, I, Q> = Box<dyn Fn(RequestId, &mut dyn Choose) -> (I, Q) + 'a>;
type OutcomeOf<'a, E, O> = Box<dyn Fn(E) -> Option<RequestOutcome<O>> + 'a>;

/// `I` and `O` are the input and output of the specification.
pub(super) struct Description<'a, P: Process, I, O> {
    pub(super) generate: Generate<'a, I, P::Request>,
    pub(super) outcome_of: OutcomeOf<'a, P::Event, O>,
    pub(super) may_block: Box<dyn Fn(&I) -> bool + 'a>,
    pub(super) requires_responses: bool,
    pub(super) probes_nodes: bool,
    /// The output of every request, if the clients expect no response.
    pub(super) assumed_output: Option<O>,
}

impl<'a, P: Process, I, O> Description<'a, P, I, O> {
    pub(super) fn new(
        generate: impl Fn(RequestId, &mut dyn Choose) -> (I, P::Request) + 'a,
        outcome_of: impl Fn(P::Event) -> Option<RequestOutcome<O>> + 'a,
    ) -> Self {
        Self {
            generate: Box::new(generate),
            outcome_of: Box::new(outcome_of),
            may_block: Box::new(|_| false),
            requires_responses: true,
            probes_nodes: true,
            assumed_output: None,
        }
    }
}
