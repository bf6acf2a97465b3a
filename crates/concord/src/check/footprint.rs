//! Estimates of the memory that a check needs besides its history and its search.
//!
//! The figures are peaks measured on a 64-bit machine, rounded up. They are charged against the
//! memory limit before the data is built, because building it cannot be interrupted.

use consistency::history::{Operation, RecordedReader};
use consistency::model::{ObjectInput, ObjectOutput};
use consistency::transactions::Transactions;

use super::models::ModelName;
use super::options::Property;

/// The size of an operation after conversion to the types of its model.
pub(super) const OPERATION_BYTES: usize = size_of::<Operation<ObjectInput, ObjectOutput>>();

/// The bytes per operation while a history is rewritten, to expand drains or to try a hint.
pub(super) const REWRITE_BYTES: usize = 400;

/// The bytes per operation in a report's diagram, which has at most `BARS_MAX` bars.
const BAR_BYTES: usize = 400;
const BARS_MAX: usize = 50_000;

/// A lower bound on the memory for a partly read history: enough to parse another event as long as
/// the longest so far, and later to hold its operations.
pub(super) fn of_reader(reader: &RecordedReader) -> usize {
    let parsing = reader.longest_element() * 32;
    let operations = reader.events_count() / 2 * OPERATION_BYTES;
    reader.bytes() + parsing.max(operations)
}

/// The memory for a report on this many operations.
pub(super) fn of_report(operations: usize) -> usize {
    operations.min(BARS_MAX) * BAR_BYTES
}

/// The memory that a model needs regardless of the checked property. `history_bytes` is the size of
/// the history.
pub(super) fn of_model(model: ModelName, operations: usize, history_bytes: usize) -> usize {
    // These models copy the lists and maps that reads return.
    let copies_results = matches!(
        model,
        ModelName::Set
            | ModelName::SetFull
            | ModelName::Bank
            | ModelName::MultiRegister
            | ModelName::Kafka
            | ModelName::CausalReverse
    );
    let copies = if copies_results { history_bytes } else { 0 };
    let has_own_checker = model == ModelName::SetFull || model.workload().is_some();
    copies + if has_own_checker { operations * 250 } else { 0 }
}

/// The memory for checking linearizability, with `jobs` keys in parallel.
pub(super) fn of_keys(operations: usize, keys: usize, jobs: usize) -> usize {
    let at_once = operations / keys.max(1) * jobs.min(keys);
    at_once * 150 + keys * 512
}

/// The memory for checking any other property of single operations.
pub(super) fn of_property(property: Property, operations: usize) -> usize {
    operations * if property == Property::All { 350 } else { 200 }
}

/// The memory for the per-key tables in checks of reads and writes.
pub(super) fn of_flat_keys(flat: &Transactions) -> usize {
    flat.keys_count() * 500
}

/// The memory for the verifier of a causal model, which runs after the search.
pub(super) const fn of_causal_verifier(operations: usize) -> usize {
    operations * 150
}

/// The memory for checking transactions. It includes a copy of the history, which is needed to try
/// a hint or to check an isolation level that ignores sessions.
pub(super) fn of_transactions(history: &Transactions, history_bytes: usize) -> usize {
    history_bytes + history.len() * 100 + history.steps_count() * 50 + history.keys_count() * 100
}

/// The memory for converting transactions to operations of a multi-register.
pub(super) const fn of_conversion(history: &Transactions) -> usize {
    history.len() * 400 + history.steps_count() * 600
}
