//! Implications between the single-operation models, on all small and many random histories.

use consistency::history::{Completion, Moment, Operation, ProcessId};
use consistency::model::{Register, RegisterInput, RegisterOutput};
use consistency::properties::StaleEvidence;
use consistency::verdict::{Consistency, Judgement};
use consistency::{Limits, Value, causal, check_all, check_linearizable, check_sequential};
use quickcheck::Gen;

use super::lattice::{Counts, Outcome, check_lattice, check_map, outcome};
use crate::common::below;
use testkit::times;

type History = Vec<Operation<RegisterInput, RegisterOutput>>;

const MODEL: Register = Register::new(Value::Int(0));

/// Checks each model individually.
fn check_individually(history: &History) -> Vec<(Consistency, Outcome)> {
    let limits = Limits::default();
    let flat = causal::of_operations(&MODEL, history).expect("reads and writes");
    let levels = Consistency::ALL.into_iter().filter(|it| !it.is_transactional());
    let check_level = |level| match level {
        Consistency::Linearizable => {
            Some(check_linearizable(&MODEL, history, &limits, &mut || true).holds())
        }
        Consistency::Sequential => {
            outcome(&check_sequential(&MODEL, history, &limits, &mut || true))
        }
        _ => outcome(&causal::check(&flat, level, &limits, &mut || true)),
    };
    levels.map(|level| (level, check_level(level))).collect()
}

fn check(history: &History, counts: &mut Counts) {
    let outcomes = check_individually(history);
    check_lattice(&outcomes, history);
    let map = check_all(&MODEL, history, &Limits::default(), &mut || true);
    check_map(&map, &outcomes, history);
    counts.add(&map);

    // 1-atomic is linearizable.
    let Some(Judgement::Holds(keys)) = &map.staleness else {
        let violated = matches!(map.staleness, Some(Judgement::Violated(_)));
        assert!(!violated || outcomes[0].1 == Some(false), "{history:#?}");
        return;
    };
    let is_atomic = keys.iter().all(|key| key.upper == 1);
    assert_eq!(outcomes[0].1, Some(is_atomic), "{history:#?}");
    for key in keys {
        assert_eq!(key.lower, key.upper);
        let between = |it: &StaleEvidence| matches!(it, StaleEvidence::Between { .. });
        assert!(key.lower < 4 || key.evidence.as_ref().is_some_and(between));
    }
}

/// All interleavings of the calls and returns of this many operations, with the calls in order.
fn overlaps(operations: usize) -> Vec<Vec<(u64, u64)>> {
    let mut found = Vec::new();
    // Each event is a new call, or the return of a pending operation.
    let mut open = vec![(Vec::new(), 0_u64)];
    while let Some((intervals, position)) = open.pop() {
        let intervals: Vec<(u64, Option<u64>)> = intervals;
        if position == 2 * operations as u64 {
            let whole = |(call, end): (u64, Option<u64>)| (call, end.expect("returned"));
            found.push(intervals.into_iter().map(whole).collect());
            continue;
        }

        for index in 0..intervals.len() {
            if intervals[index].1.is_none() {
                let mut next = intervals.clone();
                next[index].1 = Some(position);
                open.push((next, position + 1));
            }
        }
        if intervals.len() < operations {
            let mut next = intervals;
            next.push((position, None));
            open.push((next, position + 1));
        }
    }
    found
}

/// All assignments of these intervals to sequential processes, up to renaming of processes.
fn processes(intervals: &[(u64, u64)]) -> Vec<Vec<u64>> {
    let mut found = vec![vec![]];
    for (index, (call, _)) in intervals.iter().enumerate() {
        let extend = |assigned: Vec<u64>| {
            let fresh = assigned.iter().max().map_or(0, |it| it + 1);
            let is_free = |process: &u64| {
                (0..index).all(|it| assigned[it] != *process || intervals[it].1 < *call)
            };
            let free: Vec<u64> = (0..=fresh).filter(is_free).collect();
            free.into_iter().map(move |process| {
                let mut assigned = assigned.clone();
                assigned.push(process);
                assigned
            })
        };
        found = found.into_iter().flat_map(extend).collect();
    }
    found
}

/// Two keys; a write writes the next value of its key, a read returns one of three.
fn operation(
    kind: usize,
    history: &History,
    (call, end): (u64, u64),
    process: u64,
) -> Operation<RegisterInput, RegisterOutput> {
    let at = |position| Moment { position, time_ns: None };
    let key = Value::from(["x", "y"][kind % 2]);
    let is_write = |it: &&Operation<RegisterInput, RegisterOutput>| {
        it.input.key.as_ref() == Some(&key) && it.input != RegisterInput::read().at(key.clone())
    };
    let (input, output) = match kind / 2 {
        0 => {
            let next = 1 + history.iter().filter(is_write).count() as i64;
            (RegisterInput::write(next), RegisterOutput::Done)
        }
        value => {
            let value = Value::Int(value as i64 - 1);
            (RegisterInput::read(), RegisterOutput::Value(value))
        }
    };

    Operation {
        process: ProcessId(process),
        call: at(call),
        input: input.at(key),
        completion: Completion::Ok { at: at(end), output },
    }
}

/// Checks every history of this length over two keys and three values.
fn every_history(operations: usize) -> Counts {
    let mut counts = Counts::default();
    for intervals in overlaps(operations) {
        for assigned in processes(&intervals) {
            for kinds in 0..8_usize.pow(operations as u32) {
                // By symmetry, the first operation uses the first key.
                if kinds % 2 == 1 {
                    continue;
                }

                let mut history = Vec::new();
                for (index, interval) in intervals.iter().enumerate() {
                    let kind = kinds / 8_usize.pow(index as u32) % 8;
                    history.push(operation(kind, &history, *interval, assigned[index]));
                }
                check(&history, &mut counts);
            }
        }
    }
    counts
}

