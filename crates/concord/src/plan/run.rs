//! Parallel evaluation of a plan's candidates, in the order of the file.

use std::time::{Duration, Instant};

use concord_models::plan::gather;
use indicatif::{ProgressBar, ProgressStyle};
use planner::{Outcome, Plan};
use rayon::prelude::*;

use crate::exit::BadInput;

/// The refresh interval of the progress bar.
const TICK: Duration = Duration::from_millis(100);

/// Evaluates each candidate. The results do not depend on the number of cores.
pub(super) fn run(
    plan: &mut Plan,
    is_measured: bool,
    jobs: Option<u16>,
    seconds: f64,
) -> Result<Vec<Outcome>, BadInput> {
    let deadline = Instant::now() + Duration::from_secs_f64(seconds);
    let limit = format!("{seconds} s (--timeout)");
    plan.search(&limit, || Instant::now() < deadline)?;
    let plan = &*plan;
    let workers = rayon::ThreadPoolBuilder::new()
        .num_threads(jobs.map_or(0, usize::from))
        .build()
        .map_err(BadInput::new)?;
    let bar = progress(plan.candidates().len());
    let outcomes = workers.install(|| {
        let each = plan.candidates().par_iter().map(|candidate| {
            let outcome = plan.evaluate(candidate, is_measured.then_some(&gather));
            bar.inc(1);
            outcome
        });
        each.collect()
    });
    bar.finish_and_clear();
    Ok(plan.compare(outcomes)?)
}

/// A progress bar over the candidates, shown only on a terminal.
fn progress(candidates: usize) -> ProgressBar {
    let bar = ProgressBar::new(candidates as u64);
    if let Ok(style) =
        ProgressStyle::with_template("{spinner} planning {wide_bar} {pos}/{len} candidates")
    {
        bar.set_style(style);
    }
    bar.enable_steady_tick(TICK);
    bar
}
