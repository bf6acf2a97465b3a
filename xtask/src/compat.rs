//! `cargo xtask compat`: what the previous release documented still works with the current crates.
//!
//! 1. [`release`] collects the release's programs: the code [`blocks`] of its pages and rustdoc,
//!    except those of [`hidden`] items, and its examples.
//! 2. [`user`] compiles and runs them in a package outside the workspace.
//! 3. [`names`] looks for the release's crates, features, flags, JSON fields and metrics.
//! 4. [`breaks`] compares what failed with the list of intended breaks.
//!
//! The programs include `concord-demo` and `simulate_raft_rs`. A block's attributes apply as in
//! rustdoc. The task skips the crates without a stable API, but covers the internal crates on which
//! a public library depends.

mod blocks;
mod breaks;
mod hidden;
mod names;
mod release;
mod upgrades;
mod user;

pub(crate) use blocks::readme_programs;

use std::path::PathBuf;
use std::process::Command;

use crate::checkout::Checkout;
use crate::findings::Findings;
use crate::workspace::{Workspace, read};
use crate::{TaskResult, shell};
use breaks::{Intended, Stage};
use release::Release;
use user::UserPackage;

/// The commit of the previous release.
const RELEASE: &str = "b449b6fd";

/// `cargo xtask compat`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask compat --no-run")]
pub(crate) struct Args {
    /// Compile the programs without running them, as the CI step `compat` does.
    #[arg(long)]
    no_run: bool,
    /// Only test upgrades from this earlier `concord` or `concord-server` binary.
    #[arg(long, value_name = "PATH", conflicts_with = "no_run")]
    binary: Option<PathBuf>,
}

/// What to do with the programs.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
enum Mode {
    Compile,
    Run,
}

pub(crate) fn run(args: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    if let Some(binary) = &args.binary {
        return upgrades::run(&workspace, binary);
    }

    eprintln!("     the programs of {RELEASE} ...");
    let findings = check(&workspace, if args.no_run { Mode::Compile } else { Mode::Run })?;
    for text in findings.failures.iter().chain(&findings.notes) {
        println!("{text}");
    }
    println!("{}", findings.verdict());
    Ok(findings.failures.is_empty())
}

/// The CI step `compat`.
pub(crate) fn step(workspace: &Workspace) -> Findings {
    let mut exists = Command::new("git");
    exists.args(["cat-file", "-e", RELEASE]).current_dir(&workspace.root);
    if !shell::succeeds(exists) {
        let absent = format!("commit {RELEASE}: `compat` needs a clone with the full history");
        return Findings { absent: vec![absent], is_skipped: true, ..Findings::default() };
    }
    check(workspace, Mode::Compile).into()
}

fn check(workspace: &Workspace, mode: Mode) -> Result<Findings, String> {
    let intended = Intended::parse(&read(&workspace.root.join(breaks::LIST))?)?;
    let scratch = workspace.scratch().join("compat");
    let release = Release::load(Checkout::of(workspace, RELEASE, &scratch)?)?;
    let mut findings = Findings::default();

    let programs = release.programs(&mut findings)?;
    let user = UserPackage::write(workspace, &release, &programs, &scratch.join("user"))?;
    let mut found = user.check(mode, &mut findings)?;
    found.extend(names::removed(&release, workspace, &mut findings)?);

    let stages: &[Stage] = match mode {
        Mode::Compile => &[Stage::Compile, Stage::Removed],
        Mode::Run => &[Stage::Compile, Stage::Run, Stage::Removed],
    };
    let changelog = read(&workspace.root.join(breaks::CHANGELOG))?;
    findings.failures.extend(intended.missing_headings(&changelog));
    findings.failures.extend(intended.obsolete(&found, stages));
    findings.failures.extend(intended.unlisted(&found));
    findings.note(format!("{} breaks found, {} listed", found.len(), intended.count()));
    Ok(findings)
}
