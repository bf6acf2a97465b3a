//! The lines of a text trace with their events, for reports that filter or fold the trace.
//! Internal to the Concord workspace.

use alloc::string::String;
use core::fmt;

/// One line of a text trace.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Line {
    /// The time of its event.
    pub at_ns: u64,
    /// What the line shows.
    pub kind: LineKind,
    /// The printed time or step number, with its padding.
    pub(super) margin: String,
    /// The rest of the line.
    pub text: String,
    /// The `text` without the counter that differs in each repetition, if it has one.
    pub pattern: Option<String>,
}

/// What a [`Line`] shows.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum LineKind {
    /// A message that was delivered or lost.
    Message,
    /// A message that was in flight when the run ended.
    InFlight,
    /// A change of a node's [`news`](super::NodeState::news), such as its commit index.
    News,
    /// Any other event, or a part of a chapter.
    Other,
}

impl Line {
    /// Creates a line that belongs to no event, and shows no time.
    #[must_use]
    pub fn remark(text: impl Into<String>) -> Self {
        Self {
            at_ns: 0,
            kind: LineKind::Other,
            margin: String::new(),
            text: text.into(),
            pattern: None,
        }
    }
}

impl fmt::Display for Line {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.margin, self.text)
    }
}
