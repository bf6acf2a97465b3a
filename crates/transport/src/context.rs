//! The context of a step: the clocks, the choices and the outbox.

use alloc::vec::Vec;
use core::fmt;
use core::time::Duration;

use crate::keepalive::{Mark, Owner};
use crate::{
    Choose, Effect, EffectOf, Effects, NodeId, Process, StepMonitor, Time, Token, Warning,
};

/// The environment as a process sees it during one step.
///
/// *Persist before send* is the default: [`send`](Self::send) and [`emit`](Self::emit) wait until
/// every record persisted so far is durable. There are two doors around it:
/// [`send_early`](Self::send_early) waits for nothing, [`send_after`](Self::send_after) for the
/// records it names.
///
/// ```
/// use transport::{Context, Effect, Effects, Input, NodeId, Process, Scripted, Time, Token};
///
/// struct Voter;
/// impl Process for Voter {
///     type Message = &'static str;
///     type Request = ();
///     type Event = ();
///     type Record = &'static str;
///     fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
///         if let Input::Message { from, .. } = input {
///             cx.persist("voted");
///             cx.send(from, "yes");
///         }
///     }
///     fn deadline(&self) -> Option<Time> {
///         None
///     }
/// }
///
/// let (mut effects, mut choices) = (Effects::new(), Scripted::default());
/// let input = Input::Message { from: NodeId(2), message: "vote for me" };
/// Voter.step(input, &mut Context::new(Time::ZERO, Time::ZERO, &mut choices, &mut effects));
/// let record = Token::NONE.next();
/// assert!(matches!(effects.as_slice(), [
///     Effect::Persist { token, .. },
///     Effect::Send { after, .. },
/// ] if *token == record && *after == record));
/// ```
pub struct Context<'a, P: Process> {
    now: Time,
    wall: Time,
    choices: &'a mut dyn Choose,
    effects: &'a mut Effects<P>,
    warnings: Option<&'a mut Vec<Warning>>,
    monitor: Option<&'a dyn StepMonitor>,
    owner: Owner,
}

impl<'a, P: Process> Context<'a, P> {
    /// Made by an environment, for one step.
    pub fn new(
        now: Time,
        wall: Time,
        choices: &'a mut dyn Choose,
        effects: &'a mut Effects<P>,
    ) -> Self {
        Self { now, wall, choices, effects, warnings: None, monitor: None, owner: 0 }
    }

    /// Collects the [warnings](Self::warn) of this step in `warnings`. Without this call they are discarded.
    #[must_use]
    pub const fn with_warnings(mut self, warnings: &'a mut Vec<Warning>) -> Self {
        self.warnings = Some(warnings);
        self
    }

    /// Lets `monitor` answer the questions about long steps. Without this call, steps count as taking no time.
    #[must_use]
    pub const fn with_monitor(mut self, monitor: &'a dyn StepMonitor) -> Self {
        self.monitor = Some(monitor);
        self
    }

    /// Reports a problem to the operator. It waits for no record, and passes through wrappers by itself.
    ///
    /// A process warns when a problem arises, not in every step while it lasts.
    #[cold]
    pub fn warn(&mut self, warning: Warning) {
        if let Some(warnings) = &mut self.warnings {
            warnings.push(warning);
        }
    }

    /// This node's monotonic clock. It never goes back, and it may run fast or slow.
    #[must_use]
    pub const fn now(&self) -> Time {
        self.now
    }

    /// This node's wall clock. It may jump either way: for showing to people, and for hybrid clocks
    /// that bound it.
    #[must_use]
    pub const fn wall(&self) -> Time {
        self.wall
    }

    /// A number in `0..n`, from the environment's choices. Zero is the benign one.
    ///
    /// Choose before sending, in a statement of its own: `cx.send(to, f(cx.choose(n)))` would borrow
    /// the context twice.
    pub fn choose(&mut self, n: u64) -> u64 {
        self.choices.choose(n)
    }

    /// Sends `message` to `to` once every record persisted so far is durable.
    pub fn send(&mut self, to: NodeId, message: P::Message) {
        let after = self.effects.last_token();
        self.effects.push(Effect::Send { to, message, after });
    }

    /// Sends `message` to `to` at once. Only for what a crash may make untrue without harm.
    pub fn send_early(&mut self, to: NodeId, message: P::Message) {
        let after = Token::NONE;
        self.effects.push(Effect::Send { to, message, after });
    }

    /// Sends `message` to `to` once every record up to `after` is durable: for what depends on no
    /// later record. A message like this can overtake one that was sent before it and waits longer.
    pub fn send_after(&mut self, to: NodeId, message: P::Message, after: Token) {
        self.effects.push(Effect::Send { to, message, after });
    }

    /// Tells the local client once every record persisted so far is durable.
    pub fn emit(&mut self, event: P::Event) {
        let after = self.effects.last_token();
        self.effects.push(Effect::Emit { event, after });
    }

    /// Tells the local client at once. Only for what no crash can make untrue: a refusal, say.
    pub fn emit_early(&mut self, event: P::Event) {
        let after = Token::NONE;
        self.effects.push(Effect::Emit { event, after });
    }

    /// Tells the local client once every record up to `after` is durable.
    pub fn emit_after(&mut self, event: P::Event, after: Token) {
        self.effects.push(Effect::Emit { event, after });
    }

    /// Appends `record` to this node's log; [`Input::Durable`](crate::Input::Durable) with the
    /// returned token, or a later one, says when it is safe.
    pub fn persist(&mut self, record: P::Record) -> Token {
        let token = self.effects.next_token();
        self.effects.push(Effect::Persist { token, record });
        token
    }

