//! Runs short sequences of an operator's actions on the node of `concord serve`.
//!
//! The argument selects them, as in `running:2`: see the README of `simulator-lifecycle`. Without
//! one it runs a few. It exits with 1 if a sequence fails, and with 2 for a wrong argument.

use std::process::ExitCode;

fn main() -> ExitCode {
    let selection = std::env::args().nth(1);
    match concord_testbed::sim::enumerate(selection.as_deref().unwrap_or("running:1:1/23")) {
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
