//! Location of a companion directory, such as a copy of a data directory.
//!
//! It is next to the data directory, unless that is a volume: the file system around a container's
//! volume is read-only, or disappears with the container.

use std::fs;
use std::path::{Path, PathBuf};

/// `DIR-NAME`, or `DIR/NAME` if `DIR` is a mount point or its parent is not writable.
pub(crate) fn companion(data: &Path, name: &str) -> PathBuf {
    let Ok(real) = data.canonicalize() else { return sibling(data, name) };
    // The path as it was given is shorter, but may end with a link or a dot.
    let is_plain = data.file_name().is_some() && !data.components().as_path().is_symlink();
    let sibling = sibling(if is_plain { data } else { &real }, name);
    let is_writable = || {
        sibling.exists() || fs::create_dir(&sibling).and_then(|()| fs::remove_dir(&sibling)).is_ok()
    };
    if !is_mount_point(&real) && is_writable() { sibling } else { data.join(name) }
}

fn sibling(data: &Path, name: &str) -> PathBuf {
    // Without a trailing slash.
    let mut path = data.components().as_path().as_os_str().to_owned();
    path.push(format!("-{name}"));
    path.into()
}

#[cfg(unix)]
fn is_mount_point(path: &Path) -> bool {
    use std::os::unix::fs::MetadataExt;
    let device = |path: &Path| fs::metadata(path).ok().map(|metadata| metadata.dev());
    path.parent().is_none_or(|parent| device(parent) != device(path))
}

#[cfg(not(unix))]
fn is_mount_point(path: &Path) -> bool {
    path.parent().is_none()
}
