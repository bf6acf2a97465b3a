//! Verdicts of linearizability checks, with their evidence.

use alloc::{boxed::Box, vec::Vec};

use crate::OperationId;

/// The result of a check. `Unknown` is not success.
///
/// ```
/// use objects::{CasRegister, Value, check_every_order};
///
/// assert!(check_every_order(&CasRegister::new(Value::Nil), &[]).holds());
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[must_use]
pub enum Verdict<K> {
    /// Linearizable, with a linearization as the witness. `consistency::linearizable::replay`
    /// verifies it independently.
    Holds(Linearization<K>),
    /// Not linearizable, with the evidence.
    Violated(Box<Violation<K>>),
    /// Not decided. No partition was found violated, and at least this one was not finished.
    Unknown {
        /// The first partition that was not decided.
        key: K,
        /// The reason why it was not decided.
        reason: UnknownReason,
    },
}

impl<K> Verdict<K> {
    /// Whether the history was shown linearizable.
    #[must_use]
    pub const fn holds(&self) -> bool {
        matches!(self, Self::Holds(_))
    }
}

/// A witness: for each key an order of its operations that respects real time and that the model
/// allows. It contains every operation that returned ok, no failed one, and those indeterminate
/// ones whose effect was observed.
///
/// ```
/// use objects::{Completion, Linearization, Moment, Operation, OperationId, ProcessId, Register};
/// use objects::{RegisterInput, Value, Verdict, check_every_order};
///
/// let write = Operation {
///     process: ProcessId(0),
///     call: Moment::at(0),
///     input: RegisterInput::write(1).at("x"),
///     completion: Completion::Ok { at: Moment::at(1), output: objects::RegisterOutput::Done },
/// };
/// let orders = vec![(Some("x".into()), vec![OperationId(0)])];
/// let model = Register::new(Value::Nil);
/// assert_eq!(check_every_order(&model, &[write]), Verdict::Holds(Linearization { orders }));
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Linearization<K> {
    /// Keys ascending, each with its order.
    pub orders: Vec<(K, Vec<OperationId>)>,
}

/// The evidence that a history is not linearizable.
///
/// `operations` is a small core. To *forget* an operation is to discard its result. A pure
/// operation (a read, a compare-and-set that found a different value) is dropped. An update becomes
/// indeterminate: it may have happened at any time after its call, or never. Forgetting only
/// removes constraints. So when the history is violated with everything but the core forgotten, the
/// whole history is violated. (Deleting a write instead would make a correct read of its value look
/// wrong.)
///
/// The log-linear checkers (`consistency::linearizable::Method::Fast`) also omit all operations on
/// values that neither `operations` nor `forgotten` touch. A legal order of a set, a queue, a stack
/// or a priority queue stays legal without all operations on any one value. So a violation in the
/// remainder is a violation of the whole history.
///
/// ```
/// use objects::{Completion, Moment, Operation, OperationId, ProcessId, Register, RegisterInput};
/// use objects::{RegisterOutput, Value, Verdict, check_every_order};
///
/// let operation = |at: u64, input, output| Operation {
///     process: ProcessId(0),
///     call: Moment::at(2 * at),
///     input,
///     completion: Completion::Ok { at: Moment::at(2 * at + 1), output },
/// };
/// let write = |value: u8| {
///     operation(value.into(), RegisterInput::write(i64::from(value)), RegisterOutput::Done)
/// };
/// let mut history: Vec<_> = (0..5).map(write).collect();
/// history.push(operation(5, RegisterInput::read(), RegisterOutput::Value(3.into())));
/// let Verdict::Violated(violation) = check_every_order(&Register::new(Value::Nil), &history)
/// else { panic!() };
/// // Write 3, then write 4, then a read that still sees 3; the writes of 0 to 2 do not matter.
/// assert_eq!(violation.operations, [OperationId(3), OperationId(4), OperationId(5)]);
/// assert!(violation.is_minimal);
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Violation<K> {
    /// The key of the object whose history is not linearizable.
    pub key: K,
    /// The core, in the order of calls. The history is still violated when the results of all other
    /// operations are forgotten.
    pub operations: Vec<OperationId>,
    /// Updates of this object outside the core that were called early enough to matter.
    pub forgotten: Vec<OperationId>,
    /// Whether the core is 1-minimal: forgetting any one of its operations makes the history hold.
    /// `false` when the steps for shrinking ran out.
    pub is_minimal: bool,
    /// The longest legal order found in the whole history of this object. This and `blocked` are
    /// empty if a log-linear checker decided an object with more than 100,000 operations.
    pub longest: Vec<OperationId>,
    /// The candidates for the next operation after `longest`. The model rejected all of them.
    pub blocked: Vec<OperationId>,
}

/// The reason why a check ended undecided.
///
/// ```
/// # use objects::UnknownReason;
/// assert_eq!(UnknownReason::Interrupted.to_string(), "interrupted");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum UnknownReason {
    /// `keep_going` returned `false`, usually because of a deadline.
    Interrupted,
    /// [`Limits::entries_max`](crate::Limits::entries_max) or
    /// [`Limits::bytes_max`](crate::Limits::bytes_max) was reached.
    MemoryBound,
    /// A shrinking attempt exhausted its step budget. A complete check never returns this reason.
    StepBound,
    /// `consistency::linearizable::Online` only: the next state of the model depends on an output
    /// that arrived after other operations had observed the effect.
    OutputDecides,
    /// Parallel snapshot isolation only: none of the version orders that were tried explains all
    /// reads, but another may.
    NoOrderFound,
    /// Unknown initial state only
    /// (`consistency::transactions::Transactions::with_initial_unknown`): another initial state
    /// would explain the evidence that was found.
    BeginningOpen,
    /// [`check_every_order`](crate::check_every_order) only: the history has more than
    /// [`OPERATIONS_MAX`](crate::OPERATIONS_MAX) operations.
    TooManyOperations,
    /// Sequential consistency of registers only: a value that was read has several possible writes,
    /// and the bounded searches for their assignment ended without a result.
    AmbiguousReads,
}

impl core::fmt::Display for UnknownReason {
    fn fmt(&self, f: &mut core::fmt::Formatter<'_>) -> core::fmt::Result {
        f.write_str(match self {
            Self::Interrupted => "interrupted",
            Self::MemoryBound => "memory bound reached",
            Self::StepBound => "step bound reached",
            Self::OutputDecides => "a result that determines the next state arrived too late",
            Self::NoOrderFound => "no valid version order was found, but one may exist",
            Self::BeginningOpen => "no read determines the initial state of the objects involved",
            Self::AmbiguousReads => {
                "a read has several possible writes (a repeated value, or null after a delete), and a bounded search \
                 found no order"
            }
            Self::TooManyOperations => "too many operations to try every order",
        })
    }
}
