//! Workload of the Redis simulation: the clients, and the phases of a run.
//!
//! | phase | clients | ends |
//! |---|---|---|
//! | faults | send bursts of requests to any nodes, except in the quiet period; blocked clients may disconnect | with the faults |
//! | load | read and write without a pause, while the operator changes nothing | when `ProgressCheck` has passed |
//! | recovery | wait, while the operator finishes | when old requests and attempts have timed out |
//! | calm | send a burst, and then nothing for a moment: no client may stay blocked while an element is available | after [`CALM_ROUNDS`] |
//! | contention | in some runs, compete for a lock during slow steps | after [`LOCK_ATTEMPTS`] attempts |
//! | flood | in runs with a tiny window, send more writes than a slow leader can apply in time | when all have ended |
//! | end | write until every member has taken another snapshot and applied the whole log, and blocked clients are served | |

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use concord_harness::case::{Case, nanos};
use concord_harness::clients::{any_node, paced};
use concord_harness::system::System;
use raft_core::Index;
use redis_machine::{Event, Node, Request};
use simulator::{Violation, Workload, WorkloadContext};
use simulator_lifecycle::{LOAD_TICK, ProgressCheck};
use transport::internal::SortedMap;
use transport::{FinalEvent, NodeId, RequestId, Time};

use super::commands::{Call, Generator, LOCKS, SCRIPT_STEPS, any, call, calls};
use super::connections::Connections;
use super::contest::{LOCK_ATTEMPTS, LOCK_RETRY_INTERVAL, LockContention};
use super::features::Features;
use super::keys::{Expiry, Key};
use super::load::{self, Load};
use super::loads::{self, Loader};
use super::messages::Messages;
use super::model::{Kind, Model, tag};
use super::operator::{FIRST_ID, Operator};
use super::overload::{FLOOD_WRITES, Flood};
use super::session::Input;
use super::timers::Timer;
use super::{Redis, coverage, old_log, replies, traffic};

const RECOVERY: Duration = Duration::from_secs(6);
const CALM_ROUNDS: u32 = 10;
/// How long a client may stay blocked in a healthy cluster while an element is available.
const WAKE_MAX: Duration = Duration::from_millis(600);
/// The time limit for a long load phase, and for the end phase.
const END_MAX: Duration = Duration::from_secs(40);
const BLOCKED_MAX: usize = 6;
/// The longest interval between two polls.
const POLL_US_MAX: u64 = 12_000;
/// The range of the operator's random minimum pause during the long quiet period.
const QUIET_ACTION_MS_MAX: u64 = 600;
/// For this long after a triggered fault, half of the requests go to the affected node.
const FOCUS: Duration = Duration::from_millis(400);
/// Clients start polling a key this long before its deadline, at intervals of at most half this
/// time.
const EXPIRY_LEAD_MS: u64 = 6;
/// The longest pause between deadline checks, because another key may get an earlier deadline.
const EXPIRY_PAUSE_MS_MAX: u64 = 30;
/// The maximum number of reads near deadlines in a run.
const EXPIRY_READS_MAX: u32 = 150;

#[derive(Clone, Copy)]
enum Phase {
    Faults,
    Load {
        since: Time,
    },
    Recovery {
        since: Time,
    },
    Calm {
        rounds_left: u32,
    },
    LockContention {
        attempts_left: u32,
    },
    Flood {
        since: Time,
    },
    /// The time and the log index at which the phase began.
    End(Time, Index),
    Done,
}

