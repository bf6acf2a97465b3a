//! Notices: the warnings and the exit status that a node reports to the application.

use std::fmt;
use std::io::{self, Write};
use std::sync::{Mutex, PoisonError};

use transport::{NodeId, Warning};

use crate::Error;

/// A problem of a running node, or its exit. [`Config::on_notice`](crate::Config::on_notice)
/// receives them. By default, all but a successful exit are written to standard error.
///
/// ```
/// let notice = runtime::Notice::Exited(Err(runtime::Error::Panicked { reason: "overflow".into() }));
/// assert_eq!(notice.to_string(), "the node has exited: the node panicked: overflow");
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum Notice {
    /// The process has called [`Context::warn`](transport::Context::warn), or the runtime warns:
    ///
    /// | kind | when |
    /// |---|---|
    /// | `long-step` | a step has been running for a second |
    /// | `step-beyond-limit` | a step has exceeded [`Config::step_limit`](crate::Config::step_limit) |
    /// | `entry-failed` | the process has panicked while it applied a log entry; the node exits |
    /// | `entry-aborted` | the previous run was aborted or killed while it replayed a log entry |
    /// | `messages-dropped` | the send queue of a connected link is full: see [`Config::link_bytes_max`](crate::Config::link_bytes_max) |
    /// | `duplicate-node` | two processes have the ID of a peer, or of this node; the later one waits |
    /// | `foreign-cluster` | a node of another cluster of the same name has reached this one, or was dialled |
    /// | `cluster-id-unstated` | the node has peers, and no [`Config::cluster_id`](crate::Config::cluster_id). [`Runtime::cluster_id`](crate::Runtime::cluster_id) returns the ID |
    /// | `segment-foreign` | a segment of another log is in the data directory. Move it away: it may block writes, and a start uses only one log |
    /// | `segment-missing` | a segment of the log was deleted or truncated. The node cannot restart until it is back, or a checkpoint has replaced it |
    /// | `file-in-use` | another program has a file of the data directory open, and the node waits for it |
    /// | `write-failed` | the file `identity` or `member` cannot be written; the node keeps trying. For `variants`, it tries at its next start |
    /// | `waiting`, `waiting-for-quorum`, `waiting-for-caller` | a [bootstrap by name](crate::bootstrap) makes no progress |
    ///
    /// Each of the first four names the entry that the process has announced with
    /// [`Context::applying`](transport::Context::applying).
    Warning(Warning),
    /// A link was closed because the peer sent a message that this node cannot decode. The peer
    /// dials again.
    UndecodableMessage {
        /// The sender.
        peer: NodeId,
        /// The decoding error.
        reason: String,
    },
    /// A message was dropped because it is too long or cannot be encoded.
    UnencodableMessage {
        /// The receiver.
        peer: NodeId,
        /// The encoding error.
        reason: String,
    },
    /// The node has exited, with the result that [`Runtime::stop`](crate::Runtime::stop) returns.
    /// This is the last notice: no event follows, and the data directory is unlocked.
    Exited(Result<(), Error>),
}

impl fmt::Display for Notice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Warning(warning) => warning.fmt(f),
            Self::UndecodableMessage { peer, reason } => write!(
                f,
                "the link from node {} was closed, because a message cannot be decoded: {reason}",
                peer.0
            ),
            Self::UnencodableMessage { peer, reason } => {
                write!(f, "a message to node {} was dropped: {reason}", peer.0)
            }
            Self::Exited(Ok(())) => f.write_str("the node has stopped"),
            Self::Exited(Err(error)) => write!(f, "the node has exited: {error}"),
        }
    }
}

type Callback = Box<dyn FnMut(Notice) + Send>;

/// The program's callback, or else standard error. The loop and the watchdog call it.
#[derive(Default)]
pub(crate) struct Notifier(Option<Mutex<Callback>>);

impl Notifier {
    pub(crate) fn new(callback: impl FnMut(Notice) + Send + 'static) -> Self {
        Self(Some(Mutex::new(Box::new(callback))))
    }

    pub(crate) fn notify(&self, notice: Notice) {
        if let Some(callback) = &self.0 {
            return callback.lock().unwrap_or_else(PoisonError::into_inner)(notice);
        }

        let line = match &notice {
            Notice::Exited(Ok(())) => return,
            Notice::Exited(Err(_)) => format!("error: {notice}\n"),
            _ => format!("warning: {notice}\n"),
        };
        // `eprintln!` would panic if standard error is closed, or its disk is full.
        let _ = io::stderr().write_all(line.as_bytes());
    }
}

impl fmt::Debug for Notifier {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Notifier").field("is_set", &self.0.is_some()).finish()
    }
}
