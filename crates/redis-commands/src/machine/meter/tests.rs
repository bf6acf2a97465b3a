//! Tests of command costs: they follow the size of the keys and the CPU time, and are equal on
//! nodes with different histories.

use std::sync::LazyLock;
use std::time::Instant;

use raft_core::Index;

use super::super::{Access, Command, Machine, call, commands, script};
use super::cases::{CALLS, ELEMENT, REST, Work};
use crate::{CallsBuilder, Replies};

static SMALL: LazyLock<Fixture> = LazyLock::new(|| Fixture::new(130));
static LARGE: LazyLock<Fixture> = LazyLock::new(|| Fixture::new(1_040));

/// A machine with keys of all types, each with `len` elements.
struct Fixture {
    machine: Machine,
    len: usize,
    payload: Vec<u8>,
}

/// What a command did with a budget.
struct Outcome {
    steps: u64,
    time_ns: u64,
    reply: Vec<u8>,
    weight_bytes: usize,
}

impl Fixture {
    fn new(len: usize) -> Self {
        let mut fixture = Self { machine: Machine::newest(), len, payload: Vec::new() };
        let elements = (1..=len)
            .flat_map(|at| ELEMENT.iter().map(move |line| line.replace('#', &at.to_string())));
        let lines = elements.chain(REST.iter().map(ToString::to_string));
        let calls: Vec<_> = lines.map(|line| fixture.words(&line)).collect();
        apply(&mut fixture.machine, 0, &calls);
        let dump = fixture.run("DUMP hash", u64::MAX).reply;
        let start = dump.iter().position(|&byte| byte == b'\n').unwrap() + 1;
        fixture.payload = dump[start..dump.len() - 2].to_vec();
        fixture
    }

    fn words(&self, line: &str) -> Vec<Vec<u8>> {
        let word = |word: &str| match word {
            "LONG" => vec![b'7'; 64 * self.len],
            "PAYLOAD" => self.payload.clone(),
            _ => word.replace('#', &self.len.to_string()).into_bytes(),
        };
        line.split(' ').map(word).collect()
    }

    /// Runs a command on a copy of the machine.
    fn run(&self, line: &str, limit: u64) -> Outcome {
        let (mut keys, words, mut reply) =
            (self.machine.keys.clone(), self.words(line), Vec::new());
        let mut words: Vec<&[u8]> = words.iter().map(Vec::as_slice).collect();
        keys.meter.start(limit);
        let (waited_ns, start) = (run_queue_ns(), Instant::now());
        call(&mut keys, &mut words, &mut Replies::new(&mut reply, 2));
        let elapsed_ns = start.elapsed().as_nanos() as u64;
        let time_ns = elapsed_ns.checked_sub(run_queue_ns() - waited_ns).unwrap_or(elapsed_ns);
        Outcome { steps: keys.meter.finish(), time_ns, reply, weight_bytes: keys.weight_bytes() }
    }
}

/// How long this thread has waited for a processor. Zero where the system does not say.
fn run_queue_ns() -> u64 {
    let text = std::fs::read_to_string("/proc/thread-self/schedstat").unwrap_or_default();
    text.split(' ').nth(1).and_then(|field| field.parse().ok()).unwrap_or_default()
}

fn apply(machine: &mut Machine, time_ms: u64, calls: &[Vec<Vec<u8>>]) -> Vec<u8> {
    let (mut builder, mut replies) = (CallsBuilder::default(), Vec::new());
    calls.iter().for_each(|call| builder.push(call.iter().map(Vec::as_slice)));
    let command = Command { time_ms: 1_700_000_000_000 + time_ms, calls: builder.finish(2) };
    machine.apply(Index(machine.applied().0 + 1), &command, Some(&mut replies));
    replies
}

fn cases() -> impl Iterator<Item = (Work, &'static str)> {
    CALLS
        .iter()
        .flat_map(|&(work, lines)| lines.split([';', '\n']).map(move |line| (work, line.trim())))
}

#[test]
fn every_command_that_uses_keys_has_a_case() {
    let is_of_scripts = |name| script::COMMANDS.iter().any(|spec| spec.name == name);
    for spec in commands().iter().filter(|spec| spec.access() != Access::Connection) {
        let has_case = cases().any(|(_, line)| line.split(' ').next() == Some(spec.name));
        assert!(has_case || is_of_scripts(spec.name), "{} has no case", spec.name);
    }
}

