//! The release archive for machines without Rust: `concord`, `concord-server`, their documentation,
//! shell completions and licences.
//!
//! 1. `concord` is the binary that `cargo build --release` makes.
//! 2. `concord-server` is built by a separate Cargo invocation, because Cargo unifies features and
//!    `concord` enables bug injection (the `weaken` feature). `cargo tree` confirms that the server
//!    does not have that feature.
//! 3. `LICENSES.txt` holds the licence of every crate that is linked into them.
//! 4. The archive is unpacked again, and both binaries are run in an empty environment.

mod licenses;

use std::env;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::TaskResult;
use crate::campaign::{Profile, build};
use crate::findings::Findings;
use crate::shell;
use crate::workspace::{Workspace, write};

const SERVER: &str = "concord-server";

/// The default members that enable `weaken`.
const BUG_INJECTION_CRATES: [&str; 5] =
    ["concord", "concord-harness", "concord-models", "concord-campaigns", "explorer"];

/// `cargo xtask dist`.
#[derive(Debug, clap::Args)]
#[command(after_help = "Example: cargo xtask dist")]
pub(crate) struct Args {}

pub(crate) fn run(_: &Args) -> TaskResult {
    let workspace = Workspace::load()?;
    let archive = archive(&workspace)?;
    eprintln!("{}", sizes(&workspace, &archive)?.join("; "));
    println!("{}", archive.display());
    Ok(true)
}

/// The CI step `dist`.
pub(crate) fn step(workspace: &Workspace) -> Findings {
    let notes = archive(workspace).and_then(|archive| sizes(workspace, &archive));
    notes.map(|notes| Findings { notes, ..Findings::default() }).into()
}

/// The names and sizes of both binaries and the archive.
fn sizes(workspace: &Workspace, archive: &Path) -> Result<Vec<String>, String> {
    let [concord, server] = ["concord", SERVER].map(|name| workspace.program("release", name));
    let describe = |file: &Path| {
        let name = file.file_name().unwrap_or_default().display();
        Ok(format!("{name} {:.1} MB", size(file)? as f64 / 1e6))
    };
    [&concord, &server, archive].into_iter().map(describe).collect()
}

fn archive(workspace: &Workspace) -> Result<PathBuf, String> {
    let program = build(workspace, Profile::Release)?;
    let server = build_server(workspace)?;
    let host = host()?;
    let name = format!("concord-{}-{host}", env!("CARGO_PKG_VERSION"));

    let out = workspace.scratch().join("dist");
    let dir = out.join(&name);
    // A file of an earlier run must not stay in the archive.
    let _ = fs::remove_dir_all(&dir);
    fs::create_dir_all(&dir).map_err(|error| format!("{}: {error}", dir.display()))?;

    add_package(workspace, "concord", program.path(), &dir)?;
    add_package(workspace, SERVER, &server, &dir)?;
    for file in ["README.md", "LICENSE-APACHE", "LICENSE-MIT"] {
        copy(&workspace.require("concord")?.dir().join(file), &dir.join(file))?;
    }
    write(&dir.join("LICENSES.txt"), licenses::text(workspace, &host)?.as_bytes())?;
    let mut manual = Command::new(program.path());
    manual.args(["manual", "."]).current_dir(&dir);
    shell::check(manual)?;

    let archive = out.join(format!("{name}.tar.gz"));
    let mut tar = Command::new("tar");
    tar.arg("-czf").arg(&archive).arg("-C").arg(&out).arg(&name);
    shell::check(tar)?;
    smoke_test(&archive, &out.join("unpacked"), &name)?;
    Ok(archive)
}

