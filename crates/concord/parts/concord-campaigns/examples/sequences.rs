//! Runs short sequences of operator actions against simulated `concord serve` nodes.
//!
//! The argument selects the sequences, as in `running:2`: see the README of `simulator-lifecycle`.
//! The default is a small sample. The exit code is 1 if a sequence fails, and 2 for an invalid
//! argument.

use std::process::ExitCode;

fn main() -> ExitCode {
    let selection = std::env::args().nth(1);
    match concord_campaigns::sim::enumerate(selection.as_deref().unwrap_or("running:1:1/23")) {
        Ok(enumeration) => {
            println!("{enumeration}");
            ExitCode::from(u8::from(!enumeration.holds()))
        }
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(2)
        }
    }
}
