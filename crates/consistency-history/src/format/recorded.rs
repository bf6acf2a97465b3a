//! The parsed content of a file: single operations or transactions, as the first event determines.

use alloc::vec::Vec;

use super::{
    Format,
    found::Found,
    gather,
    memory::Memory,
    taken::{Part, Read, Sink, Taken, only_events},
    timeless,
};
use crate::indexed::IndexedMap;
use crate::{
    Error, Event, EventKind, Function, History, ProcessId, Value,
    history::{Lines, Marks, in_time::Clock, table::EventTable},
    transactions::Transactions,
};

/// The content of a file. See [`parse_recorded`](crate::parse_recorded).
#[derive(Clone, Debug)]
#[non_exhaustive]
pub enum Recorded {
    /// Every event is a single operation.
    Operations(History),
    /// Every event is a transaction.
    Transactions(Transactions),
}

/// The content read so far.
#[derive(Debug)]
pub(super) enum Gathering {
    /// `counts_steps` is passed on to a gatherer of transactions.
    Nothing {
        counts_steps: bool,
    },
    Operations(Events),
    Transactions(gather::Gatherer),
    Timeless(timeless::Gatherer),
}

/// Events and their lines.
#[derive(Debug, Default)]
pub(super) struct Events {
    table: EventTable,
    lines: Lines,
    selection: Option<Selection>,
}

/// The state of a reader that keeps some operations. It has seen all of them.
#[derive(Debug, Default)]
struct Selection {
    /// The line of each open call, and whether it is kept.
    open: IndexedMap<ProcessId, (u64, bool)>,
    clock: Clock,
}

impl Selection {
    /// Whether to keep this event: a completion if its call was kept.
    fn keeps(
        &mut self,
        line: u64,
        event: &Event,
        is_wanted: &mut dyn FnMut(&Event) -> bool,
    ) -> Result<bool, Error> {
        self.clock.tick(event.time_ns, line);
        let process = event.process;
        if event.kind == EventKind::Invoke {
            let is_kept = is_wanted(event);
            return match self.open.insert(process, (line, is_kept)) {
                None => Ok(is_kept),
                Some((opened_line, _)) => Err(Error::ProcessBusy { line, process, opened_line }),
            };
        }
        match self.open.remove(&process) {
            Some((_, is_kept)) => Ok(is_kept),
            // It says that something without a call had no effect.
            None if event.kind == EventKind::Fail => Ok(false),
            None => Err(Error::NeverInvoked { line, process }),
        }
    }
}

impl Events {
    fn push(&mut self, line: u64, event: Event, marks: Marks) -> Result<(), Error> {
        self.table.push(line, event)?;
        self.table.mark_last(marks);
        self.lines.push(line);
        Ok(())
    }

    pub(super) fn finish(self, read: Read) -> Result<History, Error> {
        let (table, lines) = (self.table, self.lines);
        let Some(selection) = self.selection else {
            return History::from_file(table, lines, read.skipped, read.layout);
        };
        History::from_part(table, lines, read.skipped, selection.clock, read.layout)
    }
}

impl Sink for Events {
    fn take(&mut self, taken: Taken) -> Result<(), Error> {
        let marks = taken.marks();
        only_events(taken, &mut |line, event| self.push(line, event, marks))
    }

    #[inline]
    fn take_found(&mut self, found: &Found<'_>, _: &mut Memory) -> Result<(), Error> {
        found.add_to(&mut self.table)?;
        self.lines.push(found.line);
        Ok(())
    }
}

impl Sink for Gathering {
    fn take(&mut self, taken: Taken) -> Result<(), Error> {
        self.gather(taken)
    }

    fn take_found(&mut self, found: &Found<'_>, memory: &mut Memory) -> Result<(), Error> {
        match self {
            Self::Operations(events) => events.take_found(found, memory),
            _ => self.gather(found.taken(memory)),
        }
    }
}

