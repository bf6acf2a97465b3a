//! The findings of a campaign other than a violation.
//!
//! | finding | effect |
//! |---|---|
//! | a *doubt*: something was not tested | the verdict is unknown |
//! | a *note*: the setup may be wrong | printed; users assert that a correct protocol has none |
//! | the longest timer and fault | printed |

use super::kinds::Kinds;
use crate::state::{Longest, Misaddressed};
use crate::timeline::duration;
use crate::{FaultCounts, FaultSet};

#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Notes {
    /// The faults that the campaign should have injected.
    pub(super) enabled: FaultSet,
    /// Those of them that the user has named.
    pub(super) named: FaultSet,
    pub(super) kinds: Kinds,
    pub(super) nondeterministic_seed: Option<u64>,
    pub(super) misaddressed: Option<Misaddressed>,
    /// Whether the violation occurred long after the faults that may have caused it.
    pub(super) has_late_violation: bool,
    /// Whether a run has passed the checks of `Campaign::eventually`.
    pub(super) has_settled: bool,
    pub(super) longest: Longest,
    /// The sum of the trace hashes of all runs.
    pub(super) hash: u64,
}

impl Notes {
    pub(super) fn expect_faults(&mut self, faults: FaultSet) {
        self.enabled = FaultSet::exactly(self.enabled.iter().chain(faults.iter()));
        self.named = FaultSet::exactly(self.named.iter().chain(faults.named()));
    }

    pub(super) fn merge(&mut self, other: &Self) {
        self.expect_faults(other.named);
        self.enabled = FaultSet::exactly(self.enabled.iter().chain(other.enabled.iter()));
        self.kinds.merge(&other.kinds);
        self.nondeterministic_seed = self.nondeterministic_seed.or(other.nondeterministic_seed);
        self.misaddressed = self.misaddressed.or(other.misaddressed);
        self.has_late_violation |= other.has_late_violation;
        self.has_settled |= other.has_settled;
        self.longest.timer_ns = self.longest.timer_ns.max(other.longest.timer_ns);
        self.longest.fault_ns = self.longest.fault_ns.max(other.longest.fault_ns);
        self.hash = self.hash.wrapping_add(other.hash);
    }

    pub(super) fn doubts(&self, injected: &FaultCounts) -> impl Iterator<Item = String> {
        let kinds = self.kinds.never_successful().map(|kind| {
            format!(
                "none of {} operations like {} has succeeded. If they need not, declare that with \
                 `Test::may_block`",
                kind.drawn, kind.example
            )
        });
        let silent = FaultSet::exactly(injected.silent(self.named).into_iter());
        let silent = (!silent.is_empty()).then(|| format!("named, but never injected: {silent}"));
        kinds.chain(silent).chain(self.nondeterminism())
    }

    pub(super) fn nondeterminism(&self) -> Option<String> {
        self.nondeterministic_seed.map(|seed| {
            format!(
                "seed {seed} gave two different runs, so a failure may not reproduce. Usual causes \
                 of nondeterminism: iterating over a `HashMap` or `HashSet`, the system clock, \
                 randomness other than `Context::choose`, and state that outlives a run"
            )
        })
    }

    pub(super) fn notes(&self, injected: &FaultCounts) -> impl Iterator<Item = String> {
        let silent = injected.silent(self.enabled).into_iter();
        let silent = FaultSet::exactly(silent.filter(|fault| !self.named.contains(*fault)));
        let silent = (!silent.is_empty()).then(|| format!("enabled, but never injected: {silent}"));
        self.misaddressed.map(|message| message.to_string()).into_iter().chain(silent)
    }

    /// Compares the longest timer with the longest fault, if the protocol has timers.
    pub(super) fn time_scale(&self) -> Option<String> {
        let Longest { timer_ns, fault_ns } = self.longest;
        let timer = duration(timer_ns);
        (timer_ns > 0).then(|| match fault_ns {
            0 => format!("longest timer {timer}, which no fault has outlasted"),
            _ if fault_ns <= timer_ns => format!(
                "longest timer {timer}, which no fault has outlasted: the longest took {}",
                duration(fault_ns)
            ),
            _ => format!("longest timer {timer}, longest fault {}", duration(fault_ns)),
        })
    }
}
