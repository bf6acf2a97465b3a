//! Resource limits of a check: time, memory and threads, shared by all workers.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use consistency::{
    Checked, HistoryKeys, Judgement, Limits, Timeout, UnknownReason, Value, Verdict,
};
use indicatif::{ProgressBar, ProgressStyle};
use rayon::prelude::*;

use super::memory::{Memory, Watch};
use crate::exit::BadInput;
use crate::progress::animate;

/// A key's budget in the first round, in calls of the search's progress callback: about 250,000
/// steps.
const FIRST_TURN: u64 = 1 << 12;

/// The factor by which that budget grows in each round.
const TURN_GROWTH: u64 = 8;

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
#[derive(Clone)]
pub(super) struct Budget {
    deadline: Instant,
    seconds: f64,
    memory: Memory,
    /// The memory that nothing has been charged for.
    bytes_left: usize,
    watch: Arc<Watch>,
    /// `None` for a single job, which runs on the calling thread.
    workers: Option<Arc<rayon::ThreadPool>>,
}

impl Budget {
    /// Starts the clock.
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
            watch: Arc::new(Watch::new(memory)),
            workers: workers.map(Arc::new),
        })
    }

    /// The budget that remains beside data of this size; `None` if that does not fit.
    pub(super) fn beside(&self, bytes: usize) -> Option<Self> {
        Some(Self { bytes_left: self.bytes_left.checked_sub(bytes)?, ..self.clone() })
    }

    /// A budget with the same memory and threads, and a new time limit.
    pub(super) fn again(&self, seconds: f64) -> Self {
        Self {
            deadline: Instant::now() + Duration::from_secs_f64(seconds),
            seconds,
            ..self.clone()
        }
    }

    /// The same budget, with no more than this time from now on.
    pub(super) fn at_most(&self, seconds: f64) -> Self {
        let shorter = self.again(seconds);
        Self { deadline: shorter.deadline.min(self.deadline), ..shorter }
    }

    /// The number of keys that are checked at once.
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
        now < deadline && self.watch.allows(now)
    }

    /// Describes the limit that was reached in terms of the command line.
    pub(super) fn reason(&self, reason: UnknownReason) -> String {
        match reason {
            UnknownReason::Interrupted if self.watch.has_stopped() => self.memory.reason(),
            UnknownReason::Interrupted => format!("timed out after {} s", self.seconds),
            UnknownReason::MemoryBound if self.search_bytes() < self.bytes_left => {
                self.memory.reason_of_search()
            }
            UnknownReason::MemoryBound => self.memory.reason(),
            reason => reason.to_string(),
        }
    }

    /// The reason for data that does not fit.
    pub(super) fn lack_of_memory(&self) -> String {
        self.memory.reason()
    }

    /// Runs a single-threaded check.
    pub(super) fn alone<T>(&self, check: impl FnOnce(&Limits, &mut dyn FnMut() -> bool) -> T) -> T {
        let spinner = ProgressBar::new_spinner().with_message("checking");
        animate(&spinner);
        let limits = Limits { bytes_max: self.search_bytes(), ..Limits::default() };
        let result = check(&limits, &mut || self.may_continue());
        spinner.finish_and_clear();
        result
    }

    /// Runs single-threaded checks that share the time limit.
    pub(super) fn shared<T>(&self, checks: impl FnOnce(&Limits, &mut dyn Timeout) -> T) -> T {
        let mut shares = Shares { budget: self, end_of_share: self.deadline };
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
            bytes_max: self.search_bytes() / self.jobs().min(keys.len()).max(1),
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
            if is_done || !self.may_continue() || questions == u64::MAX {
                break;
            }
            questions = questions.saturating_mul(TURN_GROWTH);
        }
        let all = Limits { bytes_max: self.search_bytes(), ..share };
        let alone = |index| keys.check(index, &all, &mut || self.may_continue());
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
                let has_more = share.bytes_max < self.search_bytes();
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
                left > 0 && self.may_continue() && *index <= refuted.load(Ordering::Relaxed)
            };
            let checked = keys.check(*index, limits, &mut wanted);
            if is_violated(&checked.verdict) {
                refuted.fetch_min(*index, Ordering::Relaxed);
            }
            checked
        };
        match &self.workers {
            Some(workers) => workers.install(|| open.par_iter().map(check).collect()),
            None => open.iter().map(check).collect(),
        }
    }
}

/// The time until a deadline, divided among several checks.
struct Shares<'a> {
    budget: &'a Budget,
    end_of_share: Instant,
}

impl Timeout for Shares<'_> {
    fn share(&mut self, parts: usize) {
        let now = Instant::now();
        let parts = u32::try_from(parts.max(1)).unwrap_or(u32::MAX);
        self.end_of_share = now + self.budget.deadline.saturating_duration_since(now) / parts;
    }

    fn keep_going(&mut self) -> bool {
        self.budget.may_continue_until(self.end_of_share)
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
    animate(&bar);
    bar
}
