//! The CI steps of `--platforms`: targets other than the host.
//!
//! They use the toolchain that `.ci/toolchains` installs, and fail without it. Code for another
//! target is only type-checked, which needs neither a linker nor a C compiler for it. Any warning
//! is a failure. Only the step `32-bit` runs tests on another target.
//!
//! The tests and the criterion benchmark of `benches` need a C compiler, so they are left out.

use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;
use std::{env, fs};

use super::cargo::{run_tests, skipped_tests, with, with_huge_pages};
use super::{defaults, standalone};
use crate::findings::Findings;
use crate::lints::Lints;
use crate::scope::Scope;
use crate::workspace::{BENCHES, Workspace, read, write};
use crate::{markdown, shell};

const WINDOWS: &str = "x86_64-pc-windows-msvc";
const MACOS: &str = "aarch64-apple-darwin";
const LINUX_32_BIT: &str = "i686-unknown-linux-gnu";
const WASM: &str = "wasm32-unknown-unknown";
const BARE_METAL: &str = "thumbv7em-none-eabi";

/// The crates that must be `no_std`. Without that attribute, a crate fails the step `bare-metal`,
/// whose target has no `std`.
const NO_STD: &[&str] = &[
    "cap-model",
    "clocks",
    "consistency",
    "consistency-history",
    "consistency-isolation",
    "consistency-linearizable",
    "crdt",
    "diagram",
    "kv",
    "objects",
    "paxos-core",
    "quorum",
    "raft-core",
    "replica",
    "snapshot",
    "staleness",
    "stores",
    "strategy",
    "transport",
];

/// The only features of those crates that may require `std`.
const NEEDS_STD: &[&str] = &["default", "std", "weaken"];

/// The example of `service` takes about a second.
const EXAMPLE_LIMIT: Duration = Duration::from_secs(120);

/// The CI step `portable`: one check of the libraries and programs for Windows. The steps `windows`
/// and `macos` also check the tests.
pub(super) fn portable(workspace: &Workspace) -> Findings {
    let run = || {
        let mut command = Toolchain::find(workspace)?.check(&workspace.selection());
        let without_c = ring_override(&read(&workspace.root.join("Cargo.lock"))?, WINDOWS)?;
        command.args(["--target", WINDOWS, "--config", &without_c]);
        deny_warnings(command).map(|()| passed(WINDOWS))
    };
    run().into()
}

/// The CI step `windows`.
pub(super) fn windows(workspace: &Workspace) -> Findings {
    operating_system(workspace, WINDOWS).into()
}

/// The CI step `macos`.
pub(super) fn macos(workspace: &Workspace) -> Findings {
    operating_system(workspace, MACOS).into()
}

fn operating_system(workspace: &Workspace, target: &str) -> Result<Findings, String> {
    let toolchain = Toolchain::find(workspace)?;
    // Dependencies differ by target, so repeat the check of the step `defaults` for this target.
    defaults::builds_are_shared(workspace, Some(target))?;

    // The tests of `benches` are omitted, because a dependency of criterion compiles C.
    let ordinary = with(Vec::new(), &["--lib", "--bins", "--examples", "--tests"]);
    let skipped = skipped_tests(workspace.selected().filter(|package| package.name != BENCHES));
    let without_c = ring_override(&read(&workspace.root.join("Cargo.lock"))?, target)?;
    for targets in [ordinary, skipped] {
        let mut command = toolchain.check(&workspace.selection_with_benches());
        command.args(targets).args(["--target", target, "--config", &without_c]);
        deny_warnings(command)?;
    }
    Ok(passed(target))
}

/// The Cargo setting that replaces the build script of `ring`, which compiles C. Its key is the
/// `links` name of that crate, which contains the version.
fn ring_override(lock: &str, target: &str) -> Result<String, String> {
    let version = lock.split_once("name = \"ring\"\nversion = \"");
    let version = version.and_then(|(_, rest)| rest.split('"').next());
    let version = version.ok_or("Cargo.lock has no package `ring`")?.replace('.', "_");
    Ok(format!("target.{target}.ring_core_{version}_.rustc-link-lib=[]"))
}

/// The CI step `wasm`: the `no_std` crates, with their default features.
pub(super) fn wasm(workspace: &Workspace) -> Findings {
    let run = || {
        let mut command = Toolchain::find(workspace)?.check(&no_std_selection(workspace)?);
        command.args(["--target", WASM]);
        deny_warnings(command).map(|()| passed(WASM))
    };
    run().into()
}

