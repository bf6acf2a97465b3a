//! A compact notation for transaction histories, and random histories.
#![allow(dead_code, reason = "each test binary uses a different subset")]

use std::collections::BTreeMap;

use consistency::Value;
use consistency::history::{Moment, ProcessId};
use consistency::transactions::{Builder, MicroOperation, TransactionOutcome, Transactions};
use testkit::Random;

/// One transaction before it is given to a builder.
#[derive(Clone, Debug)]
pub(crate) struct Plan {
    pub(crate) process: u64,
    pub(crate) call: u64,
    pub(crate) end: u64,
    pub(crate) outcome: TransactionOutcome,
    pub(crate) steps: Vec<MicroOperation>,
}

pub(crate) fn build(plans: &[Plan]) -> Transactions {
    let at = |position| Moment { position, time_ns: None };
    let mut builder = Builder::new();
    for plan in plans {
        let id = builder.invoke(ProcessId(plan.process), at(plan.call));
        let end = (plan.outcome == TransactionOutcome::Committed).then(|| at(plan.end));
        let steps = plan.steps.iter().cloned();
        builder.complete(id, plan.outcome, end, steps).expect("operation is open");
    }
    builder.finish()
}

/// Parses one transaction per line, with steps separated by `|`.
///
/// `a x 1` appends, `r x 1,2` reads a list (`r x -` an empty one), `w x 1` writes, and `g x 1`
/// reads a register (`g x nil` before any write). A leading `!` marks an aborted transaction, and
/// `?` an indeterminate one. All transactions are concurrent and have separate processes, unless a
/// line begins with a process, a call and an end, as in `P0 0..3:`.
pub(crate) fn history(lines: &[&str]) -> Transactions {
    let plans: Vec<Plan> =
        lines.iter().enumerate().map(|(number, line)| plan(number as u64, line)).collect();
    build(&plans)
}

fn plan(number: u64, line: &str) -> Plan {
    let (head, body) = line.split_once(": ").unwrap_or(("", line));
    let (mut process, mut call, mut end) = (number, number, 1_000);
    if let Some((name, times)) = head.split_once(' ') {
        process = name[1..].parse().expect("a process");
        let (from, to) = times.split_once("..").expect("times");
        call = from.parse().expect("a call");
        end = to.parse().expect("an end");
    }

    let outcome = match body.chars().next() {
        Some('!') => TransactionOutcome::Aborted,
        Some('?') => TransactionOutcome::Indeterminate,
        _ => TransactionOutcome::Committed,
    };
    let steps = body.trim_start_matches(['!', '?']).split(" | ").map(step).collect();
    Plan { process, call, end, outcome, steps }
}

fn step(text: &str) -> MicroOperation {
    let words: Vec<&str> = text.split_whitespace().collect();
    let [verb, key, value] = words[..] else {
        panic!("{text}");
    };
    let key = Value::from(key);
    let number = |text: &str| Value::Int(text.parse().expect("a number"));

    match verb {
        "a" => MicroOperation::Append { key, value: number(value) },
        "w" => MicroOperation::Write { key, value: number(value) },
        "r" if value == "-" => MicroOperation::ReadList { key, values: Some(vec![]) },
        "r" => {
            MicroOperation::ReadList { key, values: Some(value.split(',').map(number).collect()) }
        }
        "g" if value == "nil" => MicroOperation::Read { key, value: Some(Value::Nil) },
        _ => MicroOperation::Read { key, value: Some(number(value)) },
    }
}

/// Parameters of a random history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    pub(crate) is_list: bool,
    pub(crate) transactions: u64,
    pub(crate) keys: u64,
    pub(crate) steps: u64,
    pub(crate) processes: u64,
    /// The maximum number of commits by which a snapshot may lag.
    pub(crate) lag: u64,
    /// One read in this many is corrupted.
    pub(crate) wrong: u64,
}

/// Generates a history in which each transaction reads from a random snapshot, which may be too old
/// for some levels.
pub(crate) fn random(random: &mut Random, shape: Shape) -> Vec<Plan> {
    let count = 1 + random.below(shape.transactions);
    let mut states: Vec<BTreeMap<u64, Vec<i64>>> = vec![BTreeMap::new()];
    let mut last_value = 0;
    let mut plans: Vec<Plan> = Vec::new();
    let mut commit_at = 0;
    for _ in 0..count {
        let back = random.below(shape.lag + 1).min(states.len() as u64 - 1);
        let mut view = states[states.len() - 1 - back as usize].clone();
        if random.one_in(5) {
            // Break the snapshot: take one key from a different point in time.
            let other = random.below(states.len() as u64) as usize;
            let key = random.below(shape.keys);
            let stored = states[other].get(&key).cloned().unwrap_or_default();
            view.insert(key, stored);
        }

        let mut after = states[states.len() - 1].clone();
        let outcome = match random.below(10) {
            0 => TransactionOutcome::Aborted,
            1 => TransactionOutcome::Indeterminate,
            _ => TransactionOutcome::Committed,
        };

        let mut steps = Vec::new();
        for _ in 0..1 + random.below(shape.steps) {
            let key = random.below(shape.keys);
            let name = Value::Int(key as i64);
            if random.one_in(2) {
                last_value += 1;
                for state in [&mut view, &mut after] {
                    let stored = state.entry(key).or_default();
                    if !shape.is_list {
                        stored.clear();
                    }
                    stored.push(last_value);
                }
                let value = Value::Int(last_value);
                steps.push(if shape.is_list {
                    MicroOperation::Append { key: name, value }
                } else {
                    MicroOperation::Write { key: name, value }
                });
            } else {
                let mut stored = view.get(&key).cloned().unwrap_or_default();
                if random.one_in(shape.wrong) {
                    corrupt(random, &mut stored, last_value);
                }
                steps.push(read(shape.is_list, name, &stored));
            }
        }

        if outcome != TransactionOutcome::Aborted
            && !(outcome == TransactionOutcome::Indeterminate && random.one_in(2))
        {
            states.push(after);
        }
        commit_at += random.below(4);
        let call = u64::saturating_sub(commit_at, random.below(6));
        plans.push(Plan {
            process: random.below(shape.processes),
            call,
            end: commit_at + random.below(3),
            outcome,
            steps,
        });
    }

    plans.sort_by_key(|plan| plan.call);
    plans
}

fn read(is_list: bool, key: Value, stored: &[i64]) -> MicroOperation {
    if is_list {
        let values = Some(stored.iter().map(|value| Value::Int(*value)).collect());
        MicroOperation::ReadList { key, values }
    } else {
        let value = Some(stored.last().map_or(Value::Nil, |value| Value::Int(*value)));
        MicroOperation::Read { key, value }
    }
}

fn corrupt(random: &mut Random, stored: &mut Vec<i64>, last_value: i64) {
    match random.below(4) {
        0 => {
            stored.pop();
        }
        1 => stored.push(1 + random.below(last_value as u64 + 1) as i64),
        2 => stored.reverse(),
        _ => {
            let index = random.below(stored.len() as u64 + 1) as usize;
            stored.truncate(index);
        }
    }
}