    /// Appends a record that stands for everything before `keep_from`: once it is durable the
    /// environment may forget older records.
    pub fn checkpoint(&mut self, record: P::Record, keep_from: Token) -> Token {
        let token = self.effects.next_token();
        self.effects.push(Effect::Checkpoint { token, record, keep_from });
        token
    }

    /// The newest token this node has named: what an effect emitted now would wait for. In the step
    /// of [`Input::Start`](crate::Input::Start), before anything is persisted, that is the newest
    /// record the process recovered from, and durable.
    #[must_use]
    pub fn last_token(&self) -> Token {
        self.effects.last_token()
    }

    /// Continues the tokens of a process that recovered from records up to `newest`. It changes nothing
    /// when the environment resumed the outbox, as it should. A process that calls this in each step
    /// is safe even with a new outbox: no effect waits for a record that the disk already has.
    #[inline]
    pub fn resume_after(&mut self, newest: Token) {
        self.effects.advance(newest);
    }

    /// Steps a process inside this one. Its effects gather in `inner`, with the same clocks and
    /// choices, and with tokens that continue this node's; the wrapper drains them and
    /// [`forward`](Self::forward)s what it does not keep for itself.
    ///
    /// The wrapper persists its own records before this call or after it has forwarded the drained
    /// effects, never between: so tokens stay in order.
    pub fn nested<Q: Process>(
        &mut self,
        inner: &mut Effects<Q>,
        step: impl FnOnce(&mut Context<'_, Q>),
    ) {
        inner.continue_from(self.effects);
        self.step_in(inner, self.owner, step);
    }

    /// As [`nested`](Self::nested), for one of several processes that share the log of this node and do not wait for
    /// each other's records. `newest` is the newest record of this one, and `group` its number.
    pub(crate) fn nested_apart<Q: Process>(
        &mut self,
        inner: &mut Effects<Q>,
        group: u64,
        newest: Token,
        step: impl FnOnce(&mut Context<'_, Q>),
    ) {
        inner.share(newest, self.effects.taken_to());
        // Groups inside groups get different owners too.
        let owner = self.owner.rotate_left(32) ^ group.wrapping_add(1);
        self.step_in(inner, owner, step);
    }

    fn step_in<Q: Process>(
        &mut self,
        inner: &mut Effects<Q>,
        owner: Owner,
        step: impl FnOnce(&mut Context<'_, Q>),
    ) {
        step(&mut Context {
            now: self.now,
            wall: self.wall,
            choices: &mut *self.choices,
            effects: inner,
            warnings: self.warnings.as_deref_mut(),
            monitor: self.monitor,
            owner,
        });
        self.effects.adopt_marks(inner);
    }

    /// Appends an effect with its token and gate as they are.
    ///
    /// A [keepalive](Self::keep_alive) of a [nested](Self::nested) process stays one if the wrapper passes all messages of that
    /// process through this call, in order, and sends its own with the other calls.
    pub fn forward(&mut self, effect: EffectOf<P>) {
        self.effects.forward(effect);
    }
}

/// Long steps. These calls pass through wrappers by themselves. The example of [`Keepalives`](crate::Keepalives) has a mark.
impl<P: Process> Context<'_, P> {
    /// For how long the environment repeats keepalives during a step. Zero: it does not, or steps take no time there.
    #[must_use]
    #[inline]
    pub fn step_limit(&self) -> Duration {
        self.monitor.map_or(Duration::ZERO, StepMonitor::step_limit)
    }

    /// As [`send_after`](Self::send_after), and marks the message: during later long steps the environment repeats it at least
    /// once in each `interval`. It replaces this process's earlier keepalive for `to`.
    pub fn keep_alive(
        &mut self,
        to: NodeId,
        message: P::Message,
        after: Token,
        interval: Duration,
    ) {
        if !self.step_limit().is_zero() {
            self.effects.mark_next(Mark { owner: self.owner, to, interval, position: 0 });
        }
        self.send_after(to, message, after);
    }

    /// Ends the repeats of all messages that this process has marked so far, from the end of this step on.
    pub fn withdraw_keepalives(&mut self) {
        if !self.step_limit().is_zero() {
            self.effects.withdraw(self.owner);
        }
    }

    /// The total time that this node has spent in long steps before this one.
    #[must_use]
    #[inline]
    pub fn busy_time(&self) -> Duration {
        self.monitor.map_or(Duration::ZERO, StepMonitor::busy_time)
    }

    /// The time by which to judge whether a peer is silent: [`now`](Self::now), or an earlier one while messages may still be
    /// waiting behind a long step.
    #[must_use]
    #[inline]
    pub fn caught_up_to(&self) -> Time {
        let since = self.monitor.and_then(StepMonitor::backlog_since);
        since.map_or(self.now, |since| since.min(self.now))
    }

    /// Whether this step has taken long. A process with several pieces of work then leaves the rest to a later step, so that the
    /// limit applies to each piece. Like a choice, the answer is an input: a process is correct for every sequence of answers.
    #[must_use]
    #[inline]
    pub fn should_yield(&self) -> bool {
        self.monitor.is_some_and(StepMonitor::should_yield)
    }

    /// Names the log entry that is applied next, or `None` afterwards, so that the environment can report it if the step hangs
    /// or the node fails. `is_recovered`: the entry was in the log at the start, so it may have ended the previous run.
    #[inline]
    pub fn applying(&self, index: Option<u64>, is_recovered: bool) {
        if let Some(monitor) = self.monitor {
            monitor.applying(index, is_recovered);
        }
    }
}

impl<P: Process> fmt::Debug for Context<'_, P> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Context")
            .field("now", &self.now)
            .field("wall", &self.wall)
            .field("last_token", &self.effects.last_token())
            .finish_non_exhaustive()
    }
}
