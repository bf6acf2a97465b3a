//! The measured cases.

/// The name of our contender.
pub(super) const OURS: &str = "cap-model";
/// The competitor, which enumerates all quorums and solves a linear program over them.
pub(super) const QUORACLE: &str = "quoracle 2.1.1";

/// A benchmark case.
#[derive(Clone, Copy, Debug)]
pub struct Work {
    /// Its name on the command line.
    pub name: &'static str,
    /// A description of the case.
    pub about: &'static str,
    /// A description of the computed value.
    pub answer: &'static str,
    /// Whether the competitor supports this case.
    pub has_peer: bool,
    /// Whether `--quick` includes this case.
    pub is_quick: bool,
}

impl Work {
    /// Returns our name, and the competitor's if this build has it.
    #[must_use]
    pub fn contenders(&self) -> Vec<&'static str> {
        let peer = (self.has_peer && cfg!(feature = "quoracle")).then_some(QUORACLE);
        std::iter::once(OURS).chain(peer).collect()
    }
}

const fn load(name: &'static str, about: &'static str) -> Work {
    Work { name, about, answer: "load", has_peer: true, is_quick: true }
}

const fn slow(work: Work) -> Work {
    Work { is_quick: false, ..work }
}

const fn without_peer(work: Work) -> Work {
    Work { has_peer: false, ..work }
}

const fn staleness(work: Work) -> Work {
    Work { answer: "P(consistent at 0 ms)", has_peer: false, ..work }
}

/// An exact staleness case. The name encodes the latency fit, N, R and W.
const fn exact(name: &'static str) -> Work {
    staleness(load(name, "exact staleness, evaluated at 101 times and one quantile"))
}

/// Returns all cases in output order.
#[must_use]
pub const fn works() -> [Work; 29] {
    [
        load("majority-5", "any 3 of 5, half of the operations are reads"),
        load("majority-7", "any 4 of 7"),
        load("majority-9", "any 5 of 9: 126 quorums"),
        load("majority-13", "any 7 of 13: 1,716 quorums"),
        slow(load("majority-15", "any 8 of 15: 6,435 quorums")),
        slow(load("majority-17", "any 9 of 17: 24,310 quorums")),
        load("unlike-9", "any 5 of 9 nodes with different capacities"),
        slow(load("unlike-13", "any 7 of 13 nodes with different capacities")),
        slow(load("majority-51", "any 26 of 51: 2.5e14 quorums")),
        slow(load("grid-10x10", "rows as read quorums, 10^10 write quorums")),
        slow(load(
            "search-6",
            "search: 6 nodes, tolerating a failure, with limits on latency and network load",
        )),
        slow(load("search-5", "search: 5 nodes, 9 read fractions, resilient to a failure")),
        slow(load("search-5-all", "search: 5 nodes, 9 read fractions, no resilience required")),
        slow(load(
            "search-5-failure",
            "search: like search-5, with quorums that tolerate a failure",
        )),
        slow(load("search-7", "search: 7 nodes, 1 read fraction, resilient to a failure")),
        slow(without_peer(load(
            "search-7-mix",
            "search: 7 nodes, 9 read fractions, resilient to a failure, best system only",
        ))),
        exact("exact-lnkd-ssd-3-1-1"),
        exact("exact-lnkd-ssd-3-1-2"),
        exact("exact-lnkd-ssd-3-2-1"),
        exact("exact-lnkd-disk-3-1-1"),
        exact("exact-lnkd-disk-3-1-2"),
        exact("exact-lnkd-disk-3-2-1"),
        exact("exact-ymmr-3-1-1"),
        exact("exact-ymmr-3-1-2"),
        exact("exact-ymmr-3-2-1"),
        // The slowest case with 15 replicas, and the slowest with R = 1.
        slow(exact("exact-lnkd-disk-15-2-1")),
        slow(exact("exact-lnkd-disk-15-1-1")),
        staleness(load("sampler-1", "1,000,000 trials: LNKD-DISK, N=3, R=W=1")),
        staleness(load(
            "sampler-6",
            "1,000,000 trials: six pairs of R and W, computed in one pass",
        )),
    ]
}
