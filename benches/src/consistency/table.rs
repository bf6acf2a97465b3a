//! The measured cases.

/// The name of our contender.
pub(super) const OURS: &str = "consistency";
/// A Rust port of the Porcupine checker.
pub(super) const PORCUPINE: &str = "porcupine-rs 0.3.0";
/// Another general linearizability checker.
pub(super) const TODC: &str = "todc-utils 0.1.1";
/// A JSON reader that builds a tree.
pub(super) const SERDE_JSON: &str = "serde_json";

/// A benchmark case.
#[derive(Clone, Copy, Debug)]
pub struct Case {
    /// Its name on the command line.
    pub name: &'static str,
    /// A description of the case.
    pub about: &'static str,
    /// The unit in which the input is counted, such as "operation".
    pub item: &'static str,
    /// The competitors that support this case.
    pub peers: &'static [&'static str],
    /// A result measured elsewhere, with its source. Empty if there is none.
    pub quoted: &'static str,
    /// Whether the input is a recorded history in the `--histories` directory.
    pub is_real: bool,
    /// Whether the input is a file that [`prepare`](super::prepare) writes.
    pub is_prepared: bool,
    /// Whether `--quick` includes this case.
    pub is_quick: bool,
}

impl Case {
    /// Returns our name, and those of the competitors in this build.
    #[must_use]
    pub fn contenders(&self) -> Vec<&'static str> {
        let is_built = |peer: &&&str| cfg!(feature = "peers") || **peer == SERDE_JSON;
        std::iter::once(OURS).chain(self.peers.iter().filter(is_built).copied()).collect()
    }
}

const fn case(name: &'static str, about: &'static str) -> Case {
    Case {
        name,
        about,
        item: "operation",
        peers: &[],
        quoted: "",
        is_real: false,
        is_prepared: false,
        is_quick: false,
    }
}

const PEERS: &[&str] = &[PORCUPINE, TODC];
const QUOTED_QUEUE: &str =
    "quoted: porcupine (Go), queue of 400 operations, 8 clients: no answer after 22 s CPU";

/// Returns all cases in output order.
#[must_use]
pub fn cases() -> Vec<Case> {
    [searches(), fast_paths(), counters(), weaker_models(), transactions(), parsers()].concat()
}

fn searches() -> Vec<Case> {
    let real = |base: Case| Case { peers: &[PORCUPINE], is_real: true, is_quick: true, ..base };
    vec![
        real(Case {
            quoted: "quoted: porcupine (Go, 2026-06) 0.34 to 0.40 s",
            ..case(
                "etcd",
                "etcd_002 and etcd_007, compare-and-set registers, up to 20 concurrent operations",
            )
        }),
        real(Case {
            quoted: "quoted: porcupine (Go) 2.9 s, 303 MB",
            ..case("c10-ok", "a key-value log of 10 clients, not split by key")
        }),
        real(Case {
            quoted: "quoted: porcupine (Go) 3.3 s, 322 MB",
            ..case("c10-bad", "like c10-ok, with a violation, not split by key")
        }),
        Case {
            peers: PEERS,
            is_quick: true,
            quoted: "quoted: porcupine (Go) 0.84 s, 720 MB",
            ..case("search-40k", "a register, 40,000 operations, 5 clients, by the general search")
        },
        Case {
            peers: PEERS,
            is_quick: true,
            quoted: "quoted: porcupine (Go): no answer after 5.5 s CPU, 614 MB",
            ..case("register-1k", "a register, 1,000 operations, 20 clients")
        },
    ]
}

fn fast_paths() -> Vec<Case> {
    let queue = |base: Case| Case { quoted: QUOTED_QUEUE, ..base };
    vec![
        Case {
            is_quick: true,
            ..case("register-1m", "a register, 1,000,000 operations, 20 clients")
        },
        case("set-1m", "a set, 1,000,000 operations, 20 clients"),
        queue(case("queue-1m", "a queue, 1,000,000 operations, 20 clients")),
        case("stack-1m", "a stack, 1,000,000 operations, 20 clients"),
        case("priority-queue-1m", "a priority queue, 1,000,000 operations, 20 clients"),
    ]
}

fn counters() -> Vec<Case> {
    [
        ("counter-2k", "a counter, 2,000 operations, 30 clients, 2 % timeouts"),
        ("bank-2k", "a bank of 8 accounts, 2,000 operations, 30 clients, 2 % timeouts"),
    ]
    .map(|(name, about)| Case { is_quick: true, ..case(name, about) })
    .into()
}

fn weaker_models() -> Vec<Case> {
    vec![
        case(
            "sequential-100k",
            "sequential consistency, 100,000 operations, 10 clients, 3 keys, reads up to 3 writes behind",
        ),
        case("sequential-100k-bad", "like sequential-100k, with one much staler read near the end"),
        case(
            "causal-10k-keys",
            "causal consistency, 1,000,000 operations, 1,000 sessions, 10,000 keys",
        ),
        case("causal-10-keys", "the same check on 10 keys"),
        case("convergence-10k-keys", "causal convergence of the history on 10,000 keys"),
        case("convergence-10-keys", "the same check on 10 keys"),
    ]
}

fn transactions() -> Vec<Case> {
    let events = |base: Case| Case { item: "step", is_prepared: true, ..base };
    vec![
        events(Case {
            quoted: "quoted: AWDIT 0.77 s, 141 MB",
            ..case(
                "read-committed",
                "1,000,000 reads and writes, 200,000 transactions, 1,000 sessions, including file parsing",
            )
        }),
        events(Case {
            quoted: "quoted: AWDIT 1.40 s, 235 MB",
            ..case("read-atomic", "the same history size as read-committed")
        }),
        events(Case {
            quoted: "quoted: AWDIT 14.3 s, 3.45 GB",
            ..case("causal", "the same history size as read-committed")
        }),
        Case {
            item: "transaction",
            quoted: "quoted: Elle's authors, 100,000 to 160,000 transactions/s on several cores",
            ..case("list-append", "list-append, 1,000,000 transactions, strict serializability")
        },
    ]
}

fn parsers() -> Vec<Case> {
    let reads = |name, about| Case { item: "byte", is_quick: true, ..case(name, about) };
    vec![
        Case {
            peers: &[SERDE_JSON],
            ..reads("read-json", "JSON lines of a register with keys, from memory to operations")
        },
        reads("read-edn", "the same events as Jepsen EDN, from memory to operations"),
    ]
}
