//! Linearizability checker: looks for a total order of the operations that respects real-time order
//! and the sequential specification.

mod attempt;
mod fast;
mod grow;
mod keys;
mod lookahead;
mod memo;
mod partition;
mod replay;
mod rounds;
mod search;
mod shrink;
mod tally;
mod tied;
mod ties;

pub(crate) use attempt::Attempt;
pub use fast::order_of_events;
pub(crate) use memo::{ClassCounts, Configuration, Memo};
pub(crate) use search::{DeadEnd, Outcome};
pub(crate) use shrink::forget;

pub use keys::{Checked, Keys, Method, split_by_key};
pub use replay::replay;
pub use replay::replay_source;

use crate::{Limits, Linearization, Model, Operation, UnknownReason, Verdict, Violation};

/// Decides whether `history` is linearizable (Herlihy and Wing 1990), object by object.
///
/// The function calls `keep_going` before any work and then every [`Limits::steps_per_question`]
/// steps, and stops when it returns `false`. Implement a deadline in that closure.
///
/// In the worst case, time is exponential in the number of concurrent operations. Memory is O(open
/// operations) for each configuration visited. For a counter or a bank ([`Model::tally`]), a beam
/// search runs first, and linearizes most valid histories in linear time.
///
/// ```
/// use consistency::history::{ProcessId, Recorder};
/// use consistency::linearizable::replay;
/// use consistency::model::{CasRegister, RegisterInput, RegisterOutput};
/// use consistency::{Limits, Value, Verdict, check_linearizable};
///
/// let mut recorder = Recorder::new();
/// let write = recorder.invoke(ProcessId(0), RegisterInput::write(1), 0)?;
/// let read = recorder.invoke(ProcessId(1), RegisterInput::read(), 1)?;
/// recorder.ok(read, RegisterOutput::Value(1.into()), 2)?;
/// let history = recorder.finish();
///
/// let model = CasRegister::new(Value::Nil);
/// let Verdict::Holds(order) = check_linearizable(&model, &history, &Limits::default(), &mut || true)
/// else { panic!() };
/// assert_eq!(order.orders, [(None, vec![write, read])]);
/// replay(&model, &history, &order)?;
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn check_linearizable<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Verdict<M::Key> {
    check_linearizable_in_full(model, history, limits, keep_going).verdict
}

/// Like [`check_linearizable`], but also returns the algorithm that decided each key.
///
/// ```
/// use consistency::linearizable::check_linearizable_in_full;
/// use consistency::model::CasRegister;
/// use consistency::{Limits, Value};
///
/// let model = CasRegister::new(Value::Nil);
/// let checked = check_linearizable_in_full(&model, &[], &Limits::default(), &mut || true);
/// assert!(checked.verdict.holds() && checked.methods.is_empty());
/// ```
pub fn check_linearizable_in_full<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Checked<M::Key> {
    split_by_key(model, history).check_all(limits, keep_going)
}

/// Like [`check_linearizable_in_full`], but uses only the general search. Useful as a test oracle
/// for the log-linear checkers, and for benchmarking the search.
#[doc(hidden)]
pub fn check_linearizable_by_search<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    limits: &Limits,
    keep_going: &mut dyn FnMut() -> bool,
) -> Checked<M::Key> {
    let keys = split_by_key(model, history).by_search();
    keys.check_all(limits, keep_going)
}