pub(crate) struct Clients {
    case: Case,
    features: Features,
    model: Rc<RefCell<Model>>,
    generator: Generator,
    operator: Operator,
    loader: Loader,
    messages: Messages,
    connections: Connections,
    contention: Option<LockContention>,
    flood: Option<Flood>,
    /// The node of the last triggered fault, and until when clients prefer it.
    focus: Option<(NodeId, Time)>,
    expiry_reads_left: u32,
    phase: Phase,
    /// Present only during the load phase.
    progress: Option<ProgressCheck<Load>>,
    operations_left: u64,
    /// The `WATCH` requests whose transactions are not sent yet: the key, and its revision once
    /// that is known.
    watching: SortedMap<usize, (&'static str, Option<i64>)>,
    /// The pending request that sets the script step budget.
    setting: Option<usize>,
}

type Cx<'a> = WorkloadContext<'a, Node>;

/// The behaviour of a blocked client that receives no element.
#[derive(Clone, Copy, Eq, PartialEq)]
enum BlockingEnd {
    Waits,
    TimesOut,
    Leaves,
}

fn blocking_time(cx: &mut Cx<'_>) -> (Duration, BlockingEnd) {
    let max_us = *any(&[3_000, 30_000, 1_000_000], cx);
    let time = Duration::from_micros(1 + cx.choose(max_us));
    (
        time,
        *any(
            &[BlockingEnd::Waits, BlockingEnd::TimesOut, BlockingEnd::Leaves, BlockingEnd::Waits],
            cx,
        ),
    )
}

impl Clients {
    pub(super) fn new(case: &Case, features: &Features, model: Rc<RefCell<Model>>) -> Self {
        Self {
            case: *case,
            features: features.clone(),
            model,
            generator: Generator::new(features),
            operator: Operator::new(features, case.nodes),
            loader: Loader::default(),
            messages: Messages::default(),
            connections: Connections::default(),
            contention: None,
            flood: None,
            focus: None,
            expiry_reads_left: EXPIRY_READS_MAX,
            phase: Phase::Faults,
            progress: None,
            operations_left: case.operations,
            watching: SortedMap::new(),
            setting: None,
        }
    }

    fn next_request(&self) -> usize {
        self.model.borrow().requests.len()
    }

    /// The node for the next request. After the faults only members get requests.
    fn target(&self, cx: &mut Cx<'_>) -> Option<NodeId> {
        if cx.is_healed() {
            let members = &self.model.borrow().members;
            return members.get(cx.choose(members.len().max(1) as u64) as usize).copied();
        }
        match self.focus {
            Some((node, until)) if cx.now() < until && cx.choose(2) == 1 => Some(node),
            _ => Some(any_node(cx)),
        }
    }

    fn send(&self, kind: Kind, list: Vec<Call>, cx: &mut Cx<'_>) -> Option<usize> {
        self.send_to(self.target(cx)?, kind, list, cx)
    }

    /// Sends calls to a node unless it is down, with the tag that identifies the request in the
    /// log.
    fn send_to(
        &self,
        node: NodeId,
        kind: Kind,
        mut list: Vec<Call>,
        cx: &mut Cx<'_>,
    ) -> Option<usize> {
        let (request, model) = (self.next_request(), &mut *self.model.borrow_mut());
        let (id, now) = (RequestId(request as u64), cx.now());
        if !matches!(kind, Kind::Blocking(_)) {
            list.push(call(&["EXISTS", &tag(request)]));
        }

        let calls = calls(&list);
        let sent = match kind {
            // The node's clock may run 10% fast.
            Kind::Blocking(end) => {
                let nanos = end.map(|end| (end.as_nanos() - now.as_nanos()) * 10 / 9);
                Request::blocking(id, &calls, nanos.map(Duration::from_nanos))
            }
            _ => Request { id, calls: calls.clone(), is_read: kind == Kind::Read },
        };

        cx.request(node, sent).then(|| model.on_request(node, kind, calls, now))?;
        Some(request)
    }

    /// Directs most requests at a key on which a feature is active, if the run enables this.
    fn favour_key(&mut self, cx: &mut Cx<'_>) {
        let model = self.model.borrow();
        let favours = self.features.meetings && cx.choose(3) > 0;
        self.generator.favoured =
            if favours { model.interactions.draw(&model.keys, cx.now(), cx) } else { None };
    }

