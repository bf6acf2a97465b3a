//! Transformations of transaction histories: initial values, sorting by timestamp, and conversion
//! to operations of one object.

use alloc::{vec, vec::Vec};

use super::{MicroKind, MicroOperation, TransactionOutcome, Transactions};
use crate::order::Arrange;
use crate::{
    Error, Event, EventKind, Function, History, NotCheckable, OperationId, Value,
    history::{
        Lines,
        positions::{Positions, TimedEvent},
        table::EventTable,
        time_order::{Layout, ascend_with_ties},
    },
};

impl Transactions {
    /// Declares that every key held `initial` before the first transaction. A read of it from a
    /// register counts as "never written". A list began with the elements of `initial`, or with
    /// `initial` as its only element. O(size of the history).
    ///
    /// # Errors
    /// [`NotCheckable::WrittenTwice`] if a transaction writes `initial` to a key from which it was
    /// read, so that the read has no unique writer.
    ///
    /// ```
    /// use consistency::Format;
    /// use consistency::history::{Recorded, parse_recorded};
    ///
    /// let text = b"{:type :invoke, :value [[:r 1 nil]]} {:type :ok, :value [[:r 1 0]]}";
    /// let Recorded::Transactions(history) = parse_recorded(text, Format::JepsenEdn)? else { panic!() };
    /// // No transaction wrote 0: it is the initial value.
    /// let history = history.with_initial(0.into())?;
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn with_initial(mut self, initial: Value) -> Result<Self, NotCheckable> {
        match &initial {
            Value::Nil => return Ok(self),
            Value::List(elements) => self.strip_initial_list(elements),
            element => self.strip_initial_list(core::slice::from_ref(element)),
        }

        let number = self.number_of(initial.clone());
        if number == Self::NIL {
            return Ok(self);
        }

        let mut is_read = vec![false; self.keys_count()];
        for micro in self.micros() {
            if micro.kind == MicroKind::Read && micro.value == number {
                set(&mut is_read, micro.key);
            }
        }

        for (transaction, header) in self.headers().iter().enumerate() {
            let micros = self.micros_of(transaction).iter();
            let mut writes = micros.filter(|it| it.is_write() && it.value == number);
            let duplicate = writes.find(|write| is_read.get(write.key as usize) == Some(&true));
            if let Some(write) = duplicate.filter(|_| header.outcome != TransactionOutcome::Aborted)
            {
                return Err(NotCheckable::WrittenTwice {
                    key: self.key(write.key),
                    value: initial,
                });
            }
        }

        self.normalize_initial(initial);
        Ok(self)
    }

    /// The same transactions as operations of one object, in the notation of
    /// [`MultiRegister`](crate::MultiRegister). O(its size).
    ///
    /// # Errors
    /// As [`History::from_events`]. The model rejects lists.
    pub fn as_operations(&self) -> Result<History, Error> {
        let mut events: Vec<(u64, bool, u64, Event)> = Vec::new();
        for id in (0..self.len()).map(OperationId) {
            let (Some(mut transaction), line) = (self.get(id), self.line(id).unwrap_or(0)) else {
                continue;
            };

            // The notation cannot express a read without a result. Such a read constrains nothing,
            // so drop it.
            let is_committed = transaction.outcome == TransactionOutcome::Committed;
            transaction.steps.retain(|step| !is_committed || !step.is_unrecorded());

            let call = transaction.call;
            let end = transaction.end.unwrap_or(call);
            let event = |kind, time_ns| Event {
                process: transaction.process,
                kind,
                function: Function::Txn,
                key: None,
                value: encode_steps(&transaction.steps, kind == EventKind::Ok),
                error: None,
                time_ns,
            };
            let kind = match transaction.outcome {
                TransactionOutcome::Committed => EventKind::Ok,
                TransactionOutcome::Aborted => EventKind::Fail,
                TransactionOutcome::Indeterminate => EventKind::Info,
            };

            let invoke = event(EventKind::Invoke, call.time_ns);
            events.push((call.position, false, line, invoke));
            events.push((end.position, true, line, event(kind, end.time_ns)));
        }

        // Each invocation is directly followed by its completion, whatever the file's layout was.
        let layout = if self.is_sorted_by_time { Layout::WholeOperations } else { Layout::Indexed };
        if layout == Layout::Indexed {
            events.arrange_by_key(|(position, is_end, ..)| (*position, *is_end));
        }

        let lines = events.iter().map(|(_, _, line, _)| *line);
        let lines = Lines::in_any_order(lines.collect());
        let table = EventTable::of(events.into_iter().map(|(.., event)| event))?;
        History::from_file(table, lines, 0, layout)
    }

