#![doc = include_str!("../README.md")]

mod bench;
mod builds;
mod campaign;
mod checkout;
mod ci;
mod compat;
mod dist;
mod findings;
mod fix;
mod golden;
mod hosts;
mod integration;
mod lints;
mod markdown;
mod mirror;
mod mutants;
mod package;
mod readme;
mod scope;
mod shell;
mod sources;
mod table;
mod workspace;

use std::process::ExitCode;

use clap::{Parser, Subcommand};

/// The tasks of the Concord workspace.
#[derive(Debug, Parser)]
#[command(
    name = "cargo xtask",
    bin_name = "cargo xtask",
    after_help = "Example: cargo xtask ci --only format,clippy,layers,tidy"
)]
struct Cli {
    #[command(subcommand)]
    task: Task,
}

#[derive(Debug, Subcommand)]
enum Task {
    /// Runs the CI checks, without changing files.
    Ci(ci::Args),
    /// Runs long simulation campaigns and the determinism check.
    Integration(integration::Args),
    /// Kills, pauses and partitions real servers, and checks the clients' history.
    Hosts(hosts::Args),
    /// Runs mutation tests: removing a safety check must fail a named test.
    Mutants(mutants::Args),
    /// Runs the documented programs of the previous release against the current crates.
    Compat(compat::Args),
    /// Runs the benchmarks against other libraries.
    Bench(bench::Args),
    /// Measures the CPU time of a clean build of each library.
    Builds(builds::Args),
    /// Builds a binary release archive of `concord`.
    Dist(dist::Args),
    /// Generates packages of the libraries for a registry, without publishing them.
    Package(package::Args),
    /// Applies clippy's suggestions and formats the workspace (changes files).
    Fix(fix::Args),
    /// Rewrites the hashes, state counts and golden files of the tests (changes files).
    Golden(golden::Args),
}

/// The result of a task: whether every check passed, or the reason why it could not be done.
type TaskResult = Result<bool, String>;

fn main() -> ExitCode {
    let result = match Cli::parse().task {
        Task::Ci(args) => ci::run(&args),
        Task::Integration(args) => integration::run(&args),
        Task::Hosts(args) => hosts::run(&args),
        Task::Mutants(args) => mutants::run(&args),
        Task::Compat(args) => compat::run(&args),
        Task::Bench(args) => bench::run(&args),
        Task::Builds(args) => builds::run(&args),
        Task::Dist(args) => dist::run(&args),
        Task::Package(args) => package::run(&args),
        Task::Fix(args) => fix::run(&args),
        Task::Golden(args) => golden::run(&args),
    };
    match result {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(message) => {
            eprintln!("xtask: {message}");
            ExitCode::from(2)
        }
    }
}

#[cfg(test)]
mod tests {
    use clap::CommandFactory;

    use super::*;

    #[test]
    fn cli_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_shows_an_example() {
        for command in Cli::command().get_subcommands() {
            let help = command.clone().render_long_help().to_string();
            let example = format!("cargo xtask {}", command.get_name());
            assert!(help.contains(&example), "no example in:\n{help}");
        }
    }
}
