//! Construction of a linearization from a known order of writes, such as that of a replicated log.
//!
//! Each read goes to the earliest state that explains its result and follows every operation that
//! returned before its call. That leaves the most room for later operations, so it finds a
//! linearization whenever one with this order of writes exists. The result is only a proposal: the
//! caller verifies it with the checker.

use std::collections::BTreeMap;

use consistency::Model;
use consistency::history::{Completion, Operation, OperationId};
use consistency::verdict::Linearization;

type OperationOf<M> = Operation<<M as Model>::Input, <M as Model>::Output>;

/// The operations on one key.
#[derive(Default)]
struct Partition {
    /// The writes, in the order in which they took effect.
    writes: Vec<OperationId>,
    /// The reads, in invocation order.
    reads: Vec<OperationId>,
}

/// Proposes a linearization in which exactly `writes` take effect, in this order. All other
/// completed operations count as reads. `None` if the model rejects an operation.
pub(super) fn propose<M: Model<Key: Ord>>(
    model: &M,
    history: &[OperationOf<M>],
    writes: &[OperationId],
) -> Option<Linearization<M::Key>> {
    let mut partitions = BTreeMap::<M::Key, Partition>::new();
    let mut is_write = vec![false; history.len()];
    for &id in writes {
        partitions.entry(model.key(&history.get(id.0)?.input)).or_default().writes.push(id);
        is_write[id.0] = true;
    }
    for (index, operation) in history.iter().enumerate() {
        if !is_write[index] && matches!(operation.completion, Completion::Ok { .. }) {
            let partition = partitions.entry(model.key(&operation.input)).or_default();
            partition.reads.push(OperationId(index));
        }
    }

    let mut orders = Vec::new();
    for (key, partition) in partitions {
        let order = interleave(model, history, model.initial(&key), &partition)?;
        orders.push((key, order));
    }
    Some(Linearization { orders })
}

/// Places the reads of one key between its writes.
fn interleave<M: Model>(
    model: &M,
    history: &[OperationOf<M>],
    mut state: M::State,
    partition: &Partition,
) -> Option<Vec<OperationId>> {
    let step = |state: &M::State, id: OperationId| {
        let operation = &history[id.0];
        model.step(state, &operation.input, operation.completion.output())
    };

    // For each write, the earliest return among it and the later ones. A read that is called
    // after that return cannot precede the write.
    let mut earliest_returns = vec![u64::MAX; partition.writes.len() + 1];
    for (index, id) in partition.writes.iter().enumerate().rev() {
        earliest_returns[index] = history[id.0].return_position().min(earliest_returns[index + 1]);
    }

    let mut order = Vec::new();
    // Reversed, so that the read with the earliest call is on top.
    let mut unplaced: Vec<OperationId> = partition.reads.iter().rev().copied().collect();
    for (index, mut earliest_return) in earliest_returns.into_iter().enumerate() {
        let mut postponed = Vec::new();
        while let Some(read) = unplaced.pop_if(|id| history[id.0].call.position <= earliest_return)
        {
            if step(&state, read).is_some() {
                order.push(read);
            } else {
                earliest_return = earliest_return.min(history[read.0].return_position());
                postponed.push(read);
            }
        }
        unplaced.extend(postponed.into_iter().rev());

        if let Some(&write) = partition.writes.get(index) {
            state = step(&state, write)?;
            order.push(write);
        }
    }
    unplaced.is_empty().then_some(order)
}
