//! Object models: their names on the command line, and their detection from a history.

use std::collections::BTreeSet;

use clap::ValueEnum;
use consistency::history::{EventKind, Function, KeyPlace};
use consistency::model::Object;
use consistency::properties::Workload;
use consistency::{Error, History, Value};

use super::choices::Keys;
use super::initial_value;
use crate::exit::BadInput;

/// The object model of a history of single operations.
#[derive(Clone, Copy, Debug, Eq, PartialEq, ValueEnum)]
pub(crate) enum ModelName {
    /// read, write.
    Register,
    /// read, write, compare-and-set.
    CasRegister,
    /// txn: several reads and writes, atomically.
    MultiRegister,
    /// get, put, append, cas, delete.
    Kv,
    /// get, put, remove, cas: put and remove return the previous value.
    Map,
    /// add, remove, contains, read.
    Set,
    /// add, read: an eventually consistent set that loses no element.
    SetFull,
    /// enqueue, dequeue: first in, first out.
    Queue,
    /// enqueue, dequeue: in any order, without loss or duplication.
    UnorderedQueue,
    /// push, pop: last in, first out.
    Stack,
    /// insert, take-max.
    PriorityQueue,
    /// add, read.
    Counter,
    /// acquire, release.
    Mutex,
    /// acquire, release, by the holder only.
    OwnedMutex,
    /// transfer, read; --initial a=10,b=10 sets the balances.
    Bank,
    /// generate: all identifiers are unique.
    UniqueIds,
    /// add, read: an eventually consistent counter; each process's last read includes all adds
    /// (g-counter).
    #[value(alias = "g-counter")]
    PnCounter,
    /// add, read: a read is between the sums of the completed and of the invoked adds.
    CounterBounds,
    /// write, read all: a read that sees a write sees all writes that completed before it.
    CausalReverse,
    /// send, poll, assign: message logs; nothing is lost, reordered or skipped.
    Kafka,
    /// echo: each reply repeats its request.
    Echo,
    /// The transactional workloads of elle-cli. They need no model, but users of elle-cli pass one.
    #[value(hide = true, aliases = ["rw-register", "long-fork"])]
    ListAppend,
}

impl ModelName {
    /// The name on the command line and in JSON.
    pub(super) fn name(self) -> String {
        let value = self.to_possible_value();
        value.map_or_else(String::new, |value| value.get_name().to_owned())
    }

    /// The workload checker, for a model that has one.
    pub(super) const fn workload(self) -> Option<Workload> {
        match self {
            Self::PnCounter => Some(Workload::PnCounter),
            Self::CounterBounds => Some(Workload::CounterBounds),
            Self::CausalReverse => Some(Workload::CausalReverse),
            Self::Kafka => Some(Workload::Kafka),
            Self::Echo => Some(Workload::Echo),
            _ => None,
        }
    }

    /// The object in this initial state, or in its default state for `None`.
    pub(super) fn with_initial_value(
        self,
        initial: Option<Value>,
        is_overdraft_allowed: bool,
    ) -> Result<Object, BadInput> {
        let initial = match self {
            Self::Counter => number_of(initial)?,
            Self::Bank => balances_of(initial)?,
            _ => initial.unwrap_or_default(),
        };
        let object = Object::named(&self.name(), initial).map_err(BadInput::new)?;
        Ok(match object {
            Object::Bank(bank) if is_overdraft_allowed => Object::Bank(bank.with_overdrafts()),
            object => object,
        })
    }

    /// Whether this is a transactional workload instead of an object.
    pub(super) const fn is_transactional_workload(self) -> bool {
        matches!(self, Self::ListAppend)
    }

    /// Whether the object stores the last value written.
    pub(super) const fn is_register_like(self) -> bool {
        matches!(self, Self::Register | Self::CasRegister | Self::Kv | Self::Map)
    }

    /// The result of reading an empty object, if that is not nil.
    pub(super) fn empty_result(self) -> Option<Value> {
        match self {
            Self::Counter | Self::PnCounter | Self::CounterBounds => Some(Value::Int(0)),
            Self::Set | Self::SetFull | Self::Bank => Some(Value::list([])),
            _ => None,
        }
    }

