//! The `clocks` benchmark binary: time, allocations and encoded size of logical clocks.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use benches::clocks::{
    Chain, Changing, Curve, Plot, array, bytes, causal, compare, cycles_per_ns, hlc, interval,
    merge, sparse, tree,
};
use benches::{
    Effort, Error, Options, Report, Row, Timed, ended, format_rows, name_clock, time, time_anew,
};
use clap::Parser;
use clocks::kernel::Kernel;

/// Benchmarks logical clocks against other libraries: time, allocations and encoded size
///
/// Some libraries are built only by `cargo xtask bench clocks`.
#[derive(Parser)]
#[command(after_help = "Example: cargo xtask bench clocks -- --samples 3 --svg merge.svg")]
struct Command {
    #[command(flatten)]
    options: Options,
    /// Write a plot of merge time by clock size to this file
    #[arg(long, value_name = "FILE")]
    svg: Option<PathBuf>,
}

const METHOD: &str = "\
Method
  {clock} is {time} of the process. Every contender must first compute the same result
  as ours. They then run interleaved (A B C A B C), in rounds of about 2 ms (--quick: 1 ms).
  Times are medians over the rounds, and ratios are medians of the per-round ratios. peer/ours
  above 1 means that we are faster. Inputs and outputs pass through black_box.
Caveats
  Merging the same clock repeatedly would hide branch misses and stores. Instead, a chain of
  pregenerated random clocks is merged, each of which changes half of the entries. The reset
  after each chain is timed alone in the same rounds, and subtracted.
  A chain has 16 merges, or fewer if needed to fit in 24 KiB (n = 1024: 1), so all data is in
  the L1 cache, also for memcpy. Real clocks are often colder, and then memory latency
  dominates.
  The buffers of our dense clocks above 8 entries, of the forced kernels and of memcpy are
  64-byte aligned; smaller clocks are inline. Relative placement still matters, so dense rows
  pool five sets of buffers. memcpy never reads its target, whereas a merge reads the previous
  result.
  crdts merges by value: one row clones the argument, and one applies its dots by reference.
  minerva allocates a new clock for each merge. Sparse actor IDs are random and below 2^32, its
  limit.
  The hash map clocks are implemented here, with early exit in comparisons. The standard hasher
  is seeded randomly in each process.
  uhlc takes a lock and our Hlc does not, so other rows show Hlc in a Mutex and AtomicHlc, all
  on one thread. With a zero physical clock, only the logical counter advances.
  `cargo xtask bench clocks --allocations` counts allocations.
  Results apply to this machine only.";

fn main() -> ExitCode {
    let Command { options, svg } = Command::parse();
    ended(run(options, svg.as_deref()))
}

fn run(options: Options, svg: Option<&Path>) -> Result<(), Error> {
    let kernel = Kernel::selected();
    let speed = cycles_per_ns();
    let report = Report::new("clocks", options).with_kernel(kernel);
    let mut page = Page { report: &report, cycles_per_ns: speed, losses: Vec::new() };
    let effort = Effort::of(options);
    let plot = svg.map(Plot::open).transpose()?;

    report.prose(&name_clock(METHOD))?;
    report.prose(&conditions(kernel, speed))?;
    if cfg!(not(feature = "peers")) {
        report.prose(
            "\nPEERS ARE MISSING IN THIS BUILD (minerva, treeclocks, uhlc): `cargo xtask bench clocks` \
             builds them all.",
        )?;
    }

    let curve = dense(&mut page, effort)?;
    if let Some(plot) = plot {
        plot.draw(&curve)?;
    }
    fixed(&mut page, effort)?;
    if !options.quick {
        dense_extremes(&mut page, effort)?;
    }
    sparse_merges(&mut page, effort)?;
    comparisons(&mut page, effort, options.quick)?;
    messages(&mut page, effort)?;
    hybrid(&mut page, effort)?;
    deliveries(&mut page, effort)?;
    intervals(&mut page, effort, options.quick)?;
    traces(&mut page, effort, options.quick)?;

    report.prose(
        "\nRows in which another contender is faster (including lower bounds and our variants)",
    )?;
    report.prose(&format_rows(&page.losses))
}

