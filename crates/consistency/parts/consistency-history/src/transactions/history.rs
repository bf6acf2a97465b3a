//! Compact storage of transaction histories: headers, 12-byte micro-operations, and interned keys
//! and values.
//!
//! Most lists that are read are long, and are prefixes of one another. So each key has one *spine*:
//! the longest list read so far that extends the previous spine. A read of a prefix of the spine is
//! stored as its length. Any other read (an incompatible order) is stored in full.

mod initial_values;
mod recorded;

use alloc::{collections::BTreeMap, string::ToString, vec::Vec};

use crate::order::Arrange;
use crate::{Error, Moment, OperationId, ProcessId, Value, history::Lines, intern::Interner};

/// The outcome of a transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "serde", serde(rename = "Ending"))]
pub enum TransactionOutcome {
    /// It committed, and its reads are known.
    Committed,
    /// It definitely did not happen. A read of its writes is an aborted read.
    Aborted,
    /// Its outcome is unknown: its writes may have been read, and its own reads are unknown.
    Indeterminate,
}

/// One step of a transaction as an owned value, for file readers and test harnesses.
///
/// ```
/// use consistency::transactions::MicroOperation;
///
/// let step = MicroOperation::Append { key: "x".into(), value: 1.into() };
/// assert_eq!(step.key(), &"x".into());
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub enum MicroOperation {
    /// Append `value` to the list `key`.
    Append {
        /// The list.
        key: Value,
        /// The element.
        value: Value,
    },
    /// Read the list `key`; `None` when the result is unknown. An absent list is the empty one.
    ReadList {
        /// The list.
        key: Value,
        /// Its elements, first to last.
        values: Option<Vec<Value>>,
    },
    /// Write `value` to the register `key`.
    Write {
        /// The register.
        key: Value,
        /// Its new value.
        value: Value,
    },
    /// Read the register `key`; `None` when the result is unknown. `Some(Value::Nil)`: it was never
    /// written (or is an empty list, if the key is a list).
    Read {
        /// The register.
        key: Value,
        /// The value that it held.
        value: Option<Value>,
    },
}

impl MicroOperation {
    /// The key it touches.
    #[must_use]
    #[inline]
    pub const fn key(&self) -> &Value {
        match self {
            Self::Append { key, .. }
            | Self::ReadList { key, .. }
            | Self::Write { key, .. }
            | Self::Read { key, .. } => key,
        }
    }

    /// Whether it is a write or an append.
    #[must_use]
    #[inline]
    pub const fn is_write(&self) -> bool {
        matches!(self, Self::Append { .. } | Self::Write { .. })
    }

    /// Whether it is a read whose result is unknown.
    #[must_use]
    pub const fn is_unrecorded(&self) -> bool {
        matches!(self, Self::Read { value: None, .. } | Self::ReadList { values: None, .. })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub enum MicroKind {
    /// `value` is the interned ID of the element.
    Append,
    /// `value` is a length: the list read is that prefix of the key's spine.
    ReadPrefix,
    /// `value` is an index into the lists that are not a prefix of their spine.
    ReadStrange,
    /// `value` is the interned ID of the written value.
    Write,
    /// `value` is the interned ID of the result; [`Transactions::NIL`] is "never written".
    Read,
    /// A read with an unknown result.
    ReadUnheard,
}

/// One micro-operation as the checkers read it.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Micro {
    pub kind: MicroKind,
    pub key: u32,
    pub value: u32,
}

impl Micro {
    #[doc(hidden)]
    #[inline]
    pub fn is_write(self) -> bool {
        matches!(self.kind, MicroKind::Write | MicroKind::Append)
    }

