//! Transactions: `EXEC count key revision ...`, followed by `count` calls.
//!
//! | condition (first match wins) | reply | effect |
//! |---|---|---|
//! | memory is full, and a command can need more | `EXECABORT` | none |
//! | a watched key has changed | null | none |
//! | no command runs or loads Lua, or [amplifies](growth::amplifies) | an array | all commands, without a limit and without an undo log |
//! | the commands exceed their [growth bound](growth) | `EXECABORT` | none: it is rolled back |
//! | a script is rejected or lacks memory, or all commands together exceed [`BUDGETS`] | `EXECABORT` | none: it is rolled back |
//! | otherwise | an array | all commands |
//!
//! As in Redis, any other command error becomes an element of the array, and the memory limit is
//! checked only once. Before cluster version 5, only the second and the last row apply.

use super::entry::{Admission, OUT_OF_MEMORY, call_metered};
use super::growth::{self, Bound};
use super::keyspace::Keyspace;
use super::table::find_command;
use super::{Args, call, non_negative, number};
use crate::Replies;

/// The step limit of a transaction that runs scripts, as a multiple of one script's budget.
const BUDGETS: u64 = 2;

const DISCARDED: &str = "EXECABORT Transaction discarded because of:";
const ADVICE: &str = "Nothing was changed. CONFIG SET script-max-steps raises the limit";

#[derive(Debug)]
pub(super) struct Transaction<'a> {
    pub(super) exec: Args<'a>,
    pub(super) queued: Vec<Vec<&'a [u8]>>,
}

/// How many calls belong to an `EXEC`.
pub(super) fn len(exec: Args<'_>) -> usize {
    let count = exec.get(1).and_then(|count| number(count).ok());
    count.and_then(non_negative).unwrap_or(0)
}

impl Transaction<'_> {
    pub(super) fn execute(
        mut self,
        keys: &mut Keyspace,
        admission: &mut Admission<'_>,
        out: &mut Replies<'_>,
    ) {
        let (mut grows, mut runs_scripts, mut loads_scripts) = (false, false, false);
        let mut amplifies = false;
        if keys.version().has_atomic_transactions() {
            for queued in &self.queued {
                let Some(spec) = find_command(queued[0]) else { continue };
                amplifies |= keys.version().bounds_growth() && growth::amplifies(spec, queued);
                grows |= spec.grows();
                runs_scripts |= spec.runs_scripts();
                loads_scripts |= matches!(spec.name, "FUNCTION" | "SCRIPT");
            }
        }

        let is_full = (grows || runs_scripts || loads_scripts) && !admission.make_room(keys);
        if is_full && grows {
            return out.error(&format!("{DISCARDED} {OUT_OF_MEMORY}"));
        }
        if self.has_changed(keys) {
            return out.null_array();
        }

        let begin = out.len();
        out.array(len(self.exec));
        keys.transaction_bound = keys.growth_bound(out);
        if !runs_scripts && !loads_scripts && !amplifies {
            self.queued.iter_mut().for_each(|queued| call(keys, queued, out));
        } else if let Err(reason) = self.execute_or_roll_back(keys, runs_scripts, out) {
            keys.statistics.rejected_transactions.add(1);
            out.truncate(begin);
            out.error(&format!("{DISCARDED} {reason}"));
        }
        keys.transaction_bound = None;
    }

    fn execute_or_roll_back(
        &mut self,
        keys: &mut Keyspace,
        runs_scripts: bool,
        out: &mut Replies<'_>,
    ) -> Result<(), String> {
        let (settings, scripts) = (keys.settings, keys.script_checkpoint());
        let budget = settings.script_steps;
        let total = if runs_scripts { BUDGETS * budget } else { u64::MAX };
        keys.scripts.spent_max = keys.scripts.spent.saturating_add(total);
        (keys.scripts.has_rejected, keys.scripts.lacked_memory) = (false, false);
        keys.scripts.has_overgrown = false;

        keys.begin_undoable();
        let outcome = (1..).zip(&mut self.queued).try_for_each(|(position, queued)| {
            call_metered(keys, queued, out);
            let is_exceeded = |bound: &Bound| {
                keys.scripts.has_overgrown
                    || bound.is_exceeded_by(keys)
                    || bound.reply_room_bytes(out) == 0
            };
            if let Some(bound) = keys.transaction_bound.filter(is_exceeded) {
                return Err(bound.error());
            }
            match &keys.scripts {
                scripts if scripts.lacked_memory => Err(OUT_OF_MEMORY.into()),
                scripts if scripts.spent + u64::from(scripts.has_rejected) > scripts.spent_max => {
                    Err(format!("its commands take more than {total} steps together. {ADVICE}"))
                }
                scripts if scripts.has_rejected => Err(format!(
                    "its command {position} exceeds a limit of scripts, such as {budget} steps. {ADVICE}"
                )),
                _ => Ok(()),
            }
        });

        keys.end_undoable(outcome.is_err());
        keys.scripts.spent_max = u64::MAX;
        if outcome.is_err() {
            keys.settings = settings;
            keys.roll_back_scripts(scripts);
        }
        outcome
    }

    /// Whether any watched key has changed since `WATCH`.
    fn has_changed(&self, keys: &Keyspace) -> bool {
        let watched = self.exec.get(2..).unwrap_or_default();
        watched.chunks(2).any(|pair| {
            let revision = pair.get(1).and_then(|revision| number(revision).ok());
            revision != Some(keys.revision(pair[0]))
        })
    }
}
