//! Histories: recording, reading and writing them.
//!
//! A [`History`](crate::History) is a list of [`Event`]s, which pair up into [`Operation`]s. Build
//! one with a [`Recorder`], or read a file in chunks with a [`Reader`]. If you have finished
//! operations with a call time and a return time, [build the `Operation`s yourself][finished].
//!
//! [finished]: crate::docs::checking#finished-operations

#[doc(inline)]
pub use consistency_history::{
    Annotations, Completion, Event, EventKind, FaultEvent, Function, KeyPlace, Lines, Moment,
    Operation, OperationId, Operations, OperationsBuilder, Outcomes, ProcessId, Reader, Recorded,
    RecordedReader, Recorder, Refused, generate, parse_recorded, write_json_lines,
    write_transactions,
};

#[doc(hidden)]
pub use consistency_history::TextbookStep;

pub use crate::object::HistoryKeys;
