//! Workload of the Redis simulation: the clients, and the phases of a run.
//!
//! | phase | clients | ends |
//! |---|---|---|
//! | faults | send bursts of requests to any nodes, except in the quiet period; blocked ones may leave | with the faults |
//! | recovery | wait, while the remaining nodes are upgraded and the operator finishes | when old requests and attempts have timed out |
//! | calm | send a burst, and then nothing for a moment: no client may stay blocked beside its element | after [`CALM_ROUNDS`] |
//! | end | write until every member has taken another snapshot and applied the whole log, and blocked clients are served | |

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use raft_core::Index;
use redis_machine::{Event, Node, NodeConfig, Request};
use simulator::{Violation, Workload, WorkloadContext};
use transport::sorted::SortedMap;
use transport::{Ends, NodeId, RequestId, Time};

use super::commands::{Call, Generator, SCRIPT_STEPS, call, calls};
use super::features::Features;
use super::messages::Messages;
use super::model::{Kind, Model, tag};
use super::operator::{FIRST_ID, Operator};
use super::{Redis, coverage};
use crate::sim::case::{Case, nanos};
use crate::sim::clients::any_node;
use crate::sim::system::System;

/// Timers. From `LEAVE` on, the client of a request leaves.
const PHASE: u64 = 0;
const BURST: u64 = 1;
const SEND: u64 = 2;
const OPERATOR: u64 = 3;
const POLL: u64 = 4;
const LEAVE: u64 = 5;

const RECOVERY: Duration = Duration::from_secs(6);
const CALM_ROUNDS: u32 = 10;
/// How long a blocked client may lie beside its element in a healthy cluster.
const WAKE_MAX: Duration = Duration::from_millis(600);
/// How long the end may take.
const END_MAX: Duration = Duration::from_secs(40);
const BLOCKED_MAX: usize = 6;
/// The longest interval between two polls.
const POLL_US_MAX: u64 = 12_000;

#[derive(Clone, Copy)]
enum Phase {
    Faults,
    Calm {
        rounds_left: u32,
    },
    /// Since when, and from which index on.
    End(Time, Index),
    Done,
}

pub(crate) struct Clients {
    case: Case,
    features: Features,
    model: Rc<RefCell<Model>>,
    generator: Generator,
    operator: Operator,
    messages: Messages,
    phase: Phase,
    healed_at: Option<Time>,
    operations_left: u64,
    /// The open `WATCH` requests, and their keys.
    watching: SortedMap<usize, &'static str>,
    /// The open request that sets the budget of scripts.
    setting: Option<usize>,
}

type Cx<'a> = WorkloadContext<'a, Node>;

impl Clients {
    pub(super) fn new(case: &Case, features: &Features, model: Rc<RefCell<Model>>) -> Self {
        Self {
            case: *case,
            features: features.clone(),
            model,
            generator: Generator::new(features),
            operator: Operator::new(features, case.nodes),
            messages: Messages::default(),
            phase: Phase::Faults,
            healed_at: None,
            operations_left: case.operations,
            watching: SortedMap::new(),
            setting: None,
        }
    }

    fn next(&self) -> usize {
        self.model.borrow().asked.len()
    }

    /// Sends calls with their tag to a node, unless it is down. After the faults only members get requests.
    fn send(&self, kind: Kind, mut list: Vec<Call>, cx: &mut Cx<'_>) -> Option<usize> {
        let (request, model) = (self.next(), &mut *self.model.borrow_mut());
        let node = match cx.is_healed() {
            true => *model.members.get(cx.choose(model.members.len().max(1) as u64) as usize)?,
            false => any_node(cx),
        };
        let (id, now) = (RequestId(request as u64), cx.now());
        if !matches!(kind, Kind::Blocking(_)) {
            list.push(call(&["EXISTS", &tag(request)]));
        }
        let calls = calls(&list);
        let sent = match kind {
            // The node's clock may run a tenth too fast.
            Kind::Blocking(end) => {
                let nanos = end.map(|end| (end.as_nanos() - now.as_nanos()) * 10 / 9);
                Request::blocking(id, &calls, nanos.map(Duration::from_nanos))
            }
            _ => Request { id, calls: calls.clone(), is_read: kind == Kind::Read },
        };
        cx.request(node, sent).then(|| model.on_request(node, kind, calls, now))?;
        Some(request)
    }

