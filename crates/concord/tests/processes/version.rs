//! `concord --version` names the commit, for bug reports.

use std::process::Command;

use crate::common::{concord, folder};

#[test]
fn the_version_names_the_commit() {
    let ran = concord(&folder("version"), &["--version"]);
    let git = Command::new("git").args(["rev-parse", "HEAD"]).output();
    let commit = git.ok().filter(|git| git.status.success());
    let number = concat!("concord ", env!("CARGO_PKG_VERSION"));
    match commit {
        Some(commit) => {
            let commit = String::from_utf8(commit.stdout).expect("a text");
            assert_eq!(ran.out.trim(), format!("{number} ({})", &commit[..10]), "{ran:?}");
        }
        // The sources of an archive.
        None => assert_eq!(ran.out.trim(), number, "{ran:?}"),
    }
}
