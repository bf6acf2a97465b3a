//! Invariants on the effects of an entry. They compare the keys before and after it, and do not trust the machine's replies.
//!
//! | rule | from cluster version | holds if |
//! |---|---|---|
//! | `eviction` | 5 | a key without a deadline goes only by a command that names it, or under an `allkeys` policy |
//! | `return` | 5 | a returned element changes no score, and revives no key that was deleted since its pop |
//! | `revision` | 5 | a key whose value changes gets another revision, so that `WATCH` notices |
//! | `atomicity` | 5 | a script or a transaction that our limits reject changes nothing, and no transaction continues after one |

use redis_machine::{Calls, CallsBuilder, Command, Machine};
use simulator::Violation;
use transport::sorted::{SortedMap, SortedSet};

use super::commands::{LOCKS, TYPES};
use super::coverage;
use super::features::Features;
use crate::sim::situations::Situations;

const REJECTED: &[u8] = b"-ERR script refused";

pub(super) struct Effects {
    has_limit: bool,
    evicts_any_key: bool,
    /// The keys, and the time that each had left. `None`: it has no deadline.
    keys: SortedMap<&'static str, Option<u64>>,
    /// The revision and the `DUMP` of each key, as of the last entry that named it.
    values: SortedMap<&'static str, (String, String)>,
    time_ms: u64,
    /// The keys that the last entry named.
    named: SortedSet<&'static str>,
    /// The keys that a client has deleted since their last blocking pop.
    deleted: SortedSet<&'static str>,
    /// The keys that had a blocking pop without a receipt, whose elements may return unconditionally.
    unchecked: SortedSet<&'static str>,
}

fn all_keys() -> impl Iterator<Item = &'static str> {
    TYPES.iter().flat_map(|(keys, _)| *keys).chain(LOCKS)
}

fn read(machine: &Machine, call: &[&str]) -> String {
    let mut reply = Vec::new();
    machine.read(&Calls::new([call]), &mut reply);
    String::from_utf8_lossy(&reply).into_owned()
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    text.windows(part.len()).any(|window| window == part)
}

/// Whether the leader has put a call before those of a client.
fn is_preamble(call: &[&[u8]]) -> bool {
    matches!(call[0], b"CANDIDATES" | b"EVICT" | b"FULL" | b"LIMIT")
}

impl Effects {
    pub(super) fn new(features: &Features) -> Self {
        let (keys, named, deleted, unchecked) = Default::default();
        Self {
            has_limit: features.memory.is_some(),
            evicts_any_key: features.evicts_any_key(),
            keys,
            values: SortedMap::new(),
            time_ms: 0,
            named,
            deleted,
            unchecked,
        }
    }

