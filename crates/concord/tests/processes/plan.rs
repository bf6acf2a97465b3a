//! `concord plan`: results, error positions, and the examples of the reference.

mod answers;
mod dominance;
mod errors;
mod examples;
mod figures;
mod leaders;
mod meet;
mod shown;

use crate::common::{RunOutput, concord, temp_dir};

/// Runs `concord plan` on a file with this text.
fn plan(text: &str, flags: &[&str]) -> RunOutput {
    let dir = temp_dir("plan");
    std::fs::write(dir.join("p.toml"), text).expect("a test file");
    concord(&dir, &[&["plan", "p.toml"][..], flags].concat())
}