    fn send_any(&mut self, cx: &mut Cx<'_>) {
        self.favour_key(cx);
        let blocked = {
            let model = self.model.borrow();
            let machine = &model.machine;
            self.generator.wall_ms =
                machine.time_ms().saturating_add_signed(machine.wall_ahead_ms());
            let is_blocked = |it: &&usize| matches!(model.requests[**it].kind, Kind::Blocking(_));
            model.pending.iter().filter(is_blocked).count()
        };

        if self.features.scripts && !self.generator.has_budget {
            let setting = call(&["SETTINGS", "script-max-steps", &SCRIPT_STEPS.to_string()]);
            self.setting = self.send(Kind::Write, vec![setting], cx);
        }

        if !cx.is_healed() {
            self.send_rare(cx);
        }

        let kind = match self.generator.favoured {
            // Watches are short, so they must be frequent to overlap with another feature.
            Some(_) if self.features.transactions && cx.choose(8) == 7 => 9,
            _ => cx.choose(if self.features.drains { 20 } else { 12 }),
        };
        let may_block = self.features.blocking && blocked < BLOCKED_MAX;
        if self.features.connections && cx.choose(4) > 0 {
            return self.send_on_connection(kind, may_block, cx);
        }

        match kind {
            6 | 7 => drop(self.send(Kind::Read, vec![self.generator.read(cx)], cx)),
            8 if self.features.transactions => self.transact(&[], cx),
            9 if self.features.transactions => {
                let key = self.generator.key(cx);
                let request = self.send(Kind::Read, vec![call(&["WATCH", key])], cx);
                self.watching.extend(request.map(|request| (request, (key, None))));
            }
            10.. if may_block => self.block(cx),
            kind => {
                let len = if kind == 5 || kind >= 16 { 2 + cx.choose(3) } else { 1 };
                let pipeline = (0..len).map(|_| self.generator.command(cx)).collect();
                self.send(Kind::Write, pipeline, cx);
            }
        }
    }

    /// Sends the same kinds of requests as [`send_any`](Self::send_any), but through a connection.
    fn send_on_connection(&mut self, kind: u64, may_block: bool, cx: &mut Cx<'_>) {
        let node = self.target(cx);
        let Some(number) = node.and_then(|node| self.connections.get(node, cx)) else { return };
        let mut inputs = match kind {
            7 | 8 if self.features.transactions => traffic::transaction(&self.generator, cx),
            9 if self.features.transactions => {
                let keys = traffic::watched_keys(&self.generator, cx);
                let pause = self.watch_pause(&keys, cx);
                self.connections.send(number, vec![Input::Watch(keys)], cx);
                self.connections.reserve(number);
                return Timer::Multi(number).set(pause, cx);
            }
            10.. if may_block => {
                let (time, ending) = blocking_time(cx);
                if ending == BlockingEnd::Leaves {
                    Timer::Close(number).set(time, cx);
                }
                let timeout = (ending == BlockingEnd::TimesOut).then_some(time);
                vec![traffic::blocking(&self.generator, timeout, cx)]
            }
            _ => traffic::pipeline(&self.generator, cx),
        };

        match cx.choose(256) {
            0..=199 => {}
            200..=231 => inputs.extend(traffic::pipeline(&self.generator, cx)),
            232..=239 => inputs.push(Input::Quit),
            240..=247 => inputs.push(Input::Malformed),
            248..=254 => Timer::Close(number).set(Duration::from_micros(cx.choose(2_000)), cx),
            _ if self.connections.is_fast(number) => inputs = traffic::long_pipeline(),
            _ => {}
        }
        self.connections.send(number, inputs, cx);
    }

