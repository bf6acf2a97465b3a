//! Library-independent inputs of the quorum and staleness benchmarks.

use staleness::{Fit, Quorums};

/// A node's capacities in operations per second, and its latency in seconds.
#[derive(Clone, Copy, Debug)]
pub(super) struct Node {
    pub(super) read_capacity: f64,
    pub(super) write_capacity: f64,
    pub(super) latency_s: u32,
}

/// The parameters of a search over all read-once quorum systems on the given nodes.
#[derive(Clone, Debug)]
pub(super) struct Search {
    pub(super) nodes: Vec<Node>,
    /// Read fractions with their weights.
    pub(super) mix: Vec<(f64, f64)>,
    pub(super) resilience: usize,
    pub(super) failures: usize,
    pub(super) latency_s_max: Option<u32>,
    pub(super) network_load_max: Option<f64>,
    /// Whether our search also computes the whole Pareto front.
    pub(super) is_front_wanted: bool,
}

/// A quorum system and the costs of its nodes.
#[derive(Clone, Debug)]
pub(super) enum System {
    /// Majority quorums over these nodes.
    Majority(Vec<Node>),
    /// A square grid of identical nodes, with this side length.
    Grid(usize),
}

const fn node(read_capacity: f64, write_capacity: f64, latency_s: u32) -> Node {
    Node { read_capacity, write_capacity, latency_s }
}

/// Returns nodes with distinct, unsorted read capacities between 1,000 and 5,000.
fn heterogeneous(count: usize) -> Vec<Node> {
    let indices = 0..count as u32;
    let nodes = indices.map(|index| {
        let write = 500.0 + f64::from(index * 7 % 13) * 150.0;
        node(2.0 * write, write, 1 + index * 5 % 7)
    });
    nodes.collect()
}

/// Returns the quorum system of a benchmark case. The read fraction is 0.5.
pub(super) fn system(work: &str) -> Option<System> {
    let uniform = |count| System::Majority(vec![node(1.0, 1.0, 1); count]);
    Some(match work {
        "majority-5" => uniform(5),
        "majority-7" => uniform(7),
        "majority-9" => uniform(9),
        "majority-13" => uniform(13),
        "majority-15" => uniform(15),
        "majority-17" => uniform(17),
        "majority-51" => uniform(51),
        "unlike-9" => System::Majority(heterogeneous(9)),
        "unlike-13" => System::Majority(heterogeneous(13)),
        "grid-10x10" => System::Grid(10),
        _ => return None,
    })
}

/// The six nodes of the Quoracle tutorial: every second node is half as fast, and reads are ten
/// times cheaper than writes.
fn six_nodes() -> Vec<Node> {
    let writes = [1_000.0, 500.0].into_iter().cycle();
    let nodes = writes.zip(1..=6);
    nodes.map(|(write, latency_s)| node(10.0 * write, write, latency_s)).collect()
}

/// The five-node case study of the Quoracle paper.
fn five_nodes() -> Vec<Node> {
    let writes = [2_000.0, 1_000.0].into_iter().cycle();
    let nodes = writes.zip([1, 1, 3, 4, 5]);
    nodes.map(|(write, latency_s)| node(2.0 * write, write, latency_s)).collect()
}

/// The nine weighted read fractions of that case study.
fn read_mix() -> Vec<(f64, f64)> {
    let weights = [10.0, 20.0, 100.0, 100.0, 100.0, 60.0, 30.0, 30.0, 20.0];
    let fractions = (1..=9).rev().map(|tenths| f64::from(tenths) / 10.0);
    fractions.zip(weights).collect()
}

/// The search parameters of a case.
pub(super) fn search(work: &str) -> Option<Search> {
    let base = |nodes, mix, resilience| Search {
        nodes,
        mix,
        resilience,
        failures: 0,
        latency_s_max: None,
        network_load_max: None,
        is_front_wanted: true,
    };
    Some(match work {
        "search-6" => Search {
            failures: 1,
            latency_s_max: Some(4),
            network_load_max: Some(4.0),
            ..base(six_nodes(), vec![(0.75, 1.0)], 1)
        },
        "search-5" => base(five_nodes(), read_mix(), 1),
        "search-5-all" => base(five_nodes(), read_mix(), 0),
        "search-5-failure" => Search { failures: 1, ..base(five_nodes(), read_mix(), 1) },
        "search-7" => base(heterogeneous(7), vec![(0.6, 1.0)], 1),
        "search-7-mix" => {
            Search { is_front_wanted: false, ..base(heterogeneous(7), read_mix(), 1) }
        }
        _ => return None,
    })
}

/// Parses the name of an exact staleness case: `exact-lnkd-ssd-3-2-1` selects the latency fit
/// `lnkd-ssd` with N=3, R=2 and W=1.
pub(super) fn exact_case(work: &str) -> Option<(Fit, Quorums)> {
    let mut parts = work.strip_prefix("exact-")?.rsplitn(4, '-');
    let mut number = || parts.next()?.parse().ok();
    let (write, read, replicas) = (number()?, number()?, number()?);
    let name = parts.next()?;
    let fit = Fit::ALL.into_iter().find(|fit| fit.name() == name)?;
    Some((fit, Quorums::new(replicas, read, write).ok()?))
}