    /// Whether the key is a list; `None` if this step does not determine that.
    pub(crate) fn of_list(self) -> Option<bool> {
        match self.kind {
            MicroKind::Append | MicroKind::ReadPrefix | MicroKind::ReadStrange => Some(true),
            MicroKind::Write | MicroKind::Read => Some(false),
            MicroKind::ReadUnheard => None,
        }
    }
}

/// One transaction as the checkers read it. Its micro-operations are `first..first + count`.
#[derive(Clone, Copy, Debug)]
#[doc(hidden)]
pub struct Header {
    /// Sessions are counted from zero in the order of their first transactions.
    pub session: u32,
    pub outcome: TransactionOutcome,
    pub first: u32,
    pub count: u32,
    pub call: Moment,
    /// `u64::MAX` unless committed.
    pub end_position: u64,
    pub end_time_ns: Option<u64>,
}

/// [`Header::first`] of a transaction that is not complete.
const OPEN: u32 = u32::MAX;

/// A history of transactions. An [`OperationId`] identifies a transaction. Transactions are counted
/// from zero in the order of their calls, which is also the order within a session.
///
/// ```
/// use consistency::history::{Moment, ProcessId};
/// use consistency::transactions::{Builder, TransactionOutcome, MicroOperation};
///
/// let mut builder = Builder::new();
/// let at = |position| Moment { position, time_ns: None };
/// let first = builder.invoke(ProcessId(0), at(0));
/// let steps = [MicroOperation::Append { key: "x".into(), value: 1.into() }];
/// builder.complete(first, TransactionOutcome::Committed, Some(at(1)), steps)?;
/// let history = builder.finish();
/// assert_eq!(history.len(), 1);
/// assert_eq!(history.get(first).map(|it| it.process), Some(ProcessId(0)));
/// # Ok::<(), consistency::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct Transactions {
    headers: Vec<Header>,
    micros: Vec<Micro>,
    sessions: Vec<ProcessId>,
    keys: Interner<Value>,
    values: Interner<Value>,
    spines: Vec<Vec<u32>>,
    non_prefix_lists: Vec<Vec<u32>>,
    /// The line on which each transaction begins; empty for a history that was not read from a
    /// file.
    lines: Lines,
    pub(super) is_sorted_by_time: bool,
    pub(crate) has_overlapping_lines: bool,
    pub(crate) has_doubtful_calls: bool,
    /// For each key, whether the reads leave its initial value undetermined. Empty unless initial
    /// values were declared unknown.
    is_initial_ambiguous: Vec<bool>,
    originals: recorded::Originals,
}

/// One transaction with owned values, for display.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Transaction {
    /// The process that ran it.
    pub process: ProcessId,
    /// The moment of its invocation.
    pub call: Moment,
    /// The moment of its commit; `None` when it did not commit or its end is unknown.
    pub end: Option<Moment>,
    /// How it ended.
    #[cfg_attr(feature = "serde", serde(rename = "ending"))]
    pub outcome: TransactionOutcome,
    /// Its steps.
    pub steps: Vec<MicroOperation>,
}

impl Transactions {
    /// The interned ID that stands for "never written".
    #[doc(hidden)]
    pub const NIL: u32 = 0;

    /// The number of transactions.
    #[must_use]
    pub const fn len(&self) -> usize {
        self.headers.len()
    }

    /// Whether the history is empty.
    #[must_use]
    pub const fn is_empty(&self) -> bool {
        self.headers.is_empty()
    }

    /// The number of sessions.
    #[must_use]
    pub const fn sessions_count(&self) -> usize {
        self.sessions.len()
    }

    /// The number of micro-operations.
    #[must_use]
    pub const fn steps_count(&self) -> usize {
        self.micros.len()
    }

    /// One transaction with owned values. O(its size).
    #[must_use]
    pub fn get(&self, id: OperationId) -> Option<Transaction> {
        let header = self.headers.get(id.0)?;
        let end = Moment { position: header.end_position, time_ns: header.end_time_ns };
        Some(Transaction {
            process: self.process(header.session),
            call: header.call,
            end: (header.end_position != u64::MAX).then_some(end),
            outcome: header.outcome,
            steps: self.micros_of(id.0).iter().map(|micro| self.step(*micro)).collect(),
        })
    }

