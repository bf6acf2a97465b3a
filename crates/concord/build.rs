//! Enables identical code folding in release builds, if the linker supports it (LLD does).
//!
//! Several crates instantiate the same generic code. Folding makes the binary 2 % smaller.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

const FLAG: &str = "-Wl,--icf=all";

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var("PROFILE").is_ok_and(|profile| profile == "release") && links() == Some(true) {
        println!("cargo::rustc-link-arg-bins={FLAG}");
    }
}

/// Whether an empty program links with the flag, under the settings of this build.
fn links() -> Option<bool> {
    let out = env::var_os("OUT_DIR")?;
    let source = Path::new(&out).join("probe.rs");
    fs::write(&source, "fn main() {}").ok()?;
    let mut rustc = Command::new(env::var_os("RUSTC")?);
    rustc.arg(source).arg("--out-dir").arg(out).arg("--target").arg(env::var_os("TARGET")?);
    rustc.args(env::var("CARGO_ENCODED_RUSTFLAGS").ok()?.split_terminator('\x1f'));
    rustc.args(env::var("RUSTC_LINKER").map(|linker| format!("-Clinker={linker}")));
    rustc.arg(format!("-Clink-arg={FLAG}"));
    Some(rustc.output().ok()?.status.success())
}
