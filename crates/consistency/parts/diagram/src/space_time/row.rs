//! Structured node state: rows of boxes, such as the entries of a log or the siblings of a key.

use alloc::{string::String, vec::Vec};

/// A row of boxes that shows a part of a node's state.
///
/// ```
/// use diagram::space_time::{Cell, NodeState, Row, SpaceTime};
///
/// let entries = [Cell::new("1").round("term 1"), Cell::new("2").round("term 2").pending(true)];
/// let log = Row::new("log", entries.into()).indexed_from(1).note("commit index 1");
/// let mut run = SpaceTime::new("replication", ["n0"]);
/// run.begin_with_rows(0, NodeState::default(), &[log]);
/// assert!(run.html().contains("commit index 1"));
/// ```
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Row {
    pub(super) label: String,
    pub(super) cells: Vec<Cell>,
    pub(super) first_index: Option<u64>,
    pub(super) note: String,
}

impl Row {
    /// Creates a row. The label, which may be empty, is shown before the boxes.
    #[must_use]
    pub fn new(label: impl Into<String>, cells: Vec<Cell>) -> Self {
        Self { label: label.into(), cells, ..Self::default() }
    }

    /// Draws the row as a log whose first box has this index. The logs of all nodes are aligned by
    /// index, and a bar after the last box that is not [pending](Cell::pending) marks the commit
    /// index.
    #[must_use]
    pub const fn indexed_from(mut self, first_index: u64) -> Self {
        self.first_index = Some(first_index);
        self
    }

    /// Sets the text that is shown after the boxes.
    #[must_use]
    pub fn note(mut self, note: impl Into<String>) -> Self {
        self.note = note.into();
        self
    }
}

/// One box of a [`Row`].
#[derive(Clone, Debug, Default, Eq, PartialEq)]
pub struct Cell {
    pub(super) text: String,
    pub(super) caption: String,
    pub(super) round: String,
    pub(super) is_pending: bool,
}

impl Cell {
    /// Creates an uncoloured box with a short text.
    #[must_use]
    pub fn new(text: impl Into<String>) -> Self {
        Self { text: text.into(), ..Self::default() }
    }

    /// Sets a second, smaller line of text.
    #[must_use]
    pub fn caption(mut self, caption: impl Into<String>) -> Self {
        self.caption = caption.into();
        self
    }

    /// Colours the box. Boxes and lanes with the same [round](super::NodeState::round) have the
    /// same colour.
    #[must_use]
    pub fn round(mut self, round: impl Into<String>) -> Self {
        self.round = round.into();
        self
    }

    /// Draws the box with a dashed outline, for content that is not final, such as an uncommitted
    /// entry.
    #[must_use]
    pub const fn pending(mut self, is_pending: bool) -> Self {
        self.is_pending = is_pending;
        self
    }
}
