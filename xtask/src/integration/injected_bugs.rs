//! Checks that each bug of `concord sim --weaken` violates the same rule in debug and release
//! builds. A debug assertion that an injected bug can break would hide the rule behind a panic.

use std::process::Command;

use crate::campaign::{self, Profile, Program};
use crate::shell;
use crate::workspace::Workspace;

/// Returns the number of bugs that the simulator found, and a message for each that differs.
pub(super) fn compare_builds(workspace: &Workspace) -> Result<(usize, Vec<String>), String> {
    let release = campaign::build(workspace, Profile::Release)?;
    let debug = campaign::build(workspace, Profile::Debug)?;
    let list = shell::check(weaken(&release))?;

    let mut found = 0;
    let mut differences = Vec::new();
    for bug in names(&list) {
        for campaign in release.sim(&["--weaken", bug])? {
            let Some(seed) = campaign.first_violating_seed() else { continue };
            found += 1;

            let expected = violation(&release, bug, seed)?;
            let actual = violation(&debug, bug, seed)?;
            if expected.is_none() || actual != expected {
                differences.push(format!(
                    "`concord sim --weaken {bug} --seed {seed}`: release reports {expected:?}, \
                     and debug {actual:?}"
                ));
            }
        }
    }

    if found == 0 {
        return Err("`concord sim --weaken` found no injected bug".to_owned());
    }
    Ok((found, differences))
}

fn weaken(program: &Program) -> Command {
    let mut command = Command::new(program.path());
    command.args(["sim", "--weaken"]);
    command
}

/// The names in the list of bugs. They are indented less than their descriptions.
fn names(list: &str) -> impl Iterator<Item = &str> {
    list.lines().filter_map(|line| line.strip_prefix("  ")).filter(|line| !line.starts_with(' '))
}

/// The violation of one run. `--trace` skips the minimization, which is slow in a debug build.
fn violation(program: &Program, bug: &str, seed: u64) -> Result<Option<String>, String> {
    let mut command = weaken(program);
    command.args([bug, "--seed", &seed.to_string(), "--trace"]);
    let (_, trace) = shell::stdout(command)?;
    Ok(trace.lines().find_map(|line| line.strip_prefix("violated: ")).map(str::to_owned))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_skip_protocols_and_descriptions() {
        let list = "raft:\n  votes-twice\n      one vote\npaxos:\n  forgets\nInject a bug\n";
        assert_eq!(names(list).collect::<Vec<_>>(), ["votes-twice", "forgets"]);
    }
}
