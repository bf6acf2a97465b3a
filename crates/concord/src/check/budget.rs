//! Resource limits of a check: time, memory and threads, shared by all workers.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use consistency::classification::Timeout;
use consistency::history::HistoryKeys;
use consistency::linearizable::Checked;
use consistency::verdict::{Judgement, UnknownReason};
use consistency::{Limits, Value, Verdict};
use indicatif::{ProgressBar, ProgressStyle};
use rayon::prelude::*;

use super::memory::{Memory, Watchdog};
use crate::exit::BadInput;
use crate::progress::animate;

/// A key's budget in the first round, in calls of the search's progress callback: about 250,000
/// steps.
const FIRST_ROUND_BUDGET: u64 = 1 << 12;

/// The factor by which that budget grows in each round.
const BUDGET_GROWTH: u64 = 8;

/// The round in which a key runs alone, after all others.
const SOLO_ROUND: u8 = u8::MAX;

/// The result of the most recent attempt to check a key.
pub(super) struct Attempt {
    /// The round in which the attempt ran. Earlier rounds did not decide the key.
    pub(super) round: u8,
    pub(super) checked: Checked<Option<Value>>,
}

impl Default for Attempt {
    fn default() -> Self {
        Self { round: 0, checked: Checked::combine([]) }
    }
}

/// The limits on time and memory for one file.
#[derive(Clone)]
pub(super) struct Budget {
    deadline: Instant,
    seconds: f64,
    memory: Memory,
    /// The memory that is not yet reserved.
    bytes_left: usize,
    watchdog: Arc<Watchdog>,
    /// `None` for a single job, which runs on the calling thread.
    workers: Option<Arc<rayon::ThreadPool>>,
}

impl Budget {
    /// Creates a budget whose time limit starts now.
    pub(super) fn new(seconds: f64, memory: Memory, jobs: Option<u16>) -> Result<Self, BadInput> {
        let jobs = jobs.or(memory.ceiling.limits_addresses().then_some(1));
        let pool =
            || rayon::ThreadPoolBuilder::new().num_threads(jobs.map_or(0, usize::from)).build();
        let workers = (jobs != Some(1)).then(pool).transpose().map_err(BadInput::new)?;
        Ok(Self {
            deadline: Instant::now() + Duration::from_secs_f64(seconds),
            seconds,
            memory,
            bytes_left: memory.bytes_max,
            watchdog: Arc::new(Watchdog::new(memory)),
            workers: workers.map(Arc::new),
        })
    }

    /// The budget that remains after reserving `bytes`, or `None` if they do not fit.
    pub(super) fn reserve(&self, bytes: usize) -> Option<Self> {
        Some(Self { bytes_left: self.bytes_left.checked_sub(bytes)?, ..self.clone() })
    }

    /// A budget with the same memory and threads, and a new time limit.
    pub(super) fn restarted(&self, seconds: f64) -> Self {
        Self {
            deadline: Instant::now() + Duration::from_secs_f64(seconds),
            seconds,
            ..self.clone()
        }
    }

    /// The same budget, with a deadline at most `seconds` from now.
    pub(super) fn at_most(&self, seconds: f64) -> Self {
        let shorter = self.restarted(seconds);
        Self { deadline: shorter.deadline.min(self.deadline), ..shorter }
    }

    /// The number of keys that are checked in parallel.
    pub(super) fn jobs(&self) -> usize {
        self.workers.as_ref().map_or(1, |workers| workers.current_num_threads())
    }

    /// The memory for searches.
    fn search_bytes(&self) -> usize {
        self.bytes_left.min(self.memory.search_bytes_max)
    }

    fn may_continue(&self) -> bool {
        self.may_continue_until(self.deadline)
    }

    fn may_continue_until(&self, deadline: Instant) -> bool {
        let now = Instant::now();
        now < deadline && self.watchdog.allows(now)
    }

    /// Describes the limit that was reached, as the user set it on the command line.
    pub(super) fn reason(&self, reason: UnknownReason) -> String {
        match reason {
            UnknownReason::Interrupted if self.watchdog.has_stopped() => self.memory.reason(),
            UnknownReason::Interrupted => format!("timed out after {} s", self.seconds),
            UnknownReason::MemoryBound if self.search_bytes() < self.bytes_left => {
                self.memory.search_limit_message()
            }
            UnknownReason::MemoryBound => self.memory.reason(),
            reason => reason.to_string(),
        }
    }

    /// The message for data that exceeds the memory limit.
    pub(super) fn out_of_memory_reason(&self) -> String {
        self.memory.reason()
    }