    /// The time from a `WATCH` to its transaction. A long one spans deadlines, snapshots and
    /// restarts.
    fn watch_pause(&self, keys: &[&str], cx: &mut Cx<'_>) -> Duration {
        let longest_ms = match self.features.long_watches {
            true => *any(&[0, 30, 1_000, 5_000, 15_000 + 1_000 * self.features.quiet_s], cx),
            false if self.features.meetings => *any(&[0, 100, 500], cx),
            false => *any(&[0, 0, 30], cx),
        };
        let pause_ms = cx.choose(longest_ms + 1);
        let pause = Duration::from_millis(pause_ms);

        let model = &mut *self.model.borrow_mut();
        model.situations.add(coverage::LONG_WATCH, (pause_ms >= 1_000).into());
        model.interactions.on_watch(keys, cx.now() + pause);
        pause
    }

    /// Sends a transaction. `watched` is either empty, or a key and its revision.
    fn transact(&self, watched: &[&str], cx: &mut Cx<'_>) {
        let list = (0..=cx.choose(4)).map(|_| self.generator.command(cx)).collect();
        self.send_transaction(watched, list, cx);
    }

    /// Sends the requests of the features `restores` and `overgrowth`, at random during the faults.
    fn send_rare(&mut self, cx: &mut Cx<'_>) {
        if self.features.restores && cx.choose(4) == 3 {
            let list = self.loader.request(&self.model.borrow().machine, &self.generator, cx);
            self.send(Kind::Write, list, cx);
        }
        if self.features.overgrowth && self.features.memory.is_some() && cx.choose(32) == 31 {
            let list = [self.generator.command(cx)].into_iter().chain(traffic::overgrowth());
            self.send_transaction(&[], list.collect(), cx);
        }
    }

    fn send_transaction(&self, watched: &[&str], mut list: Vec<Call>, cx: &mut Cx<'_>) {
        // The tag counts as the transaction's last command.
        list.insert(0, call(&[&["EXEC", &(list.len() + 1).to_string()], watched].concat()));
        self.send(Kind::Write, list, cx);
    }

    fn block(&self, cx: &mut Cx<'_>) {
        let command = self.generator.blocking(&tag(self.next_request()), cx);
        let (time, ending) = blocking_time(cx);
        let kind = Kind::Blocking((ending == BlockingEnd::TimesOut).then(|| cx.now() + time));
        let request = self.send(kind, vec![command], cx);
        if let Some(request) = request.filter(|_| ending == BlockingEnd::Leaves) {
            Timer::Leave(request).set(time, cx);
        }
    }

    fn leave(&self, request: usize, cx: &mut Cx<'_>) {
        let model = &mut *self.model.borrow_mut();
        // Abandon the request even if it has a reply, which the client may not have read.
        cx.request(model.requests[request].node, Request::abandon(RequestId(request as u64)));
        model.forget(request);
    }

    /// Schedules several requests at almost the same time, and returns their number.
    fn burst(&self, cx: &mut Cx<'_>) -> u64 {
        let count = 1 + cx.choose(self.case.clients.into());
        for _ in 0..count {
            let delay = Duration::from_micros(cx.choose(4_000));
            Timer::Send.set(delay, cx);
        }
        count
    }

    fn burst_under_faults(&mut self, cx: &mut Cx<'_>) {
        let count = self.burst(cx);
        self.operations_left = self.operations_left.saturating_sub(count);

        let chaos_ns = nanos(self.case.phase(Redis::CHAOS));
        let pause_ns = cx.choose(2 * count * chaos_ns / self.case.operations + 1);
        let pause_ns = nanos(paced(Duration::from_nanos(pause_ns), cx));
        let pause = self.skip_quiet_period(pause_ns, cx);
        if self.features.expiry && nanos(pause) > pause_ns {
            // A lease matters most while no write advances log time.
            let lease_ms = (nanos(pause) / 1_000_000).to_string();
            self.send(Kind::Write, vec![call(&["SET", LOCKS[0], "0", "PX", &lease_ms])], cx);
        }

        if self.operations_left > 0 {
            Timer::Burst.set(pause, cx);
        }
    }

