//! Verifier for linearizations. It shares no code with the search.

use super::Linearization;
use crate::indexed::{IndexedMap, IndexedSet};
use crate::{Completion, Error, Model, Moment, Operation, OperationId, ProcessId, source::Source};

/// Verifies a linearization against the definition: every successful operation appears, none
/// appears twice, no failed operation appears, real-time order is respected, and the model allows
/// every output. If a process calls an operation at the timestamp at which its previous one
/// returned, the two must keep that order.
///
/// Takes O(n log n) time and one model step per operation.
///
/// # Errors
/// The first `Witness..` error of [`Error`] that applies.
///
/// ```
/// use consistency::history::{OperationId, ProcessId, Recorder};
/// use consistency::linearizable::replay;
/// use consistency::model::{Register, RegisterInput, RegisterOutput};
/// use consistency::verdict::Linearization;
/// use consistency::{Error, Value};
///
/// let mut recorder = Recorder::new();
/// let write = recorder.invoke(ProcessId(0), RegisterInput::write(1), 0)?;
/// recorder.ok(write, RegisterOutput::Done, 1)?;
/// let model = Register::new(Value::Nil);
/// let history = recorder.finish();
/// let witness = Linearization { orders: vec![(None, vec![])] };
/// assert_eq!(
///     replay(&model, &history, &witness),
///     Err(Error::WitnessMisses { operation: OperationId(0) }),
/// );
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub fn replay<M: Model>(
    model: &M,
    history: &[Operation<M::Input, M::Output>],
    witness: &Linearization<M::Key>,
) -> Result<(), Error> {
    replay_source(model, &history, witness)
}

/// Like [`replay`], but converts operations on demand.
#[doc(hidden)]
pub fn replay_source<M: Model>(
    model: &M,
    history: &dyn Source<M>,
    witness: &Linearization<M::Key>,
) -> Result<(), Error> {
    let mut keys = IndexedSet::new();
    let mut is_placed = alloc::vec![false; history.count()];
    for (key, order) in &witness.orders {
        let is_first_order_of_key = keys.insert(key);
        let mut state = model.initial(key);
        let mut latest_call = 0;
        let mut latest_of_process: IndexedMap<ProcessId, (Moment, OperationId)> = IndexedMap::new();
        for &id in order {
            let (Some(operation), Some(placed)) =
                (history.operation(id.0), is_placed.get_mut(id.0))
            else {
                return Err(Error::WitnessStranger { operation: id });
            };
            if !is_first_order_of_key || model.key(&operation.input) != *key {
                return Err(Error::WitnessStranger { operation: id });
            }
            if core::mem::replace(placed, true) {
                return Err(Error::WitnessRepeats { operation: id });
            }
            if matches!(operation.completion, Completion::Fail { .. }) {
                return Err(Error::WitnessFailed { operation: id });
            }

            if operation.return_position() < latest_call {
                return Err(Error::WitnessOrder { operation: id });
            }
            latest_call = latest_call.max(operation.call.position);

            // Positions do not capture program order when timestamps are tied.
            if operation.call.time_ns.is_some() {
                let own = (operation.call, id);
                let latest = latest_of_process.entry(operation.process).or_insert(own);
                let (call, called) = *latest;
                if call.position <= operation.call.position {
                    *latest = own;
                } else if let Completion::Ok { at, .. } = operation.completion
                    && at.time_ns == call.time_ns
                    && call.position < at.position
                {
                    return Err(Error::WitnessProcessOrder { operation: called });
                }
            }

            state = model
                .step(&state, &operation.input, operation.completion.output())
                .ok_or(Error::WitnessIllegal { operation: id })?;
        }
    }

    for (index, _) in is_placed.iter().enumerate().filter(|(_, it)| !**it) {
        let operation = history.operation(index).ok_or(Error::WitnessUnverified { index })?;
        if matches!(operation.completion, Completion::Ok { .. }) {
            let operation = OperationId(index);
            return Err(Error::WitnessMisses { operation });
        }
    }
    Ok(())
}
