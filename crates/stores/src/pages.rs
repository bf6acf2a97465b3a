//! Paged (fuzzy) checkpoints, for a state that does not fit into one record.
//!
//! Each page is written after the previous one is durable, and a closing record follows the last.
//! Writes continue in between. Every key is in a page or a later record, or was dropped, so the
//! records from the first page on contain the whole state. The closing record allows older ones to
//! be deleted.

use transport::{Bytes, Token};

/// A checkpoint that is being written.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Pages {
    pub(crate) first: Token,
    pub(crate) newest: Token,
    /// The last key of the newest page.
    pub(crate) last: Bytes,
}
