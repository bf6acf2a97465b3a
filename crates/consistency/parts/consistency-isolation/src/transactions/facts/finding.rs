//! Non-cycle anomalies, which a single transaction or a single list shows.

use alloc::{format, string::String, vec, vec::Vec};

use super::NONE;
use crate::{
    Anomaly, Edge, OperationId, Reason, Rule, Value,
    transactions::{Micro, MicroKind, TransactionOutcome, Transactions, rules},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FindingKind {
    /// The reader does not see its own last write.
    Internal,
    /// The reader saw two states of one key, although the level requires a single snapshot.
    NonRepeatable,
    /// The reader saw one of its own later writes.
    FutureRead,
    /// The reader saw a value without a writer.
    ThinAir,
    /// The reader saw a value whose transaction aborted.
    AbortedRead,
    /// The reader saw a value that its transaction replaced, or appended to, before it committed.
    IntermediateRead,
    /// The reader saw one element twice.
    Duplicate,
    /// The reader and the writer (here a second reader) saw two orders of one list.
    IncompatibleOrder,
    /// The list read shows the appends of the writer in an order other than its own.
    Reordered,
    /// The list read shows the appends of the writer with others between them.
    TornAppends,
}

/// One non-cycle anomaly. `value` may be [`NONE`].
#[derive(Clone, Copy, Debug)]
pub(crate) struct Finding {
    pub(crate) kind: FindingKind,
    pub(crate) key: u32,
    pub(crate) value: u32,
    pub(crate) reader: u32,
    /// The index of the read within its transaction.
    pub(crate) step: u32,
    pub(crate) writer: u32,
}

impl FindingKind {
    pub(crate) const fn rule(self) -> Rule {
        match self {
            Self::Internal => rules::INTERNAL,
            Self::NonRepeatable => rules::NON_REPEATABLE,
            Self::FutureRead => rules::FUTURE_READ,
            Self::ThinAir => rules::THIN_AIR,
            Self::AbortedRead => rules::ABORTED_READ,
            Self::IntermediateRead => rules::INTERMEDIATE_READ,
            Self::Duplicate => rules::DUPLICATE,
            Self::IncompatibleOrder | Self::Reordered => rules::INCOMPATIBLE_ORDER,
            Self::TornAppends => rules::WRITE_CYCLE,
        }
    }
}

impl Finding {
    pub(crate) fn anomaly(&self, history: &Transactions) -> Anomaly {
        let id = |transaction: u32| OperationId(transaction as usize);
        let writer = if self.writer == NONE { self.reader } else { self.writer };
        let (key, value) = (history.key(self.key), history.value(self.value));
        let (source, target, reason) = match self.kind {
            FindingKind::TornAppends => {
                return Anomaly::of(self.kind.rule(), self.torn(history));
            }
            FindingKind::AbortedRead => (writer, self.reader, Reason::ReadsAborted { key, value }),
            FindingKind::IntermediateRead => {
                let newer = self.written(history).last().copied().unwrap_or(Transactions::NIL);
                let newer = history.value(newer);
                (writer, self.reader, Reason::ReadsIntermediate { key, value, newer })
            }
            _ => (self.reader, writer, Reason::Because(self.clause(history, &key, &value))),
        };

        let edge = Edge { source: id(source), target: id(target), reason };
        Anomaly::of(self.kind.rule(), vec![edge])
    }

    fn read(&self, history: &Transactions) -> Option<Micro> {
        history.micros_of(self.reader as usize).get(self.step as usize).copied()
    }

    /// The values that the writer wrote to the key.
    fn written(&self, history: &Transactions) -> Vec<u32> {
        let micros = history.micros_of(self.writer as usize).iter();
        let writes = micros.filter(|micro| micro.is_write() && micro.key == self.key);
        writes.map(|micro| micro.value).collect()
    }

    fn clause(&self, history: &Transactions, key: &Value, value: &Value) -> String {
        let micros = history.micros_of(self.reader as usize);
        let read = self.read(history);
        let seen = || read.map_or(Value::Nil, |read| seen_value(history, read));

        match self.kind {
            FindingKind::Internal => {
                let mut before = micros.iter().take(self.step as usize);
                let own = before.rfind(|micro| micro.is_write() && micro.key == self.key);
                let own = own.map_or(Value::Nil, |own| history.value(own.value));
                let seen = seen();
                format!(
                    "the transaction wrote {own} to {key} and then read {seen} there, not its own write"
                )
            }
            FindingKind::NonRepeatable => {
                let of_key = |micro: &&Micro| !micro.is_write() && micro.key == self.key;
                let first = micros.iter().find(of_key);
                let first = first.map_or(Value::Nil, |first| seen_value(history, *first));
                let seen = seen();
                format!("the transaction read {first} from {key}, and later {seen}")
            }
            FindingKind::FutureRead => {
                format!("the transaction read {value} from {key} before writing that value itself")
            }
            FindingKind::ThinAir => {
                format!("the transaction read {value} from {key}, which nobody ever wrote there")
            }
            FindingKind::Duplicate => {
                format!("the transaction read a list from {key} that holds {value} twice")
            }
            FindingKind::Reordered => {
                format!(
                    "a list read from {key} has the appends of one transaction in another order"
                )
            }
            _ => self.difference(history, read).map_or_else(String::new, |(one, other)| {
                let (one, other) = (history.value(one), history.value(other));
                format!(
                    "of the two lists read from {key}, one has {one} where the other has {other}"
                )
            }),
        }
    }

    /// The first elements in which the lists of the two readers differ.
    fn difference(&self, history: &Transactions, read: Option<Micro>) -> Option<(u32, u32)> {
        let list = history.list(read?);
        let micros = history.micros_of(self.writer as usize).iter();
        micros.filter(|micro| micro.key == self.key).find_map(|micro| {
            let mut pairs = list.iter().zip(history.list(*micro));
            pairs.find(|(one, other)| one != other).map(|(one, other)| (*one, *other))
        })
    }

    /// The ww cycle that results when another transaction appends between two appends of the
    /// writer.
    fn torn(&self, history: &Transactions) -> Vec<Edge> {
        let list = self.read(history).map_or(&[][..], |read| history.list(read));
        let index = |value: u32| list.iter().position(|it| *it == value);
        let own = self.written(history);
        let mut pairs = own.iter().zip(own.iter().skip(1));
        let gap = pairs.find(|(older, newer)| {
            index(**older).map(|index| index.saturating_add(1)) != index(**newer)
        });
        let Some((older, newer)) = gap else { return Vec::new() };

        let beyond = index(*newer).is_none();
        let end = index(*newer).unwrap_or(list.len());
        let between = end.checked_sub(1).and_then(|before| list.get(before)).copied();
        let Some(between) = between else { return Vec::new() };

        // Find the transaction that appended the intervening element.
        let is_match = |number: &usize| {
            let mut micros = history.micros_of(*number).iter();
            history.outcome(*number as u32) != Some(TransactionOutcome::Aborted)
                && micros.any(|micro| {
                    (micro.kind, micro.key, micro.value) == (MicroKind::Append, self.key, between)
                })
        };
        let other = OperationId((0..history.len()).find(is_match).unwrap_or(0));
        let (writer, reader) =
            (OperationId(self.writer as usize), OperationId(self.reader as usize));

        let key = || history.key(self.key);
        let [older, between, newer] = [*older, between, *newer].map(|value| history.value(value));
        let first = Reason::AppendsBehind { key: key(), older, newer: between.clone(), reader };
        let second = if beyond {
            Reason::AppendsBeyond { key: key(), older: between, newer, reader }
        } else {
            Reason::AppendsBehind { key: key(), older: between, newer, reader }
        };
        vec![
            Edge { source: writer, target: other, reason: first },
            Edge { source: other, target: writer, reason: second },
        ]
    }
}

/// The value that a read saw.
fn seen_value(history: &Transactions, micro: Micro) -> Value {
    match micro.kind {
        MicroKind::ReadPrefix | MicroKind::ReadStrange => {
            Value::list(history.list(micro).iter().map(|it| history.value(*it)))
        }
        _ => history.value(micro.value),
    }
}
