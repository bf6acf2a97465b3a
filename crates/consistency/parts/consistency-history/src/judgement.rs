//! Results of the checkers for all models other than linearizability, and the dependency edges that
//! explain a violation.
//!
//! Linearizability has its own result type, [`Verdict`](crate::Verdict), which is per object.

use alloc::{boxed::Box, format, string::String, vec::Vec};

use crate::{Consistency, OperationId, ProcessId, UnknownReason, Value};

/// The result of a check, with its certificate. Neither `Unknown` nor `NotCheckable` is success.
///
/// ```
/// use consistency::verdict::Judgement;
///
/// let judgement = Judgement::Holds(vec![0, 1]);
/// assert!(judgement.holds());
/// ```
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[must_use]
pub enum Judgement<W> {
    /// The history satisfies the model. Separate code can verify this witness.
    Holds(W),
    /// The history violates the model, as this anomaly shows.
    Violated(Box<Anomaly>),
    /// Not decided within the budget.
    Unknown(UnknownReason),
    /// The checker cannot decide the model for this kind of history.
    NotCheckable(NotCheckable),
}

impl<W> Judgement<W> {
    /// Whether the history was shown to satisfy the model.
    #[must_use]
    pub const fn holds(&self) -> bool {
        matches!(self, Self::Holds(_))
    }

    /// The anomaly, if there is one.
    #[must_use]
    pub fn anomaly(&self) -> Option<&Anomaly> {
        match self {
            Self::Violated(anomaly) => Some(anomaly),
            _ => None,
        }
    }

    /// Converts the witness.
    pub fn map<V>(self, witness: impl FnOnce(W) -> V) -> Judgement<V> {
        match self {
            Self::Holds(inner) => Judgement::Holds(witness(inner)),
            Self::Violated(anomaly) => Judgement::Violated(anomaly),
            Self::Unknown(reason) => Judgement::Unknown(reason),
            Self::NotCheckable(reason) => Judgement::NotCheckable(reason),
        }
    }
}

/// The reason why a model cannot be decided from this history.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub enum NotCheckable {
    /// Two writes wrote one value to one key, so a read of it does not identify its writer. (Causal
    /// consistency with repeated values is NP-complete: Bouajjani and others 2017.)
    #[error(
        "the value {value} is written to {key} more than once{}, so a read of it has no unique writer",
        about_nil(.value)
    )]
    WrittenTwice {
        /// The key.
        key: Value,
        /// The value.
        value: Value,
    },
    /// A process has two operations open at once, so it has no program order.
    #[error(
        "process {process} calls operation {operation} while its previous operation is open, so it has no program order"
    )]
    ProcessOverlaps {
        /// The process.
        process: ProcessId,
        /// The later operation.
        operation: OperationId,
    },
    /// The operations are not sorted by invocation, so their order is not program order.
    #[error("operation {operation} was called before an earlier one of its process")]
    OutOfOrder {
        /// The operation that is out of order.
        operation: OperationId,
    },
    /// One key is a list in some transactions and a register in others.
    #[error("the key {key} is read or written both as a list and as a register")]
    ListAndRegister {
        /// The key.
        key: Value,
    },
    /// The model applies to single operations, but the history consists of transactions.
    #[error("{level} is a model of single operations, not of transactions")]
    NotTransactional {
        /// The model.
        level: Consistency,
    },
    /// No read was invoked after all writes had completed, so convergence cannot be checked.
    #[error(
        "no read was called after the writes had ended, so it is unknown whether the replicas agree"
    )]
    NeverQuiet,
    /// The model covers only reads and writes, and this operation is something else.
    #[error(
        "operation {operation} is neither a read nor a write, and this model applies only to those"
    )]
    NotReadOrWrite {
        /// The operation.
        operation: OperationId,
    },
    /// A transaction of several steps, but the model covers single operations: at most one read,
    /// then at most one write.
    #[error(
        "operation {operation} has several steps, and this model applies only to single operations"
    )]
    SeveralSteps {
        /// The operation.
        operation: OperationId,
    },
    /// This function does not check the requested model.
    #[error("this check does not decide {level}")]
    OtherModel {
        /// The model.
        level: Consistency,
    },
}