    /// Reads the revision of a key, which every write changes.
    fn poll(&self, cx: &mut Cx<'_>) {
        self.send(Kind::Read, vec![call(&["OBJECT", "REVISION", self.generator.key(cx)])], cx);
        let pause = Duration::from_micros(1 + cx.choose(POLL_US_MAX));
        Timer::Poll.set(self.skip_quiet_period(nanos(paced(pause, cx)), cx), cx);
    }

    /// Reads the TTL of the next key to expire, and polls it around its deadline, like a client
    /// waiting for a lock.
    fn await_expiry(&mut self, cx: &mut Cx<'_>) {
        let next = {
            let model = self.model.borrow();
            let passed_ms = cx.now().since(model.last_commit).as_millis() as i64;
            let now_ms = model.machine.time_ms() as i64 + passed_ms;
            let left = Key::all().filter_map(|key| match model.keys[key].expiry {
                Expiry::At(due_ms) => Some((due_ms - now_ms, key)),
                Expiry::Absent | Expiry::Never => None,
            });
            // Skip keys that are long overdue: they cannot expire until there is a leader.
            left.filter(|&(left_ms, _)| left_ms > -10 * EXPIRY_LEAD_MS as i64).min()
        };

        let pause_us = match next {
            Some((left_ms, key)) if left_ms <= EXPIRY_LEAD_MS as i64 => {
                let name = *any(&["EXISTS", "TYPE", "WATCH", "PEXPIRETIME"], cx);
                self.send(Kind::Read, vec![call(&[name, key.name()])], cx);
                self.expiry_reads_left -= 1;
                let overdue_ms = left_ms.min(0).unsigned_abs();
                1 + cx.choose(500 * (EXPIRY_LEAD_MS + overdue_ms))
            }
            Some((left_ms, key)) => {
                if cx.choose(8) == 7 {
                    self.send(Kind::Read, vec![call(&["PTTL", key.name()])], cx);
                }
                1_000 * (left_ms as u64 - EXPIRY_LEAD_MS).min(EXPIRY_PAUSE_MS_MAX)
            }
            None => 1_000 * EXPIRY_PAUSE_MS_MAX,
        };

        if self.expiry_reads_left > 0 {
            Timer::Expiry.set(self.skip_quiet_period(1_000 * pause_us, cx), cx);
        }
    }

    fn is_quiet(&self, now: Time) -> bool {
        let begin = Time::ZERO + Redis::CHAOS / 2;
        (begin..begin + Duration::from_secs(self.features.quiet_s)).contains(&now)
    }

    /// A pause, extended by the quiet period if that begins within it.
    fn skip_quiet_period(&self, pause_ns: u64, cx: &Cx<'_>) -> Duration {
        let now_ns = cx.now().as_nanos();
        let is_quiet = (now_ns..now_ns + pause_ns).contains(&(nanos(Redis::CHAOS) / 2));
        let quiet_s = if is_quiet { self.features.quiet_s } else { 0 };
        Duration::from_nanos(pause_ns) + Duration::from_secs(quiet_s)
    }

    /// Sends the next requests of the load, and returns whether it is over.
    fn continue_load(&mut self, since: Time, cx: &mut Cx<'_>) -> Result<bool, Violation> {
        let mut check = self.progress.take().expect("set during the load phase");
        for (node, load) in check.tick(&load::running(&self.features, cx), cx.now())? {
            let (kind, list) = load.request(self.next_request(), cx.now());
            if let Some(request) = self.send_to(node, kind, list, cx) {
                check.on_request(RequestId(request as u64), node, load);
            }
        }

        // Traffic must postpone neither a timeout nor the scan for a blocked client's element.
        let model = &mut *self.model.borrow_mut();
        let pending = match self.features.long_load && check.is_done() {
            true => model.unanswered(since).or_else(|| model.starved()),
            false => None,
        };
        let is_over = match pending {
            Some(violation) if since + END_MAX < cx.now() => return Err(violation),
            Some(_) => false,
            None => check.is_done(),
        };

        model.is_under_load = !is_over;
        self.progress = (!is_over).then_some(check);
        Ok(is_over)
    }

