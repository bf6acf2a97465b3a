//! The workspace as it was at an earlier commit.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use serde::Deserialize;

use crate::checkout::Checkout;
use crate::shell;
use crate::workspace::{self, Target, Workspace};

/// A commit's files and members.
#[derive(Debug)]
pub(super) struct EarlierWorkspace {
    /// The full commit hash.
    pub(super) commit: String,
    pub(super) root: PathBuf,
    /// Every file of the commit, relative to the root.
    pub(super) files: Vec<String>,
    /// The packages in `crates`, on which users depend.
    pub(super) members: Vec<Member>,
}

/// A package of the commit, as `cargo metadata` describes it.
#[derive(Debug, Deserialize)]
pub(super) struct Member {
    pub(super) name: String,
    manifest_path: PathBuf,
    pub(super) dependencies: Vec<Dependency>,
    pub(super) features: BTreeMap<String, Vec<String>>,
    pub(super) targets: Vec<Target>,
}

#[derive(Debug, Deserialize)]
pub(super) struct Dependency {
    pub(super) name: String,
    rename: Option<String>,
    pub(super) req: String,
    kind: Option<String>,
    optional: bool,
    pub(super) uses_default_features: bool,
    pub(super) features: Vec<String>,
    pub(super) path: Option<PathBuf>,
}

impl EarlierWorkspace {
    /// Writes the files of `revision` below `scratch`.
    pub(super) fn check_out(
        workspace: &Workspace,
        revision: &str,
        scratch: &Path,
    ) -> Result<Self, String> {
        let Checkout { commit, root, files } = Checkout::of(workspace, revision, scratch)?;
        Ok(Self { members: members(&root)?, commit, root, files })
    }
}

fn members(root: &Path) -> Result<Vec<Member>, String> {
    #[derive(Deserialize)]
    struct Metadata {
        packages: Vec<Member>,
    }
    let mut metadata = shell::cargo();
    metadata.args(["metadata", "--format-version", "1", "--no-deps"]).current_dir(root);
    let (status, json) = shell::stdout(metadata)?;
    if !status.success() {
        return Err(format!("cargo metadata failed in {}", root.display()));
    }
    let metadata: Metadata =
        serde_json::from_str(&json).map_err(|error| format!("cargo metadata: {error}"))?;
    let crates = root.join("crates");
    let members = metadata.packages.into_iter();
    Ok(members.filter(|member| member.manifest_path.starts_with(&crates)).collect())
}

impl Member {
    /// The package's directory, relative to the workspace root.
    pub(super) fn dir(&self, root: &Path) -> String {
        let dir = self.manifest_path.parent().unwrap_or(&self.manifest_path);
        let dir = dir.strip_prefix(root).unwrap_or(dir);
        dir.to_string_lossy().replace('\\', "/")
    }

    /// The names of its targets of one kind: `lib`, `test` or `example`.
    pub(super) fn targets(&self, kind: &str) -> Vec<&str> {
        let targets = self.targets.iter();
        let of_kind = targets.filter(|target| target.kind.iter().any(|own| own == kind));
        of_kind.map(|target| target.name.as_str()).collect()
    }

    /// All features of the package, in Cargo's argument syntax.
    pub(super) fn features(&self) -> String {
        let names: Vec<&str> = self.features.keys().map(String::as_str).collect();
        names.join(",")
    }

    /// The manifest lines for dependencies that this member's tests had and the current manifest
    /// lacks.
    pub(super) fn missing_dependencies(&self, current: &workspace::Package, root: &Path) -> String {
        let has = |wanted: &Dependency| {
            current.dependencies.iter().any(|own| {
                let kind_matches = wanted.kind.is_none() || own.kind == wanted.kind;
                let kind_allows = own.kind.as_deref() != Some("build");
                own.name == wanted.name
                    && own.rename == wanted.rename
                    && kind_matches
                    && kind_allows
            })
        };

        let wanted = self.dependencies.iter().filter(|dependency| {
            let kind_allows = dependency.kind.as_deref() != Some("build");
            // Tests ran with all features, so they could import the optional members too.
            let was_visible = !dependency.optional || dependency.path.is_some();
            kind_allows && was_visible && !has(dependency)
        });

        // Keep one table per name: the dev-dependency, which Cargo lists last.
        let named = wanted.map(|it| (it.rename.as_ref().unwrap_or(&it.name), it.table(root)));
        named.collect::<BTreeMap<_, _>>().into_values().collect()
    }
}

