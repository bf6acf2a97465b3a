//! Timeouts under the default budget, with a failover that splits the brain
//! (fly-apps/postgres-flex#55).

use core::time::Duration;

use explorer::{Explorer, Requests, StopReason};
use transport::{Context, Input, NodeId, Process, Time};

const PRIMARY: NodeId = NodeId(0);
const STANDBY: NodeId = NodeId(1);
const INTERVAL: Duration = Duration::from_secs(30);

/// The standby promotes itself after `misses_max` intervals without a heartbeat, and nothing fences
/// the primary.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
struct Node {
    id: NodeId,
    misses: u16,
    misses_max: u16,
    due: Option<Time>,
}

impl Process for Node {
    process_items! { deadline = due; }

    fn step(&mut self, input: Input<Self>, cx: &mut Context<'_, Self>) {
        match input {
            Input::Request(()) => {
                cx.persist(());
                return;
            }
            Input::Durable(_) => return,
            _ if self.id == PRIMARY => cx.send(STANDBY, ()),
            Input::Wake => self.misses += 1,
            _ => self.misses = 0,
        }
        self.due = Some(cx.now() + INTERVAL);
    }
}

recover!(Node, (NodeId, u16), |&(id, misses_max), _| Self { id, misses: 0, misses_max, due: None });

fn failover(misses_max: u16) -> Explorer<Node, Requests<()>> {
    failover_with_writes(misses_max, 0)
}

fn failover_with_writes(misses_max: u16, writes: usize) -> Explorer<Node, Requests<()>> {
    let clients = Requests::new(vec![(PRIMARY, ()); writes]);
    Explorer::<Node, _>::new([PRIMARY, STANDBY], |id| (id, misses_max), clients)
        .always("one primary", |view| view.nodes().all(|(_, node)| node.misses < node.misses_max))
}

#[test]
fn default_timeouts_split_the_brain() {
    for misses in [1, 3, 10] {
        let explored = failover(misses).run().unwrap();
        assert!(explored.budgets.wakes < 16, "{explored}");
        assert_eq!(explored.violation.expect("two primaries").way.len(), usize::from(misses));
    }
}

#[test]
fn timeout_of_many_ticks_splits_the_brain() {
    for misses in [30, 100] {
        let violation = failover(misses).run().unwrap().violation;
        assert_eq!(violation.expect("two primaries").way.len(), usize::from(misses));
    }
}

#[test]
fn too_many_slow_disk_states_leave_timeouts_to_fast_disks() {
    let model = || failover_with_writes(u16::MAX, 30).with_pauses(0);
    let states = |model: Explorer<_, _>| model.with_wakes(1).run().unwrap().counts.states;
    let (fast, slow) = (states(model().with_fast_disks()), states(model().with_slow_disks()));

    // Slow disks get half of the remaining states. The first limit ends their first round, and the
    // second one the next.
    for (states_max, disks) in [(slow, "fast disks"), (fast + 2 * slow + 2, "slow disks")] {
        let explored = model().with_states_max(states_max).run().unwrap();
        assert!(explored.holds() && explored.to_string().ends_with(disks), "{explored}");

        let model = model().with_states_max(states_max).always("one node times out", |view| {
            let is_late = view.clients().open().is_empty();
            !is_late || view.nodes().any(|(_, node)| node.due == Some(Time::ZERO + INTERVAL))
        });
        let explored = model.run().unwrap();
        assert!(explored.violation.is_some() && explored.budgets.wakes == 2, "{explored}");
    }
}

#[test]
fn stop_ends_all_rounds() {
    let mut calls = 0;
    let explored = failover_with_writes(u16::MAX, 1).run_while(|_| {
        calls += 1;
        calls == 1
    });
    assert_eq!((explored.unwrap().budgets.wakes, calls), (1, 2));
}

#[test]
fn explicit_budget_is_kept_and_printed() {
    let explored = failover(1).with_wakes(0).run().unwrap();
    assert!(explored.holds());
    let expected = "\nbudgets: 0 timeouts, 1 pause, 0 crashes, 0 losses, 0 duplicates; \
                    unordered network, slow disks";
    assert!(explored.to_string().ends_with(expected), "{explored}");

    let explored = failover(2).with_wakes(1).with_wakes_only_at([STANDBY]).run().unwrap();
    assert!(explored.holds() && explored.to_string().contains("1 timeout at n1, "), "{explored}");
}

#[test]
fn periodic_timer_holds_with_last_complete_budget() {
    let explored = failover(u16::MAX).with_wakes_only_at([STANDBY]).with_pauses(0).run().unwrap();
    assert!(explored.holds() && explored.budgets.wakes > 100, "{explored}");

    let explored = failover(u16::MAX).with_states_max(200).run().unwrap();
    assert!(explored.holds() && (2..16).contains(&explored.budgets.wakes), "{explored}");
    let fixed = failover(u16::MAX).with_wakes(explored.budgets.wakes).run().unwrap();
    assert_eq!(explored.counts, fixed.counts);
}

#[test]
fn incomplete_first_round_is_inconclusive() {
    let explored = failover(u16::MAX).with_states_max(2).run().unwrap();
    assert_eq!((explored.stop_reason, explored.budgets.wakes), (StopReason::StatesMax, 1));
}
