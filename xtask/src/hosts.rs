//! `cargo xtask hosts`: long fault injection tests on real server processes.

use std::process::Command;

use crate::ci::Shipped;
use crate::workspace::Workspace;
use crate::{Answer, shell};

const FAULTS: &str =
    "serve::hosts::processes_stay_linearizable_while_they_are_killed_paused_and_cut_off";
const OPERATORS: &str = "serve::operators::operators_lose_nothing_and_stop_no_healthy_majority";

/// Runs a command in unprivileged namespaces, where tests can mount small disks and have all ports
/// to themselves.
const APART: [&str; 6] = [
    "--map-root-user",
    "--mount",
    "--net",
    "sh",
    "-c",
    "ip link set lo up && CONCORD_HOSTS_MOUNTS=1 exec \"$@\"",
];

/// `cargo xtask hosts`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask hosts --seeds 3 --seconds 60 --nodes 5")]
pub(crate) struct Args {
    /// The number of consecutive runs; each seed injects different faults.
    #[arg(long, default_value_t = 10, value_name = "N")]
    seeds: u64,
    /// The first seed.
    #[arg(long, default_value_t = 0, value_name = "SEED")]
    first_seed: u64,
    /// The duration of fault injection in each run.
    #[arg(long, default_value_t = 30, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(8..))]
    seconds: u64,
    /// The number of server processes.
    #[arg(long, default_value_t = 3, value_name = "N", value_parser = clap::value_parser!(u64).range(3..=5))]
    nodes: u64,
    /// Inject operator actions and mistakes instead: edited member lists, old data directories,
    /// forced recoveries, joins, wrong clocks, full disks.
    #[arg(long, conflicts_with = "nodes")]
    operators: bool,
}

pub(crate) fn run(args: &Args) -> Answer {
    let workspace = Workspace::load()?;
    let test = if args.operators { OPERATORS } else { FAULTS };
    eprintln!("     the release binaries ...");
    let shipped = Shipped::build(&workspace)?;

    // Build first, because the namespace has no network.
    let mut build = shipped.cargo_test(&workspace);
    build.arg("--no-run");
    if !shell::show(build)? {
        return Ok(false);
    }
    let mut command = apart(shipped.cargo_test(&workspace));
    command.args(["--", "--exact", test, "--include-ignored", "--nocapture"]);
    let settings = [
        ("SEEDS", args.seeds),
        ("FIRST_SEED", args.first_seed),
        ("SECONDS", args.seconds),
        ("NODES", args.nodes),
    ];
    for (name, value) in settings {
        command.env(format!("CONCORD_HOSTS_{name}"), value.to_string());
    }
    shell::show(command)
}

/// Wraps the command in its own namespaces, if the system allows that.
fn apart(command: Command) -> Command {
    let mut trial = Command::new("unshare");
    trial.args(APART).args(["sh", "true"]);
    if !shell::works(trial) {
        println!("unshare does not work here: no disk will be full");
        return command;
    }
    let mut apart = Command::new("unshare");
    apart.args(APART).arg("sh").arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => apart.env(name, value),
            None => apart.env_remove(name),
        };
    }
    if let Some(folder) = command.get_current_dir() {
        apart.current_dir(folder);
    }
    apart
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_tests_exist() {
        let workspace = Workspace::load().unwrap();
        for test in [FAULTS, OPERATORS] {
            let [.., module, name] = test.split("::").collect::<Vec<_>>()[..] else {
                panic!("{test} has no module");
            };
            let file = format!("crates/concord/tests/processes/serve/{module}.rs");
            let source = crate::workspace::read(&workspace.root.join(file)).unwrap();
            assert!(source.contains(&format!("fn {name}()")));
        }
    }
}
