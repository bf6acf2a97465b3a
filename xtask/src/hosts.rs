//! `cargo xtask hosts`: long fault injection tests on real server processes.

use std::process::Command;

use crate::ci::ReleaseBinaries;
use crate::workspace::Workspace;
use crate::{TaskResult, shell};

const FAULTS: &str = "hosts::cluster_stays_linearizable_under_process_and_network_faults";
const OPERATORS: &str = "operators::operator_actions_preserve_data_and_availability";

/// Runs a command in unprivileged namespaces, where tests can mount small disks and have all ports
/// to themselves.
const UNSHARE_ARGS: [&str; 6] = [
    "--map-root-user",
    "--mount",
    "--net",
    "sh",
    "-c",
    "ip link set lo up && TEST_HOSTS_MOUNTS=1 exec \"$@\"",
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

pub(crate) fn run(args: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    let test = if args.operators { OPERATORS } else { FAULTS };
    eprintln!("     building the release binaries ...");
    let binaries = ReleaseBinaries::build(&workspace)?;

    // Build first, because the namespace has no network.
    let mut build = binaries.cargo_test(&workspace);
    build.arg("--no-run");
    if !shell::show(build)? {
        return Ok(false);
    }

    let mut command = in_namespaces(binaries.cargo_test(&workspace));
    command.args(["--", "--exact", test, "--include-ignored", "--nocapture"]);
    let settings = [
        ("SEEDS", args.seeds),
        ("FIRST_SEED", args.first_seed),
        ("SECONDS", args.seconds),
        ("NODES", args.nodes),
    ];
    for (name, value) in settings {
        command.env(format!("TEST_HOSTS_{name}"), value.to_string());
    }
    shell::show(command)
}

/// Wraps the command in its own namespaces, if the system allows that.
fn in_namespaces(command: Command) -> Command {
    let mut probe = Command::new("unshare");
    probe.args(UNSHARE_ARGS).args(["sh", "true"]);
    if !shell::succeeds(probe) {
        println!("unshare is unavailable: full disks will not be tested");
        return command;
    }

    let mut unshare = Command::new("unshare");
    unshare.args(UNSHARE_ARGS).arg("sh").arg(command.get_program()).args(command.get_args());
    for (name, value) in command.get_envs() {
        match value {
            Some(value) => unshare.env(name, value),
            None => unshare.env_remove(name),
        };
    }
    if let Some(dir) = command.get_current_dir() {
        unshare.current_dir(dir);
    }
    unshare
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn referenced_tests_exist() {
        let workspace = Workspace::load().unwrap();
        for test in [FAULTS, OPERATORS] {
            let [.., module, name] = test.split("::").collect::<Vec<_>>()[..] else {
                panic!("{test} has no module");
            };
            let file = format!("crates/concord-server/tests/servers/{module}.rs");
            let source = crate::workspace::read(&workspace.root.join(file)).unwrap();
            assert!(source.contains(&format!("fn {name}()")));
        }
    }
}
