//! Determinism check: runs a simulation twice and compares the traces.

use crate::{Outcome, SimulatorError};

/// Runs the same simulation twice and compares the hashes of their event streams.
///
/// A source of nondeterminism, such as hash map iteration order, a real clock or a memory address,
/// almost always affects a message, record or event, and therefore the hash.
///
/// ```
/// use simulator::{Settings, Tape, check_determinism, run};
/// # use simulator::transport::*;
/// # struct Idle;
/// # impl Process for Idle {
/// #     type Message = (); type Request = (); type Event = (); type Record = ();
/// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
/// #     fn deadline(&self) -> Option<Time> { None }
/// # }
/// # impl Recover for Idle {
/// #     type Config = (); type Error = std::convert::Infallible;
/// #     fn recover(_: &(), _: Vec<Stored<()>>) -> Result<Self, Self::Error> { Ok(Idle) }
/// # }
/// let outcome = check_determinism(|| {
///     run::<Idle, _, _>(&Settings::new(1), &[()], &mut (), &mut (), Tape::seeded(9))
/// })?;
/// assert!(outcome.holds());
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
///
/// # Errors
///
/// [`SimulatorError::Nondeterministic`] if the hashes differ, or the error of `run`.
pub fn check_determinism(
    mut run: impl FnMut() -> Result<Outcome, SimulatorError>,
) -> Result<Outcome, SimulatorError> {
    let first = run()?;
    let second = run()?;
    if first.hash != second.hash || first != second {
        return Err(SimulatorError::Nondeterministic { first: first.hash, second: second.hash });
    }
    Ok(first)
}
