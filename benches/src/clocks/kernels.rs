//! Merges of a `VectorClock` with each kernel that this CPU supports.
//!
//! A process selects its kernel once, so each kernel is measured in a child process.

use std::env;
use std::process::{Command, Stdio};

use clocks::kernel::Kernel;

use super::row::{nanoseconds, times};
use super::{Chain, Changing, Effort, Row, merge, time_anew};
use crate::{Error, Options, print_json, print_line};

/// Smaller clocks use no kernel.
const SIZES: [usize; 5] = [8, 16, 64, 256, 1024];

/// Prints the table. For each row, it runs this program again with `--kernel NAME`.
///
/// # Errors
///
/// [`Error::Child`], or [`Error::Output`].
pub fn print_table(options: Options) -> Result<(), Error> {
    if !options.json {
        let sizes = SIZES.map(|slots| format!("{slots:>12}")).concat();
        print_line("Vector clock merge by kernel: ns, and our time / that of memcpy\n")?;
        print_line(&format!("{:<18}{sizes}", "slots"))?;
    }
    Kernel::available().try_for_each(|kernel| {
        run_child(kernel)
            .map_err(|why| Error::Child { program: format!("the {kernel} row"), why })
            .and_then(|row| print_line(row.trim_end()))
    })
}

fn run_child(kernel: Kernel) -> Result<String, String> {
    let mut command = Command::new(env::current_exe().map_err(|error| error.to_string())?);
    command.args(env::args_os().skip(1)).arg(format!("--kernel={kernel}")).stderr(Stdio::inherit());
    let output = command.output().map_err(|error| error.to_string())?;
    if !output.status.success() {
        return Err(output.status.to_string());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

/// Forces the kernel of this name, and prints its row. No clock may have been used before.
///
/// # Errors
///
/// [`Error::Refused`] if the kernel cannot be forced, or an error of the measurement.
pub fn print_row(name: &str, options: Options) -> Result<(), Error> {
    if !Kernel::available().any(|kernel| kernel.to_string() == name && kernel.force()) {
        let why = format!("cannot select the kernel {name:?}");
        return Err(Error::Refused { contender: merge::OURS, why });
    }

    let case = format!("dense merge, {name} kernel");
    let mut line = format!("{name:<18}");
    for slots in SIZES {
        let chain = Chain::new(slots, Changing::Half, 1);
        let contenders = || vec![merge::ours(&chain), merge::memcpy(&chain)];
        let timed = time_anew(&case, contenders, Effort::of(options))?;
        let [ours, memcpy] = &timed[..] else { return Err(Error::NoSamples) };

        if options.json {
            let row = Row::new(&case, slots, ours, Some(memcpy));
            print_json(&Row { kernel: Some(name.to_owned()), ..row })?;
        }
        let cost = ours.ratio(memcpy).ok_or(Error::NoSamples)?.median;
        line += &format!("{:>6}{:>6}", nanoseconds(ours.median()), times(cost));
    }
    if options.json { Ok(()) } else { print_line(&line) }
}
