//! Warnings about flags that a scripted run ignores.

use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Command, FromArgMatches};

use crate::say::log;

/// The IDs of the flags that only a run from a seed uses.
const SEEDED: [&str; 8] =
    ["protocol", "nodes", "clients", "ops", "faults", "shard", "from_ms", "verbose"];

/// Those of [`SEEDED`] that the command line has, even with their default values.
#[derive(Debug)]
pub(super) struct GivenFlags(Vec<&'static str>);

impl GivenFlags {
    pub(super) fn warn_for_scenario(&self) {
        self.0.iter().for_each(|id| warn(id, "a scenario is a fixed, scripted run"));
    }

    pub(super) fn warn_for_script(&self) {
        let ignored = self.0.iter().filter(|id| **id != "protocol");
        ignored.for_each(|id| warn(id, "the script determines the run"));
    }
}

fn warn(id: &str, reason: &str) {
    log!("warning: --{} has no effect: {reason}", id.replace('_', "-"));
}

impl FromArgMatches for GivenFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let is_given = |id: &&str| matches.value_source(id) == Some(ValueSource::CommandLine);
        Ok(Self(SEEDED.into_iter().filter(is_given).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

/// It adds no argument of its own.
impl Args for GivenFlags {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