/// Prints cases as they are measured, and keeps the rows for the final list of losses.
struct Page<'a> {
    report: &'a Report,
    cycles_per_ns: Option<f64>,
    losses: Vec<Row>,
}

/// The input size of a case, with its unit.
#[derive(Clone, Copy)]
enum Size {
    /// The number of entries, all of which an operation visits.
    Entries(usize),
    /// The number of actors. Time per actor is not meaningful.
    Actors(usize),
}

impl Page<'_> {
    fn case(&mut self, case: &str, size: Size, timed: &[Timed]) -> Result<(), Error> {
        let (Size::Entries(n) | Size::Actors(n)) = size;
        let rows = Row::compare(case, Some(n), timed);
        let is_loss = |row: &&Row| row.ratio.is_some_and(|ratio| ratio.median < 1.0);
        self.losses.extend(rows.iter().filter(is_loss).cloned());

        let with_cycles = |row: Row| {
            let cycles = row.ns.and_then(|ns| size.cycles_per_entry(self.cycles_per_ns, ns.median));
            row.with_figure("cycles_per_entry", cycles)
        };
        let rows: Vec<Row> = rows.into_iter().map(with_cycles).collect();
        self.report.table(&format!("{case}, n = {n}"), &rows)
    }
}

impl Size {
    fn cycles_per_entry(self, cycles_per_ns: Option<f64>, ns: f64) -> Option<f64> {
        match self {
            Self::Entries(n) => cycles_per_ns.map(|cycles| cycles * ns / n.max(1) as f64),
            Self::Actors(_) => None,
        }
    }
}

/// The conditions of the measurement: merge kernel, CPU frequency and compiler target.
fn conditions(kernel: Kernel, speed: Option<f64>) -> String {
    let speed = speed.map_or_else(
        || "unknown, so no cycles are printed".to_owned(),
        |cycles| format!("{cycles:.2} cycles per nanosecond"),
    );
    let built_for = if cfg!(target_feature = "avx2") {
        "more than the baseline of its target, with `target-cpu` or a similar flag"
    } else {
        "the baseline of its target, without a `target-cpu` flag"
    };
    format!("This run\n  Dense clock kernel: {kernel}. Core: {speed}. Built for {built_for}.")
}

fn dense(page: &mut Page<'_>, effort: Effort) -> Result<Curve, Error> {
    let mut curve = Vec::new();
    for n in merge::SIZES {
        let case = "dense merge, half changing";
        let chain = Chain::new(n, Changing::Half, 1);
        let timed = time_anew(case, || merge::contenders(&chain), effort)?;
        page.case(case, Size::Entries(n), &timed)?;
        curve.push((n, timed));
    }
    Ok(Curve(curve))
}

fn fixed(page: &mut Page<'_>, effort: Effort) -> Result<(), Error> {
    let chain = |n| Chain::new(n, Changing::Half, 1);
    for (n, mut contenders) in [
        (3, array::contenders::<3>(&chain(3))),
        (5, array::contenders::<5>(&chain(5))),
        (7, array::contenders::<7>(&chain(7))),
    ] {
        let case = "ArrayClock merge";
        let timed = time(case, &mut contenders, effort)?;
        page.case(case, Size::Entries(n), &timed)?;
    }
    Ok(())
}

fn dense_extremes(page: &mut Page<'_>, effort: Effort) -> Result<(), Error> {
    let cases = [
        ("dense merge, none changing", Changing::None),
        ("dense merge, all changing", Changing::All),
    ];
    for (case, changing) in cases {
        for n in [64, 1024] {
            let chain = Chain::new(n, changing, 1);
            let timed = time_anew(case, || merge::contenders(&chain), effort)?;
            page.case(case, Size::Entries(n), &timed)?;
        }
    }
    Ok(())
}