    /// The function that removes a value, for an object that can be drained.
    pub(super) const fn take(self) -> Option<Function> {
        match self {
            Self::Queue | Self::UnorderedQueue => Some(Function::Dequeue),
            Self::Stack => Some(Function::Pop),
            Self::PriorityQueue => Some(Function::TakeMax),
            _ => None,
        }
    }

    /// The functions of this model.
    const fn functions(self) -> &'static [Function] {
        match self {
            Self::Register => &[Function::Read, Function::Write],
            Self::CasRegister => &[Function::Read, Function::Write, Function::Cas],
            Self::Kv => {
                &[Function::Get, Function::Put, Function::Append, Function::Cas, Function::Delete]
            }
            Self::Set => &[Function::Add, Function::Remove, Function::Contains, Function::Read],
            Self::SetFull => &[Function::Add, Function::Read],
            Self::Queue | Self::UnorderedQueue => &[Function::Enqueue, Function::Dequeue],
            Self::Stack => &[Function::Push, Function::Pop],
            Self::PriorityQueue => &[Function::Insert, Function::TakeMax],
            Self::MultiRegister => &[Function::Txn],
            Self::Counter | Self::PnCounter | Self::CounterBounds => {
                &[Function::Add, Function::Read]
            }
            Self::Mutex | Self::OwnedMutex => &[Function::Acquire, Function::Release],
            Self::Bank => &[Function::Transfer, Function::Read],
            Self::ListAppend => &[],
            // These models are never auto-detected, because their results mean something different
            // from those of a register or key-value store.
            Self::Map | Self::CausalReverse | Self::UniqueIds | Self::Kafka | Self::Echo => &[],
        }
    }

    /// Whether this model can parse the values of the history.
    fn can_parse(self, history: &History) -> bool {
        let name = match self {
            Self::SetFull => Self::Set,
            Self::PnCounter | Self::CounterBounds => Self::Counter,
            other => other,
        };
        let object = Object::named(&name.name(), Value::Nil);

        // The check reports a missing key, which says nothing about the model.
        object.is_ok_and(|object| {
            matches!(object.split(history), Ok(_) | Err(Error::MissingKey { .. }))
        })
    }

    fn has(self, function: &Function) -> bool {
        let others: &[&str] = match self {
            Self::UniqueIds => &["generate"],
            Self::SetFull => &["broadcast"],
            Self::Kafka => &["send", "poll", "txn", "assign", "subscribe", "crash"],
            Self::Echo => &["echo"],
            _ => &[],
        };
        self.functions().contains(function) || others.contains(&function.name())
    }
}

