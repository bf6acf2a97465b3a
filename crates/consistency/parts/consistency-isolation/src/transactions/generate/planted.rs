//! Minimal instances of each anomaly, for insertion into a generated history.

use alloc::{format, vec::Vec};

use crate::transactions::{Builder, MicroOperation, TransactionOutcome};
use crate::{Consistency, Moment, ProcessId, Value};

/// An anomaly to insert into a generated history. It uses separate keys and sessions.
///
/// ```
/// use consistency::transactions::Planted;
/// use consistency::verdict::Consistency;
///
/// assert_eq!(Planted::WriteSkew.violates(), Consistency::StrongSessionSerializable);
/// assert!(Planted::ALL.len() > 10);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
#[non_exhaustive]
pub enum Planted {
    /// A read of a value that an aborted transaction wrote (G1a).
    AbortedRead,
    /// A read of a value that its writer replaced before it committed (G1b).
    IntermediateRead,
    /// Two transactions read from each other (G1c).
    CircularReads,
    /// A read of a value that no transaction wrote.
    ThinAirRead,
    /// A read that misses the transaction's own write.
    InternalRead,
    /// A second read of a key returns an older version.
    NonMonotonicRead,
    /// One write of a transaction is seen and another is not.
    FracturedRead,
    /// A session misses its own write.
    StaleSessionRead,
    /// An effect is seen without its cause.
    CausalViolation,
    /// Two readers see two independent writes in opposite orders.
    LongFork,
    /// Two transactions read one version and both replace it.
    LostUpdate,
    /// Two transactions each read a key that the other one writes.
    WriteSkew,
    /// A read that misses a write which had returned before it was called.
    StaleRead,
}

/// One transaction of an anomaly. Each step is `w` or `r`, a key and a value.
pub(super) struct Draft {
    session: u64,
    outcome: TransactionOutcome,
    is_list: bool,
    steps: &'static [(char, char, i64)],
}

type Template = (u64, &'static [(char, char, i64)]);

impl Planted {
    /// Every anomaly. Those that the weakest models forbid are first.
    pub const ALL: [Self; 13] = [
        Self::AbortedRead,
        Self::IntermediateRead,
        Self::CircularReads,
        Self::ThinAirRead,
        Self::InternalRead,
        Self::NonMonotonicRead,
        Self::FracturedRead,
        Self::StaleSessionRead,
        Self::CausalViolation,
        Self::LongFork,
        Self::LostUpdate,
        Self::WriteSkew,
        Self::StaleRead,
    ];

    /// The weakest level that forbids the anomaly, among the levels with session order from
    /// [`Consistency::StrongSessionMonotonicAtomicView`] upwards. All stronger levels forbid it
    /// too.
    #[must_use]
    pub const fn violates(self) -> Consistency {
        match self {
            Self::AbortedRead
            | Self::IntermediateRead
            | Self::CircularReads
            | Self::ThinAirRead
            | Self::InternalRead
            | Self::NonMonotonicRead => Consistency::StrongSessionMonotonicAtomicView,
            Self::FracturedRead | Self::StaleSessionRead => Consistency::StrongSessionReadAtomic,
            Self::CausalViolation => Consistency::StrongSessionCausalTransactions,
            Self::LongFork => Consistency::StrongSessionPrefix,
            Self::LostUpdate => Consistency::StrongSessionSnapshotIsolation,
            Self::WriteSkew => Consistency::StrongSessionSerializable,
            Self::StaleRead => Consistency::StrictSerializable,
        }
    }

    const fn template(self) -> &'static [Template] {
        match self {
            Self::AbortedRead => &[(0, &[('w', 'x', 1)]), (1, &[('r', 'x', 1)])],
            Self::IntermediateRead => {
                &[(0, &[('w', 'x', 1), ('w', 'x', 2)]), (1, &[('r', 'x', 1)])]
            }
            Self::CircularReads => {
                &[(0, &[('w', 'x', 1), ('r', 'y', 1)]), (1, &[('w', 'y', 1), ('r', 'x', 1)])]
            }
            Self::ThinAirRead => &[(0, &[('r', 'x', 1)])],
            Self::InternalRead => &[(0, &[('w', 'x', 1), ('r', 'x', 0)])],
            Self::NonMonotonicRead => {
                &[(0, &[('w', 'x', 1)]), (1, &[('r', 'x', 1), ('r', 'x', 0)])]
            }
            Self::FracturedRead => {
                &[(0, &[('w', 'x', 1), ('w', 'y', 1)]), (1, &[('r', 'y', 0), ('r', 'x', 1)])]
            }
            Self::StaleSessionRead => &[(0, &[('w', 'x', 1)]), (0, &[('r', 'x', 0)])],
            Self::CausalViolation => &[
                (0, &[('w', 'x', 1)]),
                (1, &[('r', 'x', 1), ('w', 'y', 1)]),
                (2, &[('r', 'y', 1), ('r', 'x', 0)]),
            ],
            Self::LongFork => &[
                (0, &[('w', 'x', 1)]),
                (1, &[('w', 'y', 1)]),
                (2, &[('r', 'x', 1), ('r', 'y', 0)]),
                (3, &[('r', 'y', 1), ('r', 'x', 0)]),
            ],
            Self::LostUpdate => {
                &[(0, &[('r', 'x', 0), ('w', 'x', 1)]), (1, &[('r', 'x', 0), ('w', 'x', 2)])]
            }
            Self::WriteSkew => {
                &[(0, &[('r', 'x', 0), ('w', 'y', 1)]), (1, &[('r', 'y', 0), ('w', 'x', 1)])]
            }
            Self::StaleRead => &[(0, &[('w', 'x', 1)]), (1, &[('r', 'x', 0)])],
        }
    }

    pub(super) fn drafts(self, is_list: bool) -> Vec<Draft> {
        let template = self.template().iter().enumerate();
        template
            .map(|(index, (session, steps))| Draft {
                session: *session,
                outcome: match (self, index) {
                    (Self::AbortedRead, 0) => TransactionOutcome::Aborted,
                    _ => TransactionOutcome::Committed,
                },
                is_list,
                steps,
            })
            .collect()
    }
}

impl Draft {
    /// Adds the transaction, which returns immediately after its call.
    pub(super) fn put(&self, builder: &mut Builder, sessions: usize, position: u64) {
        let process = (sessions as u64).saturating_add(self.session);
        let id = builder.invoke(ProcessId(process), Moment::at(position));
        let steps = self.steps.iter().map(|(kind, key, value)| {
            let (key, value) = (planted_key(*key), *value);
            match (*kind, self.is_list) {
                ('w', true) => MicroOperation::Append { key, value: value.into() },
                ('w', false) => MicroOperation::Write { key, value: value.into() },
                (_, true) => MicroOperation::ReadList {
                    key,
                    values: Some((value != 0).then(|| value.into()).into_iter().collect()),
                },
                (_, false) => MicroOperation::Read {
                    key,
                    value: Some(if value == 0 { Value::Nil } else { value.into() }),
                },
            }
        });

        // A transaction that was just invoked is open, so this call cannot fail.
        let _ = builder.complete(id, self.outcome, Some(Moment::at(position)), steps);
    }
}

fn planted_key(key: char) -> Value {
    Value::from(format!("planted-{key}"))
}