/// An explanation for duplicate writes of nil, which are usually implicit in a history.
const fn about_nil(value: &Value) -> &'static str {
    match value {
        Value::Nil => " (the initial state and each delete count as writes)",
        _ => "",
    }
}

/// A violated rule, by its name in the literature.
///
/// ```
/// use consistency::verdict::Rule;
///
/// const LOST: Rule = Rule { name: "lost-update", about: "two transactions read one version and both replace it" };
/// assert_eq!(LOST.name, "lost-update");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Rule {
    /// The name: `G-single`, `write-co-read`.
    pub name: &'static str,
    /// The behaviour that the rule forbids, as a sentence without a final period.
    pub about: &'static str,
}

/// The evidence of a violation: the rule, the operations involved, and the dependencies between
/// them.
#[derive(Clone, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Anomaly {
    /// The violated rule.
    pub rule: Rule,
    /// The operations of the evidence, ascending. (In a history of transactions, an operation is a
    /// transaction.)
    pub operations: Vec<OperationId>,
    /// The dependency edges. The final ones may form a [cycle](Self::cycle); earlier ones are then
    /// its premises. Without a cycle, the edges are facts that contradict each other or the model.
    pub edges: Vec<Edge>,
    /// Whether removing any one of the operations leaves a history that holds.
    pub is_minimal: bool,
}

impl Anomaly {
    /// Creates an anomaly from these edges and all operations that they name. It may not be
    /// minimal.
    #[doc(hidden)]
    pub fn of(rule: Rule, edges: Vec<Edge>) -> Self {
        let mut operations = Vec::new();
        for edge in &edges {
            edge.clone().each_operation(&mut |operation| operations.push(*operation));
        }
        operations.sort_unstable();
        operations.dedup();
        Self { rule, operations, edges, is_minimal: false }
    }

    /// The final edges, if they form a cycle. Empty otherwise.
    ///
    /// ```
    /// use consistency::history::OperationId;
    /// use consistency::verdict::{Anomaly, Edge, Reason, Rule};
    ///
    /// let edge = |source, target, reason| Edge { source: OperationId(source), target: OperationId(target), reason };
    /// let mut anomaly = Anomaly {
    ///     rule: Rule { name: "session-against-time", about: "a session whose order contradicts real time" },
    ///     operations: vec![OperationId(0), OperationId(1)],
    ///     edges: vec![edge(0, 1, Reason::Session), edge(1, 0, Reason::RealTime)],
    ///     is_minimal: true,
    /// };
    /// assert_eq!(anomaly.cycle().len(), 2);
    /// anomaly.edges.pop();
    /// assert!(anomaly.cycle().is_empty());
    /// ```
    #[must_use]
    pub fn cycle(&self) -> &[Edge] {
        let Some(end) = self.edges.last().map(|last| last.target) else {
            return &[];
        };

        let mut next = end;
        for (index, edge) in self.edges.iter().enumerate().rev() {
            if edge.target != next || !edge.reason.is_order() {
                break;
            }
            next = edge.source;
            if next == end {
                return self.edges.get(index..).unwrap_or_default();
            }
        }
        &[]
    }

    /// Renumbers the operations, to map evidence from a sub-history to the whole history.
    #[doc(hidden)]
    pub fn rename(&mut self, original_id: &dyn Fn(OperationId) -> OperationId) {
        for operation in &mut self.operations {
            *operation = original_id(*operation);
        }
        for edge in &mut self.edges {
            edge.each_operation(&mut |operation| *operation = original_id(*operation));
        }
    }
}

/// A dependency edge: `source` must precede `target`, for the given reason.
///
/// ```
/// use consistency::history::OperationId;
/// use consistency::verdict::{Edge, Reason};
///
/// let edge = Edge {
///     source: OperationId(3),
///     target: OperationId(1),
///     reason: Reason::ReadsFrom { key: "x".into(), value: 5.into() },
/// };
/// assert_eq!(
///     edge.in_words(&|operation| format!("T{operation}")),
///     "T3 wrote 5 to \"x\", which T1 read, so T3 comes before T1",
/// );
/// ```
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
pub struct Edge {
    /// The earlier operation.
    pub source: OperationId,
    /// The later operation.
    pub target: OperationId,
    /// The reason for this order.
    pub reason: Reason,
}

