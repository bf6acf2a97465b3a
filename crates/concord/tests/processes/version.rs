//! `concord --version` names the commit, for bug reports.

use std::process::Command;

use crate::common::{concord, temp_dir};

#[test]
fn version_includes_commit_hash() {
    let output = concord(&temp_dir("version"), &["--version"]);
    let git = Command::new("git").args(["rev-parse", "HEAD"]).output();
    let commit = git.ok().filter(|git| git.status.success());
    let number = concat!("concord ", env!("CARGO_PKG_VERSION"));
    match commit {
        Some(commit) => {
            let commit = String::from_utf8(commit.stdout).expect("a string");
            assert_eq!(output.out.trim(), format!("{number} ({})", &commit[..10]), "{output:?}");
        }
        // A source archive has no Git repository.
        None => assert_eq!(output.out.trim(), number, "{output:?}"),
    }
}
