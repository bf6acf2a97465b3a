//! Backtracking search for a linearization: Wing and Gong 1993, with Lowe's memoization (2017).
//!
//! *Required* operations returned successfully; *optional* ones are indeterminate (their outcome is
//! unknown). The search *places* operations, that is, appends them to the linearization. It is
//! depth-first, with an explicit stack. An operation can be placed next if no unplaced required
//! operation returned before its call, or precedes it in a chain ([`super::ties`]).
//!
//! Each pruning rule below preserves completeness: if a pruned configuration leads to a
//! linearization, so does an explored configuration that has at most as many operations left to
//! place.
//!
//! 1. *Pure first*: a pure (read-only) required operation is placed immediately if it can be next
//!    and the current state explains its output. Any linearization that places it later can place
//!    it here, because it changes nothing.
//! 2. *Classes*: optional operations with equal inputs are placed in the order of their calls
//!    ([`super::partition`]).
//! 3. *No effect*: an optional operation that does not change the state is omitted.
//! 4. *No unused update*: an optional operation is omitted if the next operation leads to the same
//!    state with and without it.
//! 5. *Memoization*: a configuration is pruned if a visited one allows all its continuations
//!    ([`super::memo`]).
//! 6. *Lookahead*: if every update that can precede a read only extends the state, and the state is
//!    not a prefix of the result of that read, the configuration is pruned ([`super::lookahead`]).
//! 7. *Stranded value*: with ties, a configuration is pruned if its last update keeps an unplaced
//!    read or take from its value ([`super::tied`]).
//!
//! The search succeeds when all required operations are placed. Optional ones never have to be.

use alloc::vec::Vec;

use super::lookahead::{Ahead, Shown};
use super::{
    Limits, UnknownReason,
    memo::{Configuration, Memo},
    partition::Partition,
    tied::Tied,
};
use crate::{Model, OperationId, Shape, intern::Interner};

pub(crate) enum Outcome {
    Holds(Vec<OperationId>),
    Violated(Stuck),
    Unknown(UnknownReason),
}

/// The longest legal order, and the operations that real time allowed next but the model did not.
#[derive(Debug, Default)]
pub(crate) struct Stuck {
    pub(crate) longest: Vec<OperationId>,
    pub(crate) blocked: Vec<OperationId>,
    /// No configuration reached had placed everything that returned by this point. So the search never tried an
    /// operation called later, and no prefix of the history that ends before this point is violated.
    pub(crate) horizon: u64,
}

/// Steps for an explanation without looking ahead.
const PLAIN_STEPS: u64 = 100_000;
/// How many of the last placed operations are searched for a value that a push would bury.
const BURIED_FRAMES_MAX: usize = 64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Choice {
    /// Index into the partition's required operations.
    Required(u32),
    /// Class of optional operations.
    Optional(u32),
}

/// One placed operation, with the data to undo it.
#[derive(Clone, Copy, Debug)]
struct Frame {
    choice: Choice,
    id: OperationId,
    state_before: u32,
    next_before: u32,
    /// The choices after this operation.
    after: Untried,
}

/// The remaining choices of one configuration. Required operations are in the search's `choices` from `start` on.
/// Classes of optional ones are looked up in their turn.
#[derive(Clone, Copy, Debug)]
struct Untried {
    start: usize,
    class: u32,
    /// The earliest return among unplaced required operations. An operation called after it may not be next.
    earliest_end: u64,
}

pub(super) struct Search<'a, M: Model> {
    model: &'a M,
    partition: &'a Partition<'a, M>,
    limits: &'a Limits,
    steps_max: Option<u64>,
    steps: u64,
    states: Interner<M::State>,
    memo: Memo,
    state: u32,
    next: u32,
    /// Unplaced required operations below `next`, ascending.
    missing: Vec<u32>,
    /// Classes with at least one placed operation, ascending, with the number placed.
    taken: Vec<(u32, u32)>,
    frames: Vec<Frame>,
    /// The choices before the first frame.
    root: Untried,
    /// Required operations not tried yet. Those of the last frame are at the end.
    choices: Vec<u32>,
    /// Required operations that may be next, from the last scan.
    ready: Vec<u32>,
    earliest_end: u64,
    /// For an object that some updates only extend.
    ahead: Option<Ahead<M::State>>,
    tied: Tied,
    best: Best,
}

