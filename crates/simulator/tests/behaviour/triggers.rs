//! Tests of event-triggered faults.

use std::time::Duration;

use simulator::{
    Choices, Environment, Fault, Outcome, Settings, Tape, TriggeredFaults, Violation, Workload,
    WorkloadContext, shrink,
};
use transport::NodeId;

use crate::common::{Bug, Counter, CounterConfig, CounterEvent};

const EVENT: &str = "counts a request";
const VICTIM: NodeId = NodeId(1);

/// Sends one node a request every 100 ms, and records the triggered faults.
#[derive(Default)]
struct Client {
    last_request_ns: u64,
    /// The node, the event, and the time since the latest request.
    faults: Vec<(NodeId, &'static str, u64)>,
    /// Whether a triggered fault is reported as a violation.
    is_strict: bool,
}

impl Workload<Counter> for Client {
    fn start(&mut self, cx: &mut WorkloadContext<'_, Counter>) {
        self.on_timer(0, cx);
    }

    fn on_timer(&mut self, _: u64, cx: &mut WorkloadContext<'_, Counter>) {
        self.last_request_ns = cx.now().as_nanos();
        cx.request(VICTIM, 1);
        cx.set_timer(Duration::from_millis(100), 0);
    }

    fn on_event(&mut self, _: NodeId, _: CounterEvent, _: &mut WorkloadContext<'_, Counter>) {}

    fn on_triggered_fault(
        &mut self,
        node: NodeId,
        event: &'static str,
        cx: &mut WorkloadContext<'_, Counter>,
    ) {
        assert!(!cx.is_healed());
        self.faults.push((node, event, cx.now().as_nanos() - self.last_request_ns));
        if self.is_strict {
            cx.violate(Violation::new("planted", event));
        }
    }

    fn is_done(&self) -> bool {
        true
    }
}

fn run(fault: Fault, client: &mut Client, tape: Tape) -> Outcome {
    let mut total = None;
    let environment = Environment::new()
        .triggers(move |counter: &Counter, _| {
            let before = total.replace(counter.total)?;
            (counter.total > before).then_some(EVENT)
        })
        .triggered_faults(TriggeredFaults::new(
            [fault].into_iter().collect(),
            Duration::from_millis(30),
        ));

    let settings = Settings { chaos_ns: 2_000_000_000, ..Settings::new(3) };
    let configs = [CounterConfig { nodes: 3, bug: Bug::None }; 3];
    environment.run(&settings, &configs, client, &mut (), tape).expect("valid settings")
}

#[test]
fn event_triggers_fault_on_its_node() {
    for fault in [Fault::Partition, Fault::OneWay, Fault::Pause, Fault::Crash] {
        let mut client = Client::default();
        let mut count = 0;
        for seed in 0..10 {
            let outcome = run(fault, &mut client, Tape::seeded(seed));
            assert!(outcome.holds());
            let is_expected = |injected| [fault, Fault::Triggered].contains(&injected);
            assert!(outcome.faults.iter().all(|(injected, _)| is_expected(injected)));
            count += outcome.faults.get(fault);
        }

        assert!(count > 0 && !client.faults.is_empty(), "{fault}");
        for &(node, event, delay_ns) in &client.faults {
            assert_eq!(node, VICTIM);
            assert!(event == "restarts" || event == EVENT && delay_ns <= 16_000_000);
        }
        let has_restarts = client.faults.iter().any(|&(_, event, _)| event == "restarts");
        assert_eq!(has_restarts, fault == Fault::Crash);
    }
}

#[test]
fn triggered_faults_replay_and_shrink() {
    let strict =
        |tape| run(Fault::Pause, &mut Client { is_strict: true, ..Client::default() }, tape);
    assert!(strict(Tape::replay(Choices::new())).holds(), "zeros trigger nothing");

    let failed = (0..20).map(|seed| strict(Tape::seeded(seed))).find(|it| !it.holds());
    let failed = failed.expect("some seed triggers a fault");
    assert_eq!(strict(Tape::replay(failed.choices.clone())).hash, failed.hash);

    let shrunk = shrink(&failed.choices, 300, |tape| Some(strict(tape)).filter(|it| !it.holds()));
    let shrunk = shrunk.expect("the run fails again");
    assert_eq!(shrunk.choices_after, 2, "the rate of the event, and one occurrence");
    assert!(shrunk.outcome.timeline.to_string().contains("n1 counts a request, which triggers"));
}
