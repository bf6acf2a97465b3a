//! The scripts that have recently kept the processor busy. Only those wait under overload, so a short
//! script, such as the renewal of a lock, is served like a plain command. So is one that does little of
//! the work: it would otherwise get only one call in for each call of a much slower script.
//!
//! This state is local. It decides when a leader proposes a command, and never its result.

use std::collections::BTreeMap;

use crate::{Calls, Command};

/// An entry with more steps is slow. They take about 0.1 ms.
const CHEAP_STEPS_MAX: u64 = 5_000;

/// How long a script counts as slow after such an entry. Its work may depend on its arguments.
const MEMORY_MS: u64 = 60_000;

/// A script is not slow while another has taken more than this multiple of its steps.
const SHARE_DIVISOR: u64 = 8;

/// All totals are halved when one exceeds this, so that they show the last few seconds of work.
const TOTAL_STEPS_MAX: u64 = 200_000_000;

#[derive(Clone, Debug, Default)]
pub(super) struct SlowScripts {
    by_kind: BTreeMap<u8, Usage>,
    /// The greatest total among them.
    steps_max: u64,
}

/// The slow entries of one [`kind`].
#[derive(Clone, Copy, Debug, Default)]
struct Usage {
    /// The log time at which they are forgotten.
    until_ms: u64,
    /// The total of their steps.
    steps: u64,
}

impl SlowScripts {
    /// Records that an entry has taken `steps`.
    #[inline]
    pub(super) fn record(&mut self, command: &Command, steps: u64) {
        if steps > CHEAP_STEPS_MAX
            && let Some(kind) = kind(&command.calls)
        {
            self.add(kind, command.time_ms, steps);
        }
    }

    #[inline]
    pub(super) fn contains(&self, command: &Command) -> bool {
        if self.by_kind.is_empty() {
            return false;
        }
        let usage = kind(&command.calls).and_then(|kind| self.by_kind.get(&kind));
        usage.is_some_and(|usage| {
            command.time_ms < usage.until_ms && usage.steps >= self.steps_max / SHARE_DIVISOR
        })
    }

    fn add(&mut self, kind: u8, time_ms: u64, steps: u64) {
        self.by_kind.retain(|_, usage| time_ms < usage.until_ms);
        let usage = self.by_kind.entry(kind).or_default();
        usage.until_ms = time_ms.saturating_add(MEMORY_MS);
        usage.steps = usage.steps.saturating_add(steps);

        if usage.steps > TOTAL_STEPS_MAX {
            self.by_kind.values_mut().for_each(|usage| usage.steps /= 2);
        }
        self.steps_max = self.by_kind.values().fold(0, |max, usage| max.max(usage.steps));
    }
}

/// A hash of the first script in the calls, or of its SHA-1 or function name.
pub(super) fn kind(calls: &Calls) -> Option<u8> {
    let position = calls.names().position(runs_script)?;
    let script = *calls.iter().nth(position)?.get(1)?;
    Some(sha1_smol::Sha1::from(script).digest().bytes()[0])
}

/// Whether this is `EVAL`, `FCALL` or a variant. It is faster than a lookup in the command table.
const fn runs_script(name: &[u8]) -> bool {
    matches!(name, [b'E' | b'e', b'V' | b'v', b'A' | b'a', ..] | [b'F' | b'f', b'C' | b'c', ..])
}

#[cfg(test)]
mod tests {
    use raft_core::Index;
    use replica::Machine as _;

    use super::*;
    use crate::node::service::Service;

    const RENEWAL: &str = "return redis.call('PEXPIRE', KEYS[1], 5000)";
    const LOOP: &str = "for i = 1, tonumber(KEYS[1]) do end";

    fn eval(time_ms: u64, script: &str, key: &str) -> Command {
        Command { time_ms, calls: Calls::new([&["EVAL", script, "1", key][..]]) }
    }

    #[test]
    fn kind_depends_only_on_script() {
        let first = kind(&eval(0, RENEWAL, "a").calls);
        let pipeline = Calls::new([&["SET", "x", "1"][..], &["eval", RENEWAL, "1", "b"]]);
        assert_eq!(kind(&pipeline), first);
        assert_ne!(kind(&eval(0, LOOP, "a").calls), first);
        assert_eq!(kind(&Calls::new([&["EVAL"][..]])), None);
    }

    #[test]
    fn script_is_slow_for_a_minute_after_a_long_run() {
        let mut service = Service::default();
        let calls = Calls::new([&["RULES", "8", "1"][..]]);
        service.replay(Index(1), &Command { time_ms: 0, calls });

        let runs = [eval(0, LOOP, "20000"), eval(1, LOOP, "1"), eval(1, RENEWAL, "a")];
        assert!(runs.iter().all(|command| service.is_cheap(command)));
        for (index, command) in (2..).zip(&runs) {
            service.replay(Index(index), command);
        }

        assert!(!service.is_cheap(&eval(59_999, LOOP, "1")));
        assert!(service.is_cheap(&eval(60_000, LOOP, "1")));
        assert!(service.is_cheap(&eval(2, RENEWAL, "a")));
    }

    #[test]
    fn script_is_slow_only_with_a_share_of_the_work() {
        let mut scripts = SlowScripts::default();
        let heavy = eval(0, LOOP, "a");
        let light = eval(0, RENEWAL, "a");
        for _ in 0..1_000 {
            scripts.record(&heavy, 20_000_000);
            scripts.record(&light, 10_000);
        }
        assert!(scripts.contains(&heavy) && !scripts.contains(&light));

        // A flood of the light script is limited within a second, however long the other has run.
        (0..2_500).for_each(|_| scripts.record(&light, 10_000));
        assert!(scripts.contains(&light));
    }
}
