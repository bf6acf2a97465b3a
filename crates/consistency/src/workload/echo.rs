//! Each message is answered with itself.
//!
//! The rule of Maelstrom's `echo` (`workload/echo.clj`), except that a call without an answer is no fault. The answer is the
//! body of the message, in which the field `echo` repeats the call.

use alloc::format;

use super::{Faults, PlainOperation};
use crate::OperationId;

pub(super) fn check(operations: &[PlainOperation], found: &mut Faults) {
    for (place, operation) in operations.iter().enumerate() {
        let Some(answer) = operation.completion.output() else {
            continue;
        };
        found.judged = found.judged.saturating_add(1);
        let sent = &operation.input.value;
        let heard = answer.entry(&"echo".into()).unwrap_or(answer);
        if heard != sent {
            found.add("wrong-echo", &[OperationId(place)], || {
                format!("{sent} was answered with {heard}")
            });
        }
    }
}