    fn advance_phase(&mut self, cx: &mut Cx<'_>) -> Result<(), Violation> {
        if self.model.borrow().machine.loading().is_some() {
            self.send(Kind::Write, vec![loads::end()], cx);
        }

        let phase = self.phase;
        self.phase = match phase {
            Phase::Load { since } if self.continue_load(since, cx)? => {
                cx.note("every member has caught up under load");
                Phase::Recovery { since: cx.now() }
            }
            Phase::Load { .. } => phase,
            Phase::Recovery { .. } => {
                Phase::Calm { rounds_left: CALM_ROUNDS * u32::from(self.features.blocking) }
            }
            Phase::Calm { rounds_left: 0 } if self.begin_contention(cx) => {
                Phase::LockContention { attempts_left: LOCK_ATTEMPTS }
            }
            Phase::Calm { rounds_left: 0 } | Phase::LockContention { attempts_left: 0 } => {
                self.begin_flood(cx);
                Phase::Flood { since: cx.now() }
            }
            Phase::Flood { since }
                if self.flood.as_ref().is_some_and(|it| !it.is_over())
                    && cx.now() < since + END_MAX =>
            {
                phase
            }
            Phase::Flood { .. } => Phase::End(cx.now(), self.model.borrow().index),
            Phase::LockContention { attempts_left } => {
                Phase::LockContention { attempts_left: attempts_left - 1 }
            }
            Phase::Calm { rounds_left } => {
                let model = self.model.borrow();
                if model.last_commit + WAKE_MAX <= cx.now() && !model.has_stale_waits() {
                    model.starved().map_or(Ok(()), Err)?;
                }
                Phase::Calm { rounds_left: rounds_left - 1 }
            }
            Phase::End(since, index) => match self.unfinished(index, cx) {
                None => Phase::Done,
                Some(violation) if since + END_MAX < cx.now() => return Err(violation),
                Some(_) => self.phase,
            },
            Phase::Faults | Phase::Done => return Ok(()),
        };

        let pause = match self.phase {
            Phase::Load { .. } => LOAD_TICK,
            Phase::Recovery { .. } => self.case.phase(RECOVERY),
            Phase::Calm { rounds_left: 1.. } => {
                self.burst(cx);
                self.burst(cx);
                WAKE_MAX + Duration::from_millis(100)
            }
            Phase::LockContention { .. } => {
                let request = self.send(Kind::Write, vec![LockContention::lock_command()], cx);
                self.contention
                    .iter_mut()
                    .for_each(|contention| contention.lock_requests.extend(request));
                LOCK_RETRY_INTERVAL
            }
            _ => Duration::from_millis(150),
        };
        Timer::Phase.set(pause, cx);
        Ok(())
    }

    fn begin_contention(&mut self, cx: &mut Cx<'_>) -> bool {
        // Eviction could release the lock early.
        if self.features.contest && !self.features.evicts() {
            self.contention = LockContention::begin(&self.model.borrow(), cx.now());
        }
        if self.contention.is_some() {
            self.model.borrow_mut().situations.add(coverage::LOCK_CONTENTION, 1);
            Timer::SlowDown.set(LockContention::delay(cx), cx);
        }
        self.contention.is_some()
    }

    fn begin_flood(&mut self, cx: &mut Cx<'_>) {
        let members = self.model.borrow().members.clone();
        let target = self.features.window_bytes.and_then(|_| Flood::target(&members, cx));
        let Some(target) = target else { return };

        let first = self.next_request();
        for &node in members.iter().cycle().take(FLOOD_WRITES) {
            let (kind, list) = Load::Write.request(self.next_request(), cx.now());
            self.send_to(node, kind, list, cx);
        }
        self.flood = Some(Flood::new(first..self.next_request(), target));
    }

