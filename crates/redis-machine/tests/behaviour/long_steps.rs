//! Long steps: requests wait while first the leader, and then its followers, are busy for almost 10
//! s.

use std::time::Duration;

use redis_machine::{Calls, Event, Node, NodeConfig, Request};
use simulator::{Environment, Settings, SlowSteps, Tape, Workload, WorkloadContext};
use transport::{FinalEvent, NodeId, RequestId};

const STEP: Duration = Duration::from_millis(9_900);

#[derive(Default)]
struct Clients {
    leader: Option<NodeId>,
    has_started: bool,
    /// Request outcomes, and any leader changes after the first timer.
    events: Vec<Event>,
}

impl Workload<Node> for Clients {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Node>) {
        for (timer, ms) in (0..).zip([3_000, 3_500, 12_800]) {
            cx.set_timer(Duration::from_millis(ms), timer);
        }
    }

    fn on_timer(&mut self, timer: u64, cx: &mut WorkloadContext<'_, Node>) {
        self.has_started = true;
        for node in cx.nodes() {
            if timer == 1 {
                let calls = Calls::new([&["INCR", "n"][..]]);
                cx.request(node, Request { id: RequestId(1), calls, is_read: false });
            } else if (timer == 0) == (Some(node) == self.leader) {
                cx.slow_step(node, STEP);
            }
        }
    }

    fn on_event(&mut self, _: NodeId, event: Event, _: &mut WorkloadContext<'_, Node>) {
        match event {
            Event::Leader { leader } if !self.has_started => self.leader = leader,
            Event::Leader { .. } => self.events.push(event),
            _ => self.events.extend(event.ends().map(|_| event)),
        }
    }

    fn is_done(&self) -> bool {
        true
    }
}

#[test]
fn requests_survive_ten_second_steps() {
    let ids = [0, 1, 2].map(NodeId);
    let configs = ids.map(|id| NodeConfig::new(raft_core::Config::new(id, ids).unwrap()));
    let settings = Settings { chaos_ns: 25_000_000_000, ..Settings::new(3) };
    let (slow, mut clients) = (SlowSteps::new(Duration::from_secs(10)), Clients::default());
    let outcome = Environment::new()
        .slow_steps(slow)
        .run(&settings, &configs, &mut clients, &mut (), Tape::seeded(1))
        .unwrap();

    assert!(outcome.holds(), "{:?}", outcome.violation);
    let events = clients.events;
    assert!(
        events.len() == 3 && events.iter().all(|it| matches!(it, Event::Done { .. })),
        "{events:?}"
    );
}
