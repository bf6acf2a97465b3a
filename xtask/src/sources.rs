//! The list of source files, in a git working copy or in an unpacked source archive.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;

use crate::shell;

/// All files below `root` that git does not ignore, as sorted relative paths with `/`.
pub(crate) fn list(root: &Path) -> Result<Vec<String>, String> {
    if root.join(".git").exists() {
        return ls_files(root, &root.join(".git"));
    }

    // An archive has no repository, so git reads its `.gitignore` files through an empty one.
    let empty = tempfile::tempdir().map_err(|error| format!("a temporary directory: {error}"))?;
    let mut init = Command::new("git");
    init.args(["--git-dir=.", "init", "--bare"]).current_dir(&empty).env_remove("GIT_WORK_TREE");
    shell::check(init)?;
    ls_files(root, empty.path())
}

/// Whether `root` is a working copy, and git is installed. In an archive that was unpacked inside
/// another repository, git would use the outer repository.
pub(crate) fn has_git(root: &Path) -> bool {
    let mut version = Command::new("git");
    version.arg("--version");
    root.join(".git").exists() && shell::succeeds(version)
}

fn ls_files(root: &Path, repository: &Path) -> Result<Vec<String>, String> {
    let mut command = Command::new("git");
    command.arg("--git-dir").arg(repository).arg("--work-tree=.").current_dir(root);
    command.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
    let (status, output) = shell::stdout(command)?;
    if !status.success() {
        return Err("git ls-files failed".to_owned());
    }

    // Cargo tags its target directories, whatever their names.
    let mut names: BTreeSet<&str> = output.split_terminator('\0').collect();
    let targets: Vec<&str> =
        names.iter().filter_map(|it| it.strip_suffix("/CACHEDIR.TAG")).collect();
    names.retain(|name| !targets.iter().any(|target| Path::new(name).starts_with(target)));

    // The index still has a file whose deletion is not staged.
    Ok(names.into_iter().filter(|name| root.join(name).is_file()).map(str::to_owned).collect())
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::workspace::{Workspace, write};

    #[test]
    fn archive_inside_a_repository_lists_its_sources() {
        let workspace = Workspace::load().unwrap();
        let root = workspace.scratch().join("test-archive");
        let sources = [".gitignore", "Cargo.toml", "crates/a/src/target/a.rs", "crates/a/x.json"];
        let outputs = ["bug.html", "bug.json", "build/CACHEDIR.TAG", "build/a", "target/a"];
        for name in sources.iter().chain(&outputs) {
            write(&root.join(name), b"").unwrap();
        }
        fs::copy(workspace.root.join(".gitignore"), root.join(".gitignore")).unwrap();

        assert_eq!(list(&root).unwrap(), sources);
        fs::remove_dir_all(root).unwrap();
    }

    #[test]
    fn autocrlf_leaves_line_endings_unchanged() {
        let root = Workspace::load().unwrap().root;
        if !has_git(&root) {
            return println!("tool absent: git repository: line endings were not tested");
        }

        let mut command = Command::new("git");
        command.args(["check-attr", "text", "Cargo.toml"]).current_dir(root);
        assert_eq!(shell::stdout(command).unwrap().1.trim(), "Cargo.toml: text: unset");
    }
}
