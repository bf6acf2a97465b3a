//! Checks out an earlier commit into a scratch directory, without changing the working tree.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::workspace::{Workspace, write};
use crate::{shell, sources};

/// A commit whose files are on disk.
#[derive(Debug)]
pub(crate) struct Checkout {
    pub(crate) root: PathBuf,
    /// Every file of the commit, relative to the root.
    pub(crate) files: Vec<String>,
}

impl Checkout {
    /// Writes the files of `revision` below `scratch`, unless an earlier run has done so.
    pub(crate) fn of(
        workspace: &Workspace,
        revision: &str,
        scratch: &Path,
    ) -> Result<Self, String> {
        if !sources::has_git(&workspace.root) {
            return Err(format!("reading the commit {revision} needs git and a clone"));
        }

        // Use a separate git index, to leave the user's unchanged.
        let index = scratch.join("index");
        let git = |arguments: &[&str]| {
            let mut command = Command::new("git");
            // Earlier commits have no `.gitattributes`.
            command.args(["-c", "core.autocrlf=false"]);
            command.current_dir(&workspace.root).args(arguments);
            command.env("GIT_INDEX_FILE", &index);
            command
        };

        let commit = format!("{revision}^{{commit}}");
        let find = git(&["rev-parse", "--verify", "--quiet", "--end-of-options", &commit]);
        let (found, commit) = shell::stdout(find)?;
        if !found.success() {
            let (_, shallow) = shell::stdout(git(&["rev-parse", "--is-shallow-repository"]))?;
            return Err(missing(revision, shallow.trim() == "true"));
        }
        let commit = commit.trim().to_owned();

        let root = scratch.join("earlier").join(&commit);
        fs::create_dir_all(&root).map_err(|error| format!("{}: {error}", root.display()))?;
        shell::check(git(&["read-tree", &commit]))?;
        let (_, names) = shell::stdout(git(&["ls-files", "-z"]))?;
        let files = names.split_terminator('\0').map(str::to_owned).collect();

        // Writing the files again would make Cargo rebuild the commit.
        let complete = root.join(".complete");
        if !complete.exists() {
            let prefix = format!("--prefix={}/", root.display());
            shell::check(git(&["checkout-index", "--all", "--force", &prefix]))?;
            write(&complete, b"")?;
        }
        Ok(Self { root, files })
    }
}

fn missing(revision: &str, is_shallow: bool) -> String {
    let advice = if is_shallow {
        "this clone is shallow; `git fetch --unshallow` fetches the missing commits"
    } else {
        "`git log` lists the available commits"
    };
    format!("this repository has no commit {revision}: {advice}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shallow_clone_error_suggests_unshallow() {
        assert!(missing("5f63ea6", true).contains("git fetch --unshallow"));
        assert!(!missing("5f63ea6", false).contains("shallow"));
    }
}
