//! Options that resolve ambiguous notation in a history.

use clap::ValueEnum;
use consistency::Value;
use consistency::history::KeyPlace;
use consistency::verdict::Consistency;

use super::initial_value;
use super::models::ModelName;
use super::options::{Options, Property};

/// Where an event's key is stored.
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

/// The meaning of a compare-and-set that returned `false`, or failed its precondition.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum FalseCas {
    /// It had no effect, for any reason.
    Fail,
    /// It had no effect, because the value was not the expected one.
    Mismatch,
}

/// How the event order is determined.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum Order {
    /// Whichever is plausible. If several are, their verdicts must agree.
    Auto,
    /// The lines, because the clients' clocks are not synchronized.
    Lines,
    /// The timestamps, because several logs were merged by time. At equal timestamps, different
    /// clients are concurrent.
    Times,
    /// The columns of an exercise that has one row for each client.
    Columns,
}

/// The part of an exercise that is one transaction.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(super) enum Grouping {
    /// Each step.
    Step,
    /// All steps of a client, as in a schedule.
    Client,
}

/// A flag that selects one reading of a file.
#[derive(Clone)]
pub(super) enum Choice {
    /// `None` for an object that was in use before the history.
    Initial(Option<Value>),
    Order(Order),
    FalseCas(FalseCas),
    NilReads(NilReads),
    Transactions(Grouping),
    SingleOperations,
    WeakCausal,
    CausalMemory,
}

impl Choice {
    pub(super) fn apply(&self, options: &mut Options) {
        match self {
            Self::Initial(value) => options.initial = Some(initial_value::argument(value.as_ref())),
            Self::Order(order) => options.order = *order,
            Self::FalseCas(meaning) => options.false_cas = Some(*meaning),
            Self::NilReads(meaning) => options.nil_reads = Some(*meaning),
            Self::Transactions(grouping) => options.transactions = Some(*grouping),
            Self::SingleOperations => options.model = Some(ModelName::Register),
            Self::WeakCausal => options.is_weak_causal = true,
            Self::CausalMemory => {
                options.consistency = Some(Property::One(Consistency::CausalMemory));
            }
        }
    }

    /// The flag, as it is typed in a shell.
    pub(super) fn flag(&self) -> String {
        match self {
            Self::Initial(value) => {
                let text = initial_value::argument(value.as_ref());
                if initial_value::is_word(&text) {
                    format!("--initial {text}")
                } else {
                    format!("--initial '{}'", text.replace('\'', r"'\''"))
                }
            }
            Self::Order(order) => format!("--order {}", value_name(order)),
            Self::FalseCas(meaning) => format!("--false-cas {}", value_name(meaning)),
            Self::NilReads(meaning) => format!("--nil-reads {}", value_name(meaning)),
            Self::Transactions(grouping) => format!("--transactions {}", value_name(grouping)),
            Self::SingleOperations => "--model register".to_owned(),
            Self::WeakCausal => "--consistency weak-causal".to_owned(),
            Self::CausalMemory => "--consistency causal-memory".to_owned(),
        }
    }

    pub(super) fn meaning(&self) -> String {
        let text = match self {
            Self::Initial(Some(Value::Nil)) => "keys start without a value",
            Self::Initial(Some(value)) => return format!("keys start at {value}"),
            Self::Initial(None) => "keys have values from before the history",
            Self::Order(Order::Auto | Order::Lines) => "the lines are in real-time order",
            Self::Order(Order::Times) => "only the timestamps show real-time order",
            Self::Order(Order::Columns) => "the columns show the time",
            Self::FalseCas(FalseCas::Mismatch) => {
                "a cas that returned false or failed its precondition found another value"
            }
            Self::FalseCas(FalseCas::Fail) => "a cas may fail although the value matches",
            Self::NilReads(NilReads::Value) => "a read that returned nil found the object empty",
            Self::NilReads(NilReads::Unknown) => "nil means that no result was recorded",
            Self::Transactions(Grouping::Step) => "each step is a transaction",
            Self::Transactions(Grouping::Client) => "all steps of a client are one transaction",
            Self::SingleOperations => "each access is a single operation",
            Self::WeakCausal => "each read may order concurrent writes anew",
            Self::CausalMemory => "each client keeps one order of the writes, as in most textbooks",
        };
        text.to_owned()
    }
}

/// The name of a flag's value on the command line.
pub(super) fn value_name(value: &impl ValueEnum) -> String {
    value.to_possible_value().map_or_else(String::new, |value| value.get_name().to_owned())
}

impl Keys {
    /// Whether values have the form `[key value]`. For `Auto`, calls `detect` to infer this from
    /// the invocations.
    pub(super) fn are_in_values(self, model: ModelName, detect: impl FnOnce() -> KeyPlace) -> bool {
        match self {
            Self::Field => false,
            Self::Value => true,
            Self::Auto => detect().has_pairs(&model.name()),
        }
    }
}