    /// The line of the file on which this transaction begins, from 1; `None` when it was not read
    /// from a file.
    #[must_use]
    pub fn line(&self, id: OperationId) -> Option<u64> {
        self.lines.get(id.0)
    }

    /// Whether the transactions were sorted by timestamp, because the file has one on each line, or
    /// is a concatenation of several logs.
    #[must_use]
    pub const fn is_sorted_by_time(&self) -> bool {
        self.is_sorted_by_time
    }

    /// Whether the file invokes a transaction between the two events of another.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_overlapping_lines(&self) -> bool {
        self.has_overlapping_lines
    }

    /// Whether the calls were inferred from completions whose timestamps decrease.
    #[doc(hidden)]
    #[must_use]
    pub const fn has_doubtful_calls(&self) -> bool {
        self.has_doubtful_calls
    }

    /// Whether `earlier` precedes `later` although their positions overlap: the same session called
    /// `later` at the timestamp at which `earlier` committed.
    #[doc(hidden)]
    pub fn is_tie(&self, earlier: &Header, later: &Header) -> bool {
        earlier.session == later.session
            && earlier.outcome == TransactionOutcome::Committed
            && earlier.end_time_ns.is_some()
            && earlier.end_time_ns == later.call.time_ns
            && earlier.call.position < later.call.position
            && later.call.position < earlier.end_position
    }

    /// Moves each transaction to a separate session and process.
    pub(crate) fn split_sessions(&mut self) {
        for (session, header) in (0..).zip(&mut self.headers) {
            header.session = session;
        }
        self.sessions = (0..self.headers.len() as u64).map(ProcessId).collect();
    }

    /// Assigns new call and end positions, and sorts the transactions by call position.
    pub(crate) fn reorder(&mut self, moments: &dyn Fn(usize) -> (u64, u64)) {
        let mut headers: Vec<(u64, Header)> = Vec::with_capacity(self.headers.len());
        for (index, header) in self.headers.iter().enumerate() {
            let mut header = *header;
            let (call, end) = moments(index);
            header.call.position = call;
            if header.end_position != u64::MAX {
                header.end_position = end.max(call);
            }
            headers.push((self.lines.get(index).unwrap_or(0), header));
        }

        headers.arrange_by_key(|(_, header)| header.call.position);
        self.lines = Lines::in_any_order(headers.iter().map(|(line, _)| *line).collect());
        self.headers = headers.into_iter().map(|(_, header)| header).collect();
    }

    /// Checks that no key is used both as a list and as a register. Reports the first conflict.
    pub(crate) fn check_key_kinds(&self) -> Result<(), Error> {
        let mut is_list: Vec<Option<bool>> = Vec::new();
        is_list.resize(self.keys.len(), None);
        for (index, header) in self.headers.iter().enumerate() {
            let first = header.first as usize;
            let micros = self.micros.get(first..first.saturating_add(header.count as usize));
            for micro in micros.unwrap_or_default() {
                let used_as_list = match micro.kind {
                    MicroKind::Append | MicroKind::ReadPrefix | MicroKind::ReadStrange => true,
                    MicroKind::Write => false,
                    MicroKind::Read if micro.value != Self::NIL => false,
                    MicroKind::Read | MicroKind::ReadUnheard => continue,
                };
                if let Some(known) = is_list.get_mut(micro.key as usize)
                    && *known.get_or_insert(used_as_list) != used_as_list
                {
                    return Err(Error::KeyOfTwoKinds {
                        line: self.lines.get(index).unwrap_or(0),
                        key: self.key(micro.key).to_string(),
                    });
                }
            }
        }
        Ok(())
    }

    /// Turns reads of "never written" from lists into reads of the empty list.
    fn normalize_empty_lists(&mut self) {
        let is_empty = |micro: &Micro| micro.kind == MicroKind::Read && micro.value == Self::NIL;
        if !self.micros.iter().any(is_empty) {
            return;
        }

        let mut is_list: Vec<bool> = Vec::new();
        is_list.resize(self.keys.len(), false);
        for micro in self.micros.iter().filter(|micro| !is_empty(micro)) {
            if let Some(known) = is_list.get_mut(micro.key as usize) {
                *known |= micro.of_list() == Some(true);
            }
        }

        for micro in self.micros.iter_mut().filter(|micro| is_empty(micro)) {
            if is_list.get(micro.key as usize) == Some(&true) {
                micro.kind = MicroKind::ReadPrefix;
                micro.value = 0;
            }
        }
    }

    /// Turns reads of `initial` into reads of "never written", for every key to which no
    /// transaction writes `initial`.
    pub(crate) fn normalize_initial(&mut self, initial: Value) {
        let initial = self.values.intern_bounded(initial);
        let mut is_written: Vec<bool> = Vec::new();
        is_written.resize(self.keys.len(), false);
        for micro in &self.micros {
            if micro.kind == MicroKind::Write
                && micro.value == initial
                && let Some(known) = is_written.get_mut(micro.key as usize)
            {
                *known = true;
            }
        }

        for (index, micro) in self.micros.iter_mut().enumerate() {
            let is_written = is_written.get(micro.key as usize) == Some(&true);
            if micro.kind == MicroKind::Read && micro.value == initial && !is_written {
                self.originals.keep_value(index, micro.value);
                micro.value = Self::NIL;
            }
        }

        self.originals.sort();
        self.normalize_empty_lists();
    }

    #[doc(hidden)]
    #[inline]
    pub fn micros(&self) -> &[Micro] {
        &self.micros
    }

    /// Interns a value and returns its ID.
    #[doc(hidden)]
    pub fn number_of(&mut self, value: Value) -> u32 {
        self.values.intern_bounded(value)
    }

    #[doc(hidden)]
    #[inline]
    pub fn headers(&self) -> &[Header] {
        &self.headers
    }

    #[doc(hidden)]
    #[inline]
    pub fn outcome(&self, transaction: u32) -> Option<TransactionOutcome> {
        Some(self.headers.get(transaction as usize)?.outcome)
    }

    #[doc(hidden)]
    #[inline]
    pub fn micros_of(&self, transaction: usize) -> &[Micro] {
        self.headers
            .get(transaction)
            .and_then(|header| {
                let first = header.first as usize;
                self.micros.get(first..first.saturating_add(header.count as usize))
            })
            .unwrap_or_default()
    }

    #[doc(hidden)]
    #[inline]
    pub fn process(&self, session: u32) -> ProcessId {
        self.sessions.get(session as usize).copied().unwrap_or_default()
    }

    #[doc(hidden)]
    #[inline]
    pub fn keys_count(&self) -> usize {
        self.keys.len()
    }

    #[doc(hidden)]
    #[inline]
    pub fn values_count(&self) -> usize {
        self.values.len()
    }

    #[doc(hidden)]
    #[inline]
    pub fn key(&self, number: u32) -> Value {
        self.keys.get(number).cloned().unwrap_or_default()
    }

    #[doc(hidden)]
    #[inline]
    pub fn value(&self, number: u32) -> Value {
        self.values.get(number).cloned().unwrap_or_default()
    }

    /// The spine of this key: the longest list read that continued the previous spine.
    #[doc(hidden)]
    #[inline]
    pub fn spine(&self, key: u32) -> &[u32] {
        self.spines.get(key as usize).map_or(&[], Vec::as_slice)
    }

    /// The list that this micro-operation read; empty for every other micro-operation.
    #[doc(hidden)]
    #[inline]
    pub fn list(&self, micro: Micro) -> &[u32] {
        match micro.kind {
            MicroKind::ReadPrefix => {
                self.spine(micro.key).get(..micro.value as usize).unwrap_or_default()
            }
            MicroKind::ReadStrange => {
                self.non_prefix_lists.get(micro.value as usize).map_or(&[], Vec::as_slice)
            }
            _ => &[],
        }
    }

    fn step(&self, micro: Micro) -> MicroOperation {
        let key = self.key(micro.key);
        let is_list = !self.spine(micro.key).is_empty();
        match micro.kind {
            MicroKind::Append => MicroOperation::Append { key, value: self.value(micro.value) },
            MicroKind::ReadPrefix | MicroKind::ReadStrange => {
                let list = self.list(micro).iter();
                MicroOperation::ReadList {
                    key,
                    values: Some(list.map(|number| self.value(*number)).collect()),
                }
            }
            MicroKind::Write => MicroOperation::Write { key, value: self.value(micro.value) },
            MicroKind::Read => MicroOperation::Read { key, value: Some(self.value(micro.value)) },
            MicroKind::ReadUnheard if is_list => MicroOperation::ReadList { key, values: None },
            MicroKind::ReadUnheard => MicroOperation::Read { key, value: None },
        }
    }
}