/// The CI step `bare-metal`: the `no_std` crates, without their default features.
pub(super) fn bare_metal(workspace: &Workspace) -> Findings {
    let run = || {
        let mut command = Toolchain::find(workspace)?.check(&no_std_selection(workspace)?);
        command.args(["--no-default-features", "--target", BARE_METAL]);
        // Not every distribution of Rust has a prebuilt `core` for this target.
        command.arg("-Zbuild-std=core,alloc").env("RUSTC_BOOTSTRAP", "1");
        deny_warnings(command).map(|()| passed(BARE_METAL))
    };
    run().into()
}

/// Arguments that select the `no_std` crates, with all features that work without `std`.
fn no_std_selection(workspace: &Workspace) -> Result<Vec<String>, String> {
    let mut selection = Vec::new();
    for name in NO_STD {
        let features = workspace.require(name)?.features.keys();
        let features = features.filter(|feature| !NEEDS_STD.contains(&feature.as_str()));
        selection.push(format!("--package={name}"));
        selection.extend(features.map(|feature| format!("--features={name}/{feature}")));
    }
    Ok(selection)
}

/// The CI step `32-bit`: the ordinary tests of the core crates and their dependencies, with the
/// `usize` of wasm32 and bare metal.
pub(super) fn linux_32_bit(workspace: &Workspace) -> Findings {
    if !cfg!(all(target_os = "linux", target_arch = "x86_64")) {
        let absent = vec!["x86-64 Linux: no test ran with 32 bits".to_owned()];
        return Findings { absent, is_skipped: true, ..Findings::default() };
    }

    let run = || {
        let mut command = Toolchain::find(workspace)?.cargo("test");
        check_32_bit_linker(workspace)?;

        let scope = Scope::libraries(workspace);
        let libraries = workspace.libraries().filter(|package| scope.contains(&package.name));
        command.args(libraries.map(|package| format!("--package={}", package.name)));
        command.args(["--all-features", "--tests", "--no-fail-fast", "--target", LINUX_32_BIT]);
        // Not every distribution of Rust has a prebuilt `std` for this target.
        command.arg("-Zbuild-std").env("RUSTC_BOOTSTRAP", "1");
        Ok(run_tests(command, &[]))
    };
    run().into()
}

/// Fails at once if the tests would fail to link after minutes of compiling.
fn check_32_bit_linker(workspace: &Workspace) -> Result<(), String> {
    let directory = workspace.scratch().join("32-bit");
    write(&directory.join("main.c"), b"int main(void) { return 0; }\n")?;
    let mut command = Command::new("cc");
    command.args(["-m32", "main.c"]).current_dir(directory);
    shell::check(command).map(drop).map_err(|error| {
        format!("cannot link a 32-bit program: on Debian, install gcc-multilib\n{error}")
    })
}

/// The CI step `poll-selector`: runs the README example of `service` on mio's `poll` selector. Like
/// the Windows selector, and unlike epoll, it reports a socket as ready again only after an
/// operation has returned `WouldBlock`.
pub(super) fn poll_selector(workspace: &Workspace) -> Findings {
    let run = || {
        let program = build_on_poll(workspace)?;

        // The flag is unsupported, so a later mio may ignore it.
        let bytes = fs::read(&program).map_err(|it| format!("{}: {it}", program.display()))?;
        if String::from_utf8_lossy(&bytes).contains("epoll_wait") {
            return Err("the example still uses epoll: this step tests nothing".to_owned());
        }

        let run = shell::run(Command::new(program), Some(EXAMPLE_LIMIT))?;
        if run.status.is_none() {
            return Err(format!("the example did not exit within {} s", EXAMPLE_LIMIT.as_secs()));
        }
        run.checked("the example of service").map(|_| Findings::default())
    };
    run().into()
}