/// No command is free, and none pays for a whole key of which it touches little.
#[test]
fn costs_follow_the_work() {
    let mut wrong = Vec::new();
    for (work, line) in cases() {
        let (small, large) = (SMALL.run(line, u64::MAX), LARGE.run(line, u64::MAX));
        let is_rejected =
            ["INCR text", "INCRBYFLOAT text 1", "HINCRBY long-hash e1 1"].contains(&line);
        assert_eq!(
            large.reply.starts_with(b"-"),
            is_rejected,
            "{line}: {}",
            large.reply.escape_ascii()
        );
        let grows = large.steps >= small.steps + (LARGE.len - SMALL.len) as u64 / 10;
        if small.steps == 0 || grows == (work == Work::Constant) {
            wrong.push(format!("{line}: {} steps, then {}", small.steps, large.steps));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
#[ignore = "measures time, so it needs an idle machine"]
fn steps_of_all_commands_take_similar_time() {
    let mut wrong = Vec::new();
    let mut rates = Vec::new();
    for (work, line) in cases() {
        let large = LARGE.run(line, u64::MAX);
        rates.push((large.time_ns / large.steps.max(1), work, line));
    }
    // The speed of the build and of the machine cancels out. A run that was disturbed is repeated.
    rates.sort_by_key(|&(step_ns, ..)| step_ns);
    let median_ns = rates[rates.len() / 2].0;
    for (step_ns, work, line) in rates {
        let least_ns = if work == Work::Elements { median_ns / 50 } else { 0 };
        let is_fair = |step_ns| (least_ns..=20 * median_ns).contains(&step_ns);
        let mut repeated = (0..20).map(|_| LARGE.run(line, u64::MAX));
        if !is_fair(step_ns) && !repeated.any(|run| is_fair(run.time_ns / run.steps.max(1))) {
            wrong.push(format!("{line}: {step_ns} ns a step, and the median is {median_ns}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn memory_is_charged_before_it_is_taken() {
    const LIMIT: u64 = 200;
    let lines = cases().filter(|(work, _)| *work != Work::Constant).map(|(_, line)| line);
    // The union of one large set shares its members.
    for line in lines.chain(["SUNIONSTORE a set"]) {
        let outcome = LARGE.run(line, LIMIT);
        let grown_bytes = outcome.weight_bytes.saturating_sub(LARGE.machine.weight_bytes());
        let taken_bytes = grown_bytes + outcome.reply.len();
        assert!(taken_bytes as u64 <= 32 * LIMIT, "{line} took {taken_bytes} bytes");
    }
}

/// An undo record of the failed write would share the string, and hide the cost of copying it.
#[test]
fn a_string_is_not_copied_for_free_after_a_wrongtype_error() {
    let steps_after = |first: &[&[u8]], reply: &[u8]| {
        let (mut machine, mut replies) = (Machine::newest(), Vec::new());
        let elements = (0..3_000).map(|number| number.to_string().into_bytes());
        let dense = ["PFADD", "k"].map(Vec::from).into_iter().chain(elements).collect();
        apply(&mut machine, 0, &[dense]);
        let keys = &mut machine.keys;
        keys.begin_undoable();
        call(keys, &mut first.to_vec(), &mut Replies::new(&mut replies, 2));
        assert!(replies.starts_with(reply));
        keys.meter.start(u64::MAX);
        call(keys, &mut [b"PFADD", b"k", b"new"], &mut Replies::new(&mut replies, 2));
        keys.meter.finish()
    };
    let usual = steps_after(&[b"EXISTS", b"k"], b":1");
    for command in [&b"LPUSH"[..], b"SADD"] {
        assert_eq!(steps_after(&[command, b"k", b"a"], b"-WRONGTYPE"), usual);
    }
}

#[test]
fn a_slow_pattern_stops_when_the_budget_ends() {
    let line = format!("SSCAN long-set 0 MATCH *{}x", "7".repeat(200));
    assert!((10_000..11_000).contains(&SMALL.run(&line, 10_000).steps));
}

/// One machine keeps its history and has subscribers. The other one starts from a snapshot again and again.
#[test]
fn a_machine_from_a_snapshot_charges_the_same() {
    const SCRIPT: &str = "redis.pcall(unpack(ARGV)) return redis.pcall(unpack(ARGV))";
    let fixture = &*SMALL;
    let lines: Vec<_> =
        cases().map(|(_, line)| line).filter(|line| !line.starts_with("FLUSH")).collect();
    let mut seed = 0;
    let mut draw = |end: usize| {
        seed = super::super::hash(&u64::to_le_bytes(seed));
        (seed >> 24) as usize % end
    };
    for round in 0..8 {
        let mut old = fixture.machine.clone();
        old.listen(true, true);
        let mut new = Machine::default();
        for turn in 0..50 {
            if turn % 25 == 0 {
                // More keys expire than one entry removes.
                let expiring = (0..600).map(|key| fixture.words(&format!("SET due:{key} v PX 1")));
                let mut calls: Vec<_> =
                    expiring.take(if round % 4 == 0 { 600 } else { 0 }).collect();
                calls.extend(["APPEND text 7", "SETBIT zeros 1 1"].map(|line| fixture.words(line)));
                apply(&mut old, turn, &calls);
                new = Machine::default();
                old.snapshot().for_each(|command| new.load(&command));
                new.loaded(old.applied());
            }
            let line = if turn % 25 == 0 { "KEYS x" } else { lines[draw(lines.len())] };
            let line = line.replace("e1", &format!("e{}", draw(fixture.len)));
            let call =
                [["EVAL", SCRIPT, "0"].map(Vec::from).to_vec(), fixture.words(&line)].concat();
            let [old, new] = [&mut old, &mut new].map(|machine| {
                let reply = apply(machine, turn + 1, std::slice::from_ref(&call));
                (machine.keys.scripts.spent, reply)
            });
            assert!(
                old == new && old.0 > 0,
                "{line}: {} steps, and {} from a snapshot",
                old.0,
                new.0
            );
        }
    }
}