impl Dependency {
    /// The dependency's table, for a manifest two directories below the root. JSON strings and
    /// arrays are valid TOML.
    fn table(&self, root: &Path) -> String {
        let mut table = format!(
            "\n[dev-dependencies.{}]\ndefault-features = {}\nfeatures = {}\n",
            self.rename.as_ref().unwrap_or(&self.name),
            self.uses_default_features,
            serde_json::json!(self.features)
        );
        if self.rename.is_some() {
            let _ = writeln!(table, "package = {}", serde_json::json!(self.name));
        }
        let _ = match &self.path {
            Some(path) => {
                let path = path.strip_prefix(root).unwrap_or(path);
                let path = format!("../../{}", path.display()).replace('\\', "/");
                writeln!(table, "path = {}", serde_json::json!(path))
            }
            None => writeln!(table, "version = {}", serde_json::json!(self.req)),
        };
        table
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member() -> Member {
        let json = r#"{
            "name": "cap-model",
            "manifest_path": "/then/crates/cap-model/Cargo.toml",
            "features": {"default": ["std"], "std": [], "strategy": []},
            "targets": [
                {"name": "cap_model", "kind": ["lib"], "src_path": ""},
                {"name": "shape", "kind": ["test"], "src_path": ""}
            ],
            "dependencies": [
                {"name": "consistency", "rename": null, "req": "*", "kind": null, "optional": false,
                 "uses_default_features": false, "features": [], "path": "/then/crates/consistency"},
                {"name": "quorum", "rename": null, "req": "*", "kind": null, "optional": false,
                 "uses_default_features": false, "features": [], "path": "/then/crates/quorum"},
                {"name": "serde", "rename": null, "req": "^1", "kind": null, "optional": true,
                 "uses_default_features": false, "features": [], "path": null},
                {"name": "microlp", "rename": null, "req": "^0.7", "kind": "dev", "optional": false,
                 "uses_default_features": true, "features": ["a"], "path": null}
            ]
        }"#;
        serde_json::from_str(json).unwrap()
    }

    fn current(dependencies: &str) -> workspace::Package {
        let json = format!(
            r#"{{"name": "cap-model", "manifest_path": "", "features": {{}}, "targets": [],
                "publish": [], "dependencies": [{dependencies}]}}"#
        );
        serde_json::from_str(&json).unwrap()
    }

    #[test]
    fn missing_test_dependencies_are_added() {
        let current = current(r#"{"name": "quorum"}, {"name": "microlp", "kind": "build"}"#);
        let expected = r#"
[dev-dependencies.consistency]
default-features = false
features = []
path = "../../crates/consistency"

[dev-dependencies.microlp]
default-features = true
features = ["a"]
version = "^0.7"
"#;
        let lines = member().missing_dependencies(&current, Path::new("/then"));
        assert_eq!(lines, expected);
    }

    #[test]
    fn dev_dependency_satisfies_normal_dependency() {
        let current = current(
            r#"{"name": "quorum"}, {"name": "consistency", "kind": "dev"},
               {"name": "microlp", "kind": "dev"}"#,
        );
        let lines = member().missing_dependencies(&current, Path::new("/then"));
        assert_eq!(lines, "");
    }

    #[test]
    fn member_reports_dir_targets_and_features() {
        let member = member();
        assert_eq!(member.dir(Path::new("/then")), "crates/cap-model");
        assert_eq!(member.targets("test"), ["shape"]);
        assert_eq!(member.features(), "default,std,strategy");
    }
}
