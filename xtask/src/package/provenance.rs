//! The provenance of packages: their commit, and the files that differ from it.
//!
//! Cargo neither checks nor records these, because the generated workspace is ignored by Git.

use std::path::Path;
use std::process::Command;

use crate::shell;

#[derive(Debug, Default)]
pub(super) struct Provenance {
    /// `None` in a source archive, and before a repository's first commit.
    pub(super) commit: Option<String>,
    /// The untracked, edited and deleted files, as paths from the root.
    pub(super) dirty_files: Vec<String>,
}

impl Provenance {
    /// Examines the files for which `is_input` holds.
    pub(super) fn of(root: &Path, is_input: impl Fn(&str) -> bool) -> Result<Self, String> {
        // A working copy without the program `git` is an error, because it may be dirty.
        if !root.join(".git").exists() {
            return Ok(Self::default());
        }

        let head = shell::run_quietly(git(root, &["rev-parse", "--verify", "HEAD"]), None)?;
        let commit = head.succeeded().then(|| head.output.trim().to_owned());

        // The options override the user's configuration, which may hide untracked files.
        let mut command = git(root, &["status", "--porcelain", "-z", "--untracked-files=all"]);
        command.arg("--no-renames");
        let (status, entries) = shell::stdout(command)?;
        if !status.success() {
            return Err("git status failed".to_owned());
        }

        // An entry has two status letters, a space and the path.
        let paths = entries.split_terminator('\0').map(|entry| entry[3..].to_owned());
        Ok(Self { commit, dirty_files: paths.filter(|path| is_input(path)).collect() })
    }

    pub(super) const fn is_dirty(&self) -> bool {
        !self.dirty_files.is_empty()
    }

    pub(super) fn require_clean(&self) -> Result<(), String> {
        if !self.is_dirty() {
            return Ok(());
        }
        Err(format!(
            "these files are untracked or have uncommitted changes:\n  {}\n\
             A published version is permanent. Commit or stash them, or pass --allow-dirty.",
            self.dirty_files.join("\n  ")
        ))
    }
}

fn git(root: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new("git");
    command.args(arguments).current_dir(root);
    // A hook's environment would select the repository that runs the hook.
    for name in ["GIT_DIR", "GIT_INDEX_FILE", "GIT_WORK_TREE"] {
        command.env_remove(name);
    }
    command
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;
    use crate::workspace::{Workspace, write};

    #[test]
    fn only_changes_of_packaged_crates_are_rejected() {
        let root = Workspace::load().unwrap().scratch().join("test-provenance");
        let _ = fs::remove_dir_all(&root);
        for name in ["Cargo.toml", "crates/a/edited", "crates/a/moved", "crates/ab/other"] {
            write(&root.join(name), name.as_bytes()).unwrap();
        }
        let examine = || Provenance::of(&root, |file| !file.starts_with("crates/ab/")).unwrap();
        assert!(examine().commit.is_none() && !examine().is_dirty(), "a source archive");

        if !shell::succeeds(git(&root, &["init"])) {
            return println!("tool absent: git: the commit of a package was not tested");
        }
        let run = |line: &str| shell::check(git(&root, &Vec::from_iter(line.split(' ')))).unwrap();
        run("config status.showUntrackedFiles no");
        run("add .");
        run("-c user.name=test -c user.email=test commit --no-gpg-sign --no-verify -m test");
        write(&root.join("crates/ab/other"), b"").unwrap();
        assert_eq!(examine().require_clean(), Ok(()));
        assert_eq!(examine().commit.unwrap(), run("rev-parse HEAD").trim());

        let written = ["Cargo.toml", "crates/a/edited", "crates/a/new/my notes.txt"];
        written.iter().for_each(|name| write(&root.join(name), b"").unwrap());
        run("mv crates/a/moved crates/a/renamed");
        let error = examine().require_clean().unwrap_err();
        for name in written.into_iter().chain(["crates/a/moved", "crates/a/renamed"]) {
            assert!(error.contains(&format!("  {name}\n")), "{error}");
        }
    }
}
