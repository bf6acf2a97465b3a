//! Rounds of operations that are too short to time singly, and so run in batches (*laps*).
//!
//! The loop within a lap is compiled for its contender. Only the call of a whole lap is dynamic.

use std::hint::black_box;

use super::{Round, Timed, interleave};
use crate::{Error, Options, cpu_ns, measure};

/// One implementation of a benchmark case, which runs a batch (*lap*) of operations at a time.
pub struct Contender {
    name: String,
    operations: u64,
    lap: Box<dyn Lap>,
    is_timed_by_lap: bool,
}

impl std::fmt::Debug for Contender {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Contender")
            .field("name", &self.name)
            .field("operations", &self.operations)
            .finish_non_exhaustive()
    }
}

trait Lap {
    fn resets(&self) -> bool;
    fn reset(&mut self);
    fn run(&mut self);
    fn result(&self) -> Vec<u64>;
}

struct Parts<S, Z, R, A> {
    state: S,
    reset: Option<Z>,
    run: R,
    result: A,
}

impl<S, Z, R, A> Lap for Parts<S, Z, R, A>
where
    Z: FnMut(&mut S),
    R: FnMut(&mut S),
    A: Fn(&S) -> Vec<u64>,
{
    fn resets(&self) -> bool {
        self.reset.is_some()
    }

    fn reset(&mut self) {
        if let Some(reset) = &mut self.reset {
            reset(black_box(&mut self.state));
        }
    }

    fn run(&mut self) {
        (self.run)(black_box(&mut self.state));
    }

    fn result(&self) -> Vec<u64> {
        (self.result)(&self.state)
    }
}

impl Contender {
    /// Creates a contender whose `run` performs `operations` consecutive operations on `state`.
    /// `result` extracts the result in a form that all contenders share.
    pub fn new<S: 'static>(
        name: impl Into<String>,
        operations: u64,
        state: S,
        run: impl FnMut(&mut S) + 'static,
        result: impl Fn(&S) -> Vec<u64> + 'static,
    ) -> Self {
        let reset = None::<fn(&mut S)>;
        let lap = Box::new(Parts { state, reset, run, result });
        Self { name: name.into(), operations, lap, is_timed_by_lap: false }
    }

    /// Like [`new`](Self::new), with a `reset` that restores the state before each lap. The reset
    /// is also timed alone in the same rounds, and subtracted.
    pub fn with_reset<S: 'static>(
        name: impl Into<String>,
        operations: u64,
        state: S,
        reset: impl FnMut(&mut S) + 'static,
        run: impl FnMut(&mut S) + 'static,
        result: impl Fn(&S) -> Vec<u64> + 'static,
    ) -> Self {
        let reset = Some(reset);
        let lap = Box::new(Parts { state, reset, run, result });
        Self { name: name.into(), operations, lap, is_timed_by_lap: false }
    }

    /// Reads the clock around each lap, instead of subtracting the resets. Use this if a lap takes
    /// at least a few microseconds, and its reset takes longer.
    #[must_use]
    pub fn timed_by_lap(self) -> Self {
        Self { is_timed_by_lap: true, ..self }
    }

    /// The name of the contender.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the number of operations per lap.
    #[must_use]
    pub const fn operations(&self) -> u64 {
        self.operations
    }

    /// Runs a lap.
    pub fn lap(&mut self) {
        self.lap.reset();
        self.lap.run();
    }

    /// Runs a lap and returns its result.
    pub fn answer(&mut self) -> Vec<u64> {
        self.lap();
        self.lap.result()
    }

    /// Returns the time of `laps` laps, excluding their resets.
    fn runs_ns(&mut self, laps: u64) -> u64 {
        if !self.is_timed_by_lap {
            let resets = self.resets_ns(laps);
            return self.laps_ns(laps).saturating_sub(resets);
        }

        let mut total = 0;
        for _ in 0..laps {
            self.lap.reset();
            let start = cpu_ns();
            self.lap.run();
            total += cpu_ns().saturating_sub(start);
        }
        total
    }

    fn laps_ns(&mut self, laps: u64) -> u64 {
        let start = cpu_ns();
        for _ in 0..laps {
            self.lap();
        }
        cpu_ns().saturating_sub(start)
    }

    fn resets_ns(&mut self, laps: u64) -> u64 {
        if !self.lap.resets() {
            return 0;
        }
        let start = cpu_ns();
        for _ in 0..laps {
            self.lap.reset();
        }
        cpu_ns().saturating_sub(start)
    }

    /// Returns the number of laps that take about `round_ns`.
    fn calibrate(&mut self, round_ns: u64) -> u64 {
        let mut laps = 1;
        loop {
            let ns = self.laps_ns(laps);
            if ns >= round_ns / 4 || laps >= 1 << 40 {
                return (laps * round_ns / ns.max(1)).max(1);
            }
            laps *= 2;
        }
    }
}