    fn send_any(&mut self, cx: &mut Cx<'_>) {
        let (version, blocked) = {
            let model = self.model.borrow();
            let machine = &model.machine;
            self.generator.wall_ms =
                machine.time_ms().saturating_add_signed(machine.wall_ahead_ms());
            let is_blocked = |it: &&usize| matches!(model.asked[**it].kind, Kind::Blocking(_));
            (machine.rules().0, model.open.iter().filter(is_blocked).count())
        };
        if self.features.scripts && version >= 5 && !self.generator.has_budget {
            let setting = call(&["SETTINGS", "script-max-steps", &SCRIPT_STEPS.to_string()]);
            self.setting = self.send(Kind::Write, vec![setting], cx);
        }
        match cx.choose(if self.features.drains { 20 } else { 12 }) {
            6 | 7 => drop(self.send(Kind::Read, vec![self.generator.read(cx)], cx)),
            8 if self.features.transactions => self.transact(&[], cx),
            9 if self.features.transactions => {
                let key = self.generator.key(cx);
                let request = self.send(Kind::Read, vec![call(&["WATCH", key])], cx);
                self.watching.extend(request.map(|request| (request, key)));
            }
            10.. if self.features.blocking && blocked < BLOCKED_MAX => self.block(cx),
            kind => {
                let len = if kind == 5 || kind >= 16 { 2 + cx.choose(3) } else { 1 };
                let pipeline = (0..len).map(|_| self.generator.command(cx)).collect();
                self.send(Kind::Write, pipeline, cx);
            }
        }
    }

    /// `watched`: a key and its revision, or nothing.
    fn transact(&self, watched: &[&str], cx: &mut Cx<'_>) {
        let len = 1 + cx.choose(4);
        // The tag is its last command.
        let mut list = vec![call(&[&["EXEC", &(len + 1).to_string()], watched].concat())];
        list.extend((0..len).map(|_| self.generator.command(cx)));
        self.send(Kind::Write, list, cx);
    }

    fn block(&self, cx: &mut Cx<'_>) {
        let command = self.generator.blocking(&tag(self.next()), cx);
        let most_us = [3_000, 30_000, 1_000_000][cx.choose(3) as usize];
        let (time, ending) = (Duration::from_micros(1 + cx.choose(most_us)), cx.choose(4));
        let kind = Kind::Blocking((ending == 1).then(|| cx.now() + time));
        if let Some(request) = self.send(kind, vec![command], cx).filter(|_| ending == 2) {
            cx.set_timer(time, LEAVE + request as u64);
        }
    }

    fn leave(&self, request: usize, cx: &mut Cx<'_>) {
        let model = &mut *self.model.borrow_mut();
        // Also after its reply: the client may not have read it.
        cx.request(model.asked[request].node, Request::abandon(RequestId(request as u64)));
        model.forget(request);
    }

    /// Lets some clients send at almost the same time, and returns how many.
    fn burst(&self, cx: &mut Cx<'_>) -> u64 {
        let count = 1 + cx.choose(self.case.clients.into());
        for _ in 0..count {
            let delay = Duration::from_micros(cx.choose(4_000));
            cx.set_timer(delay, SEND);
        }
        count
    }

    fn burst_under_faults(&mut self, cx: &mut Cx<'_>) {
        let count = self.burst(cx);
        self.operations_left = self.operations_left.saturating_sub(count);
        let chaos_ns = nanos(Redis::CHAOS);
        let pause_ns = cx.choose(2 * count * chaos_ns / self.case.operations + 1);
        if self.operations_left > 0 {
            cx.set_timer(self.skip_quiet_period(pause_ns, cx), BURST);
        }
    }

    /// Reads the revision of a key, which every write changes.
    fn poll(&self, cx: &mut Cx<'_>) {
        self.send(Kind::Read, vec![call(&["OBJECT", "REVISION", self.generator.key(cx)])], cx);
        let pause_ns = 1_000 * (1 + cx.choose(POLL_US_MAX));
        cx.set_timer(self.skip_quiet_period(pause_ns, cx), POLL);
    }

    /// A pause, extended by the quiet period if that begins within it.
    fn skip_quiet_period(&self, pause_ns: u64, cx: &Cx<'_>) -> Duration {
        let now_ns = cx.now().as_nanos();
        let is_quiet = (now_ns..now_ns + pause_ns).contains(&(nanos(Redis::CHAOS) / 2));
        let quiet_s = if is_quiet { self.features.quiet_s } else { 0 };
        Duration::from_nanos(pause_ns) + Duration::from_secs(quiet_s)
    }

    fn advance_phase(&mut self, cx: &mut Cx<'_>) -> Result<(), Violation> {
        let mut pause = WAKE_MAX + Duration::from_millis(100);
        self.phase = match self.phase {
            Phase::Faults => {
                Phase::Calm { rounds_left: CALM_ROUNDS * u32::from(self.features.blocking) }
            }
            Phase::Calm { rounds_left: 0 } => Phase::End(cx.now(), self.model.borrow().index),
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
            Phase::Done => return Ok(()),
        };
        if matches!(self.phase, Phase::Calm { rounds_left: 1.. }) {
            self.burst(cx);
            self.burst(cx);
        } else {
            pause = Duration::from_millis(150);
        }
        cx.set_timer(pause, PHASE);
        Ok(())
    }

