//! Request completion: final events and request outcomes.

use crate::RequestId;

/// Identifies the final event of a request.
///
/// Process rule 3 of [`Process`](crate::Process) requires exactly one final event per request. With
/// this trait, an environment can check that rule for any process.
///
/// ```
/// use transport::{FinalEvent, RequestId};
///
/// enum Event {
///     Stored { id: RequestId },
///     LeaderChanged,
/// }
///
/// impl FinalEvent for Event {
///     fn ends(&self) -> Option<RequestId> {
///         match self {
///             Self::Stored { id } => Some(*id),
///             Self::LeaderChanged => None,
///         }
///     }
/// }
///
/// assert_eq!(Event::Stored { id: RequestId(7) }.ends(), Some(RequestId(7)));
/// assert_eq!(Event::LeaderChanged.ends(), None);
/// ```
pub trait FinalEvent {
    /// The request that this event completes, if any.
    ///
    /// A rejection completes the rejected request, not an earlier request with the same ID.
    #[doc(alias = "completed_request")]
    fn ends(&self) -> Option<RequestId>;
}

/// The event type of a process that emits nothing.
impl FinalEvent for () {
    fn ends(&self) -> Option<RequestId> {
        None
    }
}

/// The outcome of a request, from the client's point of view.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum RequestOutcome<R> {
    /// The request was executed and produced this response.
    Done(R),
    /// The request was not executed and never will be.
    NotExecuted,
    /// The request may have been executed, or may still be executed later.
    Unknown,
}