/// Builds the server in the target directory of `concord`, which lets it reuse third-party crates.
pub(crate) fn build_server(workspace: &Workspace) -> Result<PathBuf, String> {
    // Only the server's dependencies are compiled. Selecting the other default members gives these
    // dependencies the same features as in `concord`, so that they are not compiled again.
    let others = workspace.packages.iter().filter(|package| workspace.is_default_member(package));
    let others =
        others.map(|package| &*package.name).filter(|name| !BUG_INJECTION_CRATES.contains(name));
    let packages: Vec<String> =
        others.chain([SERVER]).map(|it| format!("--package={it}")).collect();

    let mut tree = workspace.cargo(&["tree", "--edges", "normal"]);
    tree.args(&packages).args(["--prefix", "none", "--format", "{lib} {f}"]);
    check_not_weakened(&shell::check(tree)?)?;

    let mut build = workspace.cargo(&["build", "--quiet", "--release", "--bin", SERVER]);
    build.args(packages);
    shell::check(build)?;
    Ok(workspace.program("release", SERVER))
}

/// Checks the output of `cargo tree`: a line for each library, with its name and its features.
fn check_not_weakened(tree: &str) -> Result<(), String> {
    let features = tree.lines().find_map(|line| line.strip_prefix("transport "));
    let features = features.ok_or_else(|| format!("cargo tree lists no transport:\n{tree}"))?;
    if features.split([',', ' ']).any(|feature| feature == "weaken") {
        return Err(format!(
            "{SERVER} enables transport/weaken; `cargo tree -p {SERVER} -e features -i transport` shows why"
        ));
    }
    Ok(())
}

/// Copies the binary of a package into the archive, and its guides to `docs/`.
fn add_package(
    workspace: &Workspace,
    package: &str,
    binary: &Path,
    dir: &Path,
) -> Result<(), String> {
    copy(binary, &dir.join(format!("{package}{}", env::consts::EXE_SUFFIX)))?;
    let docs = format!("{}/docs/", workspace.relative_dir(workspace.require(package)?));
    for file in workspace.files()? {
        if let Some(name) = file.strip_prefix(&docs) {
            let source = workspace.root.join(&file);
            let bytes = fs::read(source).map_err(|error| format!("{file}: {error}"))?;
            write(&dir.join("docs").join(name), &bytes)?;
        }
    }
    Ok(())
}

/// Unpacks the archive, and runs both binaries in an empty environment.
fn smoke_test(archive: &Path, dir: &Path, name: &str) -> Result<(), String> {
    let _ = fs::remove_dir_all(dir);
    fs::create_dir_all(dir).map_err(|error| format!("{}: {error}", dir.display()))?;
    let mut tar = Command::new("tar");
    tar.arg("-xzf").arg(archive).arg("-C").arg(dir);
    shell::check(tar)?;

    for (binary, arguments, expected) in [
        ("concord", &["sim", "--protocol", "raft", "--seed", "1"][..], "holds"),
        (SERVER, &["--version"], SERVER),
    ] {
        let file = format!("{binary}{}", env::consts::EXE_SUFFIX);
        let mut command = Command::new(dir.join(name).join(file));
        command.args(arguments).env_clear();
        let printed = shell::check(command)?;
        if !printed.contains(expected) {
            return Err(format!("{binary} from the archive printed:\n{printed}"));
        }
    }
    Ok(())
}

/// The platform that rustc builds for, such as `x86_64-unknown-linux-gnu`.
fn host() -> Result<String, String> {
    let mut command = Command::new("rustc");
    command.arg("-vV");
    let (_, text) = shell::stdout(command)?;
    let host = text.lines().find_map(|line| line.strip_prefix("host: "));
    host.map(str::to_owned).ok_or_else(|| "rustc -vV did not print a host".to_owned())
}

fn size(file: &Path) -> Result<u64, String> {
    let data = fs::metadata(file).map_err(|error| format!("{}: {error}", file.display()))?;
    Ok(data.len())
}

fn copy(from: &Path, to: &Path) -> Result<(), String> {
    let copied = fs::copy(from, to).map(drop);
    copied.map_err(|error| format!("{}: {error}", from.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn weaken_feature_or_missing_transport_is_rejected() {
        let tree = |features| format!("concord_server default,tls\ntransport {features}\n");
        assert_eq!(check_not_weakened(&tree("codec,std")), Ok(()));
        assert!(check_not_weakened(&tree("codec,std,weaken")).is_err());
        assert!(check_not_weakened(&tree("weaken (*)")).is_err());
        assert!(check_not_weakened("concord_server default,tls\n").is_err());
    }
}
