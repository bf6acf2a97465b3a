//! The list of source files, in a git working copy or in an unpacked source archive.

use std::collections::BTreeSet;
use std::path::Path;
use std::process::Command;
use std::{fs, io};

use crate::shell;

/// All files below `root` that are not ignored, as sorted relative paths with `/`.
pub(crate) fn list(root: &Path) -> Result<Vec<String>, String> {
    let names = if has_git(root) { from_git(root)? } else { from_disk(root)? };
    Ok(names.into_iter().collect())
}

/// Whether `root` is a working copy, and git is installed. In an archive that was unpacked inside
/// another repository, git would use the outer repository.
pub(crate) fn has_git(root: &Path) -> bool {
    let mut version = Command::new("git");
    version.arg("--version");
    root.join(".git").exists() && shell::succeeds(version)
}

fn from_git(root: &Path) -> Result<BTreeSet<String>, String> {
    let mut command = Command::new("git");
    command.args(["ls-files", "-z", "--cached", "--others", "--exclude-standard"]);
    command.current_dir(root);
    let (status, names) = shell::stdout(command)?;
    if !status.success() {
        return Err("git ls-files failed".to_owned());
    }

    // The index still has a file whose deletion is not staged.
    let names = names.split_terminator('\0').filter(|name| root.join(name).is_file());
    Ok(names.map(str::to_owned).collect())
}

fn from_disk(root: &Path) -> Result<BTreeSet<String>, String> {
    let mut files = BTreeSet::new();
    let mut prefixes = vec![String::new()];
    while let Some(prefix) = prefixes.pop() {
        let directory = root.join(&prefix);
        // Cargo tags its target directories, whatever their names.
        if directory.join("CACHEDIR.TAG").exists() {
            continue;
        }

        let failed = |error: io::Error| format!("{}: {error}", directory.display());
        let patterns = fs::read_to_string(directory.join(".gitignore")).unwrap_or_default();
        for entry in fs::read_dir(&directory).map_err(failed)? {
            let entry = entry.map_err(failed)?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if name == ".git" || patterns.lines().any(|pattern| matches(pattern, &name)) {
                continue;
            }

            // `file_type` does not follow symbolic links, so there are no cycles.
            if entry.file_type().map_err(failed)?.is_dir() {
                prefixes.push(format!("{prefix}{name}/"));
            } else if entry.path().is_file() {
                files.insert(format!("{prefix}{name}"));
            }
        }
    }
    Ok(files)
}

/// Matches a file name against a `.gitignore` pattern. Supports only the syntax that this
/// repository uses: the name of an entry in the same directory, which may begin with `*`.
fn matches(pattern: &str, name: &str) -> bool {
    let pattern = pattern.trim_matches('/');
    pattern.strip_prefix('*').map_or(pattern == name, |suffix| name.ends_with(suffix))
}

#[cfg(test)]
mod tests {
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