impl Gathering {
    /// The memory of the content so far.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Nothing { .. } => 0,
            Self::Operations(events) => events.table.bytes(),
            Self::Transactions(gatherer) => gatherer.bytes(),
            Self::Timeless(gatherer) => gatherer.bytes(),
        }
    }

    pub(super) const fn events_count(&self) -> usize {
        match self {
            Self::Operations(events) => events.table.len(),
            _ => 0,
        }
    }

    pub(super) fn new(format: Format) -> Self {
        if format.has_times() {
            Self::Nothing { counts_steps: false }
        } else {
            Self::Timeless(timeless::Gatherer::new(format))
        }
    }

    fn gather(&mut self, taken: Taken) -> Result<(), Error> {
        if let Self::Nothing { counts_steps } = *self {
            match taken {
                Taken::Event(..) => *self = Self::Operations(Events::default()),
                Taken::Part(_) => *self = Self::Transactions(gather::Gatherer::new(counts_steps)),
                _ => return Ok(()),
            }
        }
        match (self, taken) {
            (Self::Operations(events), Taken::Event(line, event, marks)) => {
                events.push(line, event, marks)
            }
            (Self::Transactions(gatherer), Taken::Part(part)) => gatherer.take(part),
            (Self::Transactions(gatherer), Taken::Event(line, event, marks)) => {
                gatherer.take(without_steps(line, &event, marks)?)
            }
            // The end of a transaction of messages may leave out its steps.
            (Self::Operations(events), Taken::Part(part))
                if part.steps.as_ref().is_none_or(Vec::is_empty)
                    && part.kind != EventKind::Invoke =>
            {
                let is_bare = part.kind == EventKind::Ok && part.steps.is_none();
                let kind = if is_bare { EventKind::Info } else { part.kind };
                let marks = if is_bare { Marks::BARE } else { Marks::NONE };
                events.push(part.line, Event { kind, ..end_of(&part) }, marks)
            }
            (Self::Operations(..), Taken::Part(part)) => {
                Err(Error::Transaction { line: part.line })
            }
            (Self::Timeless(gatherer), taken) => gatherer.take(taken),
            _ => Ok(()),
        }
    }

    /// Takes single operations, and keeps those whose call `is_wanted`.
    pub(super) fn select(
        &mut self,
        taken: Taken,
        is_wanted: &mut dyn FnMut(&Event) -> bool,
    ) -> Result<(), Error> {
        if matches!(self, Self::Nothing { .. }) {
            *self = Self::Operations(Events::default());
        }
        let Self::Operations(events) = self else {
            return only_events(taken, &mut |_, _| Ok(()));
        };
        let marks = taken.marks();
        only_events(taken, &mut |line, event| {
            let selection = events.selection.get_or_insert_default();
            if selection.keeps(line, &event, is_wanted)? {
                events.push(line, event, marks)?;
            }
            Ok(())
        })
    }

    pub(super) fn finish(self, read: Read) -> Result<Recorded, Error> {
        match self {
            Self::Nothing { .. } => Events::default().finish(read).map(Recorded::Operations),
            Self::Operations(events) => events.finish(read).map(Recorded::Operations),
            Self::Transactions(gatherer) => {
                gatherer.finish(read.layout).map(Recorded::Transactions)
            }
            Self::Timeless(gatherer) => gatherer.finish().map(Recorded::Transactions),
        }
    }
}

fn end_of(part: &Part) -> Event {
    Event {
        process: part.process.unwrap_or_default(),
        kind: part.kind,
        function: Function::Txn,
        key: None,
        value: Value::Nil,
        error: None,
        time_ns: part.time_ns,
    }
}

/// The event of a transaction that does not show its steps: a completion without them, or a transaction that has none.
fn without_steps(line: u64, event: &Event, marks: Marks) -> Result<Part, Error> {
    let is_empty = event.value == Value::list([]);
    let is_bare = marks.contain(Marks::BARE);
    if !is_empty && !is_bare && !matches!(event.kind, EventKind::Fail | EventKind::Info) {
        return Err(Error::NotTransaction { line });
    }
    Ok(Part {
        line,
        process: Some(event.process),
        kind: if is_bare { EventKind::Ok } else { event.kind },
        steps: is_empty.then(Vec::new),
        time_ns: event.time_ns,
    })
}
