//! Resource limits of a check: time, memory and threads, shared by all workers.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use consistency::{
    Checked, HistoryKeys, Judgement, Limits, Timeout, UnknownReason, Value, Verdict,
};
use indicatif::{ProgressBar, ProgressStyle};
use rayon::prelude::*;

use super::memory::Memory;
use crate::exit::BadInput;

/// A key's budget in the first round, in calls of the search's progress callback: about 250,000
/// steps.
const FIRST_TURN: u64 = 1 << 12;

/// The factor by which that budget grows in each round.
const TURN_GROWTH: u64 = 8;

/// The refresh interval of progress bars.
const TICK: Duration = Duration::from_millis(100);

/// The round in which a key runs alone, after all others.
const TURN_ALONE: u8 = u8::MAX;

/// The last check of a key.
pub(super) struct Tried {
    /// The round of that check. Earlier rounds did not decide the key.
    pub(super) turn: u8,
    pub(super) checked: Checked<Option<Value>>,
}

impl Default for Tried {
    fn default() -> Self {
        Self { turn: 0, checked: Checked::combine([]) }
    }
}

/// The limits on time and memory for one file.
pub(super) struct Budget {
    deadline: Instant,
    seconds: f64,
    memory: Memory,
    /// The memory for the check.
    bytes: usize,
    workers: Arc<rayon::ThreadPool>,
}

impl Budget {
    /// Starts the clock. The history already uses `history_bytes` of the memory.
    pub(super) fn new(
        seconds: f64,
        memory: Memory,
        history_bytes: usize,
        jobs: Option<u16>,
    ) -> Result<Self, BadInput> {
        let workers = rayon::ThreadPoolBuilder::new()
            .num_threads(jobs.map_or(0, usize::from))
            .build()
            .map_err(BadInput::new)?;
        Ok(Self {
            deadline: Instant::now() + Duration::from_secs_f64(seconds),
            seconds,
            memory,
            bytes: memory.beside(history_bytes),
            workers: Arc::new(workers),
        })
    }

    /// A budget with the same memory and threads, and a new time limit.
    pub(super) fn again(&self, seconds: f64) -> Self {
        Self {
            deadline: Instant::now() + Duration::from_secs_f64(seconds),
            seconds,
            memory: self.memory,
            bytes: self.bytes,
            workers: Arc::clone(&self.workers),
        }
    }

    /// The same budget, with no more than this time from now on.
    pub(super) fn at_most(&self, seconds: f64) -> Self {
        let shorter = self.again(seconds);
        Self { deadline: shorter.deadline.min(self.deadline), ..shorter }
    }

    /// Whether there is time left.
    fn has_time(&self) -> bool {
        Instant::now() < self.deadline
    }

    /// Describes the limit that was reached in terms of the command line.
    pub(super) fn reason(&self, reason: UnknownReason) -> String {
        match reason {
            UnknownReason::Interrupted => format!("timed out after {} s", self.seconds),
            UnknownReason::MemoryBound => self.memory.reason(),
            reason => reason.to_string(),
        }
    }

    /// Runs a single-threaded check.
    pub(super) fn alone<T>(&self, check: impl FnOnce(&Limits, &mut dyn FnMut() -> bool) -> T) -> T {
        let spinner = ProgressBar::new_spinner().with_message("checking");
        spinner.enable_steady_tick(TICK);
        let limits = Limits { bytes_max: self.bytes, ..Limits::default() };
        let result = check(&limits, &mut || self.has_time());
        spinner.finish_and_clear();
        result
    }

    /// Runs single-threaded checks that share the time limit.
    pub(super) fn shared<T>(&self, checks: impl FnOnce(&Limits, &mut dyn Timeout) -> T) -> T {
        let mut shares = Shares { deadline: self.deadline, end_of_share: self.deadline };
        self.alone(|limits, _| checks(limits, &mut shares))
    }

    /// Why a judgement is neither holds nor violated.
    pub(super) fn why_not<W>(&self, judgement: &Judgement<W>) -> Option<String> {
        match judgement {
            Judgement::Unknown(reason) => Some(self.reason(*reason)),
            Judgement::NotCheckable(reason) => Some(format!("not checkable: {reason}")),
            _ => None,
        }
    }

