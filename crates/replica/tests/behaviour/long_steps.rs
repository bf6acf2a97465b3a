//! Failure detection during long steps, in the simulator: a busy node is not treated as dead, nor a
//! dead node as busy.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::Term;
use replica::{Config, Event, EventOf, Routed};
use simulator::{
    Campaign, Cluster, Environment, Observer, Settings, SlowSteps, Tape, Violation, Workload,
    WorkloadContext,
};
use transport::{FinalEvent, NodeId, Time};

use crate::environments::simulate;
use crate::queue::{IDS, Op, Queue, config};
use crate::requests::request;

const LIMIT: Duration = Duration::from_secs(10);
const STEP: Duration = Duration::from_millis(9_900);
/// The start time of the script, well after the first election.
const BEGIN: Duration = Duration::from_secs(3);

type Node = Routed<Queue>;

/// A scripted action. Nodes are numbered relative to the leader at [`BEGIN`], which is 0.
#[derive(Clone, Copy)]
enum Action {
    Slow(u32, Duration),
    Push(u32),
    /// Drops all messages to the node.
    DropInbound(u32),
    /// Drops all messages from the node.
    DropOutbound(u32),
}

/// Runs each action at its offset in milliseconds from [`BEGIN`], and records the client events.
#[derive(Default)]
struct Script {
    actions: Vec<(u64, Action)>,
    leader: Option<NodeId>,
    first_leader: Option<NodeId>,
    /// The time at which each later term elected a leader.
    terms: BTreeMap<Term, Duration>,
    outcomes: Vec<(Duration, EventOf<Queue>)>,
}

impl Workload<Node> for Script {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        for (timer, (ms, _)) in (0..).zip(&self.actions) {
            cx.set_timer(BEGIN + Duration::from_millis(*ms), timer);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Node>) {
        let leader = *self.first_leader.get_or_insert(self.leader.expect("a leader"));
        let nodes: Vec<NodeId> = cx.nodes().collect();
        let node = |rank| NodeId((leader.0 + rank) % nodes.len() as u32);
        assert!(match self.actions[timer as usize].1 {
            Action::Slow(rank, length) => cx.slow_step(node(rank), length),
            Action::Push(rank) => cx.request(node(rank), request(timer, Op::Push(timer))),
            Action::DropInbound(rank) => cx.cut(nodes.iter().map(|&other| (other, node(rank)))),
            Action::DropOutbound(rank) => cx.cut(nodes.iter().map(|&other| (node(rank), other))),
        });
    }

    fn on_event(&mut self, _: NodeId, event: EventOf<Queue>, cx: &mut WorkloadContext<'_, Node>) {
        let at = cx.now().since(Time::ZERO + BEGIN);
        match event {
            Event::Leader { leader: Some(leader), .. } if at.is_zero() => {
                self.leader = Some(leader)
            }
            Event::Leader { term, leader: Some(_) } => drop(self.terms.entry(term).or_insert(at)),
            event if event.ends().is_some() => self.outcomes.push((at, event)),
            _ => {}
        }
    }

    fn is_done(&self) -> bool {
        true
    }
}

fn configs(count: u32, has_leases: bool) -> Vec<Config<Queue>> {
    let config = |id| {
        let raft = raft_core::Config::new(NodeId(id), (0..count).map(NodeId)).unwrap();
        let raft = raft.election_timeout(Duration::from_millis(500)).unwrap();
        let raft = raft.heartbeat_interval(Duration::from_millis(100)).unwrap();
        Config::new(if has_leases { raft.lease_reads(10).unwrap() } else { raft }, Queue::default())
    };
    (0..count).map(config).collect()
}

/// Runs the script with three seeds.
fn play(count: u32, actions: &[(u64, Action)]) -> impl Iterator<Item = Script> {
    (0..3).map(move |seed| {
        let mut script = Script { actions: actions.to_vec(), ..Script::default() };
        let settings = Settings { chaos_ns: 40_000_000_000, ..Settings::new(count) };
        let (slow, configs) = (SlowSteps::new(LIMIT), configs(count, seed == 0));
        let outcome = Environment::new().slow_steps(slow).run(
            &settings,
            &configs,
            &mut script,
            &mut (),
            Tape::seeded(seed),
        );
        assert!(outcome.unwrap().holds());
        script
    })
}

fn assert_undisturbed(count: u32, actions: &[(u64, Action)]) {
    let pushes = actions.iter().filter(|(_, action)| matches!(action, Action::Push(_))).count();
    for Script { terms, outcomes, .. } in play(count, actions) {
        assert_eq!(terms, BTreeMap::new());
        let done = outcomes.iter().filter(|(_, event)| matches!(event, Event::Done { .. }));
        assert_eq!(done.count(), pushes, "{outcomes:?}");
    }
}

