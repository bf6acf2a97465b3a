//! The packages and files of this workspace.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use cargo_metadata::{Dependency, MetadataCommand, Target};

use crate::scope::Scope;
use crate::{shell, sources};

/// The package of the benchmarks.
pub(crate) const BENCHES: &str = "benches";

/// The package of the examples that have large dependencies.
pub(crate) const EXAMPLES: &str = "service-examples";
/// Enables all benchmarks, without the competing libraries.
const SUITE: &str = "--features=benches/suite,benches/counted";

/// Gives a selection of packages the features of the whole workspace, so that it shares that build.
pub(crate) const SHARED_FEATURES: &str = "--package=workspace-features";

/// The packages of the workspace, and the options of the task that builds them.
#[derive(Debug)]
pub(crate) struct Workspace {
    pub(crate) root: PathBuf,
    target_directory: PathBuf,
    pub(crate) packages: Vec<Package>,
    /// The names of the packages that plain Cargo commands select.
    default_members: Vec<String>,
    /// The multiplier for the number of seeds in the long tests.
    pub(crate) times: u32,
    /// Whether to compile incrementally, which the `dev` profile does not.
    pub(crate) is_incremental: bool,
    /// Whether [lints](crate::lints) fail a task with any version of Rust.
    pub(crate) enforces_lints: bool,
    pub(crate) scope: Scope,
}

/// A workspace member, with the fields that the tasks use.
#[derive(Clone, Debug)]
pub(crate) struct Package {
    pub(crate) name: String,
    pub(crate) description: Option<String>,
    pub(crate) manifest_path: PathBuf,
    pub(crate) dependencies: Vec<Dependency>,
    pub(crate) features: BTreeMap<String, Vec<String>>,
    pub(crate) targets: Vec<Target>,
    /// The registries that it may be published to: empty for none, absent for any.
    pub(crate) publish: Option<Vec<String>>,
}

impl Workspace {
    /// Loads the workspace with `cargo metadata`.
    pub(crate) fn load() -> Result<Self, String> {
        Self::load_from(&root())
    }

    /// Loads the workspace in this directory, such as that of an earlier commit.
    pub(crate) fn load_from(root: &Path) -> Result<Self, String> {
        let metadata = MetadataCommand::new().current_dir(root).no_deps().exec();
        let metadata = metadata.map_err(|error| error.to_string())?;
        let default_members = metadata.workspace_default_packages();
        Ok(Self {
            default_members: default_members.iter().map(|it| it.name.to_string()).collect(),
            root: metadata.workspace_root.into(),
            target_directory: metadata.target_directory.into(),
            packages: metadata.packages.into_iter().map(Package::from).collect(),
            times: 1,
            is_incremental: false,
            enforces_lints: false,
            scope: Scope::All,
        })
    }

    /// Returns a Cargo command that runs in the workspace root.
    pub(crate) fn cargo(&self, arguments: &[&str]) -> Command {
        let mut command = shell::cargo();
        command.current_dir(&self.root).args(arguments).env("LONG_TIMES", self.times.to_string());
        if self.is_incremental {
            command.env("CARGO_PROFILE_DEV_INCREMENTAL", "true");
        }
        command
    }

    /// The directory for the tasks' own builds and temporary packages.
    pub(crate) fn scratch(&self) -> PathBuf {
        self.target_directory.join("xtask")
    }

    /// The path of a binary in the target directory.
    pub(crate) fn program(&self, profile: &str, name: &str) -> PathBuf {
        let file = format!("{name}{}", env::consts::EXE_SUFFIX);
        self.target_directory.join(profile).join(file)
    }

    pub(crate) fn package(&self, name: &str) -> Option<&Package> {
        self.packages.iter().find(|package| package.name == name)
    }

    /// As [`package`](Self::package), for one that must exist.
    pub(crate) fn require(&self, name: &str) -> Result<&Package, String> {
        self.package(name).ok_or_else(|| format!("there is no package `{name}`"))
    }

    /// The directory of a package as a path from the root, with `/`.
    pub(crate) fn relative_dir(&self, package: &Package) -> String {
        let dir = package.dir().strip_prefix(&self.root).unwrap_or(package.dir());
        dir.to_string_lossy().replace('\\', "/")
    }

    /// The package of a file, given by its path from the root. A file in `OWNER/parts/NAME` belongs
    /// to `NAME` alone.
    pub(crate) fn package_of(&self, file: &str) -> Option<&Package> {
        let path = self.root.join(file);
        let enclosing = self.packages.iter().filter(|package| path.starts_with(package.dir()));
        enclosing.max_by_key(|package| package.dir())
    }

    /// Whether `package` is the [package of this file](Self::package_of).
    pub(crate) fn is_file_of(&self, package: &Package, file: &str) -> bool {
        self.package_of(file).is_some_and(|own| own.name == package.name)
    }