    fn on_reply(&mut self, request: usize, reply: &[u8], cx: &mut Cx<'_>) -> Result<(), Violation> {
        self.generator.has_budget |= self.setting == Some(request) && reply.starts_with(b"+OK");
        if let Some(&mut (key, ref mut revision)) = self.watching.get_mut(&request) {
            *revision = replies::elements(reply).and_then(|mut it| replies::integer(it.next()?));
            Timer::Exec(request).set(self.watch_pause(&[key], cx), cx);
        }
        match &mut self.contention {
            Some(contention) => contention.on_reply(request, reply, &self.model.borrow(), cx.now()),
            None => Ok(()),
        }
    }

    fn operate(&mut self, cx: &mut Cx<'_>) {
        match self.phase {
            Phase::Faults => {}
            Phase::Load { .. } => return Timer::Operator.set(LOAD_TICK, cx),
            Phase::Recovery { since } if cx.now() <= since + self.case.phase(RECOVERY) / 2 => {}
            _ => return,
        }

        let target = self.target(cx).unwrap_or(NodeId(0));
        let mut pause = self.operator.act(target, &self.model.borrow(), cx);
        if self.is_quiet(cx.now()) {
            pause = pause.max(Duration::from_millis(cx.choose(QUIET_ACTION_MS_MAX)));
        }
        Timer::Operator.set(cx.pace(pause), cx);
    }

    fn handle_timer(&mut self, timer: Timer, cx: &mut Cx<'_>) -> Result<(), Violation> {
        let is_over = matches!(
            self.phase,
            Phase::LockContention { .. } | Phase::Flood { .. } | Phase::End(..) | Phase::Done
        );
        match timer {
            Timer::Burst | Timer::Poll | Timer::Expiry if cx.is_healed() => {}
            Timer::Exec(_) | Timer::Multi(_) if is_over => {}
            Timer::OldLog => old_log::install(&self.features, &mut self.generator, cx),
            Timer::Phase => self.advance_phase(cx)?,
            Timer::Burst => self.burst_under_faults(cx),
            Timer::Send => self.send_any(cx),
            Timer::Operator => self.operate(cx),
            Timer::Poll => self.poll(cx),
            Timer::Expiry => self.await_expiry(cx),
            Timer::SlowDown => {
                self.contention.iter().for_each(|it| it.slow_down(&self.model.borrow(), cx));
            }
            Timer::Leave(request) => self.leave(request, cx),
            Timer::Exec(request) => {
                if let Some((key, Some(revision))) = self.watching.remove(&request) {
                    self.transact(&[key, &revision.to_string()], cx);
                }
            }
            Timer::Transfer(number) => {
                self.connections.transfer(number, &mut self.model.borrow_mut(), cx)?;
            }
            Timer::Multi(number) => {
                let inputs = traffic::transaction(&self.generator, cx);
                self.connections.send(number, inputs, cx);
            }
            Timer::Close(number) => self.connections.leave(number, cx),
        }
        Ok(())
    }

    fn handle_event(
        &mut self,
        node: NodeId,
        event: Event,
        cx: &mut Cx<'_>,
    ) -> Result<(), Violation> {
        match &event {
            Event::Published(publications) => {
                let count = publications.len() as u64;
                self.model.borrow_mut().situations.add(coverage::MESSAGE, count);
                self.messages.on_publications(node, publications)?;
            }
            Event::Missed => self.messages.forget(node),
            _ => self.operator.on_event(&event, &mut self.model.borrow_mut()),
        }

        let Some(id) = event.ends().filter(|id| id.0 < FIRST_ID) else {
            return self.connections.on_event(node, event, &mut self.model.borrow_mut(), cx);
        };
        if let Some(check) = &mut self.progress {
            check.on_response(id, load::outcome(&event));
        }
        if let Some(flood) = &mut self.flood {
            flood.on_event(node, &event, cx)?;
        }
        if let Event::Done { replies, .. } = &event {
            self.on_reply(id.0 as usize, replies, cx)?;
        }
        self.model.borrow_mut().on_response(id.0 as usize, event, cx.now());
        Ok(())
    }