#[test]
fn three_operation_histories_respect_implications() {
    assert_eq!(overlaps(3).len(), 15);
    let counts: Vec<Counts> = (0..=3).map(every_history).collect();
    let all: u64 = counts.iter().map(Counts::all).sum();
    assert_eq!(all, 8_069);
    assert!(counts[3].of(&["linearizable"]) > 500, "{counts:?}");
    assert!(counts[3].of(&["sequential"]) > 100, "{counts:?}");
}

#[test]
#[ignore = "minutes: all of four operations"]
fn four_operation_histories_respect_implications() {
    let counts = every_history(4);
    println!("{} histories: {:#?}", counts.all(), counts.0);
}

/// Replicas that receive each other's writes over FIFO links, with no other ordering.
struct Replicas {
    /// For each process, the number of writes delivered from each process.
    delivered: [[usize; 3]; 3],
    /// The writes of each process: key and value.
    writes: [Vec<(usize, i64)>; 3],
    /// The current value of each key at each process.
    seen: [[i64; 2]; 3],
}

impl Replicas {
    fn deliver(&mut self, process: usize, sender: usize) {
        if let Some((key_index, value)) = self.writes[sender].get(self.delivered[process][sender]) {
            self.seen[process][*key_index] = *value;
            self.delivered[process][sender] += 1;
        }
    }
}

/// Generates a history on two keys, with some timeouts and failures. Reads return a recent value,
/// and occasionally an unwritten or future one. With `is_lazy`, they read from lagging replicas
/// instead.
fn random(g: &mut Gen, operations: u64, is_lazy: bool) -> History {
    let mut history: History = Vec::new();
    let clients = if is_lazy { 3 } else { 1 + below(g, 3) };
    let mut free_from = [0; 3];
    let mut position = 0;
    let mut written = [1_i64; 2];
    let mut replicas =
        Replicas { delivered: [[0; 3]; 3], writes: [vec![], vec![], vec![]], seen: [[0; 2]; 3] };

    for _ in 0..operations {
        let client = below(g, clients) as usize;
        position = (position + 1).max(free_from[client]);
        let end = position + 1 + below(g, 6);
        free_from[client] = end + 1;

        let key_index = below(g, 2) as usize;
        for _ in 0..below(g, 3) {
            replicas.deliver(client, below(g, 3) as usize);
        }

        let (mut input, mut output) = (RegisterInput::read(), RegisterOutput::Done);
        if below(g, 2) == 0 {
            input = RegisterInput::write(written[key_index]);
            replicas.writes[client].push((key_index, written[key_index]));
            while replicas.delivered[client][client] < replicas.writes[client].len() {
                replicas.deliver(client, client);
            }
            written[key_index] += 1;
        } else if is_lazy {
            output = RegisterOutput::Value(replicas.seen[client][key_index].into());
        } else {
            let latest = written[key_index];
            let value = (latest - 1 - below(g, 3) as i64 + i64::from(below(g, 8) == 0)).max(0);
            output = RegisterOutput::Value(value.into());
        }

        let at = |position| Moment { position, time_ns: None };
        let completion = match below(g, 12) {
            0 => Completion::Info { at: None },
            1 if !is_lazy => Completion::Fail { at: at(end) },
            _ => Completion::Ok { at: at(end), output },
        };
        history.push(Operation {
            process: ProcessId(client as u64),
            call: at(position),
            input: input.at(["x", "y"][key_index]),
            completion,
        });
        position += below(g, 3);
    }
    history
}

fn campaign(seed: u64, rounds: u64) -> Counts {
    let mut g = Gen::from_size_and_seed(64, seed);
    let mut counts = Counts::default();
    for round in 0..rounds {
        let operations = 4 + below(&mut g, 5);
        let history = random(&mut g, operations, round % 2 == 0);
        check(&history, &mut counts);
    }
    counts
}

#[test]
fn random_histories_respect_implications() {
    let counts = campaign(1, times(4_000));
    for names in [
        &["linearizable"][..],
        &["sequential"],
        &["causal-memory", "causal-convergence"],
        &["causal-memory"],
    ] {
        assert!(counts.of(names) > 2, "{names:?}: {counts:#?}");
    }
}

#[test]
#[ignore = "minutes: 100,000 and more"]
fn many_random_histories_respect_implications() {
    println!("{:#?}", campaign(2, 300_000).0);
}

/// A session can return to a concurrent write only with five operations.
#[test]
fn three_reads_of_two_writes_respect_implications() {
    let intervals: Vec<(u64, u64)> = (0..5).map(|index| (2 * index, 2 * index + 1)).collect();
    let mut counts = Counts::default();
    for assigned in processes(&intervals) {
        for writes in (0..1_u32 << 5).filter(|bits| bits.count_ones() == 2) {
            for values in 0..1 << 3 {
                let mut reads = (0..).map(|bit| 4 + 2 * (values >> bit & 1));
                let mut history = Vec::new();
                for (index, interval) in intervals.iter().enumerate() {
                    let kind = if writes >> index & 1 == 1 { 0 } else { reads.next().unwrap() };
                    history.push(operation(kind, &history, *interval, assigned[index]));
                }
                check(&history, &mut counts);
            }
        }
    }
    assert!(counts.of(&["causal"]) > 0, "{counts:#?}");
    assert!(counts.of(&["causal", "monotonic-reads"]) > 0, "{counts:#?}");
}
