//! Script budget: the steps and the memory that one `EVAL`, `FCALL`, `SCRIPT LOAD` or `FUNCTION`
//! command may take.
//!
//! From cluster version 5 on, each command has its own budget: the `script-max-steps` setting, or
//! the remainder of its transaction's budget if that is less. In earlier versions, all scripts in a
//! log entry share [`legacy::STEPS_MAX`].

use redis_lua::{Allowance, Dialect, Run, Vm};

use super::super::keyspace::Keyspace;
use super::legacy;
use crate::Replies;

/// A script's memory limit is proportional to `script-max-steps`, within these bounds.
const BYTES_PER_STEP: u64 = 5;
const BYTES_MIN: u64 = 16 << 20;
const BYTES_MAX: u64 = 2 << 30;

/// The step and memory budget of one command.
#[derive(Debug)]
pub(super) struct Budget {
    granted: u64,
    pub(super) left: u64,
    bytes: u64,
    dialect: Dialect,
}

/// Why a script did not produce a reply.
#[derive(Debug)]
pub(super) enum Failure {
    /// An error that Redis also returns.
    Error(String),
    /// One of this server's limits. The command is rolled back.
    Limit(Limit),
}

#[derive(Debug)]
pub(super) enum Limit {
    CompileSteps,
    Steps,
    Memory,
    /// A script or library is too long. The text is the whole error.
    Size(String),
}

impl<T: Into<String>> From<T> for Failure {
    fn from(text: T) -> Self {
        Self::Error(text.into())
    }
}

impl Budget {
    /// Charges for compiling a source.
    pub(super) fn compile(&mut self, text: &[u8]) -> Result<(), Failure> {
        let left = self.left.checked_sub(self.dialect.compile_steps(text) as u64);
        self.left = left.ok_or(Failure::Limit(Limit::CompileSteps))?;
        Ok(())
    }

    /// Ends a run that began with [`Self::allowance`], and deducts its steps.
    pub(super) fn settle<T>(&mut self, vm: Vm<'_>, outcome: Run<T>) -> Result<T, Failure> {
        let limit = if vm.heap.meter.is_full() { Limit::Memory } else { Limit::Steps };
        let outcome = vm.heap.meter.check().and(outcome);
        self.left = vm.steps_left();
        vm.finish();
        outcome.map_err(|_| Failure::Limit(limit))
    }

    pub(super) const fn allowance(&self) -> Allowance {
        Allowance { steps: self.left, bytes: self.bytes }
    }
}

/// Runs a command within its budget. The command writes its reply unless it fails.
pub(super) fn within(
    keys: &mut Keyspace,
    out: &mut Replies<'_>,
    body: impl FnOnce(&mut Keyspace, &mut Budget, &mut Replies<'_>) -> Result<(), Failure>,
) {
    let is_metered = keys.version().meters_each_script();
    let granted = match is_metered {
        true => keys
            .settings
            .script_steps
            .min(keys.scripts.spent_max.saturating_sub(keys.scripts.spent)),
        false => legacy::STEPS_MAX - keys.scripts.spent,
    };
    let bytes = match is_metered {
        true => {
            keys.settings.script_steps.saturating_mul(BYTES_PER_STEP).clamp(BYTES_MIN, BYTES_MAX)
        }
        false => u64::MAX,
    };
    let mut budget =
        Budget { granted, left: granted, bytes, dialect: super::dialect(keys.version()) };

    let checkpoint = keys.script_checkpoint();
    keys.scripts.has_overgrown = false;
    let outcome = body(keys, &mut budget, out);
    keys.scripts.spent += budget.granted - budget.left;
    let limit = match outcome {
        Ok(()) => return,
        Err(Failure::Error(text)) => return out.error(&text),
        Err(Failure::Limit(limit)) => limit,
    };

    keys.statistics.rejected_scripts.add(1);
    if is_metered {
        keys.scripts.has_rejected = true;
        keys.roll_back_scripts(checkpoint);
    }
    if let Some(bound) = keys.growth_bound(out).filter(|_| keys.scripts.has_overgrown) {
        return out.error(&bound.error());
    }
    let subject = match limit {
        Limit::Size(text) => return out.error(&text),
        Limit::Memory => {
            return out.error(&format!(
                "{REJECTED}: it needs more than {bytes} bytes of memory. {ADVICE}"
            ));
        }
        Limit::CompileSteps => "compiling it",
        Limit::Steps => "it",
    };
    out.error(&match () {
        () if !is_metered => format!(
            "ERR script refused, nothing was changed: {subject} takes more than {} steps. \
             Scripts that arrive together share them",
            legacy::STEPS_MAX
        ),
        () if granted < keys.settings.script_steps => format!(
            "{REJECTED}: {subject} takes more than the {granted} steps that its transaction has left. {ADVICE}"
        ),
        () => format!("{REJECTED}: {subject} takes more than {granted} steps. {ADVICE}"),
    });
}

const REJECTED: &str = "ERR script refused, nothing was changed";
const ADVICE: &str = "CONFIG SET script-max-steps raises the limit";