    /// Checks linearizability key by key, in parallel and in rounds. Each key gets a small budget,
    /// then undecided keys get a larger one. So a violation is found even if other keys are
    /// intractable.
    ///
    /// The result does not depend on the number of cores: it is the first violated key of the
    /// earliest round that has one, or else the first undecided key. Each worker has a share of the
    /// memory; a key that exceeds it is retried alone, with all of it. [`Checked::combine`] merges
    /// the verdicts.
    ///
    /// A history with one key needs no rounds. A shard with one key does, because its round is
    /// compared with those of other shards.
    pub(super) fn linearizable(&self, keys: &HistoryKeys<'_>, is_shard: bool) -> Vec<Tried> {
        let bar = progress(keys.len());
        let share = Limits {
            bytes_max: self.bytes / self.workers.current_num_threads().min(keys.len()).max(1),
            ..Limits::default()
        };
        let mut results: Vec<Tried> = Vec::new();
        results.resize_with(keys.len(), Tried::default);
        let mut open: Vec<usize> = (0..keys.len()).collect();
        let mut questions = if is_shard || open.len() > 1 { FIRST_TURN } else { u64::MAX };
        let mut refuted = None;
        for turn in 0.. {
            let checked = self.turn(keys, &open, questions, &share);
            for (index, checked) in open.iter().zip(checked) {
                results[*index] = Tried { turn, checked };
            }
            let is_violated = |index: &&usize| is_violated(&results[**index].checked.verdict);
            refuted = open.iter().find(is_violated).copied();
            let before = open.len();
            open.retain(|index| is_interrupted(&results[*index].checked.verdict));
            bar.inc((before - open.len()) as u64);
            let is_done = refuted.is_some() || open.is_empty();
            if is_done || !self.has_time() || questions == u64::MAX {
                break;
            }
            questions = questions.saturating_mul(TURN_GROWTH);
        }
        let all = Limits { bytes_max: self.bytes, ..share };
        let alone = |index| keys.check(index, &all, &mut || self.has_time());
        match refuted {
            // The round may have ended while the evidence was being minimized.
            Some(index) if !is_minimal(&results[index].checked.verdict) => {
                let again = alone(index);
                if is_violated(&again.verdict) {
                    results[index].checked = again;
                }
            }
            Some(_) => {}
            None => {
                let has_more = share.bytes_max < self.bytes;
                for (index, result) in results.iter_mut().enumerate() {
                    if has_more && is_short_of_memory(&result.checked.verdict) {
                        let checked = alone(index);
                        let turn = TURN_ALONE;
                        *result = Tried { turn, checked };
                        if is_violated(&result.checked.verdict) {
                            break;
                        }
                    }
                }
            }
        }
        bar.finish_and_clear();
        results
    }

    /// Runs one round on these keys. Keys after the first violated one need no result.
    fn turn(
        &self,
        keys: &HistoryKeys<'_>,
        open: &[usize],
        questions: u64,
        limits: &Limits,
    ) -> Vec<Checked<Option<Value>>> {
        let refuted = AtomicUsize::new(usize::MAX);
        let check = |index: &usize| {
            let mut left = questions;
            let mut wanted = || {
                left = left.saturating_sub(1);
                left > 0 && self.has_time() && *index <= refuted.load(Ordering::Relaxed)
            };
            let checked = keys.check(*index, limits, &mut wanted);
            if is_violated(&checked.verdict) {
                refuted.fetch_min(*index, Ordering::Relaxed);
            }
            checked
        };
        self.workers.install(|| open.par_iter().map(check).collect())
    }
}

/// The time until a deadline, divided among several checks.
struct Shares {
    deadline: Instant,
    end_of_share: Instant,
}

impl Timeout for Shares {
    fn share(&mut self, parts: usize) {
        let now = Instant::now();
        let parts = u32::try_from(parts.max(1)).unwrap_or(u32::MAX);
        self.end_of_share = now + self.deadline.saturating_duration_since(now) / parts;
    }

    fn keep_going(&mut self) -> bool {
        Instant::now() < self.end_of_share
    }
}

pub(super) const fn is_violated<K>(verdict: &Verdict<K>) -> bool {
    matches!(verdict, Verdict::Violated(_))
}

fn is_minimal<K>(verdict: &Verdict<K>) -> bool {
    matches!(verdict, Verdict::Violated(violation) if violation.is_minimal)
}

const fn is_interrupted<K>(verdict: &Verdict<K>) -> bool {
    matches!(verdict, Verdict::Unknown { reason: UnknownReason::Interrupted, .. })
}

const fn is_short_of_memory<K>(verdict: &Verdict<K>) -> bool {
    matches!(verdict, Verdict::Unknown { reason: UnknownReason::MemoryBound, .. })
}

/// A progress bar over the keys, shown only on a terminal.
fn progress(keys: usize) -> ProgressBar {
    let bar = ProgressBar::new(keys as u64);
    if let Ok(style) =
        ProgressStyle::with_template("{spinner} checking {wide_bar} {pos}/{len} keys")
    {
        bar.set_style(style);
    }
    bar.enable_steady_tick(TICK);
    bar
}
