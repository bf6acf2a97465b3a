//! Invariants on the effects of an entry. They compare the keys before and after it, and do not
//! trust the machine's replies.
//!
//! | rule | from cluster version | holds if |
//! |---|---|---|
//! | `eviction` | 5 | a key without a deadline is removed only by a command that names it, or under an `allkeys` policy |
//! | `return` | 5 | a returned element changes no score, and revives no key that was deleted since its pop |
//! | `atomicity` | 5 | a script or a transaction that exceeds the server's limits changes nothing, and no transaction continues after a rejected script |
//! | `growth` | 9 | under a small memory limit, no entry adds more than [`GROWTH_BYTES_MAX`] |
//! | `default-limit` | 9 | a cluster that has applied a command without a memory limit gets none from an upgrade |
//!
//! `deadlines`, `loads`, `watches` and `wakeups` have further rules, which this module also runs.

use concord_harness::situations::Situations;
use redis_commands::internal::OLDEST_LIVE;
use redis_machine::{CallsBuilder, Command, Machine};
use simulator::Violation;
use transport::internal::SortedSet;

use super::deadlines::Deadlines;
use super::entry::{Entry, is_preamble};
use super::features::Features;
use super::keys::{Expiry, Key, KeySet, read};
use super::loads::Loads;
use super::wakeups::{Client, Wakeups};
use super::watches::Watches;
use super::{coverage, replies};

/// The start of the reply to a script that exceeds the server's limits.
const REJECTED: &[u8] = b"-ERR script refused";

/// The version of RESP for the calls that the checks construct.
pub(super) const RESP2: u8 = 2;

/// The least margin of the growth bound, plus more than any memory limit of the campaign.
const GROWTH_BYTES_MAX: usize = 65 << 20;

/// The members of sorted sets that the generated commands use.
const MEMBERS: [&str; 5] = ["0", "1", "2", "3", "4"];

pub(super) struct Effects {
    /// Whether the servers have a memory limit, so that they may evict keys.
    has_memory_limit: bool,
    /// Whether the eviction policy may also evict keys without a deadline.
    evicts_any_key: bool,
    /// Whether an entry has left an old version in force. An old log that has lost all its commands
    /// equals that of a new cluster.
    is_old: bool,
    deadlines: Deadlines,
    watches: Watches,
    loads: Loads,
    pub(super) wakeups: Wakeups,
    /// The keys that the last entry named.
    named: KeySet,
    /// The keys that a client has deleted since their last blocking pop.
    deleted: SortedSet<Key>,
}

impl Effects {
    pub(super) fn new(features: &Features) -> Self {
        Self {
            has_memory_limit: features.memory.is_some(),
            evicts_any_key: features.evicts_any_key(),
            is_old: false,
            deadlines: Deadlines::new(features),
            watches: Watches::default(),
            loads: Loads::default(),
            wakeups: Wakeups::default(),
            named: KeySet::default(),
            deleted: SortedSet::new(),
        }
    }

    /// Checks the entry that `after` has just applied. `woken` lists the clients that it woke, and
    /// `before` builds the machine as it was before the entry.
    pub(super) fn check(
        &mut self,
        entry: &Entry<'_>,
        woken: &[Client],
        after: &Machine,
        before: impl FnOnce() -> Machine,
        situations: &mut Situations,
    ) -> Result<(), Violation> {
        self.wakeups.check(entry, woken, after)?;
        self.is_old |= after.cluster_version() < OLDEST_LIVE;

        // Older cluster versions break these rules, and their entries count only for coverage.
        let removals = self.check_removals(entry, situations);
        let outcome = self.check_outcome(entry, after, before, situations);
        if !entry.is_exact {
            self.deadlines.adopt(entry, after);
            return Ok(());
        }
        removals.and(outcome)?;

        self.check_memory(entry, after, situations)?;

        let executed = entry.executed()?;
        self.loads.check(entry, &executed, after, situations)?;
        let written = self.deadlines.check(entry, &executed)?;
        self.watches.check(entry, &executed, written, after)
    }

    /// Checks the rules `growth` and `default-limit`.
    fn check_memory(
        &self,
        entry: &Entry<'_>,
        after: &Machine,
        situations: &mut Situations,
    ) -> Result<(), Violation> {
        let is_overgrown =
            entry.reply.starts_with(b"-EXECABORT") && contains(entry.reply, b"OOM it");
        situations.add(coverage::OVERGROWN, is_overgrown.into());
        if self.has_memory_limit && after.weight_bytes() > GROWTH_BYTES_MAX {
            return Err(entry.violation("growth", "takes the keys far beyond the memory limit"));
        }
        if self.is_old && !self.has_memory_limit && after.settings().memory_in_force().bytes_max > 0
        {
            return Err(entry.violation("default-limit", "gives an old cluster a memory limit"));
        }
        Ok(())
    }

    /// Checks the keys that disappeared although the entry does not name them.
    fn check_removals(
        &mut self,
        entry: &Entry<'_>,
        situations: &mut Situations,
    ) -> Result<(), Violation> {
        let named_before = std::mem::replace(&mut self.named, entry.named);
        for key in Key::all().filter(|&key| !entry.named.contains(key)) {
            let old = entry.before[key];
            if !old.exists() || entry.after[key].exists() {
                continue;
            }
            if old.expires_by(entry.time_ms) {
                situations.add(coverage::EXPIRY, 1);
                continue;
            }

            if old.expiry == Expiry::Never && !self.evicts_any_key {
                let detail = format!("removes {key}, which has no deadline");
                return Err(entry.violation("eviction", &detail));
            }
            if self.has_memory_limit {
                situations.add(coverage::EVICTION, 1);
                situations.add(coverage::EVICTION_BESIDE_WRITE, named_before.contains(key).into());
            }
        }
        Ok(())
    }

