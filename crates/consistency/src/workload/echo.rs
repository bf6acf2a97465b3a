//! Checker for Maelstrom's `echo` workload (`workload/echo.clj`).
//!
//! The field `echo` of each response must repeat the request. Unlike in Maelstrom, a request
//! without a response is not a violation.

use alloc::format;

use super::{UntypedOperation, WorkloadReport};
use crate::history::OperationId;

pub(super) fn check(operations: &[UntypedOperation], found: &mut WorkloadReport) {
    for (index, operation) in operations.iter().enumerate() {
        let Some(response) = operation.completion.output() else {
            continue;
        };
        found.judged = found.judged.saturating_add(1);
        let sent = &operation.input.value;
        let echoed = response.entry(&"echo".into()).unwrap_or(response);
        if echoed != sent {
            found.add("wrong-echo", &[OperationId(index)], || {
                format!("{sent} was answered with {echoed}")
            });
        }
    }
}
