//! The `clocks` benchmark binary: time, allocations and encoded size of logical clocks.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use benches::clocks::{
    Bar, Chain, Changing, Curve, Effort, On, Page, Plot, Size, array, bytes, causal, compare,
    cycles_per_ns, hlc, interval, merge, merge_targets, sparse, time, time_anew, tree,
};
use benches::{Error, Options, ended, name_clock};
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
    /// Also compare the results with the project's own targets
    #[arg(long)]
    targets: bool,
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
  treeclocks is measured on histories for which its results are correct (see the README).
  `cargo xtask bench clocks --allocations` counts allocations, and checks their targets.
  Results apply to this machine only.";

fn main() -> ExitCode {
    let Command { options, svg, targets } = Command::parse();
    ended(run(options, svg.as_deref(), targets))
}

fn run(options: Options, svg: Option<&Path>, targets: bool) -> Result<(), Error> {
    let kernel = Kernel::selected().to_string();
    let speed = cycles_per_ns();
    let mut page = Page::new(options.json, Some(kernel.clone()), speed).with_targets(targets);
    let effort = Effort::of(options);
    let plot = svg.map(Plot::open).transpose()?;

    page.prose(&name_clock(METHOD))?;
    page.prose(&conditions(&kernel, speed))?;
    if cfg!(not(all(feature = "peers", minerva))) {
        page.prose(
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

    page.losses()?;
    page.bars()
}

/// The conditions of the measurement: merge kernel, CPU frequency and compiler target.
fn conditions(kernel: &str, speed: Option<f64>) -> String {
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

fn dense(page: &mut Page, effort: Effort) -> Result<Curve, Error> {
    let mut curve = Vec::new();
    for n in merge::SIZES {
        let case = "dense merge, half changing";
        let chain = Chain::new(n, Changing::Half, 1);
        let timed = time_anew(case, || merge::contenders(&chain), effort)?;
        let targets = merge_targets(n, Kernel::selected(), &timed).into_iter();
        let bars: Vec<_> = targets.map(|(peer, bar)| (On::Peer(peer), bar)).collect();
        page.case(case, Size::Entries(n), &timed, &bars)?;
        curve.push((n, timed));
    }
    Ok(Curve(curve))
}

fn fixed(page: &mut Page, effort: Effort) -> Result<(), Error> {
    let chain = |n| Chain::new(n, Changing::Half, 1);
    for (n, mut contenders) in [
        (3, array::contenders::<3>(&chain(3))),
        (5, array::contenders::<5>(&chain(5))),
        (7, array::contenders::<7>(&chain(7))),
    ] {
        let case = "ArrayClock merge";
        let timed = time(case, &mut contenders, effort)?;
        let bars =
            [(On::Peer(merge::MEMCPY), Bar::WithinTimes(1.0)), (On::Us, Bar::Allocations(0.0))];
        page.case(case, Size::Entries(n), &timed, &bars)?;
    }
    Ok(())
}

fn dense_extremes(page: &mut Page, effort: Effort) -> Result<(), Error> {
    let cases = [
        ("dense merge, none changing", Changing::None),
        ("dense merge, all changing", Changing::All),
    ];
    for (case, changing) in cases {
        for n in [64, 1024] {
            let chain = Chain::new(n, changing, 1);
            let timed = time_anew(case, || merge::contenders(&chain), effort)?;
            page.case(case, Size::Entries(n), &timed, &[])?;
        }
    }
    Ok(())
}

fn sparse_merges(page: &mut Page, effort: Effort) -> Result<(), Error> {
    for (case, common) in [
        ("sparse 16 + 16, none common, fresh", 0),
        ("sparse 16 + 16, half common, fresh", 8),
        ("sparse 16 + 16, all common, fresh", 16),
    ] {
        let timed = time(case, &mut sparse::fresh(&sparse::meetings(16, common)), effort)?;
        let bars: &[(On<'_>, Bar)] = match common {
            8 => &[(On::FastestOf(sparse::MAPS), Bar::Times(1.3))],
            _ => &[],
        };
        page.case(case, Size::Entries(16), &timed, bars)?;
    }

    let case = "sparse in place, same actors";
    let chain = Chain::new(16, Changing::Half, 1);
    let timed = time(case, &mut sparse::in_place(&chain), effort)?;
    let bars = [(On::Peer(merge::HASH_MAP), Bar::Times(6.0)), (On::Us, Bar::Allocations(0.0))];
    page.case(case, Size::Entries(16), &timed, &bars)
}

fn comparisons(page: &mut Page, effort: Effort, quick: bool) -> Result<(), Error> {
    let sizes: &[usize] = if quick { &[64] } else { &merge::SIZES };
    let peers = (On::FastestOf(compare::PEERS), Bar::Times(5.0));
    let memcpy = (On::Peer(merge::MEMCPY), Bar::WithinTimes(1.5));
    for (case, pair, bars) in [
        ("compare, full scan", compare::Pair::Full, vec![memcpy, peers]),
        ("compare, concurrent", compare::Pair::Concurrent, vec![peers]),
    ] {
        for &n in sizes {
            let timed = time_anew(case, || compare::contenders(n, pair), effort)?;
            page.case(case, Size::Entries(n), &timed, if n == 64 { &bars } else { &[] })?;
        }
    }
    Ok(())
}

fn messages(page: &mut Page, effort: Effort) -> Result<(), Error> {
    let mut rows = Vec::new();
    for n in merge::SIZES {
        rows.extend(bytes::rows(n)?);
    }
    page.bytes("bytes of a message, counters below 2^20", rows)?;
    let case = "write and read back";
    let timed = time(case, &mut bytes::contenders(64)?, effort)?;
    page.case(case, Size::Entries(64), &timed, &[])
}

fn hybrid(page: &mut Page, effort: Effort) -> Result<(), Error> {
    for (case, mut contenders) in
        [("HLC tick, zero clock", hlc::tick()), ("HLC receive, zero clock", hlc::receive())]
    {
        let timed = time(case, &mut contenders, effort)?;
        let bars = [(On::Peer(hlc::UHLC), Bar::Times(2.0))];
        page.case(case, Size::Actors(1), &timed, &bars)?;
    }

    let case = "HLC tick, system clock";
    let timed = time(case, &mut hlc::tick_by_system_clock(), effort)?;
    page.case(case, Size::Actors(1), &timed, &[])
}

fn deliveries(page: &mut Page, effort: Effort) -> Result<(), Error> {
    for (case, late) in [
        ("causal delivery, 16 actors, all in order", u64::MAX),
        ("causal delivery, 16 actors, 10 % late", 10),
    ] {
        let traffic = causal::Traffic::new(16, 4096, late);
        let timed = time(case, &mut causal::contenders(&traffic), effort)?;
        let bars = [(On::Peer(causal::RESCAN), Bar::Times(1.5))];
        page.case(case, Size::Actors(16), &timed, if late == 10 { &bars } else { &[] })?;
    }
    Ok(())
}

fn intervals(page: &mut Page, effort: Effort, quick: bool) -> Result<(), Error> {
    page.prose("")?;
    for (name, wrong, total) in interval::wrong_answers() {
        page.prose(&format!(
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
            page.case(case, Size::Actors(actors), &timed, &[])?;
        }
    }
    Ok(())
}

fn traces(page: &mut Page, effort: Effort, quick: bool) -> Result<(), Error> {
    let sizes: &[usize] = if quick { &[1024] } else { &[64, 256, 1024] };
    for (trace, case) in tree::Trace::ALL {
        for &actors in sizes {
            let timed = time(case, &mut tree::contenders(actors, trace), effort)?;
            page.case(case, Size::Actors(actors), &timed, &[])?;
        }
    }
    Ok(())
}
