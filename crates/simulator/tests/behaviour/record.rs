//! Recording does not change a run, and the diagram shows the fate of each message and node.

use std::time::Duration;

use crate::common::{
    Adders, Arrivals, Bug, Counter, CounterConfig, Pinger, PingerConfig, SECOND, count, episodes,
};
use simulator::diagram::space_time::SpaceTime;
use simulator::{FaultPlan, FaultSet, Outcome, Settings, Tape, record};
use transport::{Describe, Summary};

impl Describe for Counter {
    fn message(message: &u64) -> String {
        format!("total     {message}")
    }

    fn summary(&self) -> Summary {
        Summary { rest: format!("total {}", self.total), ..Summary::default() }
    }
}

impl Describe for Pinger {}

fn recorded(settings: &Settings, seed: u64) -> (Outcome, SpaceTime) {
    let nodes = settings.nodes;
    let configs = vec![CounterConfig { nodes, bug: Bug::None }; nodes as usize];
    let diagram = SpaceTime::new("counters", (0..nodes).map(|node| format!("n{node}")));
    let mut adders = Adders::new(nodes, 20);
    record::<Counter, _, _>(settings, &configs, &mut adders, &mut (), Tape::seeded(seed), diagram)
        .expect("valid settings")
}

#[test]
fn recording_does_not_change_run() {
    for seed in 0..10 {
        let mut stream = Tape::seeded_stream(seed, 1);
        let plan = FaultPlan::swarm(&mut stream, FaultSet::all(), SECOND);
        let settings = Settings { plan, chaos_ns: SECOND, ..Settings::new(3) };
        let plain = count(&settings, Bug::None, 20, Tape::seeded(seed));
        let (outcome, diagram) = recorded(&settings, seed);
        assert_eq!(outcome, plain, "seed {seed}");
        assert!(!diagram.text().is_empty());
    }
}

#[test]
fn diagram_shows_deliveries_and_drop_reasons() {
    let plan = FaultPlan {
        loss_ppm: 100_000,
        duplicate_ppm: 100_000,
        partition: episodes(200, 100),
        crash: episodes(300, 100),
        pause: episodes(200, 100),
        ..FaultPlan::none()
    };
    let settings = Settings { plan, chaos_ns: 2 * SECOND, ..Settings::new(3) };
    let (outcome, diagram) = recorded(&settings, 4);

    let text = diagram.text();
    let count = |part: &str| text.lines().filter(|line| line.contains(part)).count() as u64;
    assert_eq!(count(" -> "), outcome.messages);
    for part in
        ["(loss)", "(the link is cut)", "(the node is down)", " pauses for ", " restarts with "]
    {
        assert!(count(part) > 0, "{part}");
    }
    assert_eq!(count("(loss)"), outcome.faults.get(simulator::Fault::Loss));
    assert!(text.contains("n1         request 1"), "{text}");
}

/// The latency of each message, parsed from the data in the HTML report.
fn delays(html: &str) -> Vec<u64> {
    let (_, rest) = html.split_once("id=\"data\">").expect("the report has a data element");
    let (data, _) = rest.split_once("</script>").expect("the data element is closed");
    let data: serde_json::Value = serde_json::from_str(data).expect("JSON");
    let moments = data["moments"].as_array().expect("moments").iter();
    let received = moments.filter(|moment| moment[1] == 0 && moment[2] != moment[5]);
    let number = |value: &serde_json::Value| value.as_u64().expect("a time");
    received.map(|moment| number(&moment[0]) - number(&moment[6])).collect()
}

#[test]
fn arrows_start_at_send_time() {
    let delay = simulator::Delay::Uniform { min_ns: 3_000_000, max_ns: 9_000_000 };
    let links = simulator::Links::Reordering;
    let settings = Settings { chaos_ns: SECOND, delay, links, ..Settings::new(3) };
    let gap = Duration::from_millis(1);
    let configs = [0, 1, 2].map(|node| PingerConfig { node, nodes: 3, gap, sends_max: 30 });

    let mut arrivals = Arrivals::during(Duration::from_secs(1));
    let diagram = SpaceTime::new("pings", ["n0", "n1", "n2"]);
    let (_, diagram) = record::<Pinger, _, _>(
        &settings,
        &configs,
        &mut arrivals,
        &mut (),
        Tape::seeded(1),
        diagram,
    )
    .expect("valid settings");

    // Messages overtake each other, and each one's number gives the time at which it was sent.
    let expected = arrivals.seen.iter().map(|(.., number, at_ns)| at_ns - (number + 1) * 1_000_000);
    assert_eq!(arrivals.seen.len(), 180);
    assert_eq!(delays(&diagram.html()), Vec::from_iter(expected));
}

#[test]
fn outage_may_delay_messages_in_order() {
    let gap = Duration::from_millis(100);
    let configs = [0, 1].map(|node| PingerConfig { node, nodes: 2, gap, sends_max: 800 });
    let longest_delay_ns = |faults: &str, seed| {
        let outage = simulator::Outage::nth(0, faults.parse().unwrap());
        let settings =
            Settings { plan: FaultPlan { outage, ..FaultPlan::none() }, ..Settings::new(2) };
        let mut arrivals = Arrivals::during(Duration::from_secs(81));
        let diagram = SpaceTime::new("pings", ["n0", "n1"]);
        let tape = Tape::seeded(seed);
        let (_, diagram) =
            record::<Pinger, _, _>(&settings, &configs, &mut arrivals, &mut (), tape, diagram)
                .unwrap();

        for node in [0, 1] {
            let received = arrivals.seen.iter().filter(|(to, ..)| to.0 == node);
            assert!(received.is_sorted_by_key(|(_, _, number, _)| number));
        }
        let delay_ns = |&(.., number, at_ns): &(_, _, u64, u64)| at_ns - (number + 1) * SECOND / 10;
        let delays_ns = Vec::from_iter(arrivals.seen.iter().map(delay_ns));
        assert_eq!(delays(&diagram.html()), delays_ns);
        delays_ns.into_iter().max().unwrap()
    };

    let late = |faults| (0..8).filter(|seed| longest_delay_ns(faults, *seed) > 70 * SECOND).count();
    assert!((1..8).contains(&late("partition,delay")));
    assert_eq!(late("partition"), 0);
}
