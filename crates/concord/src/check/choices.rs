//! Options that resolve ambiguous notation in a history.

use clap::ValueEnum;
use consistency::history::KeyPlace;

use super::models::ModelName;

/// Where an event has its key.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum Keys {
    /// Detect it from the invocations.
    Auto,
    /// The field `key`.
    Field,
    /// The first element of the value: [key value].
    Value,
}

/// The meaning of a read that returned nil.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum NilReads {
    /// The read found no value.
    Value,
    /// The result is unknown, as in Knossos.
    Unknown,
}

/// The source of the order of events.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum Order {
    /// The lines; the timestamps if they decrease from one line to the next. Whole operations
    /// are always sorted by time.
    Auto,
    /// The lines, because the clients' clocks are not synchronized.
    Lines,
}

impl Keys {
    /// Whether the values contain the key. `detect` detects that from the invocations.
    pub(super) fn are_in_values(self, model: ModelName, detect: impl FnOnce() -> KeyPlace) -> bool {
        match self {
            Self::Field => false,
            Self::Value => true,
            Self::Auto => match detect() {
                KeyPlace::Value => true,
                // This model has no operation without a key.
                KeyPlace::Unclear => model == ModelName::Kv,
                _ => false,
            },
        }
    }
}
