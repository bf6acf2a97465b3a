//! Collects the licence texts of all crates that are linked into the released binaries.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;
use std::fs;
use std::path::{Path, PathBuf};

use cargo_metadata::{DependencyKind, MetadataCommand, PackageId, Resolve};

use crate::workspace::Workspace;

/// Returns the text of `LICENSES.txt`. A crate without a licence file is listed with its licence's
/// name.
///
/// Dependencies for platforms other than `host` are omitted: they are not linked, and may not be
/// downloaded.
pub(super) fn text(workspace: &Workspace, host: &str) -> Result<String, String> {
    // Not `--offline`: this also reads the dev-dependencies, which a build does not download.
    let metadata = MetadataCommand::new()
        .manifest_path(&workspace.require("concord")?.manifest_path)
        .current_dir(&workspace.root)
        .other_options([format!("--filter-platform={host}")])
        .exec()
        .map_err(|error| error.to_string())?;
    let linked = reachable(metadata.resolve.as_ref().ok_or("cargo metadata has no graph")?)?;

    let mut texts: BTreeMap<String, Vec<String>> = BTreeMap::new();
    let third_party = metadata.packages.iter().filter(|package| package.source.is_some());
    for package in third_party.filter(|package| linked.contains(&package.id)) {
        let license = package.license.as_deref().unwrap_or("see its sources");
        let name = format!("{} {} ({license})", package.name, package.version);
        let dir = package.manifest_path.as_std_path().parent().unwrap_or(Path::new("."));
        texts.entry(notices(dir)?).or_default().push(name);
    }

    let mut all =
        "The binaries in this archive contain these crates, under these licences.\n".to_owned();
    for (text, names) in texts {
        let _ = write!(all, "\n{}\n{}\n\n{text}", "=".repeat(80), names.join("\n"));
    }
    Ok(all)
}

/// The packages that are linked into the root of the graph, itself included.
fn reachable(graph: &Resolve) -> Result<BTreeSet<&PackageId>, String> {
    let root = graph.root.as_ref().ok_or("cargo metadata has no root package")?;
    let mut reachable = BTreeSet::from([root]);
    let mut pending = vec![root];
    while let Some(id) = pending.pop() {
        for dependency in &graph[id].deps {
            let is_linked = dependency.dep_kinds.iter().any(|it| it.kind == DependencyKind::Normal);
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
        let json = r#"{"root": "a", "nodes": [
            {"id": "a", "dependencies": ["b", "c"], "deps": [
                {"name": "linked", "pkg": "b", "dep_kinds": [{"kind": null}]},
                {"name": "tests_only", "pkg": "c", "dep_kinds": [{"kind": "dev"}]}]},
            {"id": "b", "dependencies": []}]}"#;
        let mut graph: Resolve = serde_json::from_str(json).unwrap();
        let ids: Vec<_> = reachable(&graph).unwrap().iter().map(ToString::to_string).collect();
        assert_eq!(ids, ["a", "b"]);

        graph.root = None;
        assert!(reachable(&graph).is_err());
    }
}
