//! The options of a check, as plain data. `arguments` converts the command line into them.

use consistency::Format;
use consistency::verdict::Consistency;

use super::choices::{FalseCas, Grouping, Keys, NilReads, Order};
use super::models::ModelName;
use crate::share::ShardSpec;

/// How each file is read, checked and printed. The flag of the same name documents each field.
#[derive(Clone, Debug)]
pub(super) struct Options {
    pub(super) model: Option<ModelName>,
    pub(super) consistency: Option<Property>,
    /// Whether `causal` was requested by its unambiguous name, `weak-causal`.
    pub(super) is_weak_causal: bool,
    pub(super) format: Option<Format>,
    pub(super) initial: Option<String>,
    pub(super) overdraft: bool,
    pub(super) keys: Keys,
    pub(super) order: Order,
    pub(super) nil_reads: Option<NilReads>,
    pub(super) false_cas: Option<FalseCas>,
    pub(super) transactions: Option<Grouping>,
    /// In seconds.
    pub(super) timeout: f64,
    /// In megabytes.
    pub(super) memory: Option<u32>,
    pub(super) jobs: Option<u16>,
    pub(super) shard: Option<ShardSpec>,
    pub(super) explain: bool,
    pub(super) json: bool,
    /// Whether an HTML report is written.
    pub(super) has_report: bool,
}

impl Options {
    /// The time limit of a hint, which should hardly delay a verdict that took `seconds`.
    pub(super) fn hint_timeout(&self, seconds: f64) -> f64 {
        (2.0 * seconds).clamp(0.5, 5.0).min(self.timeout)
    }
}

/// The consistency models to check.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(super) enum Property {
    One(Consistency),
    /// Whether all replicas agree after the last write.
    Convergence,
    /// By how many versions reads lag (k-atomicity).
    Staleness,
    All,
}

impl Property {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::One(level) => level.name(),
            Self::Convergence => "convergence",
            Self::Staleness => "staleness",
            Self::All => "all",
        }
    }
}
