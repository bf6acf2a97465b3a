//! Brute-force oracle for the weak isolation levels, and a compact notation for histories.
#![allow(dead_code, reason = "each test binary uses a different subset")]

use std::collections::BTreeMap;

use consistency::Value;
use consistency::history::{Moment, ProcessId};
use consistency::transactions::{Builder, MicroOperation, TransactionOutcome, Transactions};
use consistency::verdict::Consistency;

pub(crate) const WEAK: [Consistency; 3] = [
    Consistency::StrongSessionMonotonicAtomicView,
    Consistency::StrongSessionReadAtomic,
    Consistency::StrongSessionCausalTransactions,
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Op {
    Write(u8, i64),
    /// The value 0 means "never written".
    Read(u8, i64),
    Append(u8, i64),
    List(u8, Vec<i64>),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Txn {
    pub(crate) session: u64,
    pub(crate) outcome: TransactionOutcome,
    pub(crate) ops: Vec<Op>,
}

/// Parses a history such as `0 wx1 rx0 | 1? ax1 | 2! lx12`.
///
/// A transaction begins with its session, followed by `?` if it is indeterminate or `!` if it
/// aborted. A step is `w` (write), `r` (read), `a` (append) or `l` (list read), a one-letter key,
/// and one-digit values.
pub(crate) fn txns(text: &str) -> Vec<Txn> {
    let txn = |text: &str| {
        let mut words = text.split_whitespace();
        let head = words.next().unwrap();
        let outcome = match head.as_bytes().get(1) {
            Some(b'?') => TransactionOutcome::Indeterminate,
            Some(b'!') => TransactionOutcome::Aborted,
            _ => TransactionOutcome::Committed,
        };

        let op = |word: &str| {
            let bytes = word.as_bytes();
            let digits: Vec<i64> = bytes[2..].iter().map(|digit| i64::from(digit - b'0')).collect();
            match bytes[0] {
                b'w' => Op::Write(bytes[1], digits[0]),
                b'r' => Op::Read(bytes[1], digits[0]),
                b'a' => Op::Append(bytes[1], digits[0]),
                b'l' => Op::List(bytes[1], digits),
                other => panic!("{other}"),
            }
        };
        Txn { session: u64::from(head.as_bytes()[0] - b'0'), outcome, ops: words.map(op).collect() }
    };
    text.split('|').map(txn).collect()
}

/// Converts the transactions to a serial history for the checkers.
pub(crate) fn history(txns: &[Txn]) -> Transactions {
    let mut builder = Builder::new();
    let mut position = 0;
    let mut moment = || {
        position += 1;
        Moment { position, time_ns: None }
    };

    for txn in txns {
        let id = builder.invoke(ProcessId(txn.session), moment());
        let key = |key: &u8| Value::from(char::from(*key).to_string());
        let steps = txn.ops.iter().map(|op| match op {
            Op::Write(op_key, value) => {
                MicroOperation::Write { key: key(op_key), value: (*value).into() }
            }
            Op::Read(op_key, value) => MicroOperation::Read {
                key: key(op_key),
                value: Some(match value {
                    0 => Value::Nil,
                    value => (*value).into(),
                }),
            },
            Op::Append(op_key, value) => {
                MicroOperation::Append { key: key(op_key), value: (*value).into() }
            }
            Op::List(op_key, values) => MicroOperation::ReadList {
                key: key(op_key),
                values: Some(values.iter().map(|value| (*value).into()).collect()),
            },
        });
        builder.complete(id, txn.outcome, Some(moment()), steps).unwrap();
    }
    builder.finish()
}

/// An external read. `writer` is `None` for the initial state.
struct Seen {
    reader: usize,
    step_index: usize,
    key: u8,
    writer: Option<usize>,
    base: Option<Vec<i64>>,
}

/// Whether any commit order satisfies the axioms. For a level without session guarantees, each
/// transaction gets its own session.
pub(crate) fn holds(txns: &[Txn], level: Consistency) -> bool {
    let session_level = level.with_sessions();
    if session_level != level {
        let mut sessionless = txns.to_vec();
        for (session, txn) in (0..).zip(&mut sessionless) {
            txn.session = session;
        }
        return holds(&sessionless, session_level);
    }

    let optional: Vec<usize> = (0..txns.len())
        .filter(|at| txns[*at].outcome == TransactionOutcome::Indeterminate)
        .collect();
    (0..1_u32 << optional.len()).any(|chosen| {
        let included: Vec<usize> = (0..txns.len())
            .filter(|at| match txns[*at].outcome {
                TransactionOutcome::Committed => true,
                TransactionOutcome::Aborted => false,
                TransactionOutcome::Indeterminate => {
                    let bit = optional.iter().position(|other| other == at).unwrap();
                    chosen >> bit & 1 == 1
                }
            })
            .collect();

        let is_lenient = level == Consistency::StrongSessionReadCommitted;
        reads(txns, &included, is_lenient).is_some_and(|reads| {
            let case = Case { txns, included: &included, reads: &reads, level };
            case.extends(&mut Vec::new())
        })
    })
}

/// Whether `order` is a valid commit order at this level.
pub(crate) fn explains(txns: &[Txn], level: Consistency, order: &[usize]) -> bool {
    let has_outcome = |outcome| move |at: &usize| txns[*at].outcome == outcome;
    let committed = (0..txns.len()).filter(has_outcome(TransactionOutcome::Committed));
    if order.iter().any(has_outcome(TransactionOutcome::Aborted))
        || !{ committed }.all(|at| order.contains(&at))
    {
        return false;
    }

    reads(txns, order, false).is_some_and(|reads| {
        let case = Case { txns, included: order, reads: &reads, level };
        let pairs = (0..order.len()).flat_map(|one| (one..order.len()).map(move |it| (one, it)));
        let is_forward =
            pairs.into_iter().all(|(one, other)| !case.is_direct(order[other], order[one]));
        is_forward && case.is_commit_order(order)
    })
}

/// All external reads; `None` if a read is invalid in every order. With `is_lenient` (read
/// committed), a transaction need not see its own writes.
fn reads(txns: &[Txn], included: &[usize], is_lenient: bool) -> Option<Vec<Seen>> {
    let mut all = Vec::new();
    for &reader in included {
        if txns[reader].outcome != TransactionOutcome::Committed {
            continue;
        }
        let mut own: BTreeMap<u8, Vec<i64>> = BTreeMap::new();
        for (step_index, op) in txns[reader].ops.iter().enumerate() {
            let (key, value, base) = match op {
                Op::Write(key, value) | Op::Append(key, value) => {
                    own.entry(*key).or_default().push(*value);
                    continue;
                }
                Op::Read(key, value) => {
                    if let Some(own) = own.get(key) {
                        let is_own = own.last() == Some(value);
                        if is_own
                            || (is_lenient
                                && writes_value(&txns[reader].ops[..step_index], *key, *value))
                        {
                            continue;
                        }
                        if !is_lenient {
                            return None;
                        }
                    }
                    (*key, *value, None)
                }
                Op::List(key, list) => {
                    let own = own.get(key).cloned().unwrap_or_default();
                    let base = match list.strip_suffix(&own[..]) {
                        Some(base) => base,
                        None if !is_lenient => return None,
                        None if list
                            .iter()
                            .any(|it| writes_value(&txns[reader].ops[..step_index], *key, *it)) =>
                        {
                            continue;
                        }
                        None => list,
                    };
                    (*key, base.last().copied().unwrap_or(0), Some(base.to_vec()))
                }
            };

            let is_last = |at: &&usize| {
                **at != reader
                    && txns[**at].ops.iter().rev().find_map(|op| match op {
                        Op::Write(op_key, value) | Op::Append(op_key, value) if *op_key == key => {
                            Some(*value)
                        }
                        _ => None,
                    }) == Some(value)
            };
            let writer = match value {
                0 => None,
                _ => Some(*included.iter().find(is_last)?),
            };
            all.push(Seen { reader, step_index, key, writer, base });
        }
    }
    Some(all)
}

fn writes_value(ops: &[Op], key: u8, value: i64) -> bool {
    let predicate = |op: &Op| match op {
        Op::Write(op_key, it) | Op::Append(op_key, it) => (*op_key, *it) == (key, value),
        _ => false,
    };
    ops.iter().any(predicate)
}

struct Case<'a> {
    txns: &'a [Txn],
    included: &'a [usize],
    reads: &'a [Seen],
    level: Consistency,
}

impl Case<'_> {
    fn extends(&self, order: &mut Vec<usize>) -> bool {
        if order.len() == self.included.len() {
            return self.is_commit_order(order);
        }

        for &next in self.included {
            let is_early = self
                .included
                .iter()
                .any(|other| !order.contains(other) && self.is_direct(*other, next));
            if order.contains(&next) || is_early {
                continue;
            }

            order.push(next);
            if self.extends(order) {
                return true;
            }
            order.pop();
        }
        false
    }

    /// These histories are serial, so a committed transaction returns before the next one begins.
    fn is_real_time(&self, one: usize, other: usize) -> bool {
        self.level == Consistency::StrictSerializable
            && one < other
            && self.txns[one].outcome == TransactionOutcome::Committed
    }

    fn is_session(&self, one: usize, other: usize) -> bool {
        one < other
            && self.txns[one].session == self.txns[other].session
            && self.txns[one].outcome == TransactionOutcome::Committed
    }

    /// Session order or reads-from.
    fn is_direct(&self, one: usize, other: usize) -> bool {
        let reads = self.reads.iter();
        self.is_session(one, other)
            || self.is_real_time(one, other)
            || reads.filter(|read| read.reader == other).any(|read| read.writer == Some(one))
    }

    /// Whether `reader` read a list with an element of `writer`.
    fn reads_element(&self, writer: usize, reader: usize) -> bool {
        self.reads.iter().filter(|read| read.reader == reader).any(|read| {
            let mut elements = read.base.iter().flatten();
            elements.any(|value| writes_value(&self.txns[writer].ops, read.key, *value))
        })
    }

    fn is_causal(&self, one: usize, other: usize) -> bool {
        let mut reached = vec![one];
        let mut index = 0;
        while index < reached.len() {
            for &next in self.included {
                if self.is_direct(reached[index], next) || self.reads_element(reached[index], next)
                {
                    if next == other {
                        return true;
                    }
                    if !reached.contains(&next) {
                        reached.push(next);
                    }
                }
            }
            index += 1;
        }
        false
    }

    /// Reachability through session order, reads-from and version order (Cerone and Gotsman 2018).
    fn depends_on(&self, reader: usize, other: usize, order: &[usize]) -> bool {
        let at = |txn: usize| order.iter().position(|other| *other == txn);
        let keys = |txn: usize| {
            let ops = self.txns[txn].ops.iter();
            ops.filter_map(|op| match op {
                Op::Write(key, _) | Op::Append(key, _) => Some(*key),
                _ => None,
            })
        };
        let replaces = |one: usize, next: usize| {
            at(one) < at(next) && keys(one).any(|key| keys(next).any(|it| it == key))
        };

        let mut reached = vec![other];
        let mut index = 0;
        while index < reached.len() {
            for &next in self.included {
                let one = reached[index];
                if !reached.contains(&next) && (self.is_direct(one, next) || replaces(one, next)) {
                    reached.push(next);
                }
            }
            index += 1;
        }
        other != reader && reached.contains(&reader)
    }

    fn has_seen(&self, read: &Seen, other: usize, order: &[usize]) -> bool {
        let at = |txn: usize| order.iter().position(|other| *other == txn);
        // Whether `other` is, or precedes, a transaction that satisfies the predicate.
        let before_some = |predicate: &dyn Fn(usize) -> bool| {
            order.iter().any(|&by| at(other) <= at(by) && by != read.reader && predicate(by))
        };
        let direct = |by| self.is_direct(by, read.reader);
        let writes = |txn: usize| {
            let ops = self.txns[txn].ops.iter();
            ops.filter_map(|op| match op {
                Op::Write(key, _) | Op::Append(key, _) => Some(*key),
                _ => None,
            })
        };
        let conflicts = |by: usize| {
            at(by) < at(read.reader)
                && writes(by).any(|key| writes(read.reader).any(|it| it == key))
        };

        match self.level {
            Consistency::StrongSessionMonotonicAtomicView => self.reads.iter().any(|before| {
                before.reader == read.reader
                    && before.step_index < read.step_index
                    && before.writer == Some(other)
            }),
            Consistency::StrongSessionReadCommitted => false,
            Consistency::StrongSessionParallelSnapshotIsolation => {
                self.depends_on(read.reader, other, order)
            }
            Consistency::StrongSessionReadAtomic => self.is_direct(other, read.reader),
            Consistency::StrongSessionCausalTransactions => self.is_causal(other, read.reader),
            Consistency::StrongSessionPrefix => before_some(&direct),
            Consistency::StrongSessionSnapshotIsolation => {
                before_some(&direct) || before_some(&conflicts)
            }
            _ => at(other) < at(read.reader),
        }
    }

    fn is_commit_order(&self, order: &[usize]) -> bool {
        let at = |txn: usize| order.iter().position(|other| *other == txn);
        self.reads.iter().all(|read| {
            let writes = |txn: usize| {
                self.txns[txn]
                    .ops
                    .iter()
                    .any(|op| matches!(op, Op::Write(op_key, _) | Op::Append(op_key, _) if *op_key == read.key))
            };
            let axiom = self.included.iter().all(|&other| {
                Some(other) == read.writer
                    || !writes(other)
                    || !self.has_seen(read, other, order)
                    || at(other) < read.writer.and_then(at)
            });

            let until = read.writer.and_then(at).map_or(0, |at| at + 1);
            let whole: Vec<i64> = order[..until]
                .iter()
                .flat_map(|txn| &self.txns[*txn].ops)
                .filter_map(|op| match op {
                    Op::Append(op_key, value) if *op_key == read.key => Some(*value),
                    _ => None,
                })
                .collect();
            axiom && read.base.as_ref().is_none_or(|base| *base == whole)
        })
    }
}
