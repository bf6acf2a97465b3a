//! Halted nodes, and offline edits of their logs.

use std::time::Duration;

use simulator::{Settings, Tape, Workload, WorkloadContext, run};
use transport::{NodeId, Stored, Token};

use crate::common::{Bug, Counter, CounterConfig, CounterEvent, CounterRecord};

const NODE: NodeId = NodeId(0);

/// Halts the node, edits its log after the chaos phase, and then adds one to its counter.
#[derive(Default)]
struct Repair {
    total: Option<u64>,
}

const fn record(token: u64) -> Stored<CounterRecord> {
    Stored { token: Token(token), record: CounterRecord::Add(40) }
}

impl Workload<Counter> for Repair {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Counter>) {
        assert!(!cx.append_offline(NODE, record(1)), "the node is up");
        cx.halt(NODE);
        cx.set_timer(Duration::from_secs(1), 0);
    }

    fn on_timer(&mut self, _: u64, cx: &mut WorkloadContext<'_, Counter>) {
        assert!(cx.is_healed() && !cx.is_up(NODE) && !cx.has_messages_in_flight());
        assert!(cx.append_offline(NODE, record(1)));
        assert!(!cx.append_offline(NODE, record(1)), "the token is already in use");
        cx.release(NODE);
    }

    fn on_restart(&mut self, _: NodeId, cx: &mut WorkloadContext<'_, Counter>) {
        cx.request(NODE, 1);
    }

    fn on_event(&mut self, _: NodeId, event: CounterEvent, _: &mut WorkloadContext<'_, Counter>) {
        if let CounterEvent::Added { total, .. } = event {
            self.total = Some(total);
        }
    }

    fn is_done(&self) -> bool {
        self.total.is_some()
    }
}

#[test]
fn released_node_recovers_offline_records() {
    let settings = Settings { chaos_ns: 1_000_000, ..Settings::new(1) };
    let config = CounterConfig { nodes: 1, bug: Bug::None };
    let mut repair = Repair::default();

    let outcome = run(&settings, &[config], &mut repair, &mut (), Tape::seeded(1)).unwrap();
    assert_eq!(outcome.violation, None);
    assert_eq!(repair.total, Some(41));
}