/// Collects a history of transactions. See [`Transactions`].
#[derive(Clone, Debug)]
pub struct Builder {
    history: Transactions,
    numbers: BTreeMap<ProcessId, u32>,
    scratch: Vec<u32>,
    /// The heap memory of lists, keys and values.
    heap_bytes: usize,
}

impl Default for Builder {
    fn default() -> Self {
        Self::new()
    }
}

impl Builder {
    /// An empty history.
    #[must_use]
    pub fn new() -> Self {
        let mut values = Interner::new();
        values.intern_bounded(Value::Nil);
        Self {
            history: Transactions {
                headers: Vec::new(),
                micros: Vec::new(),
                sessions: Vec::new(),
                keys: Interner::new(),
                values,
                spines: Vec::new(),
                non_prefix_lists: Vec::new(),
                lines: Lines::new(),
                is_sorted_by_time: false,
                has_overlapping_lines: false,
                has_doubtful_calls: false,
                is_initial_ambiguous: Vec::new(),
                originals: recorded::Originals::default(),
            },
            numbers: BTreeMap::new(),
            scratch: Vec::new(),
            heap_bytes: 0,
        }
    }

    /// The memory of the history so far.
    #[doc(hidden)]
    pub fn bytes(&self) -> usize {
        let history = &self.history;
        let headers = history.headers.capacity().saturating_mul(size_of::<Header>());
        let micros = history.micros.capacity().saturating_mul(size_of::<Micro>());
        let tables = history.keys.bytes().saturating_add(history.values.bytes());
        headers.saturating_add(micros).saturating_add(tables).saturating_add(self.heap_bytes)
    }

