//! A package outside the workspace that compiles and runs the release's programs, as a user would.
//!
//! Linking each block would take most of an hour, so the blocks are modules of one test binary,
//! which is started once for each. Examples, and blocks that must not compile, are binaries of
//! their own.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Mutex;
use std::time::Duration;
use std::{fs, thread};

use serde::Deserialize;
use serde_json::json;

use super::Mode;
use super::blocks::Expect;
use super::breaks::{Break, Stage};
use super::release::{Program, Release, Source};
use crate::ci::standalone;
use crate::findings::{Findings, TestCounts};
use crate::shell;
use crate::workspace::{Workspace, write};

/// The start of the manifest, with the third-party crates that the programs import.
const MANIFEST: &str = r#"[package]
name = "compat-blocks"
edition = "2024"

[workspace]

[lints.rust]
warnings = "allow"

# As in the workspace.
[profile.dev.package]
crc32fast.opt-level = 3
staleness.opt-level = 1

[dependencies]
axum = { version = "0.8", default-features = false, features = ["http1", "json", "tokio"] }
bincode = { version = "2", default-features = false, features = ["alloc", "serde"] }
ciborium = "0.2"
clap = { version = "4", features = ["derive", "env", "wrap_help"] }
crc32fast = { version = "1", default-features = false }
mio = { version = "1", features = ["net", "os-poll"] }
raft = { version = "0.7", default-features = false, features = ["protobuf-codec"] }
redb = "5"
serde = { version = "1", features = ["alloc", "derive", "rc"] }
serde_json = { version = "1", features = ["raw_value"] }
slog = "2"
socket2 = { version = "0.6", features = ["all"] }
tempfile = "3"
tokio = { version = "1", features = ["io-util", "macros", "net", "rt", "sync", "time"] }
"#;

/// The name of the library that contains the blocks.
const BLOCKS: &str = "compat_blocks";

/// The example that would simulate for minutes without optimization, and its arguments.
const SHORTENED: (&str, &str) = ("simulate_raft_rs", "--seeds=100");

const LIMIT: Duration = Duration::from_secs(300);

/// The package, on disk.
#[derive(Debug)]
pub(super) struct UserPackage<'a> {
    workspace: &'a Workspace,
    dir: PathBuf,
    target_dir: PathBuf,
    /// The programs, by the name of their module or binary.
    programs: BTreeMap<String, &'a Program>,
}

/// The results of Cargo's builds.
#[derive(Debug, Default)]
struct Build {
    /// The compiler's errors, by the name of their program.
    errors: BTreeMap<String, Vec<String>>,
    /// The targets that compiled. One that was only checked has no executable.
    executables: BTreeMap<String, Option<PathBuf>>,
}

/// A line of Cargo's JSON output.
#[derive(Debug, Deserialize)]
#[serde(tag = "reason", rename_all = "kebab-case")]
enum CargoLine {
    CompilerMessage {
        target: Target,
        message: Diagnostic,
    },
    CompilerArtifact {
        target: Target,
        executable: Option<PathBuf>,
    },
    #[serde(other)]
    Other,
}

#[derive(Debug, Deserialize)]
struct Target {
    name: String,
}

#[derive(Debug, Deserialize)]
struct Diagnostic {
    level: String,
    rendered: String,
}

impl<'a> UserPackage<'a> {
    pub(super) fn write(
        workspace: &'a Workspace,
        release: &Release,
        programs: &'a [Program],
        dir: &Path,
    ) -> Result<Self, String> {
        let package = Self::new(workspace, programs, dir);
        package.write_files(manifest(workspace, release))?;
        Ok(package)
    }

    /// Returns every program that does not do what its documentation expects.
    pub(super) fn check(&self, mode: Mode, findings: &mut Findings) -> Result<Vec<Break>, String> {
        let build = self.compile(mode)?;
        let mut breaks = Vec::new();
        let mut runnable = Vec::new();
        for (name, program) in &self.programs {
            let errors = build.errors.get(name).map(|errors| errors.concat());
            if let Some(evidence) = compile_failure(&program.expect, errors) {
                breaks.push(Break { stage: Stage::Compile, key: program.key.clone(), evidence });
            } else if matches!(program.expect, Expect::Success | Expect::Panic) {
                runnable.push(name.as_str());
            }
        }

        if mode == Mode::Run {
            findings.note(format!("{} programs ran", runnable.len()));
            breaks.extend(self.run_all(&runnable, &build)?);
        }
        Ok(breaks)
    }

    fn new(workspace: &'a Workspace, programs: &'a [Program], dir: &Path) -> Self {
        let name = |key: &str| format!("compat_{}", key.replace(['/', '.', ':', '-'], "_"));
        let programs = programs.iter().map(|program| (name(&program.key), program)).collect();
        // The workspace's builds of third-party crates are reused where their features are equal.
        let target_dir = workspace.scratch().with_file_name("");
        Self { workspace, dir: dir.to_owned(), target_dir, programs }
    }

