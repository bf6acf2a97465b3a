//! Scratch copies of the workspace, for tasks that modify and build the sources.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::{Path, PathBuf};

use crate::workspace::{Workspace, write};

/// The content of every file, by its path from the root.
pub(crate) type Files = BTreeMap<String, Vec<u8>>;

/// The current contents of all files that git does not ignore.
pub(crate) fn files(workspace: &Workspace) -> Result<Files, String> {
    let names = workspace.files()?.into_iter();
    let read = |name: String| match fs::read(workspace.root.join(&name)) {
        Ok(bytes) => Ok((name, bytes)),
        Err(error) => Err(format!("{name}: {error}")),
    };
    names.map(read).collect()
}

/// Synchronizes `dir` with `files`. Unchanged files are not touched, so cargo does not rebuild
/// them.
pub(crate) fn mirror(dir: &Path, files: &Files) -> Result<(), String> {
    for (name, bytes) in files {
        write(&dir.join(name), bytes)?;
    }
    let wanted = files.keys().map(|name| dir.join(name)).collect();
    remove_others(dir, &wanted).map_err(|error| format!("{}: {error}", dir.display()))
}

fn remove_others(dir: &Path, wanted: &BTreeSet<PathBuf>) -> std::io::Result<()> {
    for entry in fs::read_dir(dir)? {
        let path = entry?.path();
        if path.is_dir() {
            remove_others(&path, wanted)?;
            if fs::read_dir(&path)?.next().is_none() {
                fs::remove_dir(&path)?;
            }
        } else if !wanted.contains(&path) {
            fs::remove_file(&path)?;
        }
    }
    Ok(())
}
