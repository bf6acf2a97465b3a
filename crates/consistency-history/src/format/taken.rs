//! The items that the format parsers emit, and the sink that receives them.

use alloc::{boxed::Box, vec::Vec};

use super::{found::Found, memory::Memory};
use crate::{
    Error, Event, EventKind, ProcessId,
    history::{Marks, in_time::Layout},
    transactions::{Ending, MicroOperation},
};

/// One piece of a file.
#[derive(Debug)]
pub(super) enum Taken {
    /// The end of the file.
    End,
    /// A piece without content.
    Nothing,
    /// An event or a line that is skipped and counted.
    Skipped,
    /// An event of a single operation, with its line and its marks.
    Event(u64, Event, Marks),
    /// An event of a transaction.
    Part(Part),
    /// The call and the completion of an operation that stands on one line.
    Both(Box<[Self; 2]>),
    /// A whole transaction of the current session, and its line.
    Whole(u64, Ending, Vec<MicroOperation>),
    /// The end of the current session.
    SessionEnd,
    /// A step of the current transaction, and its line.
    Step(u64, MicroOperation),
    /// The end of the current transaction.
    TransactionEnd,
    /// A step of any transaction of any session.
    Numbered(Numbered),
}

impl Taken {
    /// An event of a single operation. `has_value` tells a value of nil from a missing one.
    pub(super) fn event(line: u64, mut event: Event, has_value: bool, is_final: bool) -> Self {
        let marks = Marks::settle(&mut event, has_value, is_final);
        Self::Event(line, event, marks)
    }

    pub(super) const fn marks(&self) -> Marks {
        match self {
            Self::Event(.., marks) => *marks,
            _ => Marks::NONE,
        }
    }
}

/// An event of a transaction.
#[derive(Debug)]
pub(super) struct Part {
    pub(super) line: u64,
    pub(super) process: Option<ProcessId>,
    pub(super) kind: EventKind,
    /// `None` for a fail, an info, and an ok without a value.
    pub(super) steps: Option<Vec<MicroOperation>>,
    pub(super) time_ns: Option<u64>,
}

/// A step that names its session and transaction.
#[derive(Clone, Copy, Debug)]
pub(super) struct Numbered {
    pub(super) line: u64,
    pub(super) session: u64,
    pub(super) transaction: i64,
    pub(super) is_write: bool,
    pub(super) key: i64,
    pub(super) value: i64,
}

/// The facts about a file that its events do not contain.
#[derive(Clone, Copy, Debug)]
pub(super) struct Read {
    /// The number of skipped events or lines.
    pub(super) skipped: u64,
    pub(super) layout: Layout,
}

/// Takes the pieces of a file.
pub(super) trait Sink {
    fn take(&mut self, taken: Taken) -> Result<(), Error>;

    /// Takes an event of simple values.
    fn take_found(&mut self, found: &Found<'_>, memory: &mut Memory) -> Result<(), Error> {
        self.take(found.taken(memory))
    }
}

impl<F: FnMut(Taken) -> Result<(), Error>> Sink for F {
    fn take(&mut self, taken: Taken) -> Result<(), Error> {
        self(taken)
    }
}

/// Passes on an event of a single operation, and rejects transactions.
pub(super) fn only_events(
    taken: Taken,
    take: &mut dyn FnMut(u64, Event) -> Result<(), Error>,
) -> Result<(), Error> {
    match taken {
        Taken::Event(line, event, _) => take(line, event),
        Taken::Part(part) => Err(Error::Transaction { line: part.line }),
        Taken::Whole(line, ..) | Taken::Step(line, _) => Err(Error::Transaction { line }),
        Taken::Numbered(step) => Err(Error::Transaction { line: step.line }),
        _ => Ok(()),
    }
}
