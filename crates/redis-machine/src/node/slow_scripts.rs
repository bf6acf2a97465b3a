//! The scripts that have recently kept the processor busy. Only those wait under overload, so a short
//! script, such as the renewal of a lock, is served like a plain command.
//!
//! This state is local. It decides when a leader proposes a command, and never its result.

use std::collections::BTreeMap;

use crate::{Calls, Command};

/// An entry with more steps is slow. They take about 0.1 ms.
const CHEAP_STEPS_MAX: u64 = 5_000;

/// How long a script counts as slow after such an entry. Its work may depend on its arguments.
const MEMORY_MS: u64 = 60_000;

/// The log time until which each [`kind`] counts as slow.
#[derive(Clone, Debug, Default)]
pub(super) struct SlowScripts(BTreeMap<u8, u64>);

impl SlowScripts {
    /// Records that an entry has taken `steps`.
    #[inline]
    pub(super) fn record(&mut self, command: &Command, steps: u64) {
        if steps > CHEAP_STEPS_MAX
            && let Some(kind) = kind(&command.calls)
        {
            self.0.insert(kind, command.time_ms.saturating_add(MEMORY_MS));
        }
    }

    #[inline]
    pub(super) fn contains(&self, command: &Command) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let until_ms = kind(&command.calls).and_then(|kind| self.0.get(&kind));
        until_ms.is_some_and(|&until_ms| command.time_ms < until_ms)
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
}