    /// Whether no transaction was invoked yet.
    #[doc(hidden)]
    pub const fn is_empty(&self) -> bool {
        self.history.is_empty()
    }

    /// Begins a transaction of `process` at `call`. Until it is completed it is indeterminate and
    /// has no steps.
    pub fn invoke(&mut self, process: ProcessId, call: Moment) -> OperationId {
        let next_session = self.history.sessions.len() as u32;
        let session = *self.numbers.entry(process).or_insert(next_session);
        if session == next_session {
            self.history.sessions.push(process);
        }

        let id = OperationId(self.history.headers.len());
        self.history.headers.push(Header {
            session,
            outcome: TransactionOutcome::Indeterminate,
            first: OPEN,
            count: 0,
            call,
            end_position: u64::MAX,
            end_time_ns: None,
        });
        id
    }

    /// Records the line of a file on which the last invoked transaction begins. Call it for every
    /// transaction or for none.
    pub(crate) fn record_line(&mut self, line: u64) {
        self.history.lines.push(line);
    }

    /// Multiplies the timestamps so far.
    pub(crate) fn scale_times(&mut self, factor: u64) {
        for header in &mut self.history.headers {
            for time_ns in [&mut header.call.time_ns, &mut header.end_time_ns] {
                *time_ns = time_ns.map(|time| time.saturating_mul(factor));
            }
        }
    }