    /// Checks the return of popped elements, and rejected scripts and transactions.
    fn check_outcome(
        &mut self,
        entry: &Entry<'_>,
        after: &Machine,
        before: impl FnOnce() -> Machine,
        situations: &mut Situations,
    ) -> Result<(), Violation> {
        let Entry { calls, reply, .. } = *entry;
        situations.add(coverage::OUT_OF_MEMORY, reply.starts_with(b"-OOM").into());
        match calls.first().map_or(&b""[..], |call| call[0]) {
            // A blocking pop has taken an element from the key that its reply names.
            b"AWAIT" if reply.starts_with(b"*") => {
                self.deleted.retain(|key| !contains(reply, key.name().as_bytes()));
                Ok(())
            }
            b"DEL" | b"UNLINK" | b"FLUSHALL" | b"FLUSHDB" if !replies::is_error(reply) => {
                self.deleted.extend(KeySet::of(&calls[0]).iter());
                Ok(())
            }
            // Client requests always have a tag, so a lone push must be a returned element.
            b"RETURN" | b"LPUSH" | b"RPUSH" | b"ZADD" if calls.len() == 1 => self
                .check_return(entry, &before(), after, situations)
                .map_err(|detail| entry.violation("return", &detail)),
            b"EXEC" | b"EVAL" | b"FCALL" => self
                .check_rejection(entry, before, after, situations)
                .map_err(|detail| entry.violation("atomicity", &detail)),
            _ => Ok(()),
        }
    }

    /// Checks an entry that puts a popped element back: the rule `return`.
    fn check_return(
        &self,
        entry: &Entry<'_>,
        before: &Machine,
        after: &Machine,
        situations: &mut Situations,
    ) -> Result<(), String> {
        for key in entry.named.iter() {
            let old = entry.before[key];
            let new = entry.after[key];
            let is_changed = new.exists() && old.revision != new.revision;
            situations.add(if is_changed { coverage::RETURNED } else { coverage::RETURN_VOID }, 1);
            if is_changed && self.deleted.contains(&key) {
                return Err(format!("revives {key}, which was deleted after the pop"));
            }

            // A key that has expired starts anew, so its scores may differ.
            if !old.expires_by(entry.time_ms) {
                check_scores(key, before, after)?;
            }
        }
        Ok(())
    }

    /// Checks that a rejected script or transaction has no effect: the rule `atomicity`.
    fn check_rejection(
        &self,
        entry: &Entry<'_>,
        before: impl FnOnce() -> Machine,
        after: &Machine,
        situations: &mut Situations,
    ) -> Result<(), String> {
        let Entry { command, reply, .. } = *entry;

        // A transaction that replies with an array has run, unless a watched key had changed.
        let is_transaction = command.calls.iter().any(|call| call[0] == b"EXEC");
        if is_transaction && reply.starts_with(b"*") {
            situations.add(coverage::WATCH_FAILED, reply.starts_with(b"*-1").into());
            return match contains(reply, REJECTED) {
                true => Err("continues after a rejected script".to_owned()),
                false => Ok(()),
            };
        }

        let is_rejected = reply.starts_with(REJECTED) || reply.starts_with(b"-EXECABORT");
        if !is_rejected || has_other_commands(entry) {
            return Ok(());
        }
        situations.add(
            if is_transaction { coverage::TRANSACTION_REJECTED } else { coverage::SCRIPT_REJECTED },
            1,
        );

        // The expected state is that after a no-op: time still advances, and keys may be evicted.
        let mut expected = before();
        expected.apply(after.applied(), &preamble_only(command), None);

        let is_evicted = self.has_memory_limit && after.keys_len() < expected.keys_len();
        if expected == *after || is_evicted {
            Ok(())
        } else {
            let difference = after.differences(&expected).join("; ");
            Err(format!("is rejected, but changes the state: {difference}"))
        }
    }
}

/// Checks that each member that the sorted set has both before and after keeps its score.
fn check_scores(key: Key, before: &Machine, after: &Machine) -> Result<(), String> {
    let is_score = |reply: &[u8]| reply.starts_with(b"$") && !replies::is_null(reply);
    for member in MEMBERS {
        let old = read(before, &["ZSCORE", key.name(), member]);
        let new = read(after, &["ZSCORE", key.name(), member]);
        if is_score(&old) && is_score(&new) && old != new {
            let [old, new] = [old.escape_ascii(), new.escape_ascii()];
            return Err(format!("changes the score of {member} in {key}: {old} to {new}"));
        }
    }
    Ok(())
}

/// Whether an entry that begins with a script or a transaction may have further commands, which
/// could write although the first is rejected.
fn has_other_commands(entry: &Entry<'_>) -> bool {
    // A client's request ends with its tag, which changes nothing. The calls after `EXEC` are the
    // commands of that transaction.
    let is_transaction = entry.calls[0][0] == b"EXEC";
    let is_lone_script = matches!(entry.calls, [_script, _tag]);
    !is_transaction && !is_lone_script
}

/// The entry's command without the client's calls: only its time and the leader's preamble.
fn preamble_only(command: &Command) -> Command {
    let mut calls = CallsBuilder::default();
    command.calls.iter().take_while(|call| is_preamble(call)).for_each(|call| calls.push(call));
    Command { time_ms: command.time_ms, calls: calls.finish(RESP2) }
}

fn contains(text: &[u8], part: &[u8]) -> bool {
    text.windows(part.len()).any(|window| window == part)
}
