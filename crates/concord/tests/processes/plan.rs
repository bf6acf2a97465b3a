//! `concord plan`: results, error positions, and the examples of the reference.

mod answers;
mod errors;
mod examples;
mod figures;
mod leaders;
mod meet;
mod shown;

use crate::common::{Ran, concord, folder};

/// Plans this text, with these flags.
fn plan(text: &str, flags: &[&str]) -> Ran {
    let here = folder("plan");
    std::fs::write(here.join("p.toml"), text).expect("a file for the test");
    concord(&here, &[&["plan", "p.toml"][..], flags].concat())
}