    /// Checks the entry that `after` has just applied.
    pub(super) fn check(
        &mut self,
        after: &Machine,
        command: &Command,
        reply: &[u8],
        before: impl FnOnce() -> Machine,
        situations: &mut Situations,
    ) -> Result<(), Violation> {
        let calls: Vec<Vec<&[u8]>> =
            command.calls.iter().skip_while(|it| is_preamble(it)).collect();
        let names = |word: &str| calls.iter().flatten().any(|own| *own == word.as_bytes());
        let flushes = names("FLUSHALL") || names("FLUSHDB");
        let named: SortedSet<&str> = all_keys().filter(|key| flushes || names(key)).collect();
        let left = |key| match read(after, &["PTTL", key]).trim_start_matches(':').trim_end() {
            "-2" => None,
            left_ms => Some((key, left_ms.parse().ok())),
        };
        let old = std::mem::replace(&mut self.keys, all_keys().filter_map(left).collect());
        let passed_ms = after.time_ms() - std::mem::replace(&mut self.time_ms, after.time_ms());
        let named_before = std::mem::replace(&mut self.named, named);
        let is_exact = after.rules().0 >= 5;
        let violation = |rule, what: String| {
            let entry = format!("entry {} `{:.40}`", after.applied(), command.calls);
            if is_exact { Err(Violation::new(rule, format!("{entry} {what}"))) } else { Ok(()) }
        };
        for (key, left_ms) in &old {
            if self.keys.contains_key(key) || self.named.contains(key) {
                continue;
            }
            if left_ms.is_some_and(|left_ms| left_ms <= passed_ms)
                || calls.is_empty() && left_ms.is_some()
            {
                situations.add(coverage::EXPIRY, 1);
                continue;
            }
            // A leader plans `EVICT` only before it has applied the entry that begins version 5.
            let is_old_plan = command.calls.iter().any(|call| call[0] == b"EVICT");
            if left_ms.is_none() && !self.evicts_any_key && !is_old_plan {
                violation("eviction", format!("removes {key}, which has no deadline"))?;
            }
            situations.add(coverage::EVICTION, 1);
            situations.add(coverage::EVICTION_BESIDE_WRITE, named_before.contains(key).into());
        }
        // As in Redis, reading for a group changes a stream without touching it.
        for &key in self.named.iter().filter(|key| {
            self.keys.contains_key(*key) && !read(after, &["TYPE", key]).contains("stream")
        }) {
            let new = (read(after, &["OBJECT", "REVISION", key]), read(after, &["DUMP", key]));
            if self.values.get(key).is_some_and(|old| old.0 == new.0 && old.1 != new.1) {
                violation("revision", format!("changes {key}, which keeps its revision"))?;
            }
            if is_exact {
                self.values.insert(key, new);
            }
        }
        situations.add(coverage::OUT_OF_MEMORY, reply.starts_with(b"-OOM").into());
        let outcome = match calls.first().map_or(&b""[..], |call| call[0]) {
            b"AWAIT" if reply.starts_with(b"*") => {
                self.unchecked.extend(self.named.iter().copied().filter(|_| !is_exact));
                self.deleted.retain(|key| !contains(reply, key.as_bytes()));
                Ok(())
            }
            b"DEL" | b"UNLINK" | b"FLUSHALL" | b"FLUSHDB" if reply.starts_with(b":") || flushes => {
                let is_deleted =
                    |key: &&str| calls[0][0][0] == b'F' || calls[0].contains(&key.as_bytes());
                self.deleted.extend(all_keys().filter(is_deleted));
                Ok(())
            }
            // No client sends a push without a tag.
            b"RETURN" | b"LPUSH" | b"RPUSH" | b"ZADD" if calls.len() == 1 => {
                self.check_return(&before(), after, situations).map_err(|what| ("return", what))
            }
            b"EXEC" | b"EVAL" | b"FCALL" => {
                let is_alone = calls[0][0] == b"EXEC" || calls.len() == 2;
                check_rejection(
                    before,
                    after,
                    command,
                    (reply, is_alone, self.has_limit),
                    situations,
                )
                .map_err(|what| ("atomicity", what))
            }
            _ => Ok(()),
        };
        outcome.or_else(|(rule, what)| violation(rule, what))
    }

    fn check_return(
        &self,
        before: &Machine,
        after: &Machine,
        situations: &mut Situations,
    ) -> Result<(), String> {
        for &key in self.named.iter() {
            let revision = |machine| read(machine, &["OBJECT", "REVISION", key]);
            let is_changed = self.keys.contains_key(key) && revision(before) != revision(after);
            situations.add(if is_changed { coverage::RETURNED } else { coverage::RETURN_VOID }, 1);
            if is_changed && self.deleted.contains(key) && !self.unchecked.contains(key) {
                return Err(format!("revives {key}, which was deleted after the pop"));
            }
            for member in ["0", "1", "2", "3", "4"] {
                let [old, new] = [before, after].map(|it| read(it, &["ZSCORE", key, member]));
                let is_score = |reply: &str| reply.starts_with('$') && !reply.starts_with("$-1");
                let has_expired = || before.expires_by(after.time_ms());
                if is_score(&old) && is_score(&new) && old != new && !has_expired() {
                    return Err(format!("changes the score of {member} in {key}"));
                }
            }
        }
        Ok(())
    }
}

/// `is_alone`: no other command of the entry writes.
fn check_rejection(
    before: impl FnOnce() -> Machine,
    after: &Machine,
    command: &Command,
    (reply, is_alone, has_limit): (&[u8], bool, bool),
    situations: &mut Situations,
) -> Result<(), String> {
    let is_transaction = command.calls.iter().any(|call| call[0] == b"EXEC");
    if is_transaction && reply.starts_with(b"*") {
        situations.add(coverage::WATCH_FAILED, reply.starts_with(b"*-1").into());
        return match contains(reply, REJECTED) {
            true => Err("continues after a rejected script".to_owned()),
            false => Ok(()),
        };
    }
    let is_rejected = reply.starts_with(REJECTED) || reply.starts_with(b"-EXECABORT");
    if !is_rejected || !is_alone {
        return Ok(());
    }
    situations.add(
        if is_transaction { coverage::TRANSACTION_REJECTED } else { coverage::SCRIPT_REJECTED },
        1,
    );
    // Time passes, and keys are evicted, as for a script that does nothing.
    let mut calls = CallsBuilder::default();
    command.calls.iter().take_while(|call| is_preamble(call)).for_each(|call| calls.push(call));
    let mut expected = before();
    expected.apply(
        after.applied(),
        &Command { time_ms: command.time_ms, calls: calls.finish(2) },
        None,
    );
    let is_evicted = has_limit && after.keys_len() < expected.keys_len();
    if expected == *after || is_evicted {
        Ok(())
    } else {
        Err("is rejected, but changes the state".to_owned())
    }
}
