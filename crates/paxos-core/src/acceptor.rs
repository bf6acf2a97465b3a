//! The acceptor role: the highest ballot promised, and the last proposal accepted.
//!
//! # Rules (*Paxos Made Simple*, §2.2)
//!
//! | request | condition | action |
//! |---|---|---|
//! | prepare `b` | `b` is higher than the promise | promises `b` |
//! | prepare `b` | `b` equals the promise | repeats the response |
//! | accept `(b, v)` | `b` is at least the promise | accepts `(b, v)` and promises `b` |
//! | accept `(b, v)` | `(b, v)` is already accepted | repeats the response |
//! | either | `b` is lower than the promise | rejects it and reports the promise |
//!
//! # Invariants
//!
//! - The promise never decreases, and is never lower than the accepted ballot. Accepting must raise
//!   the promise, or a delayed accept request with a lower ballot could overwrite the highest
//!   accepted proposal.
//! - An acceptor accepts at most one value per ballot.
//!
//! Both hold across a crash only if every [`Change::New`] is durable before the response is sent.

use transport::weakness;

use crate::{Ballot, Proposal};

/// The state of a Paxos acceptor. The caller persists its changes.
///
/// ```
/// use paxos_core::transport::NodeId;
/// use paxos_core::{Acceptor, Ballot, Change, Preempted, Proposal};
/// let ballot = |round| Ballot { round, node: NodeId(1) };
/// let mut acceptor = Acceptor::new();
/// assert_eq!(acceptor.prepare(ballot(2)), Ok(Change::New));
/// assert_eq!(acceptor.prepare(ballot(1)), Err(Preempted { promised: ballot(2) }));
/// let proposal = Proposal { ballot: ballot(2), value: "left" };
/// assert_eq!(acceptor.accept(proposal.clone()), Ok(Change::New));
/// assert_eq!(acceptor.accepted(), Some(&proposal));
/// ```
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub struct Acceptor<V> {
    promised: Option<Ballot>,
    accepted: Option<Proposal<V>>,
}

/// Whether a request changed the state.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum Change {
    /// The state changed, and must be durable before the response is sent.
    New,
    /// The request was a duplicate, and the state is unchanged.
    Repeated,
}

/// A request was rejected because the acceptor has promised a higher ballot.
#[doc(alias = "Nack")]
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
#[error("{promised} was promised")]
pub struct Preempted {
    /// The promised ballot.
    pub promised: Ballot,
}

/// The reason why a proposal was not accepted.
///
/// ```
/// use paxos_core::transport::NodeId;
/// use paxos_core::{AcceptError, Acceptor, Ballot, Proposal};
/// let ballot = Ballot { round: 1, node: NodeId(1) };
/// let mut acceptor = Acceptor::new();
/// acceptor.accept(Proposal { ballot, value: "left" }).unwrap();
/// let error = acceptor.accept(Proposal { ballot, value: "right" }).unwrap_err();
/// assert_eq!(error, AcceptError::SecondValue { ballot });
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq, thiserror::Error)]
pub enum AcceptError {
    /// A higher ballot was promised.
    #[doc(alias = "Preempted")]
    #[error(transparent)]
    Outbid(#[from] Preempted),
    /// A different value was accepted in the same ballot. No correct proposer causes this.
    #[error("another value was accepted in {ballot}")]
    SecondValue {
        /// The ballot.
        ballot: Ballot,
    },
}

impl<V> Acceptor<V> {
    /// Creates an acceptor that has promised and accepted nothing.
    #[must_use]
    pub const fn new() -> Self {
        Self { promised: None, accepted: None }
    }

    /// Phase 1b: promises not to accept any ballot lower than `ballot`. The response to the
    /// proposer must include [`accepted`](Self::accepted).
    ///
    /// # Errors
    ///
    /// A higher ballot was promised.
    pub fn prepare(&mut self, ballot: Ballot) -> Result<Change, Preempted> {
        match self.promised {
            Some(promised) if promised > ballot => Err(Preempted { promised }),
            Some(promised) if promised == ballot => Ok(Change::Repeated),
            _ => {
                self.promised = Some(ballot);
                Ok(Change::New)
            }
        }
    }

    /// The highest ballot promised.
    #[must_use]
    pub const fn promised(&self) -> Option<Ballot> {
        self.promised
    }

    /// The accepted proposal with the highest ballot.
    #[must_use]
    pub const fn accepted(&self) -> Option<&Proposal<V>> {
        self.accepted.as_ref()
    }
}

impl<V: PartialEq> Acceptor<V> {
    /// Phase 2b: accepts `proposal` unless a higher ballot was promised.
    ///
    /// # Errors
    ///
    /// A higher ballot was promised, or a different value was accepted in this ballot.
    pub fn accept(&mut self, proposal: Proposal<V>) -> Result<Change, AcceptError> {
        // The proposer of a higher ballot relied on the promise when it picked its value. Accepting
        // a lower ballot now could choose a second value (Paxos Made Simple, P1a).
        let ballot = proposal.ballot;
        if let Some(promised) = self.promised
            && promised > ballot
            && !weakness("accepts-below-the-promise")
        {
            return Err(Preempted { promised }.into());
        }

        match &self.accepted {
            Some(accepted) if *accepted == proposal => Ok(Change::Repeated),
            Some(accepted) if accepted.ballot == ballot => Err(AcceptError::SecondValue { ballot }),
            _ => {
                // The prepare request of this ballot may never have arrived. Without the promise, a
                // delayed lower ballot could overwrite this proposal.
                let before = self.promised;
                self.promised = Some(ballot);
                self.accepted = Some(proposal);
                if weakness("accept-raises-no-promise") {
                    self.promised = before;
                }
                Ok(Change::New)
            }
        }
    }
}

impl<V> Default for Acceptor<V> {
    fn default() -> Self {
        Self::new()
    }
}
