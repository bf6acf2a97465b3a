//! The `merge` benchmark binary: vector clock merges, alone and in messages, compared with memcpy, a
//! plain vector, a hash map, `crdts` and `vclock`.

use std::path::PathBuf;
use std::process::ExitCode;

use benches::clocks::{Curve, Effort, Messages, Plot, Receives, Versions, kernels, summary};
use benches::{Error, Options, ended, print_json, print_line};
use clap::Parser;

/// Benchmarks vector clock merges and messages against memcpy, a Vec, a hash map, crdts and vclock
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench merge -- --svg merge.svg")]
struct Command {
    #[command(flatten)]
    options: Options,
    /// Where to write the plot [default: merge.svg next to this executable]
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
    /// Also compare the results with the project's own targets
    #[arg(long)]
    targets: bool,
    /// Instead of other libraries, compare the SIMD kernels that this processor supports
    #[arg(long, conflicts_with_all = ["svg", "targets"])]
    kernels: bool,
    /// Measure one row of `--kernels`
    #[arg(long, hide = true, requires = "kernels")]
    kernel: Option<String>,
}

fn main() -> ExitCode {
    let command = Command::parse();
    ended(match &command.kernel {
        Some(name) => kernels::print_row(name, command.options),
        None if command.kernels => kernels::print_table(command.options),
        None => run(command),
    })
}

fn run(Command { options, svg, targets, .. }: Command) -> Result<(), Error> {
    let beside_program = || std::env::current_exe().unwrap_or_default().with_file_name("merge.svg");
    let plot = Plot::open(&svg.unwrap_or_else(beside_program))?;
    let curve = Curve::measure(Effort::of(options))?;
    plot.draw(&curve)?;
    let receives = Receives::measure(Effort::of(options))?;
    let versions = Versions::measure(Effort::of(options))?;
    let messages = Messages::measure(Effort::of(options))?;

    if options.json {
        let rows = [curve.rows(targets), receives.rows(), versions.rows(), messages.rows(targets)];
        return rows.iter().flatten().try_for_each(print_json);
    }
    let tables = [
        curve.table(&plot),
        versions.table(),
        messages.table(),
        summary(&curve, &receives, &messages),
    ];
    print_line(&tables.join("\n\n"))?;
    if targets {
        print_line(&format!("\n{}\n\n{}", curve.targets(), messages.targets()))?;
    }
    Ok(())
}