/// How long to measure.
#[derive(Clone, Copy, Debug)]
pub struct Effort {
    /// The number of rounds. Every contender runs once per round.
    pub rounds: usize,
    /// The approximate CPU time per contender and round.
    pub round_ns: u64,
}

impl Effort {
    /// Creates settings for `rounds` rounds, which are shorter if `quick` is set.
    #[must_use]
    pub const fn new(rounds: usize, quick: bool) -> Self {
        let round_ns = if quick { 1_000_000 } else { 2_000_000 };
        Self { rounds, round_ns }
    }

    /// Returns the settings for the command-line options: 9 rounds by default, 3 with `--quick`.
    #[must_use]
    pub fn of(options: Options) -> Self {
        let rounds_default = if options.quick { 3 } else { 9 };
        Self::new(options.samples.map_or(rounds_default, |rounds| rounds as usize), options.quick)
    }
}

/// Checks that all contenders compute the same result, then measures them in interleaved rounds.
///
/// # Errors
///
/// [`Error::Differs`] if a result differs from the first contender's, or [`Error::NoSamples`].
///
/// ```
/// use benches::{Contender, Effort, time};
/// let sum = |name: &str| {
///     let run = |sum: &mut u64| (0..100).for_each(|i| *sum = std::hint::black_box(*sum + i));
///     Contender::with_reset(name, 100, 0, |sum| *sum = 0, run, |sum| vec![*sum])
/// };
/// let effort = Effort { rounds: 3, round_ns: 10_000 };
/// let timed = time("sums", &mut [sum("a"), sum("b")], effort)?;
/// assert_eq!((timed.len(), timed[0].rounds.len()), (2, 3));
/// # Ok::<(), benches::Error>(())
/// ```
pub fn time(case: &str, contenders: &mut [Contender], effort: Effort) -> Result<Vec<Timed>, Error> {
    check_results(case, contenders)?;

    let laps: Vec<u64> =
        contenders.iter_mut().map(|contender| contender.calibrate(effort.round_ns)).collect();
    let allocations: Vec<f64> = contenders.iter_mut().map(allocations).collect();
    let names: Vec<String> = contenders.iter().map(|contender| contender.name.clone()).collect();

    let mut timed = interleave(&names, effort.rounds, |index| {
        let contender = &mut contenders[index];
        let operations = laps[index] * contender.operations;
        Ok(Round::new(contender.runs_ns(laps[index]).max(1) as f64 / operations as f64))
    })?;
    if cfg!(feature = "counted") {
        for (timed, allocations) in timed.iter_mut().zip(allocations) {
            timed.set_figure("allocations", allocations);
        }
    }
    Ok(timed)
}

/// Like [`time`], but pools the rounds of five freshly allocated sets of contenders. The relative
/// placement of two buffers can change a short measurement by a third.
///
/// # Errors
///
/// As [`time`].
pub fn time_anew(
    case: &str,
    make: impl Fn() -> Vec<Contender>,
    effort: Effort,
) -> Result<Vec<Timed>, Error> {
    const SETS: usize = 5;

    let mut all: Vec<Timed> = Vec::new();
    // Keep earlier sets allocated. Otherwise the allocator reuses their small blocks, and a clock
    // that straddles a page boundary does so in all five sets.
    let mut earlier = Vec::new();
    let mut padding = Vec::new();

    // Pooled sets vary more than one does, so the five together get 5/3 of the requested rounds.
    let rounds = effort.rounds.div_ceil(3);
    for set in 0..SETS {
        // The sizes are arbitrary. They only have to shift each set by a different amount.
        padding.push(black_box(vec![0_u64; 40 + 131 * set]));
        let mut contenders = make();
        let timed = time(case, &mut contenders, Effort { rounds, ..effort })?;
        earlier.push(contenders);
        if all.is_empty() {
            all = timed;
        } else {
            for (all, timed) in all.iter_mut().zip(timed) {
                all.rounds.extend(timed.rounds);
            }
        }
    }
    Ok(all)
}

