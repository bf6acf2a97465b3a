//! The operations of one object, classified and sorted for the search.

use alloc::{collections::BTreeSet, vec::Vec};

use super::ties::Ties;
use crate::order::Arrange;
use crate::{Completion, Model, Operation, OperationId, Role, Shape, intern::Interner};

/// An operation that returned successfully. It must be linearized between its call and its return.
#[derive(Debug)]
pub(super) struct Required<'a, M: Model> {
    pub(super) id: OperationId,
    pub(super) call: u64,
    pub(super) end: u64,
    pub(super) input: &'a M::Input,
    pub(super) output: &'a M::Output,
    pub(super) is_pure: bool,
    /// Whether it only extends the state ([`Model::grows`]).
    pub(super) grows: bool,
}

/// Indeterminate updates with equal inputs. They never return, so only their calls distinguish
/// them. It is enough to try them in the order of their calls, because any two in another order can
/// be swapped.
#[derive(Debug)]
pub(super) struct Optional<'a, M: Model> {
    pub(super) input: &'a M::Input,
    /// Sorted by call.
    pub(super) members: Vec<(u64, OperationId)>,
}

#[derive(Debug)]
pub(super) struct Partition<'a, M: Model> {
    pub(super) key: M::Key,
    /// Sorted by call.
    pub(super) required: Vec<Required<'a, M>>,
    pub(super) optional: Vec<Optional<'a, M>>,
    pub(super) ties: Ties,
}

impl<M: Model> Clone for Required<'_, M> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<M: Model> Copy for Required<'_, M> {}

impl<'a, M: Model> Partition<'a, M> {
    /// Collects the operations of one key.
    pub(super) fn of(
        model: &M,
        history: &'a [Operation<M::Input, M::Output>],
        key: &M::Key,
        operations: &[OperationId],
    ) -> Self {
        let (mut required, mut indeterminate) = (Vec::new(), Vec::new());
        for &id in operations {
            let Some(operation) = history.get(id.0) else {
                continue;
            };
            match &operation.completion {
                Completion::Fail { .. } => {}
                Completion::Ok { output, .. } => required.push(Required {
                    id,
                    call: operation.call.position,
                    end: operation.return_position(),
                    input: &operation.input,
                    output,
                    is_pure: model.is_pure(&operation.input, Some(output)),
                    grows: model.grows(&operation.input),
                }),
                Completion::Info { .. } => {
                    indeterminate.push((operation.call.position, id, &operation.input));
                }
            }
        }

        Self::new(model, key.clone(), required, indeterminate, Ties::of::<M>(history, operations))
    }

    /// The operations on one part of the state ([`Model::part`]).
    pub(super) fn part(&self, model: &M, part: u64) -> Self {
        let required = self.required.iter().copied();
        let optional = self.optional.iter();
        Self {
            key: self.key.clone(),
            ties: self.ties.clone(),
            required: required.filter(|operation| model.part(operation.input) == part).collect(),
            optional: optional
                .filter(|optional| model.part(optional.input) == part)
                .map(|optional| Optional {
                    input: optional.input,
                    members: optional.members.clone(),
                })
                .collect(),
        }
    }

    pub(super) fn new(
        model: &M,
        key: M::Key,
        mut required: Vec<Required<'a, M>>,
        mut indeterminate: Vec<Indeterminate<'a, M>>,
        ties: Ties,
    ) -> Self {
        required.arrange_by_key(|operation| (operation.call, operation.id));
        indeterminate.arrange_by_key(|(call, id, _)| (*call, *id));
        drop_unread_writes(model, &required, &mut indeterminate);

        let mut classes: Interner<(&M::Input, Option<OperationId>)> = Interner::new();
        let mut optional: Vec<Optional<'a, M>> = Vec::new();
        for (call, id, input) in indeterminate {
            // An indeterminate read constrains nothing.
            if model.is_pure(input, None) {
                continue;
            }

            // An operation whose timestamp ties with the previous one of its process must follow
            // that operation, so it gets its own class.
            let tied = ties.link(id).map(|_| id);
            let class = classes.intern((input, tied)) as usize;
            match optional.get_mut(class) {
                Some(known) => known.members.push((call, id)),
                None => optional.push(Optional { input, members: [(call, id)].into() }),
            }
        }

        Self { key, required, optional, ties }
    }
}

/// Drops the indeterminate register writes whose value was never read. A legal order stays legal
/// without them, because no operation is known to lie between such a write and the next.
fn drop_unread_writes<'a, M: Model>(
    model: &M,
    required: &[Required<'a, M>],
    indeterminate: &mut Vec<Indeterminate<'a, M>>,
) {
    if indeterminate.is_empty() || model.shape() != Some(Shape::Register) {
        return;
    }

    let mut seen = BTreeSet::new();
    for operation in required {
        match model.role(operation.input, Some(operation.output)) {
            Some(Role::Observe(value)) => drop(seen.insert(value)),
            Some(Role::Insert(_) | Role::Nothing) => {}
            _ => return,
        }
    }

    let written = |input: &'a M::Input| match model.role(input, None) {
        Some(Role::Insert(value)) => Ok(Some(value)),
        Some(Role::Nothing) => Ok(None),
        _ => Err(()),
    };
    if indeterminate.iter().all(|(_, _, input)| written(input).is_ok()) {
        indeterminate.retain(
            |(_, _, input)| matches!(written(input), Ok(Some(value)) if seen.contains(value)),
        );
    }
}

/// An indeterminate operation before its class is known: call, id, input.
pub(super) type Indeterminate<'a, M> = (u64, OperationId, &'a <M as Model>::Input);
