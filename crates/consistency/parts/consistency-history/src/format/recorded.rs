//! The parsed content of a file: single operations or transactions, as the first event determines.

use alloc::vec::Vec;

use super::{
    Format,
    context::Context,
    gather,
    item::{FileSummary, Item, Sink, TransactionEvent, only_events},
    simple_event::SimpleEvent,
    textbook, untimed,
    whole::SECOND_NS,
};
use crate::indexed::IndexedMap;
use crate::{
    Error, Event, EventKind, History, ProcessId, Value,
    history::{Lines, Marks, table::EventTable, time_order::TimestampCheck},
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
pub(super) enum Collector {
    /// No event yet. `counts_steps` is passed to the transaction assembler, if one is needed.
    Nothing {
        counts_steps: bool,
    },
    Operations(Events),
    Transactions(gather::Assembler),
    Untimed(untimed::Assembler),
    Textbook(textbook::Assembler),
}

/// Events and their lines.
#[derive(Debug, Default)]
pub(super) struct Events {
    table: EventTable,
    lines: Lines,
    selection: Option<Selection>,
}

/// The state of a filtering reader. It tracks all operations, including the discarded ones.
#[derive(Debug, Default)]
struct Selection {
    /// The line of each open call, and whether it is kept.
    open: IndexedMap<ProcessId, (u64, bool)>,
    clock: TimestampCheck,
    has_keys: bool,
}

impl Selection {
    /// Whether to keep this event. A completion is kept if its invocation was.
    fn keeps(
        &mut self,
        line: u64,
        event: &Event,
        is_wanted: &mut dyn FnMut(&Event) -> bool,
    ) -> Result<bool, Error> {
        self.clock.tick(event.time_ns, line);
        self.clock.track(event.process, event.kind, event.time_ns, line);
        self.has_keys |= event.key.is_some();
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
            // A `fail` without an invocation had no effect, so it can be skipped.
            None if event.kind == EventKind::Fail => Ok(false),
            None => Err(Error::NeverInvoked { line, process }),
        }
    }
}

impl Events {
    /// Whether any event was read, even a discarded one.
    const fn has_begun(&self) -> bool {
        !self.lines.is_empty() || self.selection.is_some()
    }

    fn push(&mut self, line: u64, event: Event, marks: Marks) -> Result<(), Error> {
        self.table.push(line, event)?;
        self.table.mark_last(marks);
        self.lines.push(line);
        Ok(())
    }

    /// Converts the timestamps from seconds, or returns `error` if one is too large.
    fn convert_seconds(&mut self, error: Error) -> Result<(), Error> {
        let clock = self.selection.as_mut().map(|selection| &mut selection.clock);
        let scaled = clock.map_or(Some(()), |clock| clock.scale(SECOND_NS));
        scaled.and_then(|()| self.table.scale_times(SECOND_NS)).ok_or(error)
    }

    pub(super) fn finish(self, summary: FileSummary) -> Result<History, Error> {
        let (table, lines) = (self.table, self.lines);
        let Some(selection) = self.selection else {
            return History::from_file(table, lines, summary.skipped, summary.layout);
        };
        let part =
            History::from_part(table, lines, summary.skipped, &selection.clock, summary.layout);
        Ok(part?.in_file_with_keys(selection.has_keys))
    }
}

impl Sink for Events {
    fn take(&mut self, item: Item) -> Result<(), Error> {
        if let Item::UnitChange(error) = item {
            return self.convert_seconds(*error);
        }
        let marks = item.marks();
        only_events(item, self.has_begun(), &mut |line, event| self.push(line, event, marks))
    }

    #[inline]
    fn take_simple(&mut self, simple: &SimpleEvent<'_>, _: &mut Context) -> Result<(), Error> {
        simple.add_to(&mut self.table)?;
        self.lines.push(simple.line);
        Ok(())
    }
}

impl Sink for Collector {
    fn take(&mut self, item: Item) -> Result<(), Error> {
        self.gather(item)
    }

    fn take_simple(
        &mut self,
        simple: &SimpleEvent<'_>,
        context: &mut Context,
    ) -> Result<(), Error> {
        match self {
            Self::Operations(events) => events.take_simple(simple, context),
            _ => self.gather(simple.to_item(context)),
        }
    }
}

