//! The manual's recipes for known stores, compared with the documentation of those stores.

use planner::outcome::Freshness;
use planner::{Outcome, Plan};

const ONE: &str = "a1 + a2 + a3 + b1 + b2 + b3";
const LOCAL_QUORUM: &str = "choose(2, a1, a2, a3) + choose(2, b1, b2, b3)";
const EACH_QUORUM: &str = "choose(2, a1, a2, a3) * choose(2, b1, b2, b3)";
const QUORUM: &str = "choose(4, a1, a2, a3, b1, b2, b3)";

/// The probability that two of three nodes are down, if each is with a probability of 0.01.
const MAJORITY_DOWN: f64 = 2.98e-4;

/// Evaluates a candidate on nodes whose names begin with their zone.
fn evaluate(nodes: &str, sections: &str, candidate: &str) -> Outcome {
    let node = |name: &str| {
        let latency_ms = if name.starts_with('a') { 9 } else { 1 };
        let keys = format!("failure = 0.01, capacity = 1000, latency_ms = {latency_ms}");
        format!("nodes.{name} = {{ zone = '{}', {keys} }}\n", &name[..1])
    };
    let nodes: String = nodes.split(' ').map(node).collect();
    let text = format!("{nodes}{sections}\ncandidate = [{{ name = 'it', {candidate} }}]");
    Plan::read("recipe.toml", &text).unwrap().outcomes().unwrap().remove(0)
}

fn partial(reads: &str, writes: &str) -> String {
    format!("protocol = 'partial', reads = '{reads}', writes = '{writes}'")
}

fn cassandra(sections: &str, reads: &str, writes: &str) -> Outcome {
    evaluate("a1 a2 a3 b1 b2 b3", sections, &partial(reads, writes))
}

/// The failures that reads and writes tolerate.
fn tolerated(outcome: &Outcome) -> (usize, usize) {
    (outcome.failure.read_resilience.unwrap(), outcome.failure.write_resilience.unwrap())
}

#[track_caller]
fn assert_near(found: f64, expected: f64) {
    assert!((found - expected).abs() <= 1e-6 * expected, "{found} instead of {expected}");
}

#[test]
fn local_quorum_gives_the_figures_of_one_zone() {
    let delays = "staleness.each.exponential.mean_ms = 5";
    let sections = format!("{delays}\nworkload.clients.a = 1");
    let local = cassandra(&sections, LOCAL_QUORUM, LOCAL_QUORUM);
    let alone = evaluate("a1 a2 a3", delays, "protocol = 'partial', r = 2, w = 2");

    assert_eq!(tolerated(&local), (1, 1));
    assert_eq!(local.failure.read_zone_resilience, Some(0));
    assert_eq!(local.facts.read_resilience_beside_zone, None);
    assert_near(local.failure.read_unavailability.unwrap(), MAJORITY_DOWN);
    assert_near(local.failure.write_unavailability.unwrap(), MAJORITY_DOWN);

    let (timing, expected) = (local.timing.unwrap(), alone.timing.unwrap());
    assert_near(timing.read_latency.p50, expected.read_latency.p50);
    assert_near(timing.write_latency.p50, expected.write_latency.p50);

    // A read contacts three nodes and a write six. The faster nodes of `b` do not help.
    let cost = local.cost.unwrap();
    assert_eq!((cost.capacity, cost.network_load, cost.latency), (1000.0, 4.5, 9.0));
}

#[test]
fn local_reads_are_shared_between_client_zones() {
    let local = cassandra("workload.read_fraction = 1", LOCAL_QUORUM, LOCAL_QUORUM);
    let cost = local.cost.unwrap();
    assert_eq!((cost.capacity, cost.network_load, cost.latency), (2000.0, 3.0, 5.0));
}