/// The time of the first leader change, in seconds after [`BEGIN`].
fn failover_secs(script: &Script) -> f64 {
    script.terms.values().next().expect("a new leader").as_secs_f64()
}

#[test]
fn requests_wait_for_busy_leader_and_followers() {
    let slow = [
        (0, Action::Slow(0, STEP)),
        (9_800, Action::Slow(1, STEP)),
        (9_800, Action::Slow(2, STEP)),
    ];
    let pushes = [(500, Action::Push(0)), (500, Action::Push(1)), (9_700, Action::Push(2))];
    assert_undisturbed(3, &[slow, pushes].concat());
}

#[test]
fn all_nodes_may_be_busy_at_once() {
    let actions = (0..3).flat_map(|rank| [(0, Action::Slow(rank, STEP)), (1, Action::Push(rank))]);
    assert_undisturbed(3, &actions.collect::<Vec<_>>());
}

#[test]
fn idle_follower_waits_for_busy_quorum() {
    let actions = [Action::Slow(1, STEP), Action::Slow(2, STEP), Action::Slow(3, STEP)]
        .map(|action| (0, action));
    assert_undisturbed(5, &[&actions[..], &[(500, Action::Push(4))]].concat());
}

#[test]
fn leader_is_replaced_at_step_limit() {
    for script in play(3, &[(0, Action::Slow(0, 3 * LIMIT))]) {
        assert!((10.0..13.0).contains(&failover_secs(&script)), "{:?}", script.terms);
    }
}

#[test]
fn partitioned_busy_leader_is_replaced_promptly() {
    let actions =
        [(0, Action::Slow(0, STEP)), (1_000, Action::Push(1)), (2_000, Action::DropOutbound(0))];
    for script in play(3, &actions) {
        assert!(failover_secs(&script) < 5.0, "{:?}", script.terms);
        let (at, event) = &script.outcomes[0];
        assert!(matches!(event, Event::Unknown { .. }) && *at < Duration::from_secs(6), "{at:?}");
    }
}

#[test]
fn leader_without_inbound_links_is_replaced_after_step() {
    for script in play(3, &[(0, Action::Slow(0, STEP / 2)), (200, Action::DropInbound(0))]) {
        assert!((4.9..8.0).contains(&failover_secs(&script)), "{:?}", script.terms);
    }
}

#[test]
fn earlier_long_steps_do_not_extend_timeout() {
    let actions =
        [(0, Action::Slow(0, STEP)), (12_000, Action::DropInbound(1)), (12_000, Action::Push(1))];
    for script in play(3, &actions) {
        assert!(script.outcomes[0].0 < Duration::from_millis(16_100), "{:?}", script.outcomes);
    }
}

/// Reports a violation if the term or leader changes after all nodes have followed the first
/// leader.
#[derive(Default)]
struct OneTerm {
    term: Option<Term>,
    waited: Duration,
}

impl Observer<Node> for OneTerm {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, Node>) -> Result<(), Violation> {
        let raft = |node| cluster.process(node).unwrap().raft();
        self.waited = raft(node).peer_busy_time().max(self.waited);
        match self.term {
            Some(term) if (raft(node).term(), raft(node).leader().is_some()) != (term, true) => {
                return Err(Violation::new("one term", format!("{node} has lost its leader")));
            }
            None if cluster.nodes().all(|node| raft(node).commit_index().0 > 0) => {
                self.term = Some(raft(node).term());
            }
            _ => {}
        }
        Ok(())
    }
}

#[test]
fn steps_within_limit_cause_no_election() {
    let slow = SlowSteps::new(LIMIT).random(LIMIT, STEP);
    let mut waited = Duration::ZERO;
    for seed in 0..12 {
        let count = 3 + seed as u32 % 3;
        let settings = Settings { chaos_ns: 40_000_000_000, ..Settings::new(count) };
        let (configs, tape) = (configs(count, seed % 2 == 0), Tape::seeded(seed));
        let mut observer = OneTerm::default();
        let outcome = Environment::new()
            .slow_steps(slow)
            .run(&settings, &configs, &mut (), &mut observer, tape)
            .unwrap();
        assert!(outcome.holds(), "seed {seed}: {:?}\n{}", outcome.violation, outcome.timeline);
        waited += observer.waited;
    }
    assert!(waited > 12 * LIMIT, "{waited:?}");
}

#[test]
fn queue_is_linearizable_with_slow_steps() {
    let second = Duration::from_secs(1);
    let slow = SlowSteps::new(second / 4).random(second / 2, second / 3);
    let config = |id| config(id).snapshots(10, 1 << 20);
    let configs = IDS.map(config);
    let campaign = Campaign::<Node>::new(&configs).environment(Environment::new().slow_steps(slow));
    let report = simulate(campaign, 0..24);
    assert!(report.holds() && report.operations > 200, "{report}");
}