    /// The [package of a file](Self::package_of), and the file's path within that package.
    pub(crate) fn locate<'a>(&self, file: &'a str) -> Option<(&Package, &'a str)> {
        let package = self.package_of(file)?;
        Some((package, file.strip_prefix(&self.relative_dir(package))?.strip_prefix('/')?))
    }

    /// Arguments that select the packages of the scope.
    ///
    /// Every scope shares its build with a plain `cargo test`, which enables every feature of the
    /// libraries. The step `defaults` checks that.
    pub(crate) fn selection(&self) -> Vec<String> {
        if matches!(self.scope, Scope::All) {
            return vec!["--workspace".to_owned()];
        }

        let packages = self.selected().map(|package| format!("--package={}", package.name));
        let mut selection: Vec<String> = packages.collect();
        selection.push(SHARED_FEATURES.to_owned());
        if self.scope.contains(BENCHES) {
            // Its other features only add competing libraries.
            selection.push(SUITE.to_owned());
        }
        selection
    }

    /// As [`selection`](Self::selection), with all benchmarks. Selecting only their package would
    /// change the features of shared dependencies, and compile those again.
    pub(crate) fn selection_with_benches(&self) -> Vec<String> {
        match self.scope {
            Scope::All => vec!["--workspace".to_owned(), SUITE.to_owned()],
            Scope::Libraries(_) | Scope::Package(_) => self.selection(),
        }
    }

    /// The packages of [`selection_with_benches`](Self::selection_with_benches).
    pub(crate) fn selected(&self) -> impl Iterator<Item = &Package> {
        self.packages.iter().filter(|package| self.scope.contains(&package.name))
    }

    /// Whether plain Cargo commands select this package.
    pub(crate) fn is_default_member(&self, package: &Package) -> bool {
        self.default_members.contains(&package.name)
    }

    /// The library packages in `crates`, which users can depend on.
    pub(crate) fn libraries(&self) -> impl Iterator<Item = &Package> {
        let crates = self.root.join("crates");
        self.packages
            .iter()
            .filter(move |package| package.dir().starts_with(&crates))
            .filter(|package| package.library().is_some())
    }

    /// All files that git does not ignore, relative to the root, sorted.
    pub(crate) fn files(&self) -> Result<Vec<String>, String> {
        sources::list(&self.root)
    }
}

impl Package {
    pub(crate) fn dir(&self) -> &Path {
        self.manifest_path.parent().unwrap_or(&self.manifest_path)
    }

    /// Whether it has a test binary of this name.
    pub(crate) fn has_test(&self, name: &str) -> bool {
        self.targets.iter().any(|target| target.is_test() && target.name == name)
    }

    /// Whether users pick it as a dependency: it is neither a program nor described as internal.
    pub(crate) fn is_public_library(&self) -> bool {
        let is_program = self.targets.iter().any(Target::is_bin);
        self.library().is_some() && !is_program && !self.is_internal()
    }

    pub(crate) fn is_internal(&self) -> bool {
        self.description.as_ref().is_some_and(|it| it.starts_with("Internal"))
    }

    /// The source file of its library.
    pub(crate) fn library(&self) -> Option<&Path> {
        let library = self.targets.iter().find(|target| target.is_lib())?;
        Some(library.src_path.as_std_path())
    }
}

impl From<cargo_metadata::Package> for Package {
    fn from(package: cargo_metadata::Package) -> Self {
        Self {
            name: package.name.into_inner(),
            description: package.description,
            manifest_path: package.manifest_path.into(),
            dependencies: package.dependencies,
            features: package.features,
            targets: package.targets,
            publish: package.publish,
        }
    }
}

fn root() -> PathBuf {
    let own = env::var_os("CARGO_MANIFEST_DIR")
        .map_or_else(|| PathBuf::from(env!("CARGO_MANIFEST_DIR")), PathBuf::from);
    own.parent().map_or(own.clone(), Path::to_path_buf)
}

/// Reads a text file. The error includes the path.
pub(crate) fn read(path: &Path) -> Result<String, String> {
    fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))
}

/// Writes a file and creates its parent directories. An unchanged file is not touched, so cargo
/// does not rebuild it.
pub(crate) fn write(path: &Path, content: &[u8]) -> Result<(), String> {
    if fs::read(path).is_ok_and(|old| old == content) {
        return Ok(());
    }
    let dir = path.parent().unwrap_or(path);
    fs::create_dir_all(dir)
        .and_then(|()| fs::write(path, content))
        .map_err(|error| format!("{}: {error}", path.display()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn file_belongs_to_the_innermost_package() {
        let workspace = Workspace::load().unwrap();
        let locate = |file| workspace.locate(file).map(|(it, path)| (it.name.as_str(), path));

        assert_eq!(locate("crates/consistency/src/a.rs"), Some(("consistency", "src/a.rs")));
        assert_eq!(locate("crates/consistency/parts/objects/a.md"), Some(("objects", "a.md")));
        assert_eq!(locate("crates/concord-server/a.md"), Some(("concord-server", "a.md")));
        assert_eq!(locate("crates/README.md"), None);
    }
}