/// The longest order so far. It is copied lazily: only the part that changed since the last copy.
#[derive(Debug, Default)]
struct Best {
    placed: usize,
    is_saved: bool,
    common: usize,
    stuck: Stuck,
}

impl Untried {
    /// The state of a configuration that was abandoned as known, or whose choices are not open yet.
    const fn nothing(start: usize) -> Self {
        Self { start, class: u32::MAX, earliest_end: 0 }
    }
}

impl<'a, M: Model> Search<'a, M> {
    pub(super) fn new(
        model: &'a M,
        partition: &'a Partition<'a, M>,
        limits: &'a Limits,
        steps_max: Option<u64>,
    ) -> Self {
        let mut states = Interner::new();
        let initial = model.initial(&partition.key);
        let state = states.intern_sized(initial, |state| model.state_bytes(state));
        Self {
            model,
            partition,
            limits,
            steps_max,
            steps: 0,
            states,
            memo: Memo::new(),
            state,
            next: 0,
            missing: Vec::new(),
            taken: Vec::new(),
            frames: Vec::new(),
            root: Untried::nothing(0),
            choices: Vec::new(),
            ready: Vec::new(),
            earliest_end: u64::MAX,
            ahead: Ahead::new(model, partition),
            tied: Tied::new(model, partition),
            best: Best::default(),
        }
    }

    /// Longest valid order that is judged by the next operation alone. A search that looks ahead abandons orders that
    /// could go on for a while.
    pub(super) fn stuck_at_once(self, stuck: Stuck, keep_going: &mut dyn FnMut() -> bool) -> Stuck {
        if self.ahead.is_none() && !self.tied.looks_ahead() {
            return stuck;
        }
        let steps_max = self.steps.saturating_add(PLAIN_STEPS);
        let (model, partition, limits) = (self.model, self.partition, self.limits);
        drop(self);
        let mut plain = Self::new(model, partition, limits, Some(steps_max));
        plain.ahead = None;
        plain.tied.readers.clear();
        plain.tied.takes.clear();
        match plain.run(keep_going) {
            Outcome::Violated(stuck) => stuck,
            _ => Stuck { horizon: stuck.horizon, ..plain.so_far() },
        }
    }

    /// The longest order of a search that ended undecided.
    pub(super) fn so_far(&mut self) -> Stuck {
        self.save_best();
        core::mem::take(&mut self.best.stuck)
    }

    /// The number of steps of the model so far.
    pub(super) const fn steps(&self) -> u64 {
        self.steps
    }

    pub(super) fn run(&mut self, keep_going: &mut dyn FnMut() -> bool) -> Outcome {
        if !keep_going() {
            return Outcome::Unknown(UnknownReason::Interrupted);
        }
        let mut is_new = true;
        loop {
            if is_new {
                match self.arrive(keep_going) {
                    Ok(true) => return Outcome::Holds(self.order()),
                    Ok(false) => {}
                    Err(reason) => return Outcome::Unknown(reason),
                }
            }
            let choice = match self.choose(keep_going) {
                Ok(choice) => choice,
                Err(reason) => return Outcome::Unknown(reason),
            };
            if let Some(choice) = choice {
                is_new = match self.place(choice, keep_going) {
                    Ok(is_new) => is_new,
                    Err(reason) => return Outcome::Unknown(reason),
                };
            } else if self.frames.is_empty() {
                self.save_best();
                return Outcome::Violated(core::mem::take(&mut self.best.stuck));
            } else {
                self.undo();
                is_new = false;
            }
        }
    }

