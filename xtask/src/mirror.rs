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
/// them. Scripts are executable, because tests run them.
pub(crate) fn mirror(dir: &Path, files: &Files) -> Result<(), String> {
    for (name, bytes) in files {
        let path = dir.join(name);
        write(&path, bytes)?;
        #[cfg(unix)]
        if bytes.starts_with(b"#!/") {
            make_executable(&path).map_err(|error| format!("{}: {error}", path.display()))?;
        }
    }
    let wanted = files.keys().map(|name| dir.join(name)).collect();
    remove_others(dir, &wanted).map_err(|error| format!("{}: {error}", dir.display()))
}

#[cfg(unix)]
fn make_executable(path: &Path) -> std::io::Result<()> {
    use std::os::unix::fs::PermissionsExt as _;

    fs::set_permissions(path, fs::Permissions::from_mode(0o755))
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

#[cfg(all(test, unix))]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn only_scripts_are_executable() {
        let dir = tempfile::tempdir().unwrap();
        let files = [("run.sh", "#!/bin/sh\n"), ("lib.rs", "#![no_std]\n")];
        mirror(dir.path(), &files.map(|(name, text)| (name.into(), text.into())).into()).unwrap();

        let mode = |name| fs::metadata(dir.path().join(name)).unwrap().permissions().mode();
        let are_executable = files.map(|(name, _)| mode(name) & 0o100 != 0);
        assert_eq!(are_executable, [true, false]);
    }
}
