//! Collects the licence texts of all crates that are linked into the released binaries.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::shell;
use crate::workspace::Workspace;

/// The output of `cargo metadata` about all packages and their dependencies.
#[derive(Debug, Deserialize)]
struct Metadata {
    packages: Vec<LinkedPackage>,
    resolve: Resolve,
}

#[derive(Debug, Deserialize)]
struct LinkedPackage {
    id: String,
    name: String,
    version: String,
    license: Option<String>,
    /// Absent for a member of the workspace.
    source: Option<String>,
    manifest_path: PathBuf,
}

#[derive(Debug, Deserialize)]
struct Resolve {
    nodes: Vec<Node>,
}

#[derive(Debug, Deserialize)]
struct Node {
    id: String,
    deps: Vec<Dependency>,
}

#[derive(Debug, Deserialize)]
struct Dependency {
    pkg: String,
    dep_kinds: Vec<Kind>,
}

#[derive(Debug, Deserialize)]
struct Kind {
    /// Absent for a dependency that is linked.
    kind: Option<String>,
}

/// Returns the text of `LICENSES.txt`. A crate without a licence file is listed with its licence's
/// name.
///
/// Dependencies for platforms other than `host` are omitted: they are not linked, and may not be
/// downloaded.
pub(super) fn text(workspace: &Workspace, host: &str) -> Result<String, String> {
    // Not `--offline`: this also reads the dev-dependencies, which a build does not download.
    let mut command = workspace.cargo(&["metadata", "--format-version", "1"]);
    command.args(["--filter-platform", host]);
    command.arg("--manifest-path");
    command.arg(&workspace.require("concord")?.manifest_path);
    let (status, json) = shell::stdout(command)?;
    if !status.success() {
        return Err(format!("`cargo metadata` exited with {status}"));
    }
    let metadata: Metadata =
        serde_json::from_str(&json).map_err(|error| format!("cargo metadata: {error}"))?;
    let linked = reachable(&metadata, "concord")?;

    let mut texts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let third_party = metadata.packages.iter().filter(|package| package.source.is_some());
    for package in third_party.filter(|package| linked.contains(package.id.as_str())) {
        let license = package.license.as_deref().unwrap_or("see its sources");
        let name = format!("{} {} ({license})", package.name, package.version);
        let dir = package.manifest_path.parent().unwrap_or(Path::new("."));
        texts.entry(notices(dir)?).or_default().push(name);
    }

    let mut all =
        "The binaries in this archive contain these crates, under these licences.\n".to_owned();
    for (text, names) in texts {
        let _ = write!(all, "\n{}\n{}\n\n{text}", "=".repeat(80), names.join("\n"));
    }
    Ok(all)
}

/// The packages that are linked into `root`, itself included.
fn reachable<'a>(metadata: &'a Metadata, root: &str) -> Result<BTreeSet<&'a str>, String> {
    let start = metadata.packages.iter().find(|package| package.name == root);
    let start = start.ok_or_else(|| format!("there is no package {root}"))?;
    let nodes: BTreeMap<&str, &Node> =
        metadata.resolve.nodes.iter().map(|node| (node.id.as_str(), node)).collect();

    let mut reachable = BTreeSet::from([start.id.as_str()]);
    let mut pending = vec![start.id.as_str()];
    while let Some(id) = pending.pop() {
        for dependency in nodes.get(id).into_iter().flat_map(|node| &node.deps) {
            let is_linked = dependency.dep_kinds.iter().any(|kind| kind.kind.is_none());
            if is_linked && reachable.insert(&dependency.pkg) {
                pending.push(&dependency.pkg);
            }
        }
    }
    Ok(reachable)
}

/// Concatenates the licence files of a package.
fn notices(dir: &Path) -> Result<String, String> {
    let failed = |error| format!("{}: {error}", dir.display());
    let mut files: Vec<PathBuf> = Vec::new();
    for entry in fs::read_dir(dir).map_err(failed)? {
        let path = entry.map_err(failed)?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().to_uppercase();
        if path.is_file()
            && ["LICEN", "COPYING", "NOTICE", "COPYRIGHT"]
                .iter()
                .any(|start| name.starts_with(start))
        {
            files.push(path);
        }
    }
    files.sort();

    let mut text = String::new();
    for file in files {
        let bytes = fs::read(&file).map_err(|error| format!("{}: {error}", file.display()))?;
        text.push_str(String::from_utf8_lossy(&bytes).trim_end());
        text.push_str("\n\n");
    }
    Ok(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn dev_dependencies_are_excluded() {
        let json = r#"{"packages": [
            {"id": "a", "name": "concord", "version": "1", "manifest_path": "a"},
            {"id": "b", "name": "linked", "version": "1", "manifest_path": "b", "source": "s"},
            {"id": "c", "name": "tests-only", "version": "1", "manifest_path": "c", "source": "s"}],
            "resolve": {"nodes": [{"id": "a", "deps": [
                {"pkg": "b", "dep_kinds": [{"kind": null}]},
                {"pkg": "c", "dep_kinds": [{"kind": "dev"}]}]}]}}"#;
        let metadata: Metadata = serde_json::from_str(json).expect("metadata");
        assert_eq!(reachable(&metadata, "concord"), Ok(BTreeSet::from(["a", "b"])));
        assert!(reachable(&metadata, "absent").is_err());
    }
}
