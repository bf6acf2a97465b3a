//! Leases behind long steps, in the simulator: clients that count from the reply do not share a lock.

use std::time::Duration;

use raft_core::{Command, Index, Raft};
use replica::{Config, Event, EventOf, Machine, Plan, Request, Routed};
use simulator::{Environment, Settings, SlowSteps, Tape, Workload, WorkloadContext};
use transport::{NodeId, RequestId, Time};

const LEASE: Duration = Duration::from_secs(1);
/// What may count of a wait: the allowance at the leader and at a follower, and three heartbeats.
const WAIT_COUNTED_MAX: Duration = Duration::from_millis(350);
const STEP: Duration = Duration::from_secs(3);
const LIMIT: Duration = Duration::from_secs(10);
/// When a script begins: a leader has been elected long before.
const BEGIN: Duration = Duration::from_secs(3);
/// The wall clock may be this far ahead of the log's before the machine wants a correction.
const WALL_ERROR: Duration = Duration::from_millis(20);

/// One lock that is never released, and optionally the offset of the wall clock.
#[derive(Clone, Debug, Default)]
struct Lock {
    now: Time,
    held_until: Time,
    wall_ahead: Option<Duration>,
}

#[derive(Clone, Copy, Debug, Hash)]
enum Ask {
    Acquire,
    WallTime,
    /// The leader responds without a log entry.
    Ping,
}

#[derive(Clone, Debug, Hash)]
enum Entry {
    Ask(Time, Ask),
    WallAhead(Time, Duration),
}

#[derive(Clone, Debug, Hash)]
enum Reply {
    Granted,
    Denied,
    WallTime(Time),
}

impl Command for Entry {}

impl Machine for Lock {
    type Request = Ask;
    type Command = Entry;
    type Reply = Reply;

    fn plan(&self, ask: &Ask, now: Time, _: &Raft<Entry>) -> Plan<Self> {
        match ask {
            Ask::Ping => Plan::Answer(Reply::Denied),
            Ask::Acquire | Ask::WallTime => Plan::Write(Entry::Ask(now, *ask)),
        }
    }
    fn apply(&mut self, _: Index, entry: &Entry) -> Option<Reply> {
        let (Entry::Ask(now, _) | Entry::WallAhead(now, _)) = *entry;
        assert!(now >= self.now, "a pause has set the clock below a timestamp");
        self.now = now;
        Some(match *entry {
            Entry::Ask(_, Ask::Acquire) if self.held_until <= now => {
                self.held_until = now + LEASE;
                Reply::Granted
            }
            Entry::Ask(_, Ask::Acquire | Ask::Ping) => Reply::Denied,
            Entry::Ask(_, Ask::WallTime) => Reply::WallTime(now + self.wall_ahead?),
            Entry::WallAhead(_, ahead) => {
                self.wall_ahead = Some(ahead);
                Reply::Denied
            }
        })
    }
    fn read(&self, _: &Ask) -> Reply {
        unreachable!("nothing is planned as a read")
    }
    fn time(&self) -> Option<Time> {
        Some(self.now)
    }
    fn clock(&self, now: Time, wall: Time) -> Option<Entry> {
        let is_wrong = self.wall_ahead?.abs_diff(wall.since(now)) > WALL_ERROR;
        is_wrong.then_some(Entry::WallAhead(now, wall.since(now)))
    }
    fn tolerates_clock(&self, _: Time, _: Time) -> bool {
        true
    }
    fn snapshot(&self) -> Vec<Entry> {
        unreachable!("the log stays short")
    }
    fn clear(&mut self) {
        unreachable!("the log stays short")
    }
}

type Node = Routed<Lock>;

/// An action, on nodes by their rank at [`BEGIN`]: the leader is 0.
#[derive(Clone, Copy)]
enum Act {
    Slow(u32, Duration),
    Restart(u32, Duration),
    Ask(u32, Ask),
}

/// Plays actions at their milliseconds after [`BEGIN`], and notes what clients hear.
#[derive(Default)]
struct Script {
    acts: Vec<(u64, Act)>,
    /// Slow steps begin this much later than their milliseconds say.
    slow_delay: Duration,
    leader: Option<NodeId>,
    grants: Vec<Time>,
    wall_times: Vec<Time>,
}

impl Workload<Node> for Script {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        for (timer, (ms, act)) in (0..).zip(&self.acts) {
            let delay = if let Act::Slow(..) = act { self.slow_delay } else { Duration::ZERO };
            cx.set_timer(BEGIN + Duration::from_millis(*ms) + delay, timer);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Node>) {
        let (leader, count) = (self.leader.expect("a leader"), cx.nodes().count() as u32);
        let node = |rank| NodeId((leader.0 + rank) % count);
        assert!(match self.acts[timer as usize].1 {
            Act::Slow(rank, length) => cx.slow_step(node(rank), length),
            Act::Restart(rank, downtime) => cx.restart(node(rank), downtime),
            Act::Ask(rank, ask) => cx.request(node(rank), Request { id: RequestId(timer), ask }),
        });
    }

