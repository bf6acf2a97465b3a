//! Inference of the initial state of an object that was used before its history began, such as a
//! server in the second run of a test.

use alloc::{vec, vec::Vec};

use super::reads_and_writes::ReadsAndWrites;
use crate::causal::{self, ReadWrite as _};
use crate::history::{Completion, OperationId, Operations};
use crate::indexed::{IndexedMap, IndexedSet};
use crate::model::{InUse, KvInput, Object, ObjectInput, RegisterCall, RegisterInput};
use crate::order::Arrange;
use crate::value::without_end;
use crate::verdict::Consistency;
use crate::{Error, History, Limits, Model as _, Value, Verdict};

/// The maximum number of combinations of initial values that are tried for one violation.
const CANDIDATES_MAX: usize = 4_096;
/// The maximum number of string prefixes, or expected values, that are tried exhaustively.
const PREFIXES_MAX: usize = 32;
/// The budget for checking one candidate, in calls of `keep_going`.
const POLLS_MAX: u32 = 1_000;

/// The reads and writes of one key, from which its initial value is inferred.
#[derive(Default)]
struct KeyAccesses {
    /// The first call of a write of each value.
    written: IndexedMap<Value, u64>,
    /// The return and the value of each read.
    reads: Vec<(u64, Value)>,
}

impl KeyAccesses {
    /// The value of the first read that no write explains, or else the value of the first read.
    fn value(self) -> Option<Value> {
        let Self { written, mut reads } = self;
        reads.arrange();
        let is_explained =
            |end: &u64, value: &Value| written.get(value).is_some_and(|call| call < end);
        let unexplained = reads.iter().find(|(end, value)| !is_explained(end, value));
        unexplained.or(reads.first()).map(|(_, value)| value.clone())
    }
}