    fn write_files(&self, mut manifest: String) -> Result<(), String> {
        for (name, program) in &self.programs {
            let path = match &program.source {
                Source::Example(path) => path.clone(),
                Source::Block(code) => {
                    let path = self.dir.join(format!("src/{name}.rs"));
                    let test =
                        "#[test]\nfn run_main() -> impl std::process::Termination { main() }";
                    write(&path, format!("{code}{test}\n").as_bytes())?;
                    path
                }
            };
            if !is_module(program) {
                let path = json!(path);
                let _ =
                    writeln!(manifest, "\n[[bin]]\nname = {name:?}\npath = {path}\ntest = false");
            }
        }
        standalone::scratch(self.workspace, &self.dir, &manifest, "").map(drop)
    }

    /// Compiles all programs. Each then has an error or an executable.
    fn compile(&self, mode: Mode) -> Result<Build, String> {
        let mut build = Build::default();
        let output = self.cargo(mode, "--bins", &mut build)?;
        let mut binaries = self.programs.iter().filter(|(_, program)| !is_module(program));
        let is_decided = |name| build.errors.contains_key(name) || build.has_compiled(name);
        if !binaries.all(|(name, _)| is_decided(name)) {
            return Err(format!("the dependencies of the programs do not compile:\n{output}"));
        }

        // An error hides those of the compiler's later passes, so the remaining blocks are compiled
        // again until they have none.
        while !build.has_compiled(BLOCKS) {
            let modules = self
                .programs
                .iter()
                .filter(|(name, program)| is_module(program) && !build.errors.contains_key(*name));
            let library: String = modules.map(|(name, _)| format!("mod {name};\n")).collect();
            write(&self.dir.join("src/lib.rs"), library.as_bytes())?;

            let broken_before = build.errors.len();
            let output = self.cargo(mode, "--tests", &mut build)?;
            if !build.has_compiled(BLOCKS) && build.errors.len() == broken_before {
                return Err(format!(
                    "the blocks do not compile, and no error names one:\n{output}"
                ));
            }
        }
        Ok(build)
    }

    /// Adds the results for `targets` to `build`. Returns the errors that belong to no program.
    fn cargo(&self, mode: Mode, targets: &str, build: &mut Build) -> Result<String, String> {
        let subcommand = if mode == Mode::Run { "build" } else { "check" };
        let arguments = [subcommand, targets, "--quiet", "--keep-going", "--message-format=json"];
        let mut command = self.workspace.cargo(&arguments);
        command.arg("--manifest-path").arg(self.dir.join("Cargo.toml"));
        command.arg("--target-dir").arg(&self.target_dir);

        let mut other_errors = String::new();
        for line in shell::run(command, None)?.output.lines() {
            match serde_json::from_str(line) {
                // For the binaries, Cargo also compiles the library while it is empty.
                Ok(CargoLine::CompilerArtifact { target, executable })
                    if target.name != BLOCKS || targets == "--tests" =>
                {
                    build.executables.insert(target.name, executable);
                }
                Ok(CargoLine::CompilerMessage { target, message }) if message.level == "error" => {
                    match self.culprit(&target.name, &message.rendered) {
                        Some(name) => build.errors.entry(name).or_default().push(message.rendered),
                        None => other_errors.push_str(&message.rendered),
                    }
                }
                Ok(_) => {}
                Err(_) => other_errors.extend([line, "\n"]),
            }
        }
        Ok(shell::tail(&other_errors, 100))
    }

    /// The program with this error: the binary, or else the first block whose file it shows.
    fn culprit(&self, target: &str, error: &str) -> Option<String> {
        let mut names = [target].into_iter().chain(error.split(['/', '\\', '.']));
        names.find(|name| self.programs.contains_key(*name)).map(str::to_owned)
    }

    /// Runs the programs on all cores.
    fn run_all(&self, names: &[&str], build: &Build) -> Result<Vec<Break>, String> {
        let queue = Mutex::new(names.iter());
        let next = || queue.lock().expect("no thread panics with the lock").next();
        let work = || -> Vec<_> {
            std::iter::from_fn(next).filter_map(|name| self.run(name, build).transpose()).collect()
        };

        let cores = thread::available_parallelism().map_or(1, usize::from);
        thread::scope(|scope| {
            let workers: Vec<_> = (0..cores).map(|_| scope.spawn(work)).collect();
            workers.into_iter().flat_map(|it| it.join().expect("a worker panicked")).collect()
        })
    }

