//! The lines of a text trace with their events, for reports that filter or fold the trace.
//! Internal to the Concord workspace.

use alloc::string::String;
use core::fmt;

/// One line of a text trace.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Line<'a> {
    /// The time of its event.
    pub at_ns: u64,
    /// What the line shows.
    pub kind: LineKind<'a>,
    /// The printed time or step number, with its padding.
    pub(super) margin: String,
    /// The rest of the line.
    pub text: String,
}

/// What a [`Line`] shows.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub enum LineKind<'a> {
    /// A message that was delivered or lost.
    Message,
    /// A message that was in flight when the run ended.
    InFlight,
    /// A response or a status, with the text that the node reported.
    Output(&'a str),
    /// Any other event, or a part of a chapter.
    Other,
}

impl Line<'_> {
    /// Creates a line that belongs to no event, and shows no time.
    #[must_use]
    pub fn remark(text: impl Into<String>) -> Self {
        Self { at_ns: 0, kind: LineKind::Other, margin: String::new(), text: text.into() }
    }
}

impl fmt::Display for Line<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}{}", self.margin, self.text)
    }
}