    /// The same history with each transaction in a separate session. O(size of the history).
    #[doc(hidden)]
    pub fn without_sessions(&self) -> Self {
        let mut split = self.clone();
        split.split_sessions();
        split
    }

    /// Whether line order decides between equal timestamps, and agrees with all others.
    #[doc(hidden)]
    pub fn has_ties_in_line_order(&self) -> bool {
        if self.is_sorted_by_time || !self.has_valid_times() {
            return false;
        }

        let headers = self.headers().iter();
        let calls = headers.clone().map(|it| (it.call.position, it.call.time_ns));
        let ended = headers.filter(|it| it.outcome == TransactionOutcome::Committed);
        let mut events: Vec<_> =
            calls.chain(ended.map(|it| (it.end_position, it.end_time_ns))).collect();
        events.arrange_by_key(|(position, _)| *position);
        ascend_with_ties(events.iter().map(|(_, time_ns)| *time_ns))
    }

    /// Like [`History::in_order_of_times`].
    #[must_use]
    pub fn in_order_of_times(mut self) -> Option<Self> {
        if !self.is_sorted_by_time {
            self.has_valid_times().then(|| self.sort_by_time())?;
        }
        Some(self)
    }

    /// Whether each transaction has the time of its call and, if it committed, a later or equal one.
    fn has_valid_times(&self) -> bool {
        self.headers().iter().all(|it| {
            it.call.time_ns.is_some()
                && (it.outcome != TransactionOutcome::Committed
                    || it.call.time_ns <= it.end_time_ns)
        })
    }

    /// Sorts the transactions by timestamp. Every event must have one.
    pub(crate) fn sort_by_time(&mut self) {
        self.is_sorted_by_time = true;
        let mut timed: Vec<TimedEvent> = Vec::new();
        for header in self.headers() {
            let process = self.process(header.session);
            let call_ns = header.call.time_ns.unwrap_or(0);
            let end_ns = header.end_time_ns.unwrap_or(call_ns);
            let spans_ticks = call_ns != end_ns;
            for (time_ns, is_end) in [(call_ns, false), (end_ns, true)] {
                let number = timed.len() as u32;
                timed.push(TimedEvent { time_ns, process, number, is_end, spans_ticks });
            }
        }

        let positions = Positions::sort(&mut timed);
        let mut by_number = vec![0; timed.len()];
        for (index, event) in timed.into_iter().enumerate() {
            by_number[event.number as usize] = positions.position(index);
        }
        drop(positions);
        self.reorder(&|transaction| (by_number[2 * transaction], by_number[2 * transaction + 1]));
    }
}

fn set(flags: &mut [bool], index: u32) {
    if let Some(flag) = flags.get_mut(index as usize) {
        *flag = true;
    }
}

/// Encodes the steps as the value of an event. Only a committed transaction has read results.
fn encode_steps(steps: &[MicroOperation], has_results: bool) -> Value {
    let result = |value: Option<Value>| value.filter(|_| has_results).unwrap_or_default();
    Value::list(steps.iter().map(|step| {
        let (word, value) = match step {
            MicroOperation::Append { value, .. } => ("append", value.clone()),
            MicroOperation::Write { value, .. } => ("w", value.clone()),
            MicroOperation::Read { value, .. } => ("r", result(value.clone())),
            MicroOperation::ReadList { values, .. } => {
                ("r", result(values.clone().map(Value::list)))
            }
        };
        Value::list([word.into(), step.key().clone(), value])
    }))
}