    /// Places all pure operations that fit, then opens the choices of the configuration if it is new. Returns `true`
    /// when every required operation is placed.
    fn arrive(&mut self, keep_going: &mut dyn FnMut() -> bool) -> Result<bool, UnknownReason> {
        loop {
            self.scan();
            let mut placed_any = false;
            let mut place = 0;
            while let Some(&index) = self.ready.get(place) {
                place = place.saturating_add(1);
                let is_pure = self
                    .partition
                    .required
                    .get(index as usize)
                    .is_some_and(|operation| operation.is_pure);
                if is_pure && self.place(Choice::Required(index), keep_going)? {
                    placed_any = true;
                }
            }
            if !placed_any {
                break;
            }
        }
        let placed = (self.next as usize).saturating_sub(self.missing.len());
        if placed > self.best.placed {
            self.best.placed = placed;
            self.best.is_saved = false;
        }
        if placed == self.partition.required.len() {
            return Ok(true);
        }
        let stuck = &mut self.best.stuck;
        stuck.horizon = stuck.horizon.max(self.earliest_end);
        if let Some(end) = self.missed_read().or_else(|| self.stranded_value()) {
            // It was judged by a read that may be called later.
            let stuck = &mut self.best.stuck;
            stuck.horizon = stuck.horizon.max(end);
            return Ok(false);
        }
        let is_new = self.memo.visit(Configuration {
            state: self.state,
            next: self.next,
            missing: &self.missing,
            taken: &self.taken,
        });
        if is_new {
            self.check_memory()?;
            let all = &self.partition.required;
            let start = self.choices.len();
            // The last one pushed is tried first. A pure one that is still unplaced does not fit this state.
            let fits = |index: &&u32| all.get(**index as usize).is_some_and(|it| !it.is_pure);
            self.choices.extend(self.ready.iter().rev().filter(fits).copied());
            *self.untried() = Untried { start, class: 0, earliest_end: self.earliest_end };
        }
        Ok(false)
    }

    fn check_memory(&self) -> Result<(), UnknownReason> {
        let choices = self.choices.len().saturating_mul(size_of::<u32>());
        let frames = self.frames.len().saturating_mul(size_of::<Frame>());
        let parts = [self.memo.bytes(), self.states.bytes(), choices, frames];
        let bytes = parts.into_iter().fold(0, usize::saturating_add);
        if self.memo.entries() > self.limits.entries_max
            || bytes > self.limits.bytes_max
            || self.memo.is_full()
        {
            return Err(UnknownReason::MemoryBound);
        }
        Ok(())
    }

    /// The return of an unplaced read that the state has gone beyond.
    fn missed_read(&self) -> Option<u64> {
        let ahead = self.ahead.as_ref()?;
        let state = self.states.get(self.state)?;
        let required = &self.partition.required;
        let mut tightest = ahead.tightest(self.next);
        for index in &self.missing {
            let operation = required.get(*index as usize)?;
            if !operation.grows && !operation.is_pure {
                // It may still replace the state.
                return None;
            }
            let is_gone = |read: &Shown<M::State>| !self.model.is_beginning(state, &read.state);
            tightest = ahead.shown(*index).filter(|read| is_gone(read)).or(tightest);
        }
        let read = tightest.filter(|read| read.end < ahead.replaced_from)?;
        (!self.model.is_beginning(state, &read.state)).then_some(read.end)
    }

    /// The return of an unplaced read or take that cannot get its value after the last update.
    fn stranded_value(&self) -> Option<u64> {
        if !self.tied.looks_ahead() {
            return None;
        }
        let required = &self.partition.required;
        let is_read = |choice: &Choice| match choice {
            Choice::Required(index) => required[*index as usize].is_pure,
            Choice::Optional(_) => false,
        };
        let update = match self.frames.iter().map(|frame| frame.choice).rfind(|it| !is_read(it)) {
            Some(Choice::Required(index)) => Some(index),
            Some(Choice::Optional(_)) => return None,
            None => None,
        };
        let stranded = match self.tied.readers.get(&update) {
            Some(readers) => *readers.iter().find(|read| !self.is_placed(**read))?,
            None => self.blocked_take(update?)?,
        };
        Some(required[stranded as usize].end)
    }

