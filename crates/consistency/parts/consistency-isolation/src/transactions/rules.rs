//! Names and descriptions of anomalies, shared by all isolation levels.
//!
//! [`Phenomenon`] has the names of dependency cycles.

use super::strong::{name::Phenomenon, step::ExtraOrder};
use crate::Rule;

pub(crate) const WRITE_CYCLE: Rule = Phenomenon::WriteCycle.rule(ExtraOrder::Nothing);
pub(crate) const LOST_UPDATE: Rule = Phenomenon::LostUpdate.rule(ExtraOrder::Nothing);

#[doc(hidden)]
pub const INTERNAL: Rule =
    Rule { name: "internal", about: "a transaction does not see its own last write" };
pub(crate) const FUTURE_READ: Rule =
    Rule { name: "future-read", about: "a transaction reads one of its own later writes" };
pub(crate) const THIN_AIR: Rule =
    Rule { name: "thin-air-read", about: "a transaction reads a value that nobody wrote" };
pub(crate) const ABORTED_READ: Rule =
    Rule { name: "G1a", about: "a transaction reads what an aborted one wrote" };
pub(crate) const INTERMEDIATE_READ: Rule = Rule {
    name: "G1b",
    about: "a transaction reads what another one replaced, or appended to, before it committed",
};
pub(crate) const DUPLICATE: Rule = Rule {
    name: "duplicate-elements",
    about: "a list holds an element twice that was appended once",
};
pub(crate) const INCOMPATIBLE_ORDER: Rule = Rule {
    name: "incompatible-order",
    about: "two reads of a list, or a read and the appender, disagree on the order of its elements",
};
#[doc(hidden)]
pub const NON_REPEATABLE: Rule = Rule {
    name: "non-repeatable-read",
    about: "a transaction reads one key twice and finds two versions",
};
pub(crate) const NON_MONOTONIC: Rule = Rule {
    name: "non-monotonic-read",
    about: "a transaction reads a key again and finds an older version",
};
pub(crate) const FRACTURED: Rule = Rule {
    name: "fractured-read",
    about: "a transaction sees one write of another transaction, but misses another of its writes",
};
pub(crate) const STALE: Rule = Rule {
    name: "stale-session-read",
    about: "a transaction reads an older version than one its own session had written",
};
pub(crate) const CAUSAL: Rule = Rule {
    name: "causal-violation",
    about: "a transaction reads an older version than one in its causal past",
};
pub(crate) const CONFLICT: Rule =
    Rule { name: "commit-order-cycle", about: "the reads require contradictory commit orders" };
pub(crate) const NO_COMMIT_ORDER: Rule = Rule {
    name: "no-commit-order",
    about: "reads that no order of the writers of each key explains",
};
