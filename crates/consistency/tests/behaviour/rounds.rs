//! The check of several keys in rounds.

use consistency::history::{Completion, Moment, Operation, ProcessId};
use consistency::linearizable::split_by_key;
use consistency::{Limits, Model, Verdict, check_linearizable};

/// A register for each key, without a fast path. It holds a hash of all numbers that were added.
struct Hashes;

/// A key and a number to add, or 0 to read.
type Input = (char, u64);

impl Model for Hashes {
    type State = u64;
    type Input = Input;
    type Output = u64;
    type Key = char;

    fn key(&self, input: &Input) -> char {
        input.0
    }

    fn initial(&self, _: &char) -> u64 {
        0
    }

    fn step(&self, hash: &u64, input: &Input, output: Option<&u64>) -> Option<u64> {
        match input.1 {
            0 => output.is_none_or(|read| read == hash).then_some(*hash),
            number => Some(hash.wrapping_mul(31).wrapping_add(number)),
        }
    }
}

/// Concurrent additions, and then a read that none of their orders explains.
fn violated(key: char, additions: u64) -> Vec<Operation<Input, u64>> {
    let start = u64::from(key) * 100;
    let operation = |number, call: u64| Operation {
        process: ProcessId(call),
        input: (key, number),
        call: Moment::at(start + call),
        completion: Completion::Ok { at: Moment::at(start + call + 20), output: 0 },
    };
    (1..=additions).map(|number| operation(number, number)).chain([operation(0, 50)]).collect()
}

/// Checks with the budget of one round and a quarter.
fn check(history: &[Operation<Input, u64>]) -> Verdict<char> {
    let mut polls = 0..5_120;
    check_linearizable(&Hashes, history, &Limits::default(), &mut || polls.next().is_some())
}

#[test]
fn hard_key_hides_no_violation() {
    let verdict = check(&[violated('a', 14), violated('b', 1)].concat());
    assert!(matches!(verdict, Verdict::Violated(it) if it.key == 'b' && it.is_minimal));
}

#[test]
fn undecided_key_never_holds() {
    let valid = violated('b', 0);
    assert!(check(&valid).holds());
    let verdict = check(&[violated('a', 14), valid].concat());
    assert!(matches!(verdict, Verdict::Unknown { key: 'a', .. }), "{verdict:?}");
}

#[test]
fn single_key_is_searched_once() {
    let history = violated('a', 9);
    let keys = split_by_key(&Hashes, &history);
    let limits = Limits { shrink_steps_max: 0, ..Limits::default() };

    let mut alone = 0..u64::MAX;
    let mut in_rounds = alone.clone();
    let expected = keys.check(0, &limits, &mut || alone.next().is_some());
    assert_eq!(keys.check_all(&limits, &mut || in_rounds.next().is_some()), expected);
    assert!(alone.start > 4_096, "the key needs more than one round: {alone:?}");
    assert_eq!(in_rounds, alone);
}

#[test]
fn fixed_budget_finds_violation_before_or_after_hard_keys() {
    let limits = Limits { shrink_steps_max: 0, ..Limits::default() };
    let mut before = violated('A', 9);
    let mut alone = 1..u64::MAX;
    split_by_key(&Hashes, &before).check(0, &limits, &mut || alone.next().is_some());
    before.extend(('a'..='z').flat_map(|key| violated(key, 14)));
    let after = [violated('a', 14), violated('b', 1)].concat();

    for (history, polls_max, key) in [(before, alone.start, 'A'), (after, 2_000, 'b')] {
        let verdict = split_by_key(&Hashes, &history).check_with_budget(&limits, polls_max);
        assert!(matches!(&verdict, Verdict::Violated(it) if it.key == key), "{verdict:?}");
    }
}
