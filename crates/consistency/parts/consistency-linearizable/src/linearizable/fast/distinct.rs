//! Log-linear checker for unique ID generators. Two operations that returned the same value are a
//! violation. Without such a pair every order is legal, including the order of the calls.

use alloc::{boxed::Box, vec, vec::Vec};

use super::{cancellation::Cancellation, finding::Decision};
use crate::order::Arrange;
use crate::{Completion, Model, Operation, OperationId, Role, UnknownReason, Value, Violation};

/// Checks that all generated IDs are unique. Returns `None` if an operation has an unsupported
/// role.
pub(super) fn decide<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    key: &M::Key,
    operations: &[OperationId],
    cancel: &mut Cancellation<'_>,
) -> Result<Option<Decision<M::Key>>, UnknownReason> {
    let mut generated: Vec<(&Value, OperationId)> = Vec::with_capacity(operations.len());
    for &id in operations {
        cancel.step()?;
        let Some(operation) = history.get(id.0) else {
            continue;
        };
        if matches!(operation.completion, Completion::Fail { .. }) {
            continue;
        }
        match model.role(&operation.input, operation.completion.output()) {
            Some(Role::Nothing) => {}
            Some(Role::Insert(value)) => generated.push((value, id)),
            _ => return Ok(None),
        }
    }

    generated.sort_unstable();
    let mut pairs = generated.windows(2).filter_map(|pair| match pair {
        [(one, first), (other, second)] if one == other => Some((*second, *first)),
        _ => None,
    });
    // The earliest operation that repeats a value.
    if let Some((second, first)) = pairs.by_ref().min() {
        return Ok(Some(Decision::Violated(Box::new(Violation {
            key: key.clone(),
            operations: vec![first, second],
            forgotten: Vec::new(),
            is_minimal: true,
            longest: Vec::new(),
            blocked: Vec::new(),
        }))));
    }

    let mut order: Vec<OperationId> = generated.into_iter().map(|(_, id)| id).collect();
    order.arrange_by_key(|id| history.get(id.0).map(|it| it.call.position));
    Ok(Some(Decision::Holds(order)))
}
