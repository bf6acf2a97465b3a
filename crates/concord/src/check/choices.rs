//! The options for what the notation of a history leaves open.

use clap::ValueEnum;
use consistency::KeyPlace;

use super::models::ModelName;

/// The part of an event that names its object.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum Keys {
    /// Found out from the calls.
    Auto,
    /// The field `key`.
    Field,
    /// The first half of the value: [key value].
    Value,
}

/// The meaning of a read that answered nil.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum NilReads {
    /// The read found nothing.
    Value,
    /// Its answer is not known, as for knossos.
    Unknown,
}

/// The part of a file that tells in which order events happened.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum Order {
    /// The lines, and the times where these fall from line to line.
    Auto,
    /// The lines: the clocks of the clients differ.
    Lines,
}

impl Keys {
    /// Whether the values name the object. `place` is what the calls show.
    pub(super) fn are_in_values(self, model: ModelName, place: impl FnOnce() -> KeyPlace) -> bool {
        match self {
            Self::Field => false,
            Self::Value => true,
            Self::Auto => match place() {
                KeyPlace::Value => true,
                // This model has no operation without a key.
                KeyPlace::Unclear => model == ModelName::Kv,
                _ => false,
            },
        }
    }
}