    /// An unplaced take whose value lies behind that of the last insert, but must leave before it.
    fn blocked_take(&self, insert: u32) -> Option<u32> {
        let Partition { required, ties, .. } = self.partition;
        let own = self.tied.takes.get(&insert)?.map(|take| &required[take as usize]);
        let earlier_take = |other: u32| {
            let index = self.tied.takes.get(&other)?.filter(|take| !self.is_placed(*take))?;
            let take = &required[index as usize];
            own.is_none_or(|own| take.end < own.call || ties.precedes(take.id, own.id))
                .then_some(index)
        };

        if self.model.shape() == Some(Shape::Stack) {
            let mut recent = self.frames.iter().rev().take(BURIED_FRAMES_MAX);
            return recent.find_map(|frame| match frame.choice {
                Choice::Required(index) => earlier_take(index),
                Choice::Optional(_) => None,
            });
        }
        let end = required[insert as usize].end;
        let unplaced = self.missing.iter().copied().chain(self.next..required.len() as u32);
        unplaced.take_while(|index| required[*index as usize].call <= end).find_map(earlier_take)
    }

    fn is_placed(&self, index: u32) -> bool {
        index < self.next && self.missing.binary_search(&index).is_err()
    }

    /// Whether an unplaced operation precedes this choice in its chain.
    fn is_held_back(&self, choice: Choice) -> bool {
        let before = match choice {
            Choice::Required(index) => self.tied.before_required.get(index as usize),
            Choice::Optional(class) => self.tied.before_optional.get(class as usize),
        };
        matches!(before, Some(Some(before)) if !self.is_placed(*before))
    }

    fn untried(&mut self) -> &mut Untried {
        match self.frames.last_mut() {
            Some(frame) => &mut frame.after,
            None => &mut self.root,
        }
    }

