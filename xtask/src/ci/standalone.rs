//! Standalone builds: each library compiles as a dependency from outside this workspace.
//!
//! A temporary package, the *consumer*, depends on the crate by path and uses our lock file. It is
//! checked with the default features, without features, and with each single feature. For a library
//! that users pick, the number of crates in the default build must match `benches/README.md`.

use std::collections::BTreeSet;
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use crate::findings::Findings;
use crate::shell::{self, Priority};
use crate::workspace::{Package, Workspace, read, write};

/// The page with the table of build costs.
pub(crate) const PAGE: &str = "benches/README.md";
/// The heading of that table. Earlier tables also have rows that begin with a crate's name.
pub(crate) const HEADING: &str = "## Build cost of each crate";

pub(super) fn step(workspace: &Workspace) -> Findings {
    let mut findings = Findings::default();
    let readme = read(&workspace.root.join(PAGE)).unwrap_or_default();
    let dir = workspace.scratch().join("alone");
    let mut checks = 0;

    for package in workspace.libraries() {
        let written = consumer(workspace, &dir, package);
        for selection in selections(package) {
            checks += 1;
            let outcome = written.clone().and_then(|consumer| {
                let features: Vec<_> = selection.into_iter().collect();
                let features = format!("--features={}", features.join(","));
                let arguments = ["check", "--quiet", "--no-default-features", &features];
                cargo(&consumer, &check_target_dir(workspace), &arguments)
            });
            let name = &package.name;
            findings.expect(outcome.map_err(|error| format!("{name} alone: {error}")));
        }

        if package.is_public_library() {
            let counted = written.and_then(|consumer| count(&consumer));
            findings.expect(counted.and_then(|count| compare(&readme, &package.name, count)));
        }
    }
    findings.note(format!("{checks} consumers"));
    findings
}

/// The target directory for checks of temporary packages. Cargo locks a target directory, and tests
/// compile at the same time.
fn check_target_dir(workspace: &Workspace) -> PathBuf {
    workspace.scratch().join("checked")
}

/// Counts the crates that a consumer compiles, excluding itself.
pub(crate) fn count(consumer: &Path) -> Result<usize, String> {
    let mut command = shell::cargo();
    command.args(["tree", "--offline", "--edges", "normal,build", "--prefix", "none"]);
    command.args(["--format", "{p}", "--manifest-path"]).arg(consumer);
    let run = shell::run_quietly(command, None)?;
    if !run.succeeded() {
        return Err(format!("`cargo tree` failed for {}", consumer.display()));
    }
    // `(*)` marks a repeated crate. The first line is the consumer.
    let crates: BTreeSet<&str> =
        run.output.lines().map(|line| line.trim_end_matches(" (*)")).collect();
    Ok(crates.len().saturating_sub(1))
}

/// Checks the count in the crate's row, whose last cell is like `9 crates` or `9 crates, 31 s`.
fn compare(readme: &str, name: &str, count: usize) -> Result<(), String> {
    let row = row(readme, name)?;
    let wanted = crates(count);
    let cell = row.trim_end_matches([' ', '|']).rsplit("| ").next().unwrap_or_default();
    let is_right = cell.split(',').next() == Some(&wanted);
    is_right.then_some(()).ok_or_else(|| format!("{PAGE} should show `{wanted}` for {name}"))
}

/// Finds a crate's row in the table of build costs.
pub(crate) fn row<'a>(readme: &'a str, name: &str) -> Result<&'a str, String> {
    let (_, section) = readme.split_once(HEADING).unwrap_or_default();
    let mut lines = section.lines().take_while(|line| !line.starts_with('#'));
    let row = lines.find(|line| line.starts_with(&format!("| `{name}` |")));
    row.ok_or_else(|| format!("{PAGE} has no row for {name} under `{HEADING}`"))
}

pub(crate) fn crates(count: usize) -> String {
    format!("{count} crate{}", if count == 1 { "" } else { "s" })
}

/// The distinct feature sets to check: the defaults, no features, and each single feature.
fn selections(package: &Package) -> BTreeSet<BTreeSet<&str>> {
    let names = package.features.keys().map(String::as_str);
    let mut selections: BTreeSet<_> = names.map(|name| feature_closure(package, name)).collect();
    selections.insert(BTreeSet::new());
    selections
}

/// The transitive closure of a feature within its package. `default` is omitted if it only enables
/// other features of the package.
fn feature_closure<'a>(package: &'a Package, name: &'a str) -> BTreeSet<&'a str> {
    let mut found = BTreeSet::new();
    let mut next = vec![name];
    while let Some(name) = next.pop() {
        if let Some((name, implied)) = package.features.get_key_value(name)
            && found.insert(name.as_str())
        {
            next.extend(implied.iter().map(String::as_str));
        }
    }

    let is_own = |name: &String| package.features.contains_key(name);
    if package.features.get("default").is_some_and(|implied| implied.iter().all(is_own)) {
        found.remove("default");
    }
    found
}

