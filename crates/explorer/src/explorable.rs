//! The trait bounds that model checking requires of a process.

use core::hash::Hash;

use transport::Recover;

/// A process that can be model checked: its state, messages, requests, events and records are
/// `Clone`, `Eq` and `Hash`. It is implemented automatically.
///
/// Use ordered collections, so that equal states have equal hashes regardless of their history.
pub trait Explorable:
    Recover<
        Message: Clone + Eq + Hash,
        Request: Clone + Eq + Hash,
        Event: Clone + Eq + Hash,
        Record: Clone + Eq + Hash,
    > + Clone
    + Eq
    + Hash
{
}

impl<P> Explorable for P where
    P: Recover<
            Message: Clone + Eq + Hash,
            Request: Clone + Eq + Hash,
            Event: Clone + Eq + Hash,
            Record: Clone + Eq + Hash,
        > + Clone
        + Eq
        + Hash
{
}