    fn on_event(&mut self, _: NodeId, event: EventOf<Lock>, cx: &mut WorkloadContext<'_, Node>) {
        match event {
            Event::Leader { leader: Some(leader), .. } => self.leader = Some(leader),
            Event::Done { reply: Reply::Granted, .. } => self.grants.push(cx.now()),
            Event::Done { reply: Reply::WallTime(time), .. } => self.wall_times.push(time),
            _ => {}
        }
    }

    fn is_done(&self) -> bool {
        true
    }
}

struct Run {
    nodes: u32,
    lock: Lock,
    slow: SlowSteps,
    slow_delay: Duration,
    seed: u64,
}

impl Run {
    fn new(nodes: u32) -> Self {
        Self {
            nodes,
            lock: Lock::default(),
            slow: SlowSteps::new(LIMIT),
            slow_delay: Duration::ZERO,
            seed: 1,
        }
    }

    fn play(self, acts: impl IntoIterator<Item = (u64, Act)>) -> Script {
        let config = |id| {
            let raft = raft_core::Config::new(NodeId(id), (0..self.nodes).map(NodeId)).unwrap();
            let raft = raft.election_timeout(Duration::from_millis(500)).unwrap();
            let raft = raft.heartbeat_interval(Duration::from_millis(50)).unwrap();
            Config::new(raft, self.lock.clone())
        };
        let configs: Vec<_> = (0..self.nodes).map(config).collect();
        let settings = Settings { chaos_ns: 30_000_000_000, ..Settings::new(self.nodes) };
        let mut script = Script {
            acts: acts.into_iter().collect(),
            slow_delay: self.slow_delay,
            ..Script::default()
        };

        let environment = Environment::new().slow_steps(self.slow);
        let outcome =
            environment.run(&settings, &configs, &mut script, &mut (), Tape::seeded(self.seed));
        let outcome = outcome.unwrap();
        assert!(outcome.holds(), "{:?}", outcome.violation);
        script
    }
}

impl Script {
    /// The times between two grants.
    fn gaps(&self) -> Vec<Duration> {
        self.grants.windows(2).map(|pair| pair[1].since(pair[0])).collect()
    }

    #[track_caller]
    fn assert_no_lock_is_shared(&self) {
        let gaps = self.gaps();
        assert!(gaps.len() >= 2, "the lease does not expire: {gaps:?}");
        assert!(gaps.iter().all(|&gap| gap + WAIT_COUNTED_MAX >= LEASE), "{gaps:?}");
    }
}

/// A client asks for the lock every 50 ms, for 12 s.
fn contender(rank: u32, from_ms: u64) -> impl Iterator<Item = (u64, Act)> {
    (0..240).map(move |turn| (from_ms + 50 * turn, Act::Ask(rank, Ask::Acquire)))
}

/// A slow command runs at the leader, and then at its followers.
fn slow_command(nodes: u32) -> impl Iterator<Item = (u64, Act)> {
    (0..nodes).map(|rank| (if rank == 0 { 0 } else { 3_000 }, Act::Slow(rank, STEP)))
}

#[test]
fn behind_a_slow_command_one_of_three_clients_gets_the_lock() {
    for nodes in [2, 3, 5] {
        let clients = [3_100, 4_200, 5_300].map(|ms| (ms, Act::Ask(0, Ask::Acquire)));
        let script = Run::new(nodes).play(slow_command(nodes).chain(clients));
        assert_eq!(script.grants.len(), 1, "{nodes} nodes");
    }
}

#[test]
fn a_wait_for_a_busy_quorum_does_not_use_up_a_lease() {
    let slow = [1, 2].map(|rank| (0, Act::Slow(rank, STEP)));
    Run::new(3).play(slow.into_iter().chain(contender(0, 60))).assert_no_lock_is_shared();
}

#[test]
fn a_long_step_of_the_leader_between_the_timestamp_and_the_reply_does_not_use_up_a_lease() {
    // A slow step defers the entry that it commits, so the second one applies it in some runs.
    let slow = [(0, Act::Slow(0, Duration::from_millis(20))), (15, Act::Slow(0, STEP))];
    for nodes in [1, 3] {
        for slow_delay in (0..10).map(|power| Duration::from_micros(10 << power)) {
            let acts = contender(0, 0).take(120).chain(slow);
            Run { slow_delay, ..Run::new(nodes) }.play(acts).assert_no_lock_is_shared();
        }
    }
}

