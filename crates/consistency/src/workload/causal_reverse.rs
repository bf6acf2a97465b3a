//! Checker for Jepsen's `causal-reverse` workload (`tests/causal_reverse.clj`).
//!
//! Suppose that write A returned before write B was called. A read that observes B but not A is a
//! violation, because strict serializability forbids it. Each value is written once; a history with
//! keys has a set of values for each key. No read has to observe a write that failed or timed out.

use alloc::{format, vec::Vec};

use super::{UntypedOperation, WorkloadReport};
use crate::Value;
use crate::history::{Completion, Function, OperationId, ProcessId};
use crate::indexed::{IndexedMap, IndexedSet};
use crate::order::Arrange;

/// The writes of one key.
#[derive(Default)]
struct Writes<'a> {
    /// By value: the position of the call, and the operation.
    called: IndexedMap<&'a Value, (u64, usize)>,
    /// The returns, ascending, each with its value and operation.
    returned: Vec<(u64, &'a Value, usize)>,
    /// The last return of each process so far.
    last: IndexedMap<ProcessId, (u64, &'a Value, usize)>,
    /// For each write, the previous write of the same process, if their positions overlap because
    /// of equal timestamps.
    tied: IndexedMap<usize, (u64, &'a Value, usize)>,
}

/// O(n log n) for n operations and values read.
pub(super) fn check(operations: &[UntypedOperation], keeps_ties: bool, found: &mut WorkloadReport) {
    let mut keys: IndexedMap<&Option<Value>, Writes<'_>> = IndexedMap::new();
    for (index, operation) in operations.iter().enumerate() {
        if operation.input.function == Function::Read {
            continue;
        }
        let (value, call) = (&operation.input.value, operation.call.position);
        let writes = keys.entry(&operation.input.key).or_default();
        if keeps_ties
            && let Some(last) = writes.last.get(&operation.process).filter(|(end, ..)| *end > call)
        {
            writes.tied.insert(index, *last);
        }

        match &operation.completion {
            Completion::Ok { at, .. } => {
                writes.returned.push((at.position, value, index));
                writes.last.insert(operation.process, (at.position, value, index));
            }
            Completion::Info { .. } => {}
            Completion::Fail { .. } => continue,
        }
        writes.called.entry(value).or_insert((call, index));
    }
    keys.for_each_mut(|_, writes| writes.returned.arrange_by_key(|(end, ..)| *end));

    for (index, operation) in operations.iter().enumerate() {
        let (Function::Read, Some(Value::List(values))) =
            (&operation.input.function, operation.completion.output())
        else {
            continue;
        };
        found.judged = found.judged.saturating_add(1);
        let Some(writes) = keys.get(&operation.input.key) else {
            continue;
        };

        // The read must contain every write that returned before its last-called write was called.
        let calls = values.iter().filter_map(|value| writes.called.get(value));
        let Some((last_call, later)) = calls.clone().max() else {
            continue;
        };
        let before = writes.returned.partition_point(|(end, ..)| end < last_call);
        let before = writes.returned.get(..before).unwrap_or_default();
        let seen = IndexedSet::from_iter(values.iter());
        let mut missing = before.iter().filter(|(_, value, _)| !seen.contains(value));
        let tied = calls.filter_map(|(_, later)| Some((writes.tied.get(later)?, later)));
        let mut tied = tied.filter(|((_, value, _), _)| !seen.contains(value));
        let first = missing.next().map(|earlier| (earlier, later)).or_else(|| tied.next());
        let Some(((_, value, earlier), later)) = first else {
            continue;
        };

        let others = missing.count();
        let evidence = [*earlier, *later, index].map(OperationId);
        found.add("causal-reverse", &evidence, || {
            let newer = operations.get(*later).map_or(&Value::Nil, |it| &it.input.value);
            let others = if others == 0 { "".into() } else { format!(" and {others} more") };
            format!("a read contains {newer} but not {value}{others}, whose write had returned before {newer} was written")
        });
    }
}