impl Object {
    /// Infers the initial state from the history, and returns the adjusted object and history. Each
    /// register or key begins with the value of its first reads. A set, a queue or a stack begins
    /// with the values that were read or removed before any operation inserted them. `None` for an
    /// object whose initial state cannot be inferred.
    ///
    /// A violation by a register or a store is conclusive only if no [alternative initial
    /// state](Self::begun_otherwise) explains it.
    ///
    /// # Errors
    /// As [`History::operations`].
    ///
    /// ```
    /// use consistency::model::Object;
    /// use consistency::{Format, Limits, Value, parse};
    ///
    /// let get = |key: &str, value: u8| format!(
    ///     "{{:process 0, :type :invoke, :f :get, :key :{key}}} {{:process 0, :type :ok, :f :get, :key :{key}, :value {value}}}"
    /// );
    /// let history = parse((get("x", 41) + &get("y", 42)).as_bytes(), Format::JepsenEdn)?;
    /// let (object, history) = Object::named("kv", Value::Nil)?.in_use_before(history)?.ok_or("a store")?;
    /// let operations = history.operations(&object)?;
    /// assert!(object.check_linearizable(&operations, &Limits::default(), &mut || true).holds());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    pub fn in_use_before(self, history: History) -> Result<Option<(Self, History)>, Error> {
        Ok(match self {
            Self::Register(_) | Self::CasRegister(_) | Self::Kv(_) => {
                let values = self.infer_initial_values(&history)?;
                Some((self.with_initial_values(values), history))
            }
            Self::Set(_)
            | Self::Queue(_)
            | Self::UnorderedQueue(_)
            | Self::Stack(_)
            | Self::PriorityQueue(_) => Some((self, history.without_earlier_values())),
            _ => None,
        })
    }

    /// The objects with alternative initial values under which this evidence does not violate
    /// `level`, regardless of the other operations.
    ///
    /// The values that `in_use_before` infers can be ambiguous: a value that was read concurrently
    /// with its write may also be pre-existing. So a violation is conclusive only if this list is
    /// empty, or if the whole history also violates `level` with each of these objects.
    ///
    /// Empty for an object other than registers and stores. `None` where the evidence has too many
    /// keys to try all choices.
    ///
    /// # Errors
    /// As [`History::operations`].
    ///
    /// ```
    /// use consistency::history::OperationId;
    /// use consistency::model::Object;
    /// use consistency::verdict::Consistency;
    /// use consistency::{Format, Model, parse};
    ///
    /// // The read saw the 3 that is being written, or an earlier 3. The compare-and-set found a 1.
    /// let text = b"{:process 0, :type :invoke, :f :write, :value 3} {:process 1, :type :invoke, :f :cas, :value [1 2]}
    ///     {:process 2, :type :invoke, :f :read} {:process 2, :type :ok, :f :read, :value 3}
    ///     {:process 1, :type :ok, :f :cas, :value [1 2]} {:process 0, :type :ok, :f :write, :value 3}";
    /// let history = parse(text, Format::JepsenEdn)?;
    /// let [one, three] = [1, 3].map(|value| Object::named("cas-register", value.into()));
    /// let others = three?.begun_otherwise(&history, &[0, 1, 2].map(OperationId), Consistency::Linearizable)?;
    /// let initial = |object: &Object| object.initial(&None);
    /// assert_eq!(others.iter().flatten().map(initial).collect::<Vec<_>>(), [initial(&one?)]);
    /// # Ok::<(), consistency::Error>(())
    /// ```
    pub fn begun_otherwise(
        &self,
        history: &History,
        evidence: &[OperationId],
        level: Consistency,
    ) -> Result<Option<Vec<Self>>, Error> {
        if !self.has_reads_and_writes() {
            return Ok(Some(Vec::new()));
        }

        let evidence = IndexedSet::from_iter(evidence.iter().map(|id| id.0));
        let known = evidence.iter().filter_map(|number| history.operation(self, *number));
        let known = known.collect::<Result<Operations<Self>, Error>>()?;
        let keys = IndexedSet::from_iter(known.iter().map(|it| self.key(&it.input)));

        // Every other update may have happened at any time after its call, or never.
        let mut operations: Operations<Self> = Vec::new();
        for number in 0..history.operations_count() {
            let Some(mut operation) = history.operation(self, number).transpose()? else {
                continue;
            };
            if !keys.contains(&self.key(&operation.input)) {
                continue;
            }
            if !evidence.contains(&number) {
                match &operation.completion {
                    Completion::Ok { output, .. }
                        if !self.is_pure(&operation.input, Some(output)) =>
                    {
                        operation.completion = Completion::Info { at: None };
                    }
                    Completion::Info { .. } => {}
                    Completion::Ok { .. } | Completion::Fail { .. } => continue,
                }
            }
            operations.push(operation);
        }

        let mut choices: Vec<Vec<(Option<Value>, Value)>> = vec![Vec::new()];
        let mut candidates = self.initial_candidates(&operations);
        // An indeterminate compare-and-set of the evidence may have found the initial value.
        for operation in &known {
            let values = candidates.get_mut(&self.key(&operation.input));
            if let Some((values, expected)) = values.zip(expected_of(&operation.input)) {
                values.insert(expected.clone());
            }
        }

        // Build the Cartesian product of the candidates of all keys.
        for (key, values) in candidates {
            if choices.len().saturating_mul(values.len()) > CANDIDATES_MAX {
                return Ok(None);
            }
            let longer = choices.iter().flat_map(|choice| {
                values.iter().map(|value| {
                    let more = (key.clone(), value.clone());
                    choice.iter().cloned().chain([more]).collect()
                })
            });
            choices = longer.collect();
        }

        let objects = choices.into_iter().map(|values| self.clone().with_initial_values(values));
        let others = objects.filter(|it| it != self && !it.is_violated_by(&operations, level));
        Ok(Some(others.collect()))
    }

    /// The model of this queue or stack with unknown initial contents; `None` for other objects.
    ///
    /// [`Object::in_use_before`] assumes that a value that was removed after its insertion had
    /// begun is the inserted one. A violation of the model returned here does not depend on that
    /// assumption.
    ///
    /// ```
    /// use consistency::model::Object;
    /// use consistency::{Format, Limits, Value, parse};
    ///
    /// let text = b"{:process 0, :type :invoke, :f :dequeue} {:process 0, :type :ok, :f :dequeue, :value 5}";
    /// let queue = Object::named("queue", Value::Nil)?.in_use().ok_or("a queue")?;
    /// let operations = parse(text, Format::JepsenEdn)?.operations(&queue)?;
    /// assert!(queue.check_linearizable(&operations, &Limits::default(), &mut || true).holds());
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    #[must_use]
    pub const fn in_use(&self) -> Option<Self> {
        Some(Self::InUse(match self {
            Self::Queue(_) => InUse::Queue,
            Self::Stack(_) => InUse::Stack,
            Self::PriorityQueue(_) => InUse::PriorityQueue,
            Self::UnorderedQueue(_) => InUse::UnorderedQueue,
            _ => return None,
        }))
    }

    fn with_initial_values(self, values: Vec<(Option<Value>, Value)>) -> Self {
        match self {
            Self::Register(model) => Self::Register(model.with_initials(values)),
            Self::CasRegister(model) => Self::CasRegister(model.with_initials(values)),
            Self::Kv(model) => {
                let values = values.into_iter().filter_map(|(key, value)| Some((key?, value)));
                Self::Kv(model.with_initials(values))
            }
            other => other,
        }
    }

    /// The candidate initial values of each key: every value that matters to these operations, and
    /// one that none of them mentions.
    fn initial_candidates(
        &self,
        operations: &Operations<Self>,
    ) -> IndexedMap<Option<Value>, IndexedSet<Value>> {
        let model = ReadsAndWrites(self);
        let mut keys: IndexedMap<Option<Value>, IndexedSet<Value>> = IndexedMap::new();
        let mut suffixes: IndexedMap<Option<Value>, Vec<Value>> = IndexedMap::new();
        for operation in operations {
            let key = self.key(&operation.input);
            let values = keys.entry(key.clone()).or_insert_with(|| {
                let unnamed = Value::from("a value from before the history");
                IndexedSet::from_iter([Value::Nil, unnamed])
            });

            // An indeterminate compare-and-set may have replaced an initial value that no response
            // shows. Only the earliest calls can have done so.
            if let Some(expected) =
                expected_of(&operation.input).filter(|_| values.len() < PREFIXES_MAX)
            {
                values.insert(expected.clone());
            }

            if let ObjectInput::Kv(KvInput::Append { value, .. }) = &operation.input {
                suffixes.entry(key).or_default().push(value.clone());
            } else if let Some(output) = operation.completion.output()
                && let Some(access) = model.access(&operation.input, Some(output))
            {
                values.extend(access.read);
            }
        }

        // A string that was read may consist of an initial prefix and later appends.
        for (key, suffixes) in suffixes {
            let Some(values) = keys.get_mut(&key) else { continue };
            let mut open: Vec<Value> = values.iter().cloned().collect();
            let (mut prefixes, mut shortest) = (IndexedSet::new(), IndexedSet::new());
            while let Some(text) = open.pop() {
                let shorter = suffixes.iter().filter_map(|suffix| without_end(&text, suffix));
                let shorter: Vec<Value> = shorter.collect();
                if shorter.is_empty() {
                    shortest.insert(text);
                } else if prefixes.len() < CANDIDATES_MAX {
                    open.extend(
                        shorter.into_iter().filter(|prefix| prefixes.insert(prefix.clone())),
                    );
                }
            }

            // With too many prefixes, keep only those from which all appends are stripped.
            values.extend(if prefixes.len() > PREFIXES_MAX { shortest } else { prefixes });
        }
        keys
    }

    fn is_violated_by(&self, operations: &Operations<Self>, level: Consistency) -> bool {
        let (limits, mut polls_left) = (Limits::default(), POLLS_MAX);
        let keep_going = &mut || {
            polls_left = polls_left.saturating_sub(1);
            polls_left > 0
        };

        match level {
            Consistency::Linearizable => {
                let verdict = self.check_linearizable(operations, &limits, keep_going);
                matches!(verdict, Verdict::Violated(_))
            }
            Consistency::Sequential => {
                self.check_sequential(operations, &limits, keep_going).anomaly().is_some()
            }
            level => self.reads_and_writes(operations).is_ok_and(|flat| {
                causal::check(&flat, level, &limits, keep_going).anomaly().is_some()
            }),
        }
    }

    /// The value of each key before the history, as far as a read shows it.
    fn infer_initial_values(
        &self,
        history: &History,
    ) -> Result<Vec<(Option<Value>, Value)>, Error> {
        let model = ReadsAndWrites(self);
        let mut keys: IndexedMap<Option<Value>, KeyAccesses> = IndexedMap::new();
        for number in 0..history.operations_count() {
            let Some(operation) = history.operation(self, number).transpose()? else {
                continue;
            };
            if matches!(operation.completion, Completion::Fail { .. }) {
                continue;
            }
            let Some(access) = model.access(&operation.input, operation.completion.output()) else {
                continue;
            };

            let accesses = keys.entry(self.key(&operation.input)).or_default();
            // An indeterminate compare-and-set may never have found its expected value.
            if let Some(read) = access.read.filter(|_| operation.completion.output().is_some()) {
                accesses.reads.push((operation.return_position(), read));
            }
            if let Some(written) = access.written {
                let call = operation.call.position;
                accesses.written.entry(written).or_insert(call);
            }
        }

        let values = keys.into_iter();
        Ok(values.filter_map(|(key, accesses)| Some((key, accesses.value()?))).collect())
    }
}

/// The value that a compare-and-set expects.
const fn expected_of(input: &ObjectInput) -> Option<&Value> {
    match input {
        ObjectInput::Kv(KvInput::Cas { expected, .. })
        | ObjectInput::CasRegister(RegisterInput {
            call: RegisterCall::Cas { expected, .. },
            ..
        }) => Some(expected),
        _ => None,
    }
}