/// Builds the example as a standalone package, to avoid the dev-dependencies of `service`.
fn build_on_poll(workspace: &Workspace) -> Result<PathBuf, String> {
    let service = workspace.require("service")?;
    let readme = read(&service.dir().join("README.md"))?;
    let example = markdown::first_example(&readme);
    let example = example.ok_or("the README of `service` has no example")?;

    let directory = workspace.scratch().join("poll-selector");
    let manifest = standalone::manifest("example", "", service)
        + "\n[dependencies.serde]\nversion = \"1\"\nfeatures = [\"derive\"]\n";
    standalone::scratch(workspace, &directory, &manifest, "//! Only a binary.\n")?;
    write(&directory.join("src/main.rs"), example.as_bytes())?;

    let mut build = with_huge_pages(shell::cargo());
    build.args(["build", "--quiet", "--color=never", "--target-dir=target"]);
    build.current_dir(&directory).env("RUSTFLAGS", "--cfg mio_unsupported_force_poll_poll");
    match Lints::of_compiler(workspace) {
        Lints::Enforced => deny_warnings(build)?,
        Lints::Advisory => drop(shell::check(build)?),
    }
    Ok(directory.join("target/debug/example").with_extension(env::consts::EXE_EXTENSION))
}

/// The compiler that `.ci/toolchains` has installed.
#[derive(Debug)]
struct Toolchain<'a> {
    workspace: &'a Workspace,
    /// The directory of its `cargo` and `rustc`.
    bin: PathBuf,
}

impl<'a> Toolchain<'a> {
    fn find(workspace: &'a Workspace) -> Result<Self, String> {
        let bin = workspace.root.join("target/toolchains/cross/bin");
        let mut rustc = Command::new(bin.join("rustc"));
        rustc.arg("--version");
        shell::check(rustc).map_err(|error| {
            format!("the toolchain for other targets is missing: run .ci/toolchains\n{error}")
        })?;
        Ok(Self { workspace, bin })
    }

    fn check(&self, selection: &[String]) -> Command {
        let mut command = with_huge_pages(self.cargo("check"));
        command.arg("--keep-going").args(selection);
        command
    }

    /// All targets share their build scripts and procedural macros.
    fn cargo(&self, subcommand: &str) -> Command {
        let mut command = shell::cargo_at(self.bin.join("cargo"));
        command.args([subcommand, "--quiet", "--color=never", "--locked"]);
        // `.ci/toolchains` says why this compiler is older than the `rust-version`.
        command.arg("--ignore-rust-version");
        command.current_dir(&self.workspace.root);
        command.env("RUSTC", self.bin.join("rustc"));
        command.env("CARGO_TARGET_DIR", self.workspace.scratch().join("cross"));
        command
    }
}

/// Runs a quiet Cargo command, which must succeed without warnings. `-D warnings` is not used,
/// because the first crate with a warning would stop the build and hide the warnings of its
/// dependents.
fn deny_warnings(command: Command) -> Result<(), String> {
    let line = shell::line(&command);
    let output = shell::check(command)?;
    if output.lines().any(|line| line.starts_with("warning")) {
        return Err(format!("`{line}` has warnings:\n{}", shell::tail(&output, 150)));
    }
    Ok(())
}

fn passed(note: impl Into<String>) -> Findings {
    Findings { notes: vec![note.into()], ..Findings::default() }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_toolchain_fails_the_step() {
        let mut workspace = Workspace::load().unwrap();
        workspace.root.push("xtask");
        for step in [portable, windows, macos, wasm, bare_metal] {
            let findings = step(&workspace);
            assert!(findings.failures[0].contains("run .ci/toolchains"), "{findings:?}");
        }
    }

    #[test]
    fn list_has_exactly_the_no_std_crates() {
        let workspace = Workspace::load().unwrap();
        let no_std = workspace.libraries().filter(|package| {
            let source = read(package.library().unwrap()).unwrap();
            source.lines().any(|line| line == "#![no_std]")
        });

        let mut names: Vec<_> = no_std.map(|package| package.name.as_str()).collect();
        names.sort_unstable();
        assert_eq!(names, NO_STD);
    }

    #[test]
    fn compiler_warning_is_a_failure() {
        let directory = Workspace::load().unwrap().scratch().join("test-warning");
        let compile = |source: &str| {
            write(&directory.join("main.rs"), source.as_bytes()).unwrap();
            let mut rustc = Command::new("rustc");
            rustc.args(["--emit=metadata", "main.rs"]).current_dir(&directory);
            deny_warnings(rustc)
        };
        assert_eq!(compile("fn main() {}"), Ok(()));
        assert!(compile("fn main() {} fn unused() {}").unwrap_err().contains("has warnings"));
    }

    #[test]
    fn ring_override_follows_the_locked_version() {
        let setting = ring_override("name = \"ring\"\nversion = \"0.18.2\"\n", "a-b");
        assert_eq!(setting.unwrap(), "target.a-b.ring_core_0_18_2_.rustc-link-lib=[]");
    }
}