    /// Returns the reason why the run cannot end yet. Keeps writing until every member has a
    /// snapshot after `index`.
    fn unfinished(&self, index: Index, cx: &mut Cx<'_>) -> Option<Violation> {
        let progress = |detail: String| Some(Violation::new("progress", detail));
        let (without_snapshot, is_written) = {
            let model = self.model.borrow();
            if let Some(violation) = model.unanswered(Time::MAX) {
                return Some(violation);
            }
            let members = model.members.iter().filter(|_| self.features.snapshot_entries.is_some());
            let is_old =
                |node: &NodeId| model.progress.get(node).is_none_or(|it| it.snapshot <= index);
            (members.copied().find(is_old), model.index > index)
        };

        if without_snapshot.is_some() || !is_written {
            // A snapshot is not due until the log has grown by the size of the previous snapshot.
            for _ in 0..6 {
                self.send(Kind::Write, vec![call(&["DEL", &"x".repeat(500)])], cx);
            }
            let detail = without_snapshot.map(|node| format!("{node} takes no snapshot"));
            let detail = detail.as_deref().unwrap_or("no write is committed");
            return progress(format!("{detail} after entry {index}"));
        }

        let model = self.model.borrow();
        let is_behind =
            |node: &&NodeId| model.progress.get(node).is_none_or(|it| it.applied < model.index);
        match model.members.iter().find(is_behind) {
            Some(node) => progress(format!("{node} does not apply entry {}", model.index)),
            None => model.starved(),
        }
    }
}

impl Workload<Node> for Clients {
    fn start(&mut self, cx: &mut Cx<'_>) {
        self.generator.favour(cx);
        if self.features.old_version.is_some() {
            old_log::halt(&self.features, cx);
            Timer::OldLog.set(Duration::ZERO, cx);
        }

        // No client is served before the first election.
        let begin = Duration::from_millis(200);
        Timer::Burst.set(begin, cx);
        Timer::Operator.set(2 * begin, cx);
        if self.features.polls {
            Timer::Poll.set(begin, cx);
        }
        if self.features.expiry && self.features.awaits_expiry {
            Timer::Expiry.set(begin, cx);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) {
        self.handle_timer(Timer::of(timer), cx).unwrap_or_else(|violation| cx.violate(violation));
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut Cx<'_>) {
        self.handle_event(node, event, cx).unwrap_or_else(|violation| cx.violate(violation));
    }

    fn on_triggered_fault(&mut self, node: NodeId, _: &'static str, cx: &mut Cx<'_>) {
        self.focus = Some((node, cx.now() + FOCUS));
    }

    fn on_crash(&mut self, node: NodeId, _: &mut Cx<'_>) {
        self.messages.forget(node);
        self.connections.on_crash(node);
        self.progress.iter_mut().for_each(ProgressCheck::on_crash);
        let model = &mut *self.model.borrow_mut();
        for &request in model.pending.clone().iter() {
            if model.requests[request].node == node {
                model.forget(request);
            }
        }
    }

    fn on_heal(&mut self, cx: &mut Cx<'_>) {
        let kinds = Load::kinds(&self.features);
        self.progress = Some(ProgressCheck::new(kinds, cx.now(), cx));
        self.phase = Phase::Load { since: cx.now() };
        Timer::Phase.set(Duration::ZERO, cx);
    }

    fn is_done(&self) -> bool {
        matches!(self.phase, Phase::Done)
    }
}