pub(crate) fn consumer(
    workspace: &Workspace,
    dir: &Path,
    package: &Package,
) -> Result<PathBuf, String> {
    let mut manifest = manifest(&format!("picked-{}", package.name), "", package);
    manifest.push_str("\n[features]\n");
    for feature in package.features.keys() {
        let _ = writeln!(manifest, "{feature} = [\"{}/{feature}\"]", package.name);
    }
    let source = format!("//! Uses `{0}`.\npub use {0}::*;\n", crate_name(package));
    scratch(workspace, &dir.join(&package.name), &manifest, &source)
}

/// Returns a standalone manifest that depends on `package` without its default features.
pub(super) fn manifest(name: &str, library: &str, package: &Package) -> String {
    let path = package.dir().to_string_lossy().replace('\\', "/");
    format!(
        "[package]\nname = \"{name}\"\nversion = \"0.0.0\"\nedition = \"2024\"\n\n\
         [workspace]\n\n[lib]\n{library}\n[dependencies.{}]\npath = \"{path}\"\n\
         default-features = false\n",
        package.name
    )
}

fn crate_name(package: &Package) -> String {
    package.name.replace('-', "_")
}

/// The cheapest profile for builds that are made once.
const PROFILE: &str = "
[profile.dev]
debug = false
incremental = false
";

/// Writes a temporary package that resolves to the versions of our lock file.
pub(crate) fn scratch(
    workspace: &Workspace,
    dir: &Path,
    manifest: &str,
    source: &str,
) -> Result<PathBuf, String> {
    let lock = fs::read(workspace.root.join("Cargo.lock"))
        .map_err(|error| format!("Cargo.lock: {error}"))?;
    let path = dir.join("Cargo.toml");
    write(&path, format!("{manifest}{PROFILE}").as_bytes())?;
    write(&dir.join("src").join("lib.rs"), source.as_bytes())?;
    write(&dir.join("Cargo.lock"), &lock)?;
    Ok(path)
}

/// Runs Cargo on a temporary package, offline if possible.
pub(crate) fn cargo(manifest: &Path, target: &Path, arguments: &[&str]) -> Result<(), String> {
    let command = |more: &[&str]| {
        let mut command = shell::cargo();
        command.args(arguments).args(more).arg("--manifest-path").arg(manifest);
        command.env("CARGO_TARGET_DIR", target);
        command.current_dir(manifest.parent().unwrap_or(manifest));
        command
    };

    // Lower the priority, because tests of real servers run at the same time.
    let run = shell::run_at(Priority::Low, command(&["--offline"]), None)?;
    if run.succeeded() {
        return Ok(());
    }
    if !run.output.contains("--offline") && !run.output.contains("offline") {
        return Err(shell::tail(&run.output, 60));
    }
    shell::check_at(Priority::Low, command(&[])).map(drop)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wrong_crate_count_is_reported() {
        let other = "| `kv` | 1 ms |\n| `clocks` | 9 crates |";
        let readme = &format!("{other}\n{HEADING}\n| `kv` | 9 crates |\n## Next\n{other}");
        assert_eq!(compare(readme, "kv", 9), Ok(()));
        assert_eq!(compare(&readme.replace("9 crates", "9 crates, 31 s"), "kv", 9), Ok(()));
        assert_eq!(compare(&readme.replace("9 crates", "1 crate"), "kv", 1), Ok(()));
        assert!(compare(readme, "kv", 19).is_err());
        assert!(compare(readme, "clocks", 9).is_err());
    }

    #[test]
    fn selections_cover_defaults_none_and_each_feature() {
        let features: [(&str, &[&str]); 5] = [
            ("codec", &["dep:bincode", "serde"]),
            ("default", &["std"]),
            ("serde", &["dep:serde", "clocks/serde"]),
            ("std", &["serde?/std"]),
            ("weaken", &[]),
        ];
        let owned = |names: &[&str]| names.iter().map(|name| (*name).to_owned()).collect();
        let mut package = Package {
            name: "raft-core".to_owned(),
            description: None,
            manifest_path: "/workspace/raft-core/Cargo.toml".into(),
            dependencies: Vec::new(),
            features: features.map(|(name, implied)| (name.to_owned(), owned(implied))).into(),
            targets: Vec::new(),
            publish: Some(Vec::new()),
        };

        // The defaults equal `std` alone, so they add no set.
        let expected: [&[&str]; 5] = [&[], &["codec", "serde"], &["serde"], &["std"], &["weaken"]];
        let expected = expected.map(|names| names.iter().copied().collect());
        assert_eq!(selections(&package), BTreeSet::from(expected));

        // Defaults that enable a dependency's feature form a separate set.
        package.features.insert("default".to_owned(), owned(&["std", "clocks/std"]));
        assert!(selections(&package).contains(&BTreeSet::from(["default", "std"])));
        assert!(manifest("x", "", &package).contains("path = \"/workspace/raft-core\""));
        assert_eq!(crate_name(&package), "raft_core");
    }
}
