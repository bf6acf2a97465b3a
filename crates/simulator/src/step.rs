//! Process steps: delivers an input to a node, and executes the resulting effects.
//!
//! 1. Effects are executed in the order in which the step produced them.
//! 2. An effect whose records are durable is released at once. Any other waits at the durability
//!    barrier until an fsync completes. Effects that wait for the same record keep their order.
//! 3. After a step, an fsync is in progress if any record is buffered, and a timer is scheduled if
//!    the process has a deadline.
//! 4. Inputs for a paused or busy node are queued. Inputs for a node that is down are dropped.
//! 5. While too many effects of a node wait for an fsync, messages to it are dropped. This bounds
//!    its memory regardless of what its peers send.

use core::hash::Hash;
use std::collections::VecDeque;

use transport::{Context, Disk, Effect, EffectOf, Input, NodeId, Token};

use crate::tape::ProcessChoices;
use crate::trace::{Loss, TraceEvent};
use crate::world::{ArmedCrash, Event, EventOf, Mark, NEVER, Node, Wire};
use crate::{Cluster, Fault, Simulated, Tape, WorkloadContext, run::Run};

impl<P: Simulated> Run<'_, P> {
    #[inline]
    pub(crate) fn deliver(&mut self, from: u32, to: u32, message: P::Message) {
        let wire = &mut self.world.wire;
        if let Some(fault) = wire.network.blocked_by(from as usize, to as usize) {
            wire.counts.add(fault, 1);
            wire.mark(Mark::Lost, from, to);
            wire.lose(from, to, &message, Loss::Fault(fault));
            return;
        }
        if !self.world.nodes[to as usize].gate.has_room() {
            wire.mark(Mark::Lost, from, to);
            wire.lose(from, to, &message, Loss::NoRoom);
            return;
        }

        let cluster = Cluster { world: &self.world, configs: &self.configs };
        let checked = self.observer.on_message(NodeId(from), NodeId(to), &message, &cluster);
        if let Err(violation) = checked {
            return self.world.wire.violate(&violation.rule, violation.detail);
        }

        if self.world.nodes[to as usize].is_held() {
            self.hold(to, Event::Deliver { from, to, message });
            return;
        }
        let from = NodeId(from);
        self.step(to, Input::Message { from, message });
    }

    pub(crate) fn ask(&mut self, node: u32, life: u32, request: P::Request) {
        let state = &self.world.nodes[node as usize];
        if state.life != life {
            return;
        }
        if state.is_held() {
            let event = Event::Request { node, life, request };
            self.hold(node, event);
            return;
        }
        self.step(node, Input::Request(request));
    }

    /// Fires the node's timer, unless the process has postponed its deadline.
    #[inline]
    pub(crate) fn wake(&mut self, node: u32) {
        let now_ns = self.world.wire.now_ns;
        let state = &mut self.world.nodes[node as usize];
        if state.wake_at_ns != now_ns || state.is_held() {
            return;
        }
        state.wake_at_ns = NEVER;
        let deadline = state.process.as_ref().and_then(|process| process.deadline());
        if deadline.is_some_and(|deadline| state.clock.monotonic(now_ns) >= deadline) {
            self.step(node, Input::Wake);
        } else {
            arm(state, &mut self.world.wire, node);
        }
    }

    /// Completes an fsync: releases the effects that waited for it, and then notifies the process.
    pub(crate) fn synced(&mut self, node: u32, life: u32) {
        let state = &mut self.world.nodes[node as usize];
        if state.life != life {
            return;
        }
        if state.is_held() {
            self.hold(node, Event::Synced { node, life });
            return;
        }
        if state.disk_faults.fails_next {
            self.fail_disk(node);
            return;
        }
        let durable_to = state.disk.finish_sync();
        let wire = &mut self.world.wire;
        state.stored_log.sync(wire, node, durable_to);
        for effect in state.gate.durable(durable_to) {
            release(&state.disk, wire, node, effect, &mut self.emitted);
        }
        self.hand_out_events(node);
        if self.world.wire.violation.is_none() {
            self.step(node, Input::Durable(durable_to));
        }
    }

    /// Delivers the queued inputs of a node that was paused or busy, until a step is slow.
    pub(crate) fn resume(&mut self, node: u32) {
        self.world.nodes[node as usize].paused_by = None;
        self.end_slow_step(node);
        let mut held = core::mem::take(&mut self.world.nodes[node as usize].held);
        if self.world.wire.environment.resumes_unordered {
            held = shuffle_sources(held, self.settings.nodes, &mut self.world.wire.tape);
        }
        for event in held {
            match event {
                _ if self.world.nodes[node as usize].is_held() => self.hold(node, event),
                Event::Deliver { from, message, .. } => {
                    let from = NodeId(from);
                    self.step(node, Input::Message { from, message });
                }
                Event::Request { life, request, .. } => self.ask(node, life, request),
                Event::Synced { life, .. } => self.synced(node, life),
                _ => {}
            }
        }
        let state = &mut self.world.nodes[node as usize];
        if !state.is_held() {
            state.pace.monitor.backlog_since = None;
            state.wake_at_ns = NEVER;
            arm(state, &mut self.world.wire, node);
        }
    }

    #[inline]
    pub(crate) fn step(&mut self, node: u32, input: Input<P>) {
        let state = &self.world.nodes[node as usize];
        if state.pace.next.0 <= self.world.wire.now_ns && state.is_up() {
            self.begin_slow_step(node);
        }
        let state = &mut self.world.nodes[node as usize];
        let wire = &mut self.world.wire;
        let Some(process) = &mut state.process else {
            if let Input::Message { from, message } = &input {
                wire.lose(from.0, node, message, Loss::Down);
            }
            return;
        };
        self.events += 1;
        witness(wire, node, &input);
        let now = state.clock.monotonic(wire.now_ns);
        let wall = state.clock.wall(wire.now_ns);
        self.is_stepping = true;
        let mut choices = ProcessChoices(&mut wire.tape);
        let context = Context::new(now, wall, &mut choices, &mut state.effects);
        process.step(input, &mut context.with_monitor(&state.pace.monitor));
        self.is_stepping = false;
        if wire.is_traced {
            wire.trace(TraceEvent::Stepped { node, process });
        }
        if state.pace.busy.is_none() {
            self.end_step(node);
        }
    }

    #[inline]
    pub(crate) fn end_step(&mut self, node: u32) {
        let (state, wire) = (&mut self.world.nodes[node as usize], &mut self.world.wire);
        if state.effects.has_marks() {
            state.pace.keepalives.update(&mut state.effects, |message| Some(message.clone()));
        }
        let detected = match (&mut state.detector, &state.process) {
            (Some(detect), Some(process)) => detect(process, state.effects.as_slice()),
            _ => None,
        };
        carry_out(state, wire, node, &mut self.emitted);
        arm(state, wire, node);
        if let Some(event) = detected {
            self.on_trigger(node, event);
        }
        self.hand_out_events(node);
        let (world, configs) = (&self.world, &self.configs);
        let cluster = Cluster { world, configs };
        if let Err(violation) = self.observer.after_step(NodeId(node), &cluster) {
            self.world.wire.violate(&violation.rule, violation.detail);
        }
    }

    #[inline]
    fn hand_out_events(&mut self, node: u32) {
        if self.emitted.is_empty() {
            return;
        }
        let mut emitted = core::mem::take(&mut self.emitted);
        for event in emitted.drain(..) {
            let world = &mut self.world;
            let mut cx = WorkloadContext { world };
            self.workload.on_event(NodeId(node), event, &mut cx);
        }
        self.emitted = emitted;
    }

    fn hold(&mut self, node: u32, event: EventOf<P>) {
        self.world.nodes[node as usize].held.push_back(event);
    }
}