/// Detects the model from the functions and values of a history. Also returns a note on the choice.
///
/// # Errors
///
/// No model fits, or several fit whose verdicts may differ. The error lists the candidates.
pub(super) fn suggested(history: &History, keys: Keys) -> Result<(ModelName, String), BadInput> {
    let is_keyed =
        keys == Keys::Value || keys == Keys::Auto && history.key_place() == KeyPlace::Value;
    let (mut used, mut has_keys) = (BTreeSet::new(), true);
    let (mut argument_depth, mut result_depth) = (0, 0);
    for event in history.iter() {
        if event.kind != EventKind::Invoke {
            result_depth = depth(&event.value).max(result_depth);
            continue;
        }
        argument_depth = depth(&event.value).max(argument_depth);
        has_keys &= event.key.is_some();
        if !used.contains(&event.function) {
            used.insert(event.function);
        }
    }
    has_keys |= history.key_place() != KeyPlace::Field;
    let names: Vec<&str> = used.iter().map(Function::name).collect();
    let names = names.join(", ");

    // Without keys, get and put are the read and write of a register.
    let plain = |function: &Function| match function {
        Function::Get if !has_keys => Function::Read,
        Function::Put if !has_keys => Function::Write,
        function => function.clone(),
    };
    let used: BTreeSet<Function> = used.iter().map(plain).collect();
    let objects =
        ModelName::value_variants().iter().filter(|model| !model.is_transactional_workload());
    let all: &[ModelName] = &objects.copied().collect::<Vec<_>>();
    let fits = |model: &ModelName| used.iter().all(|function| model.has(function));
    let mut fitting: Vec<ModelName> = all.iter().copied().filter(fits).collect();

    // The register-like models check reads, writes and compare-and-sets in the same way, so keep
    // only the first, which has the fewest functions.
    let is_register = |it: &ModelName| it.is_register_like();
    let reads_return_lists = fitting.iter().any(is_register) && result_depth > argument_depth;
    if reads_return_lists {
        fitting.retain(|model| !model.is_register_like());
    }
    if fitting.iter().all(is_register) {
        fitting.truncate(1);
    } else if fitting.len() > 1 {
        let split = is_keyed.then(|| history.clone().with_keys_from_values());
        let split = split.transpose().map_err(BadInput::new)?;
        fitting.retain(|model| model.can_parse(split.as_ref().unwrap_or(history)));
    }

    // Maelstrom's counters and sets are eventually consistent, and their runs end with marked
    // reads.
    let eventual =
        [ModelName::PnCounter, ModelName::SetFull].into_iter().find(|it| fitting.contains(it));
    if let Some(model) =
        eventual.filter(|_| fitting.len() > 1 && !history.final_operations().is_empty())
    {
        let name = model.name();
        let sentence = format!(
            "the object is a {name}, since its functions are {names} and reads are marked final? (--model)"
        );
        return Ok((model, sentence));
    }

    let named = |models: &[ModelName]| {
        let names: Vec<String> = models.iter().map(|model| model.name()).collect();
        names.join(", ")
    };
    match fitting.as_slice() {
        [model] if !names.is_empty() => {
            let name = model.name();
            Ok((
                *model,
                format!("the object is a {name}, since its functions are {names} (--model)"),
            ))
        }
        fitting => {
            let any = format!("Name it with --model: {}", named(all));
            let advice = match fitting {
                [] if reads_return_lists => {
                    format!(", and reads return lists of the written values. {any}")
                }
                [] => format!("{}. {any}", equivalent_model_hint(&used).unwrap_or_default()),
                several => format!(", which fit {}. Name it with --model", named(several)),
            };
            Err(BadInput::new(format!("cannot infer the model: the functions are {names}{advice}")))
        }
    }
}

/// The nesting depth of lists in a value. A read of a register returns a written value, not a list
/// of them.
fn depth(value: &Value) -> usize {
    match value {
        Value::List(values) => 1 + values.iter().map(depth).max().unwrap_or(0),
        _ => 0,
    }
}

/// A hint that names the model with equivalent functions.
fn equivalent_model_hint(used: &BTreeSet<Function>) -> Option<String> {
    let name = |function: &Function| {
        let called = function.name().to_lowercase().replace('_', "-");
        let known = match called.as_str() {
            "set" | "store" => "put",
            "del" => "delete",
            "lock" => "acquire",
            "unlock" => "release",
            "compare-and-set" | "compare-and-swap" => "cas",
            other => other,
        };
        known.to_owned()
    };

    let names: BTreeSet<String> = used.iter().map(name).collect();
    let has = |model: &&ModelName| {
        names.iter().all(|name| model.functions().iter().any(|known| known.name() == name))
    };
    let model = ModelName::value_variants().iter().find(has)?;
    let names: Vec<String> = names.into_iter().collect();
    Some(format!("; a {} has {}", model.name(), names.join(", ")))
}

/// The initial value of a counter, 0 by default.
fn number_of(initial: Option<Value>) -> Result<Value, BadInput> {
    match initial {
        None => Ok(0.into()),
        Some(number @ Value::Int(_)) => Ok(number),
        Some(other) => Err(BadInput::at(
            "--initial",
            format!("expected an integer for a counter, found {other}"),
        )),
    }
}

/// The balances of a bank, given as `a=10,b=10`.
fn balances_of(initial: Option<Value>) -> Result<Value, BadInput> {
    let expected = || {
        let message =
            "expected the accounts of a bank and their balances, such as --initial a=10,b=10";
        BadInput::at("--initial", message)
    };
    let Some(Value::Text(text)) = initial else {
        return Err(expected());
    };
    let account = |part: &str| {
        let (account, balance) = part.split_once('=')?;
        let balance: i64 = balance.trim().parse().ok()?;
        Some((initial_value::literal(account.trim()), balance.into()))
    };
    let accounts: Option<Vec<_>> = text.split(',').map(account).collect();
    accounts.map(Value::map).ok_or_else(expected)
}