#[test]
fn many_short_steps_do_not_use_up_a_lease() {
    // Each step is within the allowance. The leader's inputs queue up, and its followers' too.
    let short = Duration::from_millis(80);
    let slow = (0..60).flat_map(|turn| [0, 1, 2].map(|rank| (50 * turn, Act::Slow(rank, short))));
    Run::new(3).play(slow.chain(contender(0, 60))).assert_no_lock_is_shared();
}

#[test]
fn a_reply_that_waits_at_a_busy_follower_does_not_use_up_a_lease() {
    let acts = [(0, Act::Ask(1, Ask::Acquire)), (1, Act::Slow(1, STEP))];
    Run::new(3).play(acts.into_iter().chain(contender(0, 100))).assert_no_lock_is_shared();
}

#[test]
fn a_pause_that_is_noticed_late_does_not_set_the_clock_back() {
    // The machine checks its timestamps.
    let acts = [(0, Act::Ask(1, Ask::Acquire)), (95, Act::Slow(1, STEP))];
    Run::new(3).play(acts.into_iter().chain(contender(0, 10))).assert_no_lock_is_shared();
}

#[test]
fn a_busy_follower_that_holds_no_reply_does_not_prolong_a_lease() {
    let acts = [(0, Act::Ask(1, Ask::Acquire)), (500, Act::Slow(1, STEP))];
    let gaps = Run::new(3).play(acts.into_iter().chain(contender(0, 100))).gaps();
    assert!(gaps.len() > 9 && gaps.iter().all(|&gap| gap < LEASE * 11 / 10), "{gaps:?}");
}

#[test]
fn the_one_keepalive_of_a_follower_that_returns_does_not_prolong_a_lease() {
    // The leader still counts the reply as unsent when the follower accepts it again.
    let acts = [
        (0, Act::Ask(1, Ask::Acquire)),
        (40, Act::Restart(1, 2 * LEASE)),
        (2_400, Act::Ask(0, Ask::Acquire)),
    ];
    assert_eq!(Run::new(3).play(acts).grants.len(), 2);
}

#[test]
fn a_reply_without_an_entry_does_not_prolong_a_lease() {
    let acts = [
        (0, Act::Ask(0, Ask::Acquire)),
        (800, Act::Ask(1, Ask::Ping)),
        (801, Act::Slow(1, STEP)),
        (1_200, Act::Ask(0, Ask::Acquire)),
    ];
    assert_eq!(Run::new(3).play(acts).grants.len(), 2);
}

#[test]
fn log_time_continues_at_the_real_rate_after_a_pause() {
    let gaps = Run::new(3).play(slow_command(3).chain(contender(0, 3_100))).gaps();
    let is_one_lease = |gap: &Duration| gap.abs_diff(LEASE) < LEASE / 10;
    assert!(gaps.len() > 6 && gaps[1..].iter().all(is_one_lease), "{gaps:?}");
}

#[test]
fn leases_expire_although_the_long_steps_never_end() {
    let slow = (0..2_000).map(|turn| (10 * turn, Act::Slow(0, Duration::from_millis(15))));
    let clients = (0..40).map(|turn| (500 * turn, Act::Ask(0, Ask::Acquire)));
    let script = Run::new(1).play(slow.chain(clients));
    assert!(script.grants.len() >= 10, "{:?}", script.gaps());
}

#[test]
fn the_wall_clock_of_the_log_does_not_pause() {
    for nodes in [1, 3] {
        let lock = Lock { wall_ahead: Some(Duration::ZERO), ..Lock::default() };
        let asked_ms = [0, 1_000, 4_000, 9_000];
        let clients = asked_ms.map(|ms| (ms, Act::Ask(0, Ask::WallTime)));
        let slow = slow_command(nodes).map(|(ms, act)| (ms + 500, act));
        let times = Run { lock, ..Run::new(nodes) }.play(slow.chain(clients)).wall_times;

        assert_eq!(times.len(), asked_ms.len());
        for (time, ms) in times.iter().zip(asked_ms) {
            let passed = time.since(times[0]) + 2 * WALL_ERROR;
            assert!(passed >= Duration::from_millis(ms), "{nodes} nodes: {times:?}");
        }
    }
}

#[test]
fn no_lock_is_shared_under_random_slow_steps() {
    for seed in 0..12 {
        let nodes = [1, 3, 3, 5][seed as usize % 4];
        let slow = SlowSteps::new(LIMIT).random(4 * STEP, STEP);
        let clients =
            (0..200).map(|turn| (6_000 + 100 * turn, Act::Ask(turn as u32, Ask::Acquire)));
        Run { slow, seed, ..Run::new(nodes) }.play(clients).assert_no_lock_is_shared();
    }
}