/// The reason why the source of an [`Edge`] must precede its target.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize))]
#[non_exhaustive]
pub enum Reason {
    /// Both operations belong to one session, in this order.
    Session,
    /// The source had returned before the target was called.
    RealTime,
    /// The target read the value that the source wrote (Adya's *wr*).
    ReadsFrom {
        /// The key.
        key: Value,
        /// The value written and read.
        value: Value,
    },
    /// The target replaced the value that the source wrote, or appended after it (*ww*).
    Overwrites {
        /// The key.
        key: Value,
        /// The replaced value.
        older: Value,
        /// The value that replaced it.
        newer: Value,
    },
    /// The source read a state without the target's write (*rw*, an anti-dependency).
    Misses {
        /// The key.
        key: Value,
        /// The value that the source read: the version before `newer`.
        read: Value,
        /// The first write it did not see.
        newer: Value,
    },
    /// The target read a list that contains the source's append (*wr*).
    ReadsAppend {
        /// The list.
        key: Value,
        /// The last element that the source appended.
        value: Value,
    },
    /// The target appended after the source's elements, as the list that `reader` read shows
    /// (*ww*).
    AppendsBehind {
        /// The list.
        key: Value,
        /// The earlier element.
        older: Value,
        /// The element after it.
        newer: Value,
        /// The reader of the list.
        reader: OperationId,
    },
    /// The list that `reader` read ends with the source's append and does not contain the target's.
    /// A list never loses an element, so the later append follows all of it (*ww*).
    AppendsBeyond {
        /// The list.
        key: Value,
        /// The last element of the list.
        older: Value,
        /// The element that the list does not contain.
        newer: Value,
        /// The reader of the list.
        reader: OperationId,
    },
    /// The source read a list without the target's element (*rw*).
    MissesAppend {
        /// The list.
        key: Value,
        /// The first element that it did not see.
        newer: Value,
    },
    /// In every order that the model allows, the source's write precedes a read of the
    /// target's write, so it had been overwritten by then. Unlike [`Self::Outdated`], this gives no
    /// path from the source to the reader.
    Hidden {
        /// The key.
        key: Value,
        /// The value that the source wrote.
        older: Value,
        /// The value that the target wrote.
        newer: Value,
        /// The reader of `newer`.
        reader: OperationId,
    },
    /// The source read the version of `writer`, which the target's write follows (*rw*).
    MissesLater {
        /// The key.
        key: Value,
        /// The value that the source read.
        read: Value,
        /// The value that the target wrote.
        newer: Value,
        /// The writer of the value read.
        writer: OperationId,
        /// The path from `writer` to the target, in this order.
        through: Vec<OperationId>,
    },
    /// The source read a version without the target's write, and replaced that version. The
    /// model allows no write between the two (*ww*).
    Replaces {
        /// The key.
        key: Value,
        /// The write that the source did not see.
        newer: Value,
    },
    /// Both write the same key, and the model forbids such transactions to overlap (*ww*).
    NoOverlap {
        /// The key.
        key: Value,
        /// The path from the start of the source to the commit of the target, in order.
        through: Vec<OperationId>,
    },
    /// A transaction that had seen the source read the target's write. So the source's write had
    /// already been replaced.
    Outdated {
        /// The reader.
        reader: OperationId,
        /// The path by which the reader had seen the source, in this order.
        through: Vec<OperationId>,
        /// The key.
        key: Value,
        /// The value that the source wrote there.
        older: Value,
        /// The value read there, which the target wrote.
        read: Value,
    },
    /// The target read a write of the source, which aborted (G1a). This imposes no order.
    ReadsAborted {
        /// The key.
        key: Value,
        /// The value written and read.
        value: Value,
    },
    /// The target read an intermediate write of the source (G1b). This imposes no order.
    ReadsIntermediate {
        /// The key.
        key: Value,
        /// The value written and read.
        value: Value,
        /// The last value that the source wrote to the key.
        newer: Value,
    },
    /// No other operation can have inserted the value that the target took or read.
    OnlySource {
        /// The value.
        value: Value,
    },
    /// A violation that is independent of order, described by this clause.
    Because(String),
    /// The source read the initial value of a register, which the target writes (*rw*).
    ReadsInitial {
        /// The initial value.
        read: Value,
        /// The value that the target wrote.
        newer: Value,
    },
    /// The source read the write of `writer`, which precedes the target's write to the same
    /// register (*rw*).
    ReadsOlder {
        /// The value that the source read.
        read: Value,
        /// The value that the target wrote.
        newer: Value,
        /// The writer of the value read.
        writer: OperationId,
    },
    /// The source's write precedes a read of the target's write to the same register (*ww*).
    PrecedesRead {
        /// The value that the source wrote.
        older: Value,
        /// The value that the target wrote.
        newer: Value,
        /// The reader of `newer`.
        reader: OperationId,
    },
}

