//! The event type of the parser's fast path. It borrows from the input and does not allocate.

use super::{
    context::Context,
    item::Item,
    scan::{Simple, SimpleOrPair},
};
use crate::{
    Error, Event, EventKind, ProcessId, Value,
    history::{
        Marks,
        table::{EncodedEvent, EventTable},
    },
};

/// An event whose key and value are scalars or pairs of scalars.
#[derive(Debug)]
pub(super) struct SimpleEvent<'a> {
    pub(super) line: u64,
    pub(super) process: ProcessId,
    pub(super) kind: EventKind,
    pub(super) function: &'a str,
    pub(super) key: Simple<'a>,
    pub(super) value: SimpleOrPair<'a>,
    pub(super) has_value: bool,
    pub(super) time_ns: Option<u64>,
    pub(super) index: Option<i64>,
}

impl<'a> SimpleEvent<'a> {
    pub(super) const EMPTY: Self = Self {
        line: 1,
        process: ProcessId(0),
        kind: EventKind::Invoke,
        function: "",
        key: Simple::Nil,
        value: SimpleOrPair::One(Simple::Nil),
        has_value: false,
        time_ns: None,
        index: None,
    };

    pub(super) fn to_item(&self, context: &mut Context) -> Item {
        Item::event(self.line, self.event(context), self.has_value, false)
    }

    /// Whether it is an `ok` without a value.
    pub(super) fn is_bare(&self) -> bool {
        !self.has_value && self.kind == EventKind::Ok
    }

    fn event(&self, context: &mut Context) -> Event {
        Event {
            process: self.process,
            kind: self.kind,
            function: context.function(self.function),
            key: match self.key {
                Simple::Nil => None,
                key => Some(key.value(context)),
            },
            value: match self.value {
                SimpleOrPair::One(value) => value.value(context),
                SimpleOrPair::Two(halves) => Value::list(halves.map(|half| half.value(context))),
            },
            error: None,
            time_ns: self.time_ns,
        }
    }

    /// Adds the event to this table.
    ///
    /// # Errors
    /// As [`EventTable::push`].
    #[inline]
    pub(super) fn add_to(&self, table: &mut EventTable) -> Result<(), Error> {
        let encoded = EncodedEvent {
            process: self.process,
            kind: self.kind,
            function: table.function_named(self.function),
            key: self.key.code(&mut table.values),
            value: match self.value {
                SimpleOrPair::One(value) => value.code(&mut table.values),
                SimpleOrPair::Two(halves) => {
                    let halves = halves.map(|half| half.code(&mut table.values));
                    table.values.pair(halves)
                }
            },
            time_ns: self.time_ns,
        };

        table.push_encoded(self.line, encoded)?;
        if self.is_bare() {
            table.mark_last(Marks::NO_VALUE);
        }
        Ok(())
    }
}