fn sparse_merges(page: &mut Page<'_>, effort: Effort) -> Result<(), Error> {
    for (case, common) in [
        ("sparse 16 + 16, none common, fresh", 0),
        ("sparse 16 + 16, half common, fresh", 8),
        ("sparse 16 + 16, all common, fresh", 16),
    ] {
        let timed = time(case, &mut sparse::fresh(&sparse::meetings(16, common)), effort)?;
        page.case(case, Size::Entries(16), &timed)?;
    }

    let case = "sparse in place, same actors";
    let chain = Chain::new(16, Changing::Half, 1);
    let timed = time(case, &mut sparse::in_place(&chain), effort)?;
    page.case(case, Size::Entries(16), &timed)
}

fn comparisons(page: &mut Page<'_>, effort: Effort, quick: bool) -> Result<(), Error> {
    let sizes: &[usize] = if quick { &[64] } else { &merge::SIZES };
    for (case, pair) in [
        ("compare, full scan", compare::Pair::Full),
        ("compare, concurrent", compare::Pair::Concurrent),
    ] {
        for &n in sizes {
            let timed = time_anew(case, || compare::contenders(n, pair), effort)?;
            page.case(case, Size::Entries(n), &timed)?;
        }
    }
    Ok(())
}

fn messages(page: &mut Page<'_>, effort: Effort) -> Result<(), Error> {
    let mut rows = Vec::new();
    for n in merge::SIZES {
        rows.extend(bytes::rows(n)?);
    }
    page.report.table("bytes of a message, counters below 2^20", &rows)?;
    let case = "write and read back";
    let timed = time(case, &mut bytes::contenders(64)?, effort)?;
    page.case(case, Size::Entries(64), &timed)
}

fn hybrid(page: &mut Page<'_>, effort: Effort) -> Result<(), Error> {
    for (case, mut contenders) in
        [("HLC tick, zero clock", hlc::tick()), ("HLC receive, zero clock", hlc::receive())]
    {
        let timed = time(case, &mut contenders, effort)?;
        page.case(case, Size::Actors(1), &timed)?;
    }

    let case = "HLC tick, system clock";
    let timed = time(case, &mut hlc::tick_by_system_clock(), effort)?;
    page.case(case, Size::Actors(1), &timed)
}

fn deliveries(page: &mut Page<'_>, effort: Effort) -> Result<(), Error> {
    for (case, late) in [
        ("causal delivery, 16 actors, all in order", u64::MAX),
        ("causal delivery, 16 actors, 10 % late", 10),
    ] {
        let traffic = causal::Traffic::new(16, 4096, late);
        let timed = time(case, &mut causal::contenders(&traffic), effort)?;
        page.case(case, Size::Actors(16), &timed)?;
    }
    Ok(())
}

fn intervals(page: &mut Page<'_>, effort: Effort, quick: bool) -> Result<(), Error> {
    page.report.prose("")?;
    for (name, wrong, total) in interval::wrong_answers() {
        page.report.prose(&format!(
            "{name}: {wrong} of {total} comparisons are wrong (8 actors, random \
             histories)."
        ))?;
    }

    let sizes: &[usize] = if quick { &[16] } else { &[4, 16, 64, 256] };
    for (case, operation) in [
        ("ITC join", interval::Operation::Join),
        ("ITC compare", interval::Operation::Compare),
        ("ITC event", interval::Operation::Event),
    ] {
        for &actors in sizes {
            let timed = time(case, &mut interval::contenders(actors, operation), effort)?;
            page.case(case, Size::Actors(actors), &timed)?;
        }
    }
    Ok(())
}

fn traces(page: &mut Page<'_>, effort: Effort, quick: bool) -> Result<(), Error> {
    let sizes: &[usize] = if quick { &[1024] } else { &[64, 256, 1024] };
    for (trace, case) in tree::Trace::ALL {
        for &actors in sizes {
            let timed = time(case, &mut tree::contenders(actors, trace), effort)?;
            page.case(case, Size::Actors(actors), &timed)?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::Size;

    #[test]
    fn cycles_per_entry_needs_entries_and_frequency() {
        assert_eq!(Size::Entries(64).cycles_per_entry(Some(4.0), 32.0), Some(2.0));
        assert_eq!(Size::Entries(64).cycles_per_entry(None, 32.0), None);
        assert_eq!(Size::Actors(16).cycles_per_entry(Some(4.0), 32.0), None);
    }
}