impl Reason {
    /// A short label for the edge in a diagram.
    #[doc(hidden)]
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Session => "same session",
            Self::RealTime => "real time",
            Self::ReadsFrom { .. } | Self::ReadsAppend { .. } => "wr: read by",
            Self::Overwrites { .. }
            | Self::AppendsBehind { .. }
            | Self::AppendsBeyond { .. }
            | Self::Hidden { .. }
            | Self::Replaces { .. }
            | Self::Outdated { .. }
            | Self::PrecedesRead { .. } => "ww: followed by",
            Self::Misses { .. }
            | Self::MissesAppend { .. }
            | Self::MissesLater { .. }
            | Self::ReadsInitial { .. }
            | Self::ReadsOlder { .. } => "rw: missed",
            Self::NoOverlap { .. } => "no overlap",
            Self::OnlySource { .. } => "only source",
            Self::ReadsAborted { .. } | Self::ReadsIntermediate { .. } | Self::Because(_) => "",
        }
    }

    /// Whether the reason orders the two operations. The other reasons are violations in any order.
    #[must_use]
    pub const fn is_order(&self) -> bool {
        !matches!(
            self,
            Self::Because(_) | Self::ReadsAborted { .. } | Self::ReadsIntermediate { .. }
        )
    }

    /// The key that the reason refers to.
    #[doc(hidden)]
    pub const fn key(&self) -> Option<&Value> {
        match self {
            Self::ReadsFrom { key, .. }
            | Self::Overwrites { key, .. }
            | Self::Misses { key, .. }
            | Self::ReadsAppend { key, .. }
            | Self::AppendsBehind { key, .. }
            | Self::AppendsBeyond { key, .. }
            | Self::MissesAppend { key, .. }
            | Self::Hidden { key, .. }
            | Self::MissesLater { key, .. }
            | Self::Replaces { key, .. }
            | Self::NoOverlap { key, .. }
            | Self::Outdated { key, .. }
            | Self::ReadsAborted { key, .. }
            | Self::ReadsIntermediate { key, .. } => Some(key),
            Self::Session
            | Self::RealTime
            | Self::OnlySource { .. }
            | Self::Because(_)
            | Self::ReadsInitial { .. }
            | Self::ReadsOlder { .. }
            | Self::PrecedesRead { .. } => None,
        }
    }

    /// The third operation, if any, whose read establishes the edge.
    #[doc(hidden)]
    pub const fn reader(&self) -> Option<OperationId> {
        match self {
            Self::AppendsBehind { reader, .. }
            | Self::AppendsBeyond { reader, .. }
            | Self::Hidden { reader, .. }
            | Self::Outdated { reader, .. }
            | Self::PrecedesRead { reader, .. }
            | Self::MissesLater { writer: reader, .. }
            | Self::ReadsOlder { writer: reader, .. } => Some(*reader),
            _ => None,
        }
    }
}

impl Edge {
    /// Visits every operation that the edge refers to.
    fn each_operation(&mut self, visit: &mut dyn FnMut(&mut OperationId)) {
        visit(&mut self.source);
        visit(&mut self.target);

        match &mut self.reason {
            Reason::Outdated { reader: operation, through, .. }
            | Reason::MissesLater { writer: operation, through, .. } => {
                visit(operation);
                through.iter_mut().for_each(visit);
            }
            Reason::NoOverlap { through, .. } => through.iter_mut().for_each(visit),
            Reason::AppendsBehind { reader, .. }
            | Reason::AppendsBeyond { reader, .. }
            | Reason::Hidden { reader, .. }
            | Reason::PrecedesRead { reader, .. } => visit(reader),
            Reason::ReadsOlder { writer, .. } => visit(writer),
            _ => {}
        }
    }