#[test]
fn only_zones_with_clients_count() {
    let quorums = "choose(3, a1, a2, a3, a4, a5) + b1*b2";
    let from = |clients: &str| {
        let sections = format!("workload.clients = {{ {clients} }}\n{DELAYS}");
        let outcome = evaluate("a1 a2 a3 a4 a5 b1 b2 c1", &sections, &partial(quorums, quorums));
        let facts = outcome.facts;
        (facts.resilience_within_zone.unwrap(), facts.write_durability.unwrap(), facts.reads_need)
    };
    let in_b = (0, 1, vec!["b1".to_owned(), "b2".to_owned()]);
    assert_eq!(from("a = 1"), (2, 2, Vec::new()));
    assert_eq!(from("a = 1, b = 1"), in_b);
    // `c` has no quorum, and is nearer to `b`.
    assert_eq!(from("c = 1"), in_b);
}

const DELAYS: &str = "zones.a.delay_ms = { b = 9, c = 9 }\nzones.b.delay_ms.c = 1";

#[test]
fn local_reads_with_global_writes_stay_in_their_zone() {
    let outcome = cassandra("", LOCAL_QUORUM, EACH_QUORUM);
    assert_eq!(outcome.facts.fresh_reads, Freshness::UnlessClocksDisagree);
    assert_eq!(tolerated(&outcome), (1, 1));
    assert_near(outcome.failure.read_unavailability.unwrap(), MAJORITY_DOWN);
    // The matrix would let a client beside `a1` read from `b`.
    assert!(outcome.partitions.is_empty());
}

#[test]
fn other_levels_use_every_zone() {
    for (level, failures) in [(ONE, 5), (QUORUM, 2), (EACH_QUORUM, 1)] {
        let outcome = cassandra("", level, level);
        assert_eq!(tolerated(&outcome), (failures, failures), "{level}");
        assert!(outcome.failure.unavailability_from.is_empty(), "{level}");
    }

    // A strategy may choose any quorum.
    let strict = evaluate("a1 a2 a3 b1 b2 b3", "", &format!("reads = '{LOCAL_QUORUM}'"));
    assert_eq!(tolerated(&strict), (3, 1));
}

#[test]
fn stores_tolerate_their_documented_failures() {
    let recipes = [
        // etcd.
        ("a b c", "protocol = 'leader'", (1, 1)),
        // MongoDB with an arbiter: both concerns wait for both data nodes.
        ("a b c", "protocol = 'leader', nodes = ['a', 'b']", (0, 0)),
        ("a b c", "protocol = 'lease'", (1, 1)),
        ("a b c", "min_insync_replicas = 2", (2, 1)),
        ("a b c", "protocol = 'partial', r = 1, w = 2", (2, 1)),
        // If the node of weight 2 fails, the others have no quorum.
        ("a b c", "construction = 'weighted', weights = { a = 2, b = 1, c = 0 }", (0, 0)),
        // Three groups stop after two failures in each of two groups.
        (
            "a1 a2 a3 b1 b2 b3 c1 c2 c3",
            "protocol = 'leader', construction = 'hierarchical', fan_out = 3",
            (3, 3),
        ),
    ];
    for (nodes, candidate, failures) in recipes {
        let outcome = evaluate(nodes, "partitions.shapes = 'none'", candidate);
        assert_eq!(tolerated(&outcome), failures, "{candidate}");
    }
}

#[test]
fn bound_on_versions_does_not_depend_on_reported_times() {
    let timing = |at_ms: u32| {
        let sections = format!(
            "zones.a.delay_ms.b = 40\nstaleness = {{ fit = 'lnkd-disk', trials = 20000, at_ms = [{at_ms}] }}"
        );
        evaluate("a1 a2 b1", &sections, "protocol = 'partial', r = 1, w = 1").timing.unwrap()
    };
    let (at_once, later) = (timing(0), timing(100));
    assert!(at_once.consistent_within_versions["1"] > 0.35);
    assert_eq!(at_once.consistent_within_versions, later.consistent_within_versions);
    assert!(later.consistent_at.keys().eq(["100"]));
}