/// Groups inputs by their source, and orders the sources at random. The sources are the nodes, the
/// clients and the disk. If all choices are zero, the order of arrival stays.
#[cold]
fn shuffle_sources<M, Q>(
    held: VecDeque<Event<M, Q>>,
    nodes: u32,
    tape: &mut Tape,
) -> VecDeque<Event<M, Q>> {
    let sources = nodes as usize + 2;
    let ranks: Vec<usize> = (0..sources).map(|_| tape.draw(sources as u64) as usize).collect();
    let mut groups: Vec<Vec<_>> = ranks.iter().map(|_| Vec::new()).collect();
    for event in held {
        let source = match event {
            Event::Deliver { from, .. } => from,
            Event::Request { .. } => nodes,
            _ => nodes + 1,
        };
        groups[ranks[source as usize]].push(event);
    }
    groups.into_iter().flatten().collect()
}

/// Adds an input to the trace hash.
#[inline]
fn witness<P: Simulated>(wire: &mut Wire<P>, node: u32, input: &Input<P>) {
    wire.hasher.word(wire.now_ns);
    match input {
        Input::Start => wire.mark(Mark::Start, node, 0),
        Input::Message { from, message } => {
            wire.messages += 1;
            wire.mark(Mark::Message, node, from.0);
            message.hash(&mut wire.hasher);
        }
        Input::Request(request) => {
            wire.mark(Mark::Request, node, 0);
            request.hash(&mut wire.hasher);
        }
        Input::Durable(token) => {
            wire.mark(Mark::Durable, node, 0);
            wire.hasher.word(token.0);
        }
        Input::Wake => wire.mark(Mark::Wake, node, 0),
    }
    if wire.is_traced {
        wire.trace(TraceEvent::Takes { node, input });
    }
}

