//! Human-readable descriptions of messages, requests, events and node state.

use alloc::format;
use alloc::string::String;
use core::fmt::{self, Debug};

use crate::{Process, RequestId};

/// Formats the messages, requests, events and state of a process for traces and diagrams.
///
/// The simulator and the model checker can trace any process that implements this trait. Every
/// method has a default, which uses `Debug` or is empty, so an empty `impl` is enough to start.
///
/// ```
/// use transport::{Describe, Summary};
/// # use transport::{Context, Input, Process, Time};
/// # struct Counter { count: u64 }
/// # #[derive(Debug)]
/// # enum Message { Add(u64) }
/// # impl Process for Counter {
/// #     type Message = Message; type Request = (); type Event = (); type Record = ();
/// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
/// #     fn deadline(&self) -> Option<Time> { None }
/// # }
///
/// impl Describe for Counter {
///     fn message(Message::Add(count): &Message) -> String {
///         format!("add       {count}")
///     }
///
///     fn summary(&self) -> Summary {
///         Summary { rest: format!("count {}", self.count), ..Summary::default() }
///     }
/// }
/// assert_eq!(Counter::message(&Message::Add(2)), "add       2");
/// assert_eq!(Counter::event(&()).as_deref(), Some("()"));
/// assert_eq!(Counter::responds_to(&()), None);
/// assert_eq!(Counter::message_pattern(&Message::Add(2)), None);
/// ```
pub trait Describe: Process {
    /// Formats a message. The first word is the message kind, by which diagrams filter.
    #[must_use]
    fn message(message: &Self::Message) -> String
    where
        Self::Message: Debug,
    {
        format!("{message:?}")
    }

    /// Formats a message without the counter that changes each time it is repeated, such as the
    /// round of a heartbeat. A failure report folds messages with the same pattern.
    ///
    /// Returns `None` if the [text](Self::message) has no such counter.
    #[must_use]
    fn message_pattern(_message: &Self::Message) -> Option<String> {
        None
    }

    /// Formats a client request.
    #[must_use]
    fn request(request: &Self::Request) -> String
    where
        Self::Request: Debug,
    {
        format!("{request:?}")
    }

    /// Formats an event as a phrase that follows the node's name, such as `response r7: written`.
    ///
    /// Returns `None` if the event adds nothing to the [`summary`](Self::summary).
    #[must_use]
    fn event(event: &Self::Event) -> Option<String>
    where
        Self::Event: Debug,
    {
        Some(format!("{event:?}"))
    }

    /// The request that an event responds to or rejects, by which a diagram distinguishes responses
    /// from notifications. For a [`FinalEvent`](crate::FinalEvent), return `event.ends()`.
    #[must_use]
    fn responds_to(_event: &Self::Event) -> Option<RequestId> {
        None
    }

    /// Summarizes the state of the node.
    #[must_use]
    fn summary(&self) -> Summary {
        Summary::default()
    }
}

/// A human-readable summary of a node's state. Any field may be empty.
///
/// ```
/// use transport::Summary;
/// let leader = Summary {
///     role: "the leader".into(),
///     rank: Summary::LEADS,
///     round: "term 4".into(),
///     news: "commits 2".into(),
///     rest: "commit 2  log 1 4".into(),
/// };
/// assert_eq!(leader.to_string(), "the leader      term 4  commit 2  log 1 4");
/// assert_eq!(leader.headline().as_deref(), Some("is the leader in term 4"));
/// ```
#[derive(Clone, Debug, Default, Eq, Hash, PartialEq)]
pub struct Summary {
    /// The current role of the node, such as `a follower`.
    pub role: String,
    /// The visual emphasis of the role in a diagram, from 0 to [`LEADS`](Self::LEADS).
    pub rank: u8,
    /// The current term or ballot, such as `term 4`. A diagram gives each round a colour.
    pub round: String,
    /// A status that a trace prints whenever it changes, such as `commits 5`.
    pub news: String,
    /// The remaining state, on one short line.
    pub rest: String,
}

impl Summary {
    /// The rank of a leader.
    pub const LEADS: u8 = 3;

    /// The role and round as a phrase, which a trace prints whenever either changes.
    #[must_use]
    pub fn headline(&self) -> Option<String> {
        let Self { role, round, .. } = self;
        match (role.is_empty(), round.is_empty()) {
            (true, _) => None,
            (false, true) => Some(format!("is {role}")),
            (false, false) => Some(format!("is {role} in {round}")),
        }
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { role, round, rest, .. } = self;
        if !role.is_empty() {
            write!(f, "{role:<15} ")?;
        }
        if !round.is_empty() {
            write!(f, "{round}  ")?;
        }
        f.write_str(rest)
    }
}
