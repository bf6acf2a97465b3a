//! Long steps in the simulator: a busy node is not a dead node, and a dead one is not mistaken for a busy one.

use std::collections::BTreeMap;
use std::time::Duration;

use raft_core::Term;
use replica::{Config, Event, EventOf, Routed};
use simulator::{
    Campaign, Cluster, Environment, Observer, Settings, SlowSteps, Tape, Trial, Violation,
    Workload, WorkloadContext,
};
use transport::{Ends, NodeId, Time};

use crate::environments::{ask, correct};
use crate::queue::{Ask, IDS, Queue, config};
use crate::requests::request;

const LIMIT: Duration = Duration::from_secs(10);
const STEP: Duration = Duration::from_millis(9_900);
/// When the script begins: a leader has been elected long before.
const BEGIN: Duration = Duration::from_secs(3);

type Node = Routed<Queue>;

/// An action, on nodes by their rank at [`BEGIN`]: the leader is 0.
#[derive(Clone, Copy)]
enum Act {
    Slow(u32, Duration),
    Push(u32),
    /// Nothing reaches the node.
    Deafen(u32),
    /// Nothing leaves the node.
    Mute(u32),
}

/// Plays actions at their milliseconds after [`BEGIN`], and notes what clients hear.
#[derive(Default)]
struct Script {
    acts: Vec<(u64, Act)>,
    leader: Option<NodeId>,
    first_leader: Option<NodeId>,
    /// When each later term got its leader.
    terms: BTreeMap<Term, Duration>,
    endings: Vec<(Duration, EventOf<Queue>)>,
}

impl Workload<Node> for Script {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        for (timer, (ms, _)) in (0..).zip(&self.acts) {
            cx.set_timer(BEGIN + Duration::from_millis(*ms), timer);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Node>) {
        let leader = *self.first_leader.get_or_insert(self.leader.expect("a leader"));
        let nodes: Vec<NodeId> = cx.nodes().collect();
        let node = |rank| NodeId((leader.0 + rank) % nodes.len() as u32);
        assert!(match self.acts[timer as usize].1 {
            Act::Slow(rank, length) => cx.slow_step(node(rank), length),
            Act::Push(rank) => cx.request(node(rank), request(timer, Ask::Push(timer))),
            Act::Deafen(rank) => cx.cut(nodes.iter().map(|&other| (other, node(rank)))),
            Act::Mute(rank) => cx.cut(nodes.iter().map(|&other| (node(rank), other))),
        });
    }

    fn on_event(&mut self, _: NodeId, event: EventOf<Queue>, cx: &mut WorkloadContext<'_, Node>) {
        let at = cx.now().since(Time::ZERO + BEGIN);
        match event {
            Event::Leader { leader: Some(leader), .. } if at.is_zero() => {
                self.leader = Some(leader)
            }
            Event::Leader { term, leader: Some(_) } => drop(self.terms.entry(term).or_insert(at)),
            event if event.ends().is_some() => self.endings.push((at, event)),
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

/// The script for three seeds.
fn play(count: u32, acts: &[(u64, Act)]) -> impl Iterator<Item = Script> {
    (0..3).map(move |seed| {
        let mut script = Script { acts: acts.to_vec(), ..Script::default() };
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

fn assert_undisturbed(count: u32, acts: &[(u64, Act)]) {
    let pushes = acts.iter().filter(|(_, act)| matches!(act, Act::Push(_))).count();
    for Script { terms, endings, .. } in play(count, acts) {
        assert_eq!(terms, BTreeMap::new());
        let done = endings.iter().filter(|(_, event)| matches!(event, Event::Done { .. }));
        assert_eq!(done.count(), pushes, "{endings:?}");
    }
}

/// When the first new leader was known.
fn replaced(script: &Script) -> f64 {
    script.terms.values().next().expect("a new leader").as_secs_f64()
}

#[test]
fn clients_of_all_nodes_wait_for_a_busy_leader_and_then_for_its_followers() {
    let slow = [(0, Act::Slow(0, STEP)), (9_800, Act::Slow(1, STEP)), (9_800, Act::Slow(2, STEP))];
    let pushes = [(500, Act::Push(0)), (500, Act::Push(1)), (9_700, Act::Push(2))];
    assert_undisturbed(3, &[slow, pushes].concat());
}

#[test]
fn all_nodes_may_be_busy_at_once() {
    let acts = (0..3).flat_map(|rank| [(0, Act::Slow(rank, STEP)), (1, Act::Push(rank))]);
    assert_undisturbed(3, &acts.collect::<Vec<_>>());
}

#[test]
fn the_client_of_an_idle_follower_waits_for_a_busy_quorum() {
    let acts = [Act::Slow(1, STEP), Act::Slow(2, STEP), Act::Slow(3, STEP)].map(|act| (0, act));
    assert_undisturbed(5, &[&acts[..], &[(500, Act::Push(4))]].concat());
}

#[test]
fn a_step_beyond_the_limit_costs_the_leadership_at_the_limit() {
    for script in play(3, &[(0, Act::Slow(0, 3 * LIMIT))]) {
        assert!((10.0..13.0).contains(&replaced(&script)), "{:?}", script.terms);
    }
}

#[test]
fn a_busy_leader_that_is_cut_off_is_replaced_at_once_and_its_requests_fail() {
    let acts = [(0, Act::Slow(0, STEP)), (1_000, Act::Push(1)), (2_000, Act::Mute(0))];
    for script in play(3, &acts) {
        assert!(replaced(&script) < 5.0, "{:?}", script.terms);
        let (at, event) = &script.endings[0];
        assert!(matches!(event, Event::Unknown { .. }) && *at < Duration::from_secs(6), "{at:?}");
    }
}

#[test]
fn a_deaf_leader_is_replaced_after_its_step() {
    for script in play(3, &[(0, Act::Slow(0, STEP / 2)), (200, Act::Deafen(0))]) {
        assert!((4.9..8.0).contains(&replaced(&script)), "{:?}", script.terms);
    }
}

#[test]
fn a_follower_without_a_leader_is_not_kept_waiting_by_earlier_steps() {
    let acts = [(0, Act::Slow(0, STEP)), (12_000, Act::Deafen(1)), (12_000, Act::Push(1))];
    for script in play(3, &acts) {
        assert!(script.endings[0].0 < Duration::from_millis(16_100), "{:?}", script.endings);
    }
}

/// Fails if a node loses the first leader that all nodes have followed.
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
            None if cluster.nodes().all(|node| raft(node).commit().0 > 0) => {
                self.term = Some(raft(node).term());
            }
            _ => {}
        }
        Ok(())
    }
}

#[test]
fn random_steps_within_the_limit_cause_no_election() {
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
fn clients_see_one_queue_with_slow_steps_and_faults() {
    let second = Duration::from_secs(1);
    let slow = SlowSteps::new(second / 4).random(second / 2, second / 3);
    let config = |id| config(id).snapshots(10, 1 << 20);
    let trial = Trial { operations: 20, ..Trial::default() };
    let proof = Campaign::<Node>::new(&IDS.map(config))
        .trial(trial)
        .environment(Environment::new().slow_steps(slow))
        .simulate(&correct(), ask, Event::ended, 0..24)
        .unwrap();
    assert!(proof.holds() && proof.operations > 200, "{proof}");
}