#[inline]
fn carry_out<P: Simulated>(
    state: &mut Node<P>,
    wire: &mut Wire<P>,
    node: u32,
    emitted: &mut Vec<P::Event>,
) {
    // Only effects that wait are moved into the gate. Moving each one through it costs 5 % of a run.
    let durable_to = state.gate.durable_to();
    for effect in state.effects.drain() {
        let written = match effect {
            Effect::Send { to, message, after } if after <= durable_to => {
                audit(&state.disk, wire, node, after);
                wire.send(node, to, message);
                continue;
            }
            Effect::Emit { event, after } if after <= durable_to => {
                audit(&state.disk, wire, node, after);
                emit(wire, node, event, emitted);
                continue;
            }
            Effect::Persist { token, record } => {
                wire.mark(Mark::Persist, node, 0);
                wire.hasher.word(token.0);
                record.hash(&mut wire.hasher);
                let written = state.gate.write(token, 0);
                written.and_then(|()| {
                    state.stored_log.append(wire, token, None, &record);
                    state.disk.append(token, wire.stored(node, record), None)
                })
            }
            Effect::Checkpoint { token, record, keep_from } => {
                wire.mark(Mark::Checkpoint, node, 0);
                wire.hasher.word(token.0);
                wire.hasher.word(keep_from.0);
                record.hash(&mut wire.hasher);
                let written = state.gate.write(token, 0);
                written.and_then(|()| {
                    state.stored_log.append(wire, token, Some(keep_from), &record);
                    state.disk.append(token, wire.stored(node, record), Some(keep_from))
                })
            }
            effect => state.gate.pass(effect).map(drop),
        };
        if let Err(error) = written {
            wire.violate("contract", format!("n{node}: {error}"));
        }
    }
    start_sync(state, wire, node);
}

/// Carries out a send or an event that has waited for its records.
#[inline]
fn release<P: Simulated>(
    disk: &Disk<P::Record>,
    wire: &mut Wire<P>,
    node: u32,
    effect: EffectOf<P>,
    emitted: &mut Vec<P::Event>,
) {
    match effect {
        Effect::Send { to, message, after } => {
            audit(disk, wire, node, after);
            wire.send(node, to, message);
        }
        Effect::Emit { event, after } => {
            audit(disk, wire, node, after);
            emit(wire, node, event, emitted);
        }
        Effect::Persist { .. } | Effect::Checkpoint { .. } => {}
    }
}

#[inline]
fn emit<P: Simulated>(wire: &mut Wire<P>, node: u32, event: P::Event, emitted: &mut Vec<P::Event>) {
    wire.mark(Mark::Emit, node, 0);
    event.hash(&mut wire.hasher);
    if wire.is_traced {
        wire.trace(TraceEvent::Tells { node, event: &event });
    }
    emitted.push(event);
}

/// Checks that no effect is released before its records are durable. It consults the disk's buffer,
/// to be independent of the durability barrier.
#[inline]
fn audit<P: Simulated>(disk: &Disk<P::Record>, wire: &mut Wire<P>, node: u32, after: Token) {
    if disk.has_unsynced_up_to(after) {
        wire.violate("gate", format!("an effect of n{node} left before {after}"));
    }
}

/// Starts an fsync if records are buffered and none is in progress.
pub(crate) fn start_sync<P: Simulated>(state: &mut Node<P>, wire: &mut Wire<P>, node: u32) {
    if !state.disk.start_sync() {
        return;
    }
    let life = state.life;
    let delay_ns = wire.sync_delay(&mut state.disk_faults);
    let at_ns = wire.now_ns.saturating_add(delay_ns);
    let armed = state.disk_faults.crashes_next.take();
    let crash = |fault| Event::Crash { node, life, fault };
    // Queued first, so that it comes before the end of a sync that takes no time.
    if let Some(ArmedCrash::Writing | ArmedCrash::Torn) = armed {
        let at_ns = wire.now_ns.saturating_add(wire.tape.draw(delay_ns));
        let fault = if armed == Some(ArmedCrash::Torn) { Fault::Torn } else { Fault::Crash };
        wire.queue.push(at_ns, crash(fault));
    }
    wire.queue.push(at_ns, Event::Synced { node, life });
    match armed {
        Some(ArmedCrash::Written) => wire.queue.push(at_ns, crash(Fault::Crash)),
        Some(ArmedCrash::Lost) => wire.queue.push(at_ns, crash(Fault::LostDisk)),
        _ => {}
    }
}

/// Schedules the node's timer, unless an earlier or equal one is pending.
#[inline]
pub(crate) fn arm<P: Simulated>(state: &mut Node<P>, wire: &mut Wire<P>, node: u32) {
    let Some(deadline) = state.process.as_ref().and_then(|process| process.deadline()) else {
        return;
    };
    let at_ns = state.clock.reached_at(deadline).max(wire.now_ns);
    if at_ns < state.wake_at_ns {
        state.wake_at_ns = at_ns;
        wire.queue.push(at_ns, Event::Wake { node });
    }
}