    fn run(&self, name: &str, build: &Build) -> Result<Option<Break>, String> {
        let program = self.programs[name];
        let target = if is_module(program) { BLOCKS } else { name };
        let executable = build.executables[target].as_ref().expect("the target was linked");

        // Programs write files, and must not find those of another program or an earlier run.
        let dir = self.dir.join("runs").join(name);
        let _ = fs::remove_dir_all(&dir);
        fs::create_dir_all(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;

        let mut command = Command::new(executable);
        command.current_dir(dir).stdin(Stdio::null());
        if is_module(program) {
            // A test runs on a thread, which gets the stack of a main thread.
            command.arg(format!("{name}::")).env("RUST_MIN_STACK", (8 << 20).to_string());
        } else if name.contains(SHORTENED.0) {
            command.arg(SHORTENED.1);
        }

        let run = shell::run(command, Some(LIMIT))?;
        let evidence = match (run.status, &program.expect) {
            (None, _) => format!("it did not exit within {} s", LIMIT.as_secs()),
            _ if is_module(program)
                && run.succeeded()
                && TestCounts::parse(&run.output).run() == 0 =>
            {
                format!("it did not run to its end:\n{}", run.output)
            }
            (Some(status), Expect::Panic) if status.success() => "it did not panic".to_owned(),
            (Some(status), Expect::Success) if !status.success() => shell::tail(&run.output, 40),
            _ => return Ok(None),
        };
        Ok(Some(Break { stage: Stage::Run, key: program.key.clone(), evidence }))
    }
}

impl Build {
    fn has_compiled(&self, target: &str) -> bool {
        self.executables.contains_key(target)
    }
}

/// The manifest without its binaries. Each library has the features of the release that remain.
fn manifest(workspace: &Workspace, release: &Release) -> String {
    let mut manifest = MANIFEST.to_owned();
    for old in release.libraries() {
        if let Some(current) = workspace.package(&old.name) {
            let features = old.features.keys().filter(|it| current.features.contains_key(*it));
            let features = json!(features.collect::<Vec<_>>());
            let path = json!(current.dir());
            let _ = writeln!(manifest, "{} = {{ path = {path}, features = {features} }}", old.name);
        }
    }

    // The programs test for the features of the package that they came from.
    let mut features: BTreeSet<_> = release.libraries().flat_map(|it| it.features.keys()).collect();
    features.retain(|name| *name != "default");
    let _ = writeln!(manifest, "\n[features]\ndefault = {}", json!(features));
    for feature in features {
        let _ = writeln!(manifest, "{feature} = []");
    }
    manifest
}

/// Whether the program is a module of the test binary.
const fn is_module(program: &Program) -> bool {
    matches!(program.source, Source::Block(_)) && !matches!(program.expect, Expect::CompileError(_))
}

/// The evidence, if the compiler's verdict is not the expected one.
fn compile_failure(expect: &Expect, errors: Option<String>) -> Option<String> {
    match (expect, errors) {
        (Expect::CompileError(_), None) => Some("it compiles, but must not".to_owned()),
        (Expect::CompileError(Some(code)), Some(errors)) if !errors.contains(code) => {
            Some(format!("it must fail with {code}, but fails with:\n{errors}"))
        }
        (Expect::CompileError(_), Some(_)) => None,
        (_, errors) => errors,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::compat::blocks;

    /// Blocks with the stage at which they break. Their errors belong to different compiler passes.
    const CASES: [(&str, &str, Option<Stage>); 12] = [
        (
            "",
            "assert_eq!('1'.to_string().parse::<u8>()?, 1);\n# Ok::<_, Box<dyn std::error::Error>>(())",
            None,
        ),
        ("", "use std::gone;", Some(Stage::Compile)),
        ("", "let _: u8 = \"\";", Some(Stage::Compile)),
        ("", "#![deny(unused_must_use)]\n\"\".parse::<u8>();", Some(Stage::Compile)),
        ("", "fn main() -> Result<(), u8> { Err(1) }", Some(Stage::Run)),
        ("test_harness", "#[test]\nfn fails() { panic!() }", Some(Stage::Run)),
        ("no_run", "panic!()", None),
        ("should_panic", "panic!()", None),
        ("should_panic", "", Some(Stage::Run)),
        ("compile_fail,E0308", "let _: u8 = \"\";", None),
        ("compile_fail,E0308", "gone();", Some(Stage::Compile)),
        ("compile_fail", "", Some(Stage::Compile)),
    ];

    #[test]
    fn one_check_finds_every_broken_block() {
        let programs = (0..).zip(CASES).map(|(index, (info, code, _))| {
            let block = &blocks::of_page(&format!("```{info}\n{code}\n```"))[0];
            let source = Source::Block(block.program());
            Program { key: format!("a.md:{index:02}"), source, expect: block.expect().unwrap() }
        });
        let programs: Vec<_> = programs.collect();

        // Its own target directory avoids the lock of the workspace's builds.
        let workspace = Workspace::load().unwrap();
        let dir = workspace.scratch().join("test-compat");
        let mut package = UserPackage::new(&workspace, &programs, &dir);
        package.target_dir = dir.join("target");
        let (without_dependencies, _) = MANIFEST.split_once("# As in").unwrap();
        package.write_files(without_dependencies.to_owned()).unwrap();

        let breaks = package.check(Mode::Run, &mut Findings::default()).unwrap();
        for (program, (_, code, stage)) in programs.iter().zip(CASES) {
            let found = breaks.iter().find(|it| it.key == program.key);
            assert_eq!(found.map(|it| it.stage), stage, "{code}: {found:?}");
        }
    }
}
