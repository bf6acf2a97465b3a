//! Locates the Git reflog, from which `src/version.rs` takes the commit of a release build.
//!
//! This script must not run again after a commit, because Cargo would then recompile the library
//! and its dependents. So it generates a macro that includes the reflog. The compiler tracks that
//! file for the crates that expand the macro: the two `main.rs`.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    println!("cargo::rerun-if-changed=build.rs");
    // Only a release build embeds its commit: otherwise each commit would rebuild the test
    // binaries.
    let reflog = if env::var("PROFILE")? == "release" { reflog() } else { None };
    let reflog = reflog.unwrap_or_else(|| "b\"\"".to_owned());
    let source = format!(
        "/// Expands to the last bytes of the Git reflog, for `version!`.\n#[macro_export]\nmacro_rules! reflog {{ () => {{ {reflog} }}; }}\n"
    );
    Ok(fs::write(Path::new(&env::var("OUT_DIR")?).join("reflog.rs"), source)?)
}

/// An expression for the bytes of the reflog of `HEAD`. A source archive has none.
fn reflog() -> Option<String> {
    let head = git(&["rev-parse", "HEAD"])?;
    let path = git(&["rev-parse", "--git-path", "logs/HEAD"])?;
    let log = fs::read(&path).unwrap_or_default();
    let log = String::from_utf8_lossy(&log);
    if log.lines().last().and_then(|entry| entry.split(' ').nth(1)) != Some(&head) {
        // The reflog is disabled or has expired: substitute an entry.
        watch(&path);
        return Some(format!("b\"- {head}\\n\""));
    }
    // Git never changes this file. It disappears with the repository, and so does the reflog.
    watch(&git(&["rev-parse", "--git-path", "description"])?);
    // A relative path stays valid when the checkout moves. Both binaries are at the same depth.
    let base =
        if Path::new(&path).is_relative() { "env!(\"CARGO_MANIFEST_DIR\"), '/', " } else { "" };
    Some(format!("include_bytes!(concat!({base}{path:?}))"))
}

/// Runs this script again when the file changes. Cargo treats a missing file as always changed.
fn watch(path: &str) {
    if Path::new(path).exists() {
        println!("cargo::rerun-if-changed={path}");
    }
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok()?.trim().to_owned();
    (output.status.success() && !text.is_empty()).then_some(text)
}
