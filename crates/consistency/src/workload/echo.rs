//! Checker for Maelstrom's `echo` workload (`workload/echo.clj`).
//!
//! The field `echo` of each response must repeat the request. Unlike in Maelstrom, a request
//! without a response is not a violation.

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