    /// The reason why the run cannot end yet. It writes while snapshots after `index` are missing.
    fn unfinished(&self, index: Index, cx: &mut Cx<'_>) -> Option<Violation> {
        let progress = |what: String| Some(Violation::new("progress", what));
        let (without_snapshot, is_written) = {
            let model = self.model.borrow();
            let mut open = model.open.iter().map(|&request| &model.asked[request]);
            let is_due =
                |node, kind| !matches!(kind, Kind::Blocking(None)) && model.members.contains(&node);
            if let Some(asked) = open.find(|it| is_due(it.node, it.kind)) {
                return progress(format!("a request at {} has no response", asked.node));
            }
            let members = model.members.iter().filter(|_| self.features.snapshot_entries.is_some());
            let is_old = |node: &NodeId| model.progress.get(node).is_none_or(|it| it.0 <= index);
            (members.copied().find(is_old), model.index > index)
        };
        if without_snapshot.is_some() || !is_written {
            // A snapshot waits until the log has grown by as much as the last one.
            for _ in 0..6 {
                self.send(Kind::Write, vec![call(&["DEL", &"x".repeat(500)])], cx);
            }
            let what = without_snapshot.map(|node| format!("{node} takes no snapshot"));
            return progress(what.unwrap_or_else(|| "no write is committed".to_owned()));
        }
        let model = self.model.borrow();
        let is_behind =
            |node: &&NodeId| model.progress.get(node).is_none_or(|it| it.1 < model.index);
        match model.members.iter().find(is_behind) {
            Some(node) => progress(format!("{node} does not apply the log")),
            None => model.starved(),
        }
    }
}

impl Workload<Node> for Clients {
    fn start(&mut self, cx: &mut Cx<'_>) {
        // No client is served before the first election.
        cx.set_timer(Duration::from_millis(200), BURST);
        cx.set_timer(Duration::from_millis(400), OPERATOR);
        if self.features.polls {
            cx.set_timer(Duration::from_millis(200), POLL);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut Cx<'_>) {
        match timer {
            _ if self.model.borrow().has_lost_time => cx.stop(),
            BURST | POLL if cx.is_healed() => {}
            OPERATOR if self.healed_at.is_some_and(|at| at + RECOVERY / 2 < cx.now()) => {}
            BURST => self.burst_under_faults(cx),
            OPERATOR => {
                let pause = self.operator.act(&self.model.borrow(), cx);
                cx.set_timer(pause, OPERATOR);
            }
            POLL => self.poll(cx),
            SEND => self.send_any(cx),
            PHASE => self.advance_phase(cx).unwrap_or_else(|violation| cx.violate(violation)),
            _ => self.leave((timer - LEAVE) as usize, cx),
        }
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut Cx<'_>) {
        match &event {
            Event::News(news) => {
                self.model.borrow_mut().situations.add(coverage::MESSAGE, news.len() as u64);
                self.messages.on_news(node, news).unwrap_or_else(|violation| cx.violate(violation));
            }
            Event::Missed => self.messages.forget(node),
            _ => self.operator.on_event(&event, &mut self.model.borrow_mut()),
        }
        let Some(request) = event.ends().filter(|id| id.0 < FIRST_ID).map(|id| id.0 as usize)
        else {
            return;
        };
        let watched = self.watching.remove(&request);
        if let Event::Done { replies, .. } = &event {
            self.generator.has_budget |=
                self.setting == Some(request) && replies.starts_with(b"+OK");
            let text = String::from_utf8_lossy(replies);
            let revision = text.lines().nth(1).and_then(|line| line.strip_prefix(':'));
            if let Some((key, revision)) = watched.zip(revision) {
                self.transact(&[key, revision], cx);
            }
        }
        self.model.borrow_mut().on_response(request, event, cx.now());
    }

    fn on_crash(&mut self, node: NodeId, _: &mut Cx<'_>) {
        self.messages.forget(node);
        let model = &mut *self.model.borrow_mut();
        for &request in model.open.clone().iter() {
            if model.asked[request].node == node {
                model.forget(request);
            }
        }
    }

    fn reconfigure(&mut self, node: NodeId) -> Option<NodeConfig> {
        self.operator.config(node)
    }

    fn on_heal(&mut self, cx: &mut Cx<'_>) {
        for node in cx.nodes() {
            self.operator.upgrade(node, cx);
        }
        self.healed_at = Some(cx.now());
        cx.set_timer(RECOVERY, PHASE);
    }

    fn is_done(&self) -> bool {
        matches!(self.phase, Phase::Done)
    }
}