impl Collector {
    /// The memory used so far, in bytes.
    pub(super) fn bytes(&self) -> usize {
        match self {
            Self::Nothing { .. } => 0,
            Self::Operations(events) => events.table.bytes(),
            Self::Transactions(assembler) => assembler.bytes(),
            Self::Untimed(assembler) => assembler.bytes(),
            Self::Textbook(assembler) => assembler.bytes(),
        }
    }

    pub(super) const fn events_count(&self) -> usize {
        match self {
            Self::Operations(events) => events.table.len(),
            _ => 0,
        }
    }

    pub(super) fn new(format: Format) -> Self {
        if format == Format::Textbook {
            Self::Textbook(textbook::Assembler::default())
        } else if format.has_times() {
            Self::Nothing { counts_steps: false }
        } else {
            Self::Untimed(untimed::Assembler::new(format))
        }
    }

    fn gather(&mut self, item: Item) -> Result<(), Error> {
        if let Self::Nothing { counts_steps } = *self {
            match item {
                Item::Event(..) => *self = Self::Operations(Events::default()),
                Item::TransactionEvent(_) => {
                    *self = Self::Transactions(gather::Assembler::new(counts_steps))
                }
                _ => return Ok(()),
            }
        }

        match (self, item) {
            (Self::Operations(events), Item::Event(line, event, marks)) => {
                events.push(line, event, marks)
            }
            (Self::Transactions(assembler), Item::TransactionEvent(part)) => assembler.take(part),
            (Self::Transactions(assembler), Item::Event(line, event, marks)) => {
                assembler.take(without_steps(line, &event, marks)?)
            }
            (
                Self::Operations(events),
                item @ (Item::TransactionEvent(_) | Item::UnitChange(_)),
            ) => events.take(item),
            (Self::Transactions(assembler), Item::UnitChange(error)) => {
                assembler.scale_times(SECOND_NS).ok_or(*error)
            }
            (Self::Untimed(assembler), item) => assembler.take(item),
            (Self::Textbook(assembler), Item::TextbookLine(steps)) => {
                assembler.extend(steps);
                Ok(())
            }
            _ => Ok(()),
        }
    }

    /// Takes single operations, and keeps those whose call `is_wanted`.
    pub(super) fn select(
        &mut self,
        item: Item,
        is_wanted: &mut dyn FnMut(&Event) -> bool,
    ) -> Result<(), Error> {
        if matches!(self, Self::Nothing { .. } | Self::Textbook(_)) {
            *self = Self::Operations(Events::default());
        }
        let Self::Operations(events) = self else {
            return only_events(item, false, &mut |_, _| Ok(()));
        };
        if matches!(item, Item::UnitChange(_)) {
            return events.take(item);
        }

        let marks = item.marks();
        only_events(item, events.has_begun(), &mut |line, event| {
            let selection = events.selection.get_or_insert_default();
            if selection.keeps(line, &event, is_wanted)? {
                events.push(line, event, marks)?;
            }
            Ok(())
        })
    }

    pub(super) fn finish(self, summary: FileSummary) -> Result<Recorded, Error> {
        match self {
            Self::Nothing { .. } => Events::default().finish(summary).map(Recorded::Operations),
            Self::Operations(events) => events.finish(summary).map(Recorded::Operations),
            Self::Transactions(assembler) => {
                assembler.finish(summary.layout).map(Recorded::Transactions)
            }
            Self::Untimed(assembler) => assembler.finish().map(Recorded::Transactions),
            Self::Textbook(assembler) => assembler.finish(summary),
        }
    }
}

/// Converts an event without steps to a transaction event. It must be a completion that omits them,
/// or an empty transaction.
fn without_steps(line: u64, event: &Event, marks: Marks) -> Result<TransactionEvent, Error> {
    let is_empty = event.value == Value::list([]);
    let is_bare = marks.contains(Marks::NO_VALUE);
    if !is_empty && !is_bare && !matches!(event.kind, EventKind::Fail | EventKind::Info) {
        return Err(Error::NotTransaction { line });
    }
    Ok(TransactionEvent {
        line,
        process: Some(event.process),
        kind: if is_bare { EventKind::Ok } else { event.kind },
        steps: is_empty.then(Vec::new),
        time_ns: event.time_ns,
    })
}