    /// The edge as a sentence without a final period. `name` returns the name of an operation, such
    /// as `T3`.
    #[must_use]
    pub fn in_words(&self, name: &dyn Fn(OperationId) -> String) -> String {
        let (source, target) = (name(self.source), name(self.target));
        let why = match &self.reason {
            Reason::Session => format!("{source} and {target} ran in one session, in this order"),
            Reason::RealTime => format!("{source} had returned before {target} was called"),
            Reason::ReadsFrom { key, value } => {
                format!("{source} wrote {value} to {key}, which {target} read")
            }
            Reason::Overwrites { key, older, newer } => {
                format!("{source} wrote {older} to {key}, which {target} followed with {newer}")
            }
            Reason::Misses { key, read, newer } => format!(
                "{source} read {read} from {key}, without the {newer} that {target} wrote next"
            ),
            Reason::ReadsAppend { key, value } => {
                format!("{source} appended {value} to {key}, which {target} read")
            }
            Reason::AppendsBehind { key, older, newer, reader } => format!(
                "{source} appended {older} to {key} and {target} appended {newer} behind it, as {} read",
                name(*reader)
            ),
            Reason::AppendsBeyond { key, older, newer, reader } => format!(
                "{} read {key} up to the {older} that {source} appended, without the {newer} that {target} appended",
                name(*reader)
            ),
            Reason::MissesAppend { key, newer } => {
                format!("{source} read {key} without the {newer} that {target} appended")
            }
            Reason::Hidden { key, older, newer, reader } => format!(
                "{source} wrote {older} to {key} before {}, which read the {newer} of {target}",
                name(*reader)
            ),
            Reason::Outdated { reader, through, key, older, read } => {
                let (reader, way) = (name(*reader), by_way_of(through, name));
                format!(
                    "{reader} had seen {source}{way}, which wrote {older} to {key}, and read the {read} of {target} there"
                )
            }
            Reason::MissesLater { key, read, newer, writer, through } => format!(
                "{source} read the {read} of {writer} from {key}, and {target} wrote {newer} there after {writer}{}",
                by_way_of(through, name),
                writer = name(*writer)
            ),
            Reason::Replaces { key, newer } => format!(
                "{source} read {key} without the {newer} of {target}, and wrote to {key} itself"
            ),
            Reason::NoOverlap { key, through } => format!(
                "{source} and {target} write {key} and may not overlap, and {source} began before {target} committed{}",
                by_way_of(through, name)
            ),
            Reason::ReadsAborted { key, value } => {
                return format!(
                    "{target} read the {value} that {source} wrote to {key}, and {source} aborted"
                );
            }
            Reason::ReadsIntermediate { key, value, newer } => {
                return format!(
                    "{target} read the {value} that {source} wrote to {key} and followed with {newer} before it committed"
                );
            }
            Reason::OnlySource { value } => {
                format!("{target} got {value}, which only {source} can have put there")
            }
            Reason::Because(clause) => return clause.clone(),
            Reason::ReadsInitial { read, newer } => {
                format!("{source} read the initial {read}, and {target} wrote {newer} to that key")
            }
            Reason::ReadsOlder { read, newer, writer } => format!(
                "{source} read the {read} of {writer}, and {target} wrote {newer} to that key after {writer}",
                writer = name(*writer)
            ),
            Reason::PrecedesRead { older, newer, reader } => format!(
                "{source} wrote {older} before {}, which read the {newer} of {target} from that key",
                name(*reader)
            ),
        };

        format!("{why}, so {source} comes before {target}")
    }
}

fn by_way_of(path: &[OperationId], name: &dyn Fn(OperationId) -> String) -> String {
    let names: Vec<String> = path.iter().map(|step| name(*step)).collect();
    if names.is_empty() { String::new() } else { format!(" by way of {}", names.join(", ")) }
}
