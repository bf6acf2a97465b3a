//! The `Service` trait: the state machine that a user writes.

use std::time::Duration;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// The state of a replicated service, and the commands that change it.
///
/// A new cluster starts from [`Default`]. The serde form of the value is its snapshot.
///
/// Every node applies every command, and applies it again after a restart. So all methods must be
/// deterministic: no system clock, random numbers, I/O, or iteration over a `HashMap`. Put such
/// values into the command instead.
///
/// ```
/// use serde::{Deserialize, Serialize};
/// use service::{Context, Service};
///
/// #[derive(Default, Deserialize, Serialize)]
/// struct Counter(u64);
///
/// impl Service for Counter {
///     type Command = u64;
///     type Reply = u64;
///
///     fn apply(&mut self, increment: u64, _: Context) -> u64 {
///         self.0 = self.0.saturating_add(increment);
///         self.0
///     }
/// }
///
/// assert_eq!(Counter(1).apply(2, Context::default()), 3);
/// ```
pub trait Service: Default + Serialize + DeserializeOwned + Send + 'static {
    /// The newest cluster version that this build supports, counted from 1. Raise it for a new
    /// command, a new field, or a changed result.
    const VERSION: u32 = 1;

    /// The argument of [`Node::write`](crate::Node::write).
    type Command: Serialize + DeserializeOwned + Send;

    /// The result of a command. Use a `Result` for commands that can fail.
    type Reply: Serialize + DeserializeOwned + Send;

    /// Applies a committed command.
    ///
    /// A panic stops every node that applies the command, and again after each restart. Validate
    /// the command here, and return an error as the reply.
    fn apply(&mut self, command: Self::Command, context: Context) -> Self::Reply;

    /// The first version that understands this command, including the fields that it sets. The
    /// command is rejected until that version is in force.
    fn required_version(_command: &Self::Command) -> u32 {
        1
    }

    /// The [log time](Context::time) at which [`on_timer`](Self::on_timer) is due, such as the end
    /// of the first lease. It is called often, so it should be cheap.
    fn next_timer(&self) -> Option<Duration> {
        None
    }

    /// Handles everything that is due at `context.time`, so that
    /// [`next_timer`](Self::next_timer) returns a later time afterwards.
    ///
    /// All nodes call it at the same log entry: before the first command at or after that time,
    /// or at an entry that the leader appends for the purpose.
    fn on_timer(&mut self, _context: Context) {}

    /// Returns a hash of the state, by which [diverged replicas](crate::docs::divergence) are
    /// detected. With `None` the serde form is hashed, which sees the order of a `Vec`, but not that
    /// of a map or a set. The two kinds of digest are never compared with each other.
    ///
    /// It must be equal for equal states in all builds of one [`VERSION`](Self::VERSION) that
    /// implement it. All nodes call it at the same entry, and wait for it.
    fn digest(&self) -> Option<u64> {
        None
    }
}

/// The position of a command in the log. It is the same on every node.
///
/// For a unit test, change the fields of `Context::default()`.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Context {
    /// A number that increases with every command, with gaps, so it can serve as a fencing token or
    /// a unique ID. It is the log index, until a [restore](crate::docs::backup#fencing-tokens) or an
    /// import makes it jump ahead.
    pub index: u64,
    /// The log time: how long the cluster has run, by the monotonic clocks of its leaders. It is
    /// not a date. It never decreases and never runs faster than real time, but it can fall behind
    /// when a leader changes, the cluster is down, or requests wait behind slow commands for more
    /// than 100 ms. A client must count a lease from when it sent its request.
    pub time: Duration,
    /// The cluster version in force. Every cluster starts at 1.
    pub version: u32,
}

impl Default for Context {
    fn default() -> Self {
        Self { index: 1, time: Duration::ZERO, version: 1 }
    }
}
