//! Rounds in child processes. This isolates peak memory and allocator state, and allows a runaway
//! contender to be killed.

use std::ffi::OsStr;
use std::process::Command;
use std::time::Duration;

use clap::Args;

use super::{Timed, interleave, run_child, this_program};
use crate::{Error, Options};

/// Options of a benchmark that runs itself again for each measurement.
#[derive(Args, Clone, Debug)]
pub struct Isolation {
    /// Run only this case
    #[arg(long, value_name = "NAME")]
    only: Option<String>,
    /// Timeout of each measurement, in seconds of wall-clock time
    #[arg(long = "patience", value_name = "SECONDS", default_value_t = 60)]
    timeout_s: u64,
    /// Internal: the case that this child process measures
    #[arg(long = "one", hide = true, requires = "child_contender")]
    child_case: Option<String>,
    /// Internal: the library that this child process measures
    #[arg(long = "by", hide = true)]
    child_contender: Option<String>,
}

impl Isolation {
    /// In a child process, the case and the contender whose [`Round`](super::Round) it must print
    /// as JSON.
    #[must_use]
    pub fn assignment(&self) -> Option<(&str, &str)> {
        self.child_case.as_deref().zip(self.child_contender.as_deref())
    }

    /// Checks that `--only` is one of `names`.
    ///
    /// # Errors
    ///
    /// [`Error::Refused`], which lists the names.
    pub fn check_selection(&self, names: &[&str]) -> Result<(), Error> {
        match self.only.as_deref() {
            Some(only) if !names.contains(&only) => Err(Error::Refused {
                contender: "the benchmark",
                why: format!("unknown case {only:?}: the cases are {}", names.join(", ")),
            }),
            _ => Ok(()),
        }
    }

    /// Whether to run a case. `--only` overrides `--quick`.
    #[must_use]
    pub fn selects(&self, case: &str, is_quick: bool, options: Options) -> bool {
        self.only.as_deref().map_or(is_quick || !options.quick, |only| only == case)
    }

    /// Measures a case in interleaved rounds. Each child also receives `arguments`.
    ///
    /// # Errors
    ///
    /// [`Error::Child`] if a process cannot be started, or prints invalid output.
    pub fn time(
        &self,
        case: &str,
        contenders: &[&str],
        arguments: &[&OsStr],
        options: Options,
    ) -> Result<Vec<Timed>, Error> {
        let program = this_program()?;
        interleave(contenders, options.samples(), |index| {
            let mut command = Command::new(&program);
            command.args(["--one", case, "--by", contenders[index]]).args(arguments);
            run_child(&mut command, Some(Duration::from_secs(self.timeout_s)))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_overrides_quick_and_must_name_a_case() {
        let all = Isolation { only: None, timeout_s: 1, child_case: None, child_contender: None };
        let one = Isolation { only: Some("slow".to_owned()), ..all.clone() };
        let selected = |isolation: &Isolation, quick| {
            let options = Options { quick, ..Options::default() };
            [isolation.selects("fast", true, options), isolation.selects("slow", false, options)]
        };

        assert_eq!(selected(&all, false), [true, true]);
        assert_eq!(selected(&all, true), [true, false]);
        assert_eq!(selected(&one, true), [false, true]);
        assert_eq!(one.check_selection(&["fast", "slow"]), Ok(()));
        assert!(one.check_selection(&["fast"]).is_err());
    }
}
