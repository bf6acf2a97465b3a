//! Merges of a `VectorClock` with each kernel that this CPU supports.
//!
//! A process selects its kernel once, so each kernel is measured in a child process.

use std::process::Command;

use clocks::kernel::Kernel;

use super::{Chain, Changing, merge};
use crate::harness::{run_child, this_program};
use crate::report::{format_table, line, number, times};
use crate::{Effort, Error, Options, Report, Row, Timed, print_json, print_line, time_anew};

/// Smaller clocks use no kernel.
const SIZES: [usize; 5] = [8, 16, 64, 256, 1024];

/// Prints the table. For each kernel, it runs this program again with `--kernel NAME`.
///
/// # Errors
///
/// [`Error::Child`], or [`Error::Output`].
pub fn print_table(options: Options) -> Result<(), Error> {
    let mut lines = vec![line("slots", SIZES)];
    for kernel in Kernel::available() {
        let mut command = Command::new(this_program()?);
        command.args(std::env::args_os().skip(1)).arg(format!("--kernel={kernel}"));
        let sizes: Vec<Vec<Timed>> = run_child(&mut command, None)?;

        let name = kernel.to_string();
        lines.push(line(&name, sizes.iter().filter_map(|timed| cell(timed))));
        if options.json {
            let report = Report::new("merge", options).with_kernel(kernel);
            for (slots, timed) in SIZES.into_iter().zip(&sizes) {
                report.json(&Row::compare(&case(&name), Some(slots), timed))?;
            }
        }
    }

    if options.json {
        return Ok(());
    }
    print_line("Vector clock merge by kernel: ns, and our time / that of memcpy\n")?;
    print_line(&format_table(1.., lines))
}

/// Forces the kernel of this name, and prints its measurements for [`print_table`]. No clock may
/// have been used before.
///
/// # Errors
///
/// [`Error::Refused`] if the kernel cannot be forced, or an error of the measurement.
pub fn print_measurements(name: &str, options: Options) -> Result<(), Error> {
    if !Kernel::available().any(|kernel| kernel.to_string() == name && kernel.force()) {
        let why = format!("cannot select the kernel {name:?}");
        return Err(Error::Refused { contender: merge::OURS, why });
    }

    let sizes = SIZES.into_iter().map(|slots| {
        let chain = Chain::new(slots, Changing::Half, 1);
        let contenders = || vec![merge::ours(&chain), merge::memcpy(&chain)];
        time_anew(&case(name), contenders, Effort::of(options))
    });
    print_json(&sizes.collect::<Result<Vec<_>, _>>()?)
}

fn case(kernel: &str) -> String {
    format!("dense merge, {kernel} kernel")
}

fn cell(timed: &[Timed]) -> Option<String> {
    let [ours, memcpy] = timed else { return None };
    Some(format!("{} {}", number(ours.median()), times(ours.ratio(memcpy)?.median)))
}
