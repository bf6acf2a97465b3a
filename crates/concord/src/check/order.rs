//! The source of real-time order: the lines of a file, or its timestamps.
//!
//! | timestamps | default | also plausible |
//! |---|---|---|
//! | ascend, and some are equal | the lines | the timestamps: logs were merged by time |
//! | decrease | the timestamps | the lines: the clocks of the clients differ |
//! | decrease, in concatenated logs | the timestamps | |
//! | decrease, and each operation was logged after it had ended | the timestamps | |
//!
//! An `index` and Jepsen's formats define the order at equal timestamps. Whole operations have only
//! their timestamps. A shard sees only the calls of other keys, so it cannot recognize the last row.

use std::collections::{BTreeMap, BTreeSet};

use consistency::Format;
use consistency::history::{Function, OperationId, ProcessId, Recorded};

use super::choices::Order;
use super::input::Input;
use super::part::Part;
use crate::exit::BadInput;

/// The order that is plausible besides the default, if there is one.
pub(super) fn other(input: &Input, part: Option<&Part>) -> Option<Order> {
    if input.has_whole_operations || input.has_indexes {
        return None;
    }
    let is_native = input.format == Format::JsonLines;
    let (is_sorted, has_ties) = match &input.recorded {
        Recorded::Operations(it) => {
            (it.is_sorted_by_time(), is_native && it.has_ties_in_line_order())
        }
        Recorded::Transactions(it) => {
            (it.is_sorted_by_time(), is_native && it.has_ties_in_line_order())
        }
        _ => return None,
    };
    if !is_sorted {
        return has_ties.then_some(Order::Times);
    }

    let is_out_of_order = match part {
        Some(part) => part.spans().is_concatenation(),
        None => Spans::of(&input.recorded).is_concatenation() || is_logged_late(&input.recorded),
    };
    (!is_out_of_order).then_some(Order::Lines)
}

/// Whether both lines of each operation were written together, after it had ended.
///
/// By the lines, no two operations then overlap. If that were their real order, only a clock that
/// is behind could make an operation begin before an earlier one has ended. But two clocks cannot
/// each be behind the other.
fn is_logged_late(recorded: &Recorded) -> bool {
    let Some(calls) = serial_calls(recorded) else {
        return false;
    };

    let mut is_behind = BTreeSet::new();
    let mut latest_end = None;
    for Call { process, times: [start_ns, end_ns], .. } in calls {
        if let (Some(start_ns), Some((latest_ns, other))) = (start_ns, latest_end)
            && start_ns < latest_ns
            && process != other
        {
            if is_behind.contains(&(other, process)) {
                return true;
            }
            is_behind.insert((process, other));
        }
        latest_end = latest_end.max(end_ns.map(|end_ns| (end_ns, process)));
    }
    false
}

/// An operation or a transaction.
struct Call {
    line: Option<u64>,
    /// `None` for a transaction, and for an operation without a completion.
    end_line: Option<u64>,
    process: ProcessId,
    times: [Option<u64>; 2],
}

/// The calls in the order of their lines, unless one is between the two lines of another.
fn serial_calls(recorded: &Recorded) -> Option<Vec<Call>> {
    let mut calls = Vec::new();
    match recorded {
        Recorded::Operations(history) => {
            for id in (0..history.operations_count()).map(OperationId) {
                let (process, _, times) = history.outline_of(id)?;
                let end_line = history.end_line_of(id);
                calls.push(Call { line: history.line_of(id), end_line, process, times });
            }
        }
        Recorded::Transactions(history) if !history.has_overlapping_lines() => {
            for (id, header) in (0..).map(OperationId).zip(history.headers()) {
                let process = history.process(header.session);
                let times = [header.call.time_ns, header.end_time_ns];
                calls.push(Call { line: history.line(id), end_line: None, process, times });
            }
        }
        _ => return None,
    }

    calls.sort_unstable_by_key(|call| call.line);
    calls.array_windows().all(|[call, next]| call.end_line < next.line).then_some(calls)
}

/// Whether only completions have timestamps, and these contradict the order of the lines. The lines
/// may then be out of order, but no other order can be checked.
pub(super) fn is_contradicted(input: &Input) -> bool {
    struct Ended {
        end_ns: u64,
        call: u64,
        end: u64,
    }

    let mut ended: Vec<Ended> = match &input.recorded {
        _ if input.has_indexes => return false,
        Recorded::Operations(history) => return history.has_contradicted_lines(),
        Recorded::Transactions(history) if history.is_sorted_by_time() => return false,
        Recorded::Transactions(history) if history.has_doubtful_calls() => return true,
        Recorded::Transactions(history) => (history.headers().iter())
            .filter(|it| it.call.time_ns.is_none())
            .filter_map(|it| {
                Some(Ended {
                    end_ns: it.end_time_ns?,
                    call: it.call.position,
                    end: it.end_position,
                })
            })
            .collect(),
        _ => return false,
    };

    ended.sort_unstable_by_key(|it| (it.end_ns, it.call));
    let mut last_call = 0;
    ended.iter().any(|it| {
        last_call = last_call.max(it.call);
        it.end < last_call
    })
}