    /// The next choice of the current configuration: first required operations in the order of their calls, then
    /// classes.
    fn choose(
        &mut self,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<Option<Choice>, UnknownReason> {
        let start = self.untried().start;
        if self.choices.len() > start {
            return Ok(self.choices.pop().map(Choice::Required));
        }
        loop {
            let untried = *self.untried();
            let class = untried.class;
            let Some(optional) = self.partition.optional.get(class as usize) else {
                return Ok(None);
            };
            self.untried().class = class.saturating_add(1);
            let next = optional.members.get(self.taken_of(class) as usize);
            if next.is_some_and(|(call, _)| *call <= untried.earliest_end)
                && !self.is_held_back(Choice::Optional(class))
            {
                return Ok(Some(Choice::Optional(class)));
            }
            self.count_step(keep_going)?;
        }
    }

    fn taken_of(&self, class: u32) -> u32 {
        match self.taken.binary_search_by_key(&class, |taken| taken.0) {
            Ok(place) => self.taken.get(place).map_or(0, |taken| taken.1),
            Err(_) => 0,
        }
    }

    /// Finds the operations that may be next, in the order of calls, up to the first call after the return of an
    /// unplaced one.
    fn scan(&mut self) {
        self.ready.clear();
        let required = &self.partition.required;
        let tail = self.next..required.len() as u32;
        let mut earliest_end = u64::MAX;
        for index in self.missing.iter().copied().chain(tail) {
            let Some(operation) = required.get(index as usize) else {
                break;
            };
            if operation.call > earliest_end {
                break;
            }
            earliest_end = earliest_end.min(operation.end);
            if !self.is_held_back(Choice::Required(index)) {
                self.ready.push(index);
            }
        }
        self.earliest_end = earliest_end;
    }

    /// Places `choice` if the model allows it and no shortcut forbids it.
    fn place(
        &mut self,
        choice: Choice,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<bool, UnknownReason> {
        self.count_step(keep_going)?;
        let Some(after) = self.step(self.state, choice) else {
            return Ok(false);
        };
        let known = self.states.len();
        let state = (self.states).intern_sized(after, |state| self.model.state_bytes(state));
        if self.states.len() > known {
            // A state can be new without a new configuration.
            self.check_memory()?;
        }
        if matches!(choice, Choice::Optional(_)) && state == self.state {
            return Ok(false);
        }
        if let Some(Frame { choice: Choice::Optional(_), state_before, .. }) =
            self.frames.last().copied()
        {
            self.count_step(keep_going)?;
            let without = self.step(state_before, choice);
            if without.is_some() && without.as_ref() == self.states.get(state) {
                return Ok(false);
            }
        }
        self.push(choice, state);
        Ok(true)
    }

    fn step(&self, state: u32, choice: Choice) -> Option<M::State> {
        let state = self.states.get(state)?;
        match choice {
            Choice::Required(index) => {
                let operation = self.partition.required.get(index as usize)?;
                self.model.step(state, operation.input, Some(operation.output))
            }
            Choice::Optional(class) => {
                let optional = self.partition.optional.get(class as usize)?;
                self.model.step(state, optional.input, None)
            }
        }
    }

    fn push(&mut self, choice: Choice, state: u32) {
        let mut frame = Frame {
            choice,
            id: OperationId(0),
            state_before: self.state,
            next_before: self.next,
            after: Untried::nothing(self.choices.len()),
        };
        match choice {
            Choice::Required(index) => {
                if let Some(operation) = self.partition.required.get(index as usize) {
                    frame.id = operation.id;
                }
                if index >= self.next {
                    self.missing.extend(self.next..index);
                    self.next = index.saturating_add(1);
                } else if let Ok(place) = self.missing.binary_search(&index) {
                    self.missing.remove(place);
                }
            }
            Choice::Optional(class) => {
                let taken = self.taken_of(class);
                let optional = self.partition.optional.get(class as usize);
                if let Some((_, id)) = optional.and_then(|it| it.members.get(taken as usize)) {
                    frame.id = *id;
                }
                self.set_taken(class, taken.saturating_add(1));
            }
        }
        self.state = state;
        self.frames.push(frame);
    }

    fn undo(&mut self) {
        self.save_best();
        let Some(frame) = self.frames.pop() else {
            return;
        };
        self.best.common = self.best.common.min(self.frames.len());
        self.state = frame.state_before;
        match frame.choice {
            Choice::Required(index) if index >= frame.next_before => {
                let kept = self.missing.partition_point(|other| *other < frame.next_before);
                self.missing.truncate(kept);
                self.next = frame.next_before;
            }
            Choice::Required(index) => {
                if let Err(place) = self.missing.binary_search(&index) {
                    self.missing.insert(place, index);
                }
            }
            Choice::Optional(class) => {
                let taken = self.taken_of(class);
                self.set_taken(class, taken.saturating_sub(1));
            }
        }
    }

    fn set_taken(&mut self, class: u32, count: u32) {
        match self.taken.binary_search_by_key(&class, |taken| taken.0) {
            Ok(place) if count == 0 => drop(self.taken.remove(place)),
            Ok(place) => {
                if let Some(taken) = self.taken.get_mut(place) {
                    taken.1 = count;
                }
            }
            Err(place) => self.taken.insert(place, (class, count)),
        }
    }

    fn count_step(&mut self, keep_going: &mut dyn FnMut() -> bool) -> Result<(), UnknownReason> {
        self.steps = self.steps.saturating_add(1);
        if self.steps_max.is_some_and(|most| self.steps > most) {
            return Err(UnknownReason::StepBound);
        }
        let every = u64::from(self.limits.steps_per_question.max(1));
        if self.steps.is_multiple_of(every) && !keep_going() {
            return Err(UnknownReason::Interrupted);
        }
        Ok(())
    }

    /// Copies the current order if it is the longest so far and the search is about to leave it.
    fn save_best(&mut self) {
        let placed = (self.next as usize).saturating_sub(self.missing.len());
        if self.best.is_saved || placed < self.best.placed {
            return;
        }
        self.best.is_saved = true;
        let stuck = &mut self.best.stuck;
        stuck.longest.truncate(self.best.common);
        let kept = stuck.longest.len();
        let fresh = self.frames.iter().skip(kept).map(|frame| frame.id);
        stuck.longest.extend(fresh);
        self.best.common = self.frames.len();
        self.scan();
        let required = &self.partition.required;
        let blocked = self.ready.iter();
        self.best.stuck.blocked =
            blocked.filter_map(|index| Some(required.get(*index as usize)?.id)).collect();
    }

    fn order(&self) -> Vec<OperationId> {
        self.frames.iter().map(|frame| frame.id).collect()
    }
}