    /// Runs a single-threaded check.
    pub(super) fn run_single<T>(
        &self,
        check: impl FnOnce(&Limits, &mut dyn FnMut() -> bool) -> T,
    ) -> T {
        let spinner = ProgressBar::new_spinner().with_message("checking");
        animate(&spinner);
        let limits = Limits { bytes_max: self.search_bytes(), ..Limits::default() };
        let result = check(&limits, &mut || self.may_continue());
        spinner.finish_and_clear();
        result
    }

    /// Runs single-threaded checks that share the time limit.
    pub(super) fn run_shared<T>(&self, checks: impl FnOnce(&Limits, &mut dyn Timeout) -> T) -> T {
        let mut shares = TimeSlices { budget: self, slice_deadline: self.deadline };
        self.run_single(|limits, _| checks(limits, &mut shares))
    }

    /// The reason for an undecided result, or `None` if it was decided.
    pub(super) fn unknown_reason<W>(&self, judgement: &Judgement<W>) -> Option<String> {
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
    pub(super) fn linearizable(&self, keys: &HistoryKeys<'_>, is_shard: bool) -> Vec<Attempt> {
        let bar = progress(keys.len());
        let share = Limits {
            bytes_max: self.search_bytes() / self.jobs().min(keys.len()).max(1),
            ..Limits::default()
        };

        let mut results: Vec<Attempt> = Vec::new();
        results.resize_with(keys.len(), Attempt::default);
        let mut pending: Vec<usize> = (0..keys.len()).collect();
        let mut calls_max =
            if is_shard || pending.len() > 1 { FIRST_ROUND_BUDGET } else { u64::MAX };
        let mut refuted = None;
        for round in 0.. {
            let checked = self.run_round(keys, &pending, calls_max, &share);
            for (index, checked) in pending.iter().zip(checked) {
                results[*index] = Attempt { round, checked };
            }

            let is_violated = |index: &&usize| is_violated(&results[**index].checked.verdict);
            refuted = pending.iter().find(is_violated).copied();
            let before = pending.len();
            pending.retain(|index| is_interrupted(&results[*index].checked.verdict));
            bar.inc((before - pending.len()) as u64);
            let is_done = refuted.is_some() || pending.is_empty();
            if is_done || !self.may_continue() || calls_max == u64::MAX {
                break;
            }
            calls_max = calls_max.saturating_mul(BUDGET_GROWTH);
        }

        let all = Limits { bytes_max: self.search_bytes(), ..share };
        let check_alone = |index| keys.check(index, &all, &mut || self.may_continue());
        match refuted {
            // The round may have ended while the evidence was being minimized.
            Some(index) if !is_minimal(&results[index].checked.verdict) => {
                let rechecked = check_alone(index);
                if is_violated(&rechecked.verdict) {
                    results[index].checked = rechecked;
                }
            }
            Some(_) => {}
            None => {
                let has_more = share.bytes_max < self.search_bytes();
                for (index, result) in results.iter_mut().enumerate() {
                    if has_more && is_out_of_memory(&result.checked.verdict) {
                        let checked = check_alone(index);
                        let round = SOLO_ROUND;
                        *result = Attempt { round, checked };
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
    fn run_round(
        &self,
        keys: &HistoryKeys<'_>,
        pending: &[usize],
        calls_max: u64,
        limits: &Limits,
    ) -> Vec<Checked<Option<Value>>> {
        let refuted = AtomicUsize::new(usize::MAX);
        let check = |index: &usize| {
            let mut left = calls_max;
            let mut should_continue = || {
                left = left.saturating_sub(1);
                left > 0 && self.may_continue() && *index <= refuted.load(Ordering::Relaxed)
            };
            let checked = keys.check(*index, limits, &mut should_continue);
            if is_violated(&checked.verdict) {
                refuted.fetch_min(*index, Ordering::Relaxed);
            }
            checked
        };

        match &self.workers {
            Some(workers) => workers.install(|| pending.par_iter().map(check).collect()),
            None => pending.iter().map(check).collect(),
        }
    }
}

/// The time until a deadline, divided among several checks.
struct TimeSlices<'a> {
    budget: &'a Budget,
    slice_deadline: Instant,
}

impl Timeout for TimeSlices<'_> {
    fn share(&mut self, parts: usize) {
        let now = Instant::now();
        let parts = u32::try_from(parts.max(1)).unwrap_or(u32::MAX);
        self.slice_deadline = now + self.budget.deadline.saturating_duration_since(now) / parts;
    }

    fn keep_going(&mut self) -> bool {
        self.budget.may_continue_until(self.slice_deadline)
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

const fn is_out_of_memory<K>(verdict: &Verdict<K>) -> bool {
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
    animate(&bar);
    bar
}
