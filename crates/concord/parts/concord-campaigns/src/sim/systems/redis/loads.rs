//! Restores: a simulated loader, and rules that derive the load from the log alone.
//!
//! | rule | holds if |
//! |---|---|
//! | `loading` | clients are rejected exactly during a load, and a loader writes only during its own |
//! | `token` | no key changes to a revision below the minimum of an earlier load |

use concord_harness::situations::Situations;
use redis_commands::internal::{BEGIN_LOAD, LOADER, RESTORE_MARKER};
use redis_machine::{Access, Calls, Machine, find_command};
use simulator::Violation;
use transport::environment::Choose;

use super::commands::{Call, Generator, call};
use super::coverage;
use super::entry::{Entry, Executed};
use super::keys::Key;
use super::replies;

/// How far each attempt raises the minimum of the revisions.
const TOKEN_STEP: u64 = 1_000_000;

/// The sender of restores, each of which may be repeated, accepted or discarded before its end.
#[derive(Default)]
pub(super) struct Loader {
    attempts: u64,
}

impl Loader {
    /// The calls of the next request.
    pub(super) fn request(
        &mut self,
        machine: &Machine,
        generator: &Generator,
        choices: &mut impl Choose,
    ) -> Vec<Call> {
        if machine.loading().is_none() && choices.choose(4) == 0 {
            return vec![call(&["FLUSHALL"]), self.begin()];
        }

        // An earlier attempt may still be sending.
        let attempt = self.attempts.saturating_sub(choices.choose(4) / 3).max(1);
        let prefix = call(&["LOADER", &attempt.to_string()]);
        match choices.choose(8) {
            0 | 1 => vec![prefix, end()],
            2 => vec![end()],
            3 if machine.loading().is_some() => vec![self.begin()],
            _ => vec![prefix, generator.plain(choices)],
        }
    }

    fn begin(&mut self) -> Call {
        self.attempts += 1;
        let [loader, minimum] = [1, TOKEN_STEP].map(|step| (step * self.attempts).to_string());
        call(&["BEGINLOAD", &loader, RESTORE_MARKER, "backup", &minimum])
    }
}

/// The command that ends a load, and keeps its keys.
pub(super) fn end() -> Call {
    call(&["DEL", RESTORE_MARKER])
}

pub(super) fn is_loading(reply: &[u8]) -> bool {
    reply.starts_with(b"-LOADING")
}

#[derive(Default)]
pub(super) struct Loads {
    /// The loader of the current load.
    owner: Option<i64>,
    revision_min: i64,
}

impl Loads {
    pub(super) fn check(
        &mut self,
        entry: &Entry<'_>,
        executed: &[Executed<'_>],
        after: &Machine,
        situations: &mut Situations,
    ) -> Result<(), Violation> {
        let prefix = entry.command.calls.iter().find(|call| call[0] == LOADER);
        let sender = prefix.and_then(|call| replies::number(call[1]));
        situations.add(coverage::LOADING, is_loading(entry.reply).into());
        situations.add(coverage::LOADER_FENCED, (sender.is_some() && sender != self.owner).into());

        for Executed { call, .. } in executed {
            self.follow(sender, call).map_err(|detail| entry.violation("loading", detail))?;
        }

        let mut reply = Vec::new();
        after.read(&Calls::new([&["DBSIZE"][..]]), &mut reply);
        if is_loading(&reply) != self.owner.is_some() {
            let detail = format!("is followed by the reply `{:.40}`", reply.escape_ascii());
            return Err(entry.violation("loading", &detail));
        }

        for key in Key::all().filter(|&key| entry.after[key].exists()) {
            let revision = entry.after[key].revision;
            if revision != entry.before[key].revision && revision < self.revision_min {
                return Err(entry.violation("token", &format!("gives {key} the token {revision}")));
            }
        }
        Ok(())
    }

    /// Checks that a command was allowed to succeed, and applies its effect on the load.
    fn follow(&mut self, sender: Option<i64>, call: &[&[u8]]) -> Result<(), &'static str> {
        if let [BEGIN_LOAD, loader, _, _, minimum] = call {
            self.owner = replies::number(loader);
            self.revision_min = self.revision_min.max(replies::number(minimum).unwrap_or(0));
            return Ok(());
        }
        let Some(spec) = find_command(call[0]) else { return Ok(()) };

        let accepts = spec.name == "DEL" && call[1..] == [RESTORE_MARKER.as_bytes()];
        let ends = accepts || spec.name == "FLUSHALL";
        let is_allowed = match (self.owner, sender) {
            (Some(_), None) => ends || matches!(spec.name, "PUBLISH" | "SPUBLISH"),
            (None, Some(_)) => accepts || spec.access() == Access::Read,
            (owner, sender) => owner == sender,
        };
        self.owner.take_if(|_| ends);
        if is_allowed { Ok(()) } else { Err("runs, although its sender does not own the load") }
    }
}