    /// Completes a transaction with its outcome and its steps: with results if it committed, as
    /// invoked otherwise. O(its size).
    ///
    /// # Errors
    /// [`Error::NotOpen`] for a transaction that was never invoked or is already complete. The
    /// history is then unchanged.
    pub fn complete(
        &mut self,
        id: OperationId,
        outcome: TransactionOutcome,
        at: Option<Moment>,
        steps: impl IntoIterator<Item = MicroOperation>,
    ) -> Result<(), Error> {
        let not_open = Error::NotOpen { operation: id };
        let header = self.history.headers.get(id.0);
        if header.is_none_or(|header| header.first != OPEN) {
            return Err(not_open);
        }

        let first = self.history.micros.len();
        for step in steps {
            let micro = self.micro(step);
            self.history.micros.push(micro);
        }
        let count = self.history.micros.len().saturating_sub(first) as u32;

        if let Some(header) = self.history.headers.get_mut(id.0) {
            header.outcome = outcome;
            header.first = first as u32;
            header.count = count;
            if let (Some(at), TransactionOutcome::Committed) = (at, outcome) {
                header.end_position = at.position.max(header.call.position);
                header.end_time_ns = at.time_ns;
            }
        }
        Ok(())
    }

    /// The history so far. A read of "never written" from a list becomes a read of the empty list.
    /// O(its size).
    #[must_use]
    pub fn finish(mut self) -> Transactions {
        self.history.normalize_empty_lists();
        self.history
    }

    fn micro(&mut self, step: MicroOperation) -> Micro {
        let (kind, key, value) = match step {
            MicroOperation::Append { key, value } => {
                (MicroKind::Append, self.key(key), self.value(value))
            }
            MicroOperation::Write { key, value } => {
                (MicroKind::Write, self.key(key), self.value(value))
            }
            MicroOperation::Read { key, value: Some(value) } => {
                (MicroKind::Read, self.key(key), self.value(value))
            }
            MicroOperation::Read { key, value: None }
            | MicroOperation::ReadList { key, values: None } => {
                (MicroKind::ReadUnheard, self.key(key), 0)
            }
            MicroOperation::ReadList { key, values: Some(values) } => {
                return self.list(key, values);
            }
        };
        Micro { kind, key, value }
    }

    #[inline]
    fn key(&mut self, key: Value) -> u32 {
        let key_bytes = key.heap_bytes();
        let number = self.history.keys.intern_bounded(key);
        if self.history.spines.len() <= number as usize {
            self.heap_bytes += key_bytes + size_of::<Vec<u32>>();
            self.history.spines.push(Vec::new());
        }
        number
    }

    #[inline]
    fn value(&mut self, value: Value) -> u32 {
        let value_bytes = value.heap_bytes();
        let known = self.history.values.len();
        let number = self.history.values.intern_bounded(value);
        if self.history.values.len() > known {
            self.heap_bytes += value_bytes;
        }
        number
    }

    #[inline]
    fn list(&mut self, key: Value, values: Vec<Value>) -> Micro {
        let key = self.key(key);
        let mut numbers = core::mem::take(&mut self.scratch);
        numbers.clear();
        numbers.extend(values.into_iter().map(|value| self.value(value)));

        let length = numbers.len() as u32;
        let mut micro = Micro { kind: MicroKind::ReadPrefix, key, value: length };
        if let Some(spine) = self.history.spines.get_mut(key as usize) {
            if numbers.starts_with(spine) {
                self.heap_bytes += (numbers.len() - spine.len()) * size_of::<u32>();
                spine.extend(numbers.iter().skip(spine.len()));
            } else if !spine.starts_with(&numbers) {
                micro.kind = MicroKind::ReadStrange;
                micro.value = self.history.non_prefix_lists.len() as u32;
                self.heap_bytes += size_of::<Vec<u32>>() + size_of_val(numbers.as_slice());
                self.history.non_prefix_lists.push(numbers.clone());
            }
        }

        self.scratch = numbers;
        micro
    }
}
