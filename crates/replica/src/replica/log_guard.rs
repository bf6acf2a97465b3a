//! The log guard: detects a persisted state whose write-ahead log was lost.
//!
//! A machine that persists itself skips the entries up to its applied index. In a new log, those
//! are not the entries that it applied. The guard distinguishes this case from a crash:
//!
//! | at startup | guard | the node |
//! |---|---|---|
//! | the log has a record | `Open` | runs |
//! | the log and the state are empty | `AwaitsRecord` | applies nothing until its first record is durable |
//! | the log is empty, and the state is not | `Lost` | warns, and ignores its peers, so its log stays empty |
//!
//! The guard is *enforced* for a [`Database`](crate::Database), and with
//! [`Config::reject_state_without_log`](crate::Config::reject_state_without_log). Otherwise the
//! node always runs, and only warns.
//!
//! # State
//!
//! Owns [`LogGuard`], and changes nothing else.

use raft_core::Index;
use transport::{Context, Process, Token, Warning};

#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(super) enum LogGuard {
    /// Nothing is restricted.
    Open,
    /// No record is durable yet. If the node applied an entry now, a crash could leave a state
    /// beside an empty log, and the next start would take the log for lost.
    AwaitsRecord,
    /// The state has reached `applied` without a log. This lasts until the node stops.
    Lost { applied: Index, is_enforced: bool },
}

impl LogGuard {
    /// The guard of a node that starts with an empty log, and a state up to the entry `applied`.
    pub(super) const fn without_log(applied: Index, is_enforced: bool) -> Self {
        match applied {
            Index(0) if is_enforced => Self::AwaitsRecord,
            Index(0) => Self::Open,
            applied => Self::Lost { applied, is_enforced },
        }
    }

    /// Records that the log has a durable record.
    pub(super) fn note_durable(&mut self) {
        if *self == Self::AwaitsRecord {
            *self = Self::Open;
        }
    }

    /// Whether snapshot tasks must wait, because the first record is written but not yet durable.
    pub(super) fn holds_tasks<P: Process>(self, cx: &Context<'_, P>) -> bool {
        self == Self::AwaitsRecord && cx.last_token() > Token::NONE
    }

    /// Whether the node must drop all messages. If it followed the leader of a new log, it would
    /// skip that log's first entries.
    pub(super) const fn ignores_peers(self) -> bool {
        matches!(self, Self::Lost { is_enforced: true, .. })
    }

    pub(super) fn warn_if_lost<P: Process>(self, cx: &mut Context<'_, P>) {
        if let Self::Lost { applied, .. } = self {
            let cause = raft_core::Refusal::StateAheadOfLog { applied, last: Index(0) };
            cx.warn(Warning::new("state-ahead-of-log", cause));
        }
    }
}
