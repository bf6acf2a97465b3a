//! A copy of the workspace for applying mutants, with its own target directory.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::apply;
use super::table::Mutant;
use crate::mirror::{files, mirror};
use crate::shell;
use crate::workspace::{Workspace, read, write};

/// A copy of all files that git does not ignore.
#[derive(Debug)]
pub(super) struct Copy {
    root: PathBuf,
    target: PathBuf,
}

impl Copy {
    /// Creates or updates the copy `name`. Unchanged files are not touched, so Cargo does not
    /// rebuild them.
    pub(super) fn make(workspace: &Workspace, name: &str) -> Result<Self, String> {
        let dir = workspace.scratch().join("mutants").join(name);
        let copy = Self { root: dir.join("tree"), target: dir.join("target") };
        mirror(&copy.root, &files(workspace)?)?;
        Ok(copy)
    }

    /// Returns a Cargo command that runs in the copy.
    pub(super) fn cargo(&self, arguments: &[&str]) -> Command {
        let mut command = shell::cargo();
        command.args(arguments).current_dir(&self.root).env("CARGO_TARGET_DIR", &self.target);
        // Each mutant is a small edit, for which most of the previous build stays valid.
        command.env("CARGO_PROFILE_DEV_INCREMENTAL", "true");
        command
    }

    /// A program that cargo built in the copy.
    pub(super) fn program(&self, profile: &str, name: &str) -> PathBuf {
        self.target.join(profile).join(format!("{name}{}", std::env::consts::EXE_SUFFIX))
    }

    /// A directory for the output files of runs.
    pub(super) fn runs(&self) -> Result<&Path, String> {
        fs::create_dir_all(&self.target)
            .map_err(|error| format!("{}: {error}", self.target.display()))?;
        Ok(&self.target)
    }

    /// Applies `mutant`, calls `body`, and reverts the mutant even if `body` fails.
    pub(super) fn with<T>(
        &self,
        mutant: &Mutant,
        body: impl FnOnce() -> Result<T, String>,
    ) -> Result<T, String> {
        let mut originals = Vec::new();
        let applied = mutant.edits.iter().try_for_each(|edit| {
            let path = self.root.join(&edit.file);
            let original = read(&path)?;
            write(&path, apply::apply(edit, &original)?.as_bytes())?;
            originals.push((path, original));
            Ok(())
        });
        let result = applied.and_then(|()| body());

        // Revert in reverse order, because two edits may change the same file.
        for (path, original) in originals.iter().rev() {
            write(path, original.as_bytes())?;
        }
        result
    }
}