/// Measures one round of a computation whose length is unknown, and returns its value too. If it
/// takes less than 100 ms, the first call is a warm-up, and it is repeated for that long.
///
/// # Errors
///
/// The errors of `compute`.
///
/// ```
/// let (value, round) = benches::repeat(|| Ok(6 * 7))?;
/// assert!(value == 42 && round.figures["laps"] > 1.0);
/// # Ok::<(), benches::Error>(())
/// ```
pub fn repeat<T>(mut compute: impl FnMut() -> Result<T, Error>) -> Result<(T, Round), Error> {
    const DURATION_NS_MIN: u64 = 100_000_000;

    let mut start = cpu_ns();
    let value = compute()?;
    let mut spent = cpu_ns().saturating_sub(start);
    let mut laps = 1_u64;
    if spent < DURATION_NS_MIN {
        (laps, spent) = (0, 0);
        start = cpu_ns();
        while spent < DURATION_NS_MIN {
            black_box(compute()?);
            laps += 1;
            spent = cpu_ns().saturating_sub(start);
        }
    }
    Ok((value, Round::new(spent as f64 / laps as f64).with_figure("laps", laps as f64)))
}

fn check_results(case: &str, contenders: &mut [Contender]) -> Result<(), Error> {
    let mut expected = None;
    for contender in contenders {
        let result = contender.answer();
        if *expected.get_or_insert_with(|| result.clone()) != result {
            return Err(Error::Differs {
                contender: contender.name.clone(),
                case: case.to_owned(),
            });
        }
    }
    Ok(())
}

fn allocations(contender: &mut Contender) -> f64 {
    contender.lap.reset();
    let ((), usage) = measure(|| contender.lap.run());
    usage.allocations as f64 / contender.operations as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mismatched_result_is_an_error() {
        let fixed =
            |name: &str, value: u64| Contender::new(name, 1, value, |_| {}, |value| vec![*value]);
        let effort = Effort { rounds: 1, round_ns: 1000 };
        let error = time("ones", &mut [fixed("us", 1), fixed("them", 2)], effort).unwrap_err();
        assert_eq!(error.to_string(), "them computes a different result in ones");
    }

    #[test]
    fn five_sets_pool_their_rounds() {
        let make = || vec![Contender::new("us", 1, (), |()| {}, |()| Vec::new())];
        let timed = time_anew("nothing", make, Effort { rounds: 9, round_ns: 1000 }).unwrap();
        assert_eq!(timed[0].rounds.len(), 15);
        assert_eq!(timed[0].figure("allocations"), cfg!(feature = "counted").then_some(0.0));
    }

    #[test]
    fn repetitions_exclude_the_warm_up() {
        let mut calls = 0.0;
        let count = || {
            calls += 1.0;
            Ok(calls)
        };
        let (first, round) = repeat(count).unwrap();
        assert_eq!(first, 1.0);
        assert_eq!(round.figures["laps"], calls - 1.0);
    }

    #[test]
    #[cfg(feature = "counted")]
    fn allocations_per_operation_exclude_reset() {
        let mut boxes = Contender::with_reset(
            "boxes",
            4,
            Vec::with_capacity(4),
            |boxes: &mut Vec<Vec<u64>>| {
                boxes.clear();
                black_box(vec![0_u64; 9]);
            },
            |boxes| (0..4).for_each(|value| boxes.push(vec![value])),
            |_| Vec::new(),
        );
        assert_eq!(allocations(&mut boxes), 1.0);
    }
}