/// Applies `--order times`.
pub(super) fn by_time(recorded: Recorded) -> Result<Recorded, BadInput> {
    let sorted = match recorded {
        Recorded::Operations(history) => history.in_order_of_times().map(Recorded::Operations),
        Recorded::Transactions(history) => history.in_order_of_times().map(Recorded::Transactions),
        _ => None,
    };
    let message =
        "every event needs a timestamp, and the operations of one client must not overlap";
    sorted.ok_or_else(|| BadInput::at("--order times", message))
}

/// Whether an operation with this function may change the state.
pub(super) const fn is_update(function: &Function) -> bool {
    !matches!(function, Function::Read | Function::Get)
}

/// Where each client's calls are in the file, and when it was active.
#[derive(Default)]
pub(super) struct Spans(BTreeMap<ProcessId, Span>);

#[derive(Clone, Copy)]
struct Span {
    first_line: u64,
    last_line: u64,
    start_ns: u64,
    end_ns: u64,
    operations: u64,
    has_updates: bool,
}

impl Span {
    fn include(&mut self, other: Self) {
        self.first_line = self.first_line.min(other.first_line);
        self.last_line = self.last_line.max(other.last_line);
        self.start_ns = self.start_ns.min(other.start_ns);
        self.end_ns = self.end_ns.max(other.end_ns);
        self.operations += other.operations;
        self.has_updates |= other.has_updates;
    }
}

impl Spans {
    fn of(recorded: &Recorded) -> Self {
        let mut spans = Self::default();
        match recorded {
            Recorded::Operations(history) => {
                for id in (0..history.operations_count()).map(OperationId) {
                    if let Some(((process, function, times), line)) =
                        history.outline_of(id).zip(history.line_of(id))
                    {
                        spans.add(process, line, times, is_update(function));
                    }
                }
            }
            Recorded::Transactions(history) => {
                for (id, header) in (0..).map(OperationId).zip(history.headers()) {
                    if let Some(line) = history.line(id) {
                        let process = history.process(header.session);
                        spans.add(process, line, [header.call.time_ns, header.end_time_ns], true);
                    }
                }
            }
            _ => {}
        }
        spans
    }

    /// Adds an operation. Only the order of the `line` numbers matters.
    pub(super) fn add(
        &mut self,
        process: ProcessId,
        line: u64,
        times: [Option<u64>; 2],
        is_update: bool,
    ) {
        let [Some(start_ns), end_ns] = times else { return };
        let span = Span {
            first_line: line,
            last_line: line,
            start_ns,
            end_ns: end_ns.unwrap_or(start_ns),
            operations: 1,
            has_updates: is_update,
        };
        self.0.entry(process).and_modify(|known| known.include(span)).or_insert(span);
    }

    /// Whether the file consists of logs with different clients.
    fn is_concatenation(&self) -> bool {
        struct Log {
            span: Span,
            is_shared: bool,
        }

        let mut clients: Vec<Span> = self.0.values().copied().collect();
        clients.sort_unstable_by_key(|span| span.first_line);
        let mut logs: Vec<Log> = Vec::new();
        for span in clients {
            match logs.last_mut().filter(|log| span.first_line < log.span.last_line) {
                Some(log) => {
                    log.span.include(span);
                    log.is_shared = true;
                }
                None => logs.push(Log { span, is_shared: false }),
            }
        }

        // In the order of the lines, these reads would precede the updates that they saw.
        if let [first, second, ..] = &logs[..]
            && !first.span.has_updates
            && !first.is_shared
            && first.span.end_ns > second.span.start_ns
        {
            return true;
        }

        // One shared log may have further clients that ran a single operation each.
        let is_long = |log: &Log| log.span.operations > 1;
        if logs.iter().filter(|log| log.is_shared).count() == 1 || !logs.iter().any(is_long) {
            logs.retain(is_long);
        }
        logs.sort_unstable_by_key(|log| log.span.start_ns);
        logs.windows(2).any(|pair| pair[1].span.start_ns <= pair[0].span.end_ns)
    }
}
