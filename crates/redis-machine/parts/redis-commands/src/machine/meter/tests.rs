//! Tests that command costs scale with value size and CPU time, and are equal on nodes with
//! different histories.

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

/// The measurements of one command execution.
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
        let calls: Vec<_> = lines.map(|line| fixture.args(&line)).collect();
        apply(&mut fixture.machine, 0, &calls);
        let dump = fixture.run("DUMP hash", u64::MAX).reply;
        let start = dump.iter().position(|&byte| byte == b'\n').unwrap() + 1;
        fixture.payload = dump[start..dump.len() - 2].to_vec();
        fixture
    }

    fn args(&self, line: &str) -> Vec<Vec<u8>> {
        let arg = |arg: &str| match arg {
            "LONG" => vec![b'7'; 64 * self.len],
            "PAYLOAD" => self.payload.clone(),
            _ => arg.replace('#', &self.len.to_string()).into_bytes(),
        };
        line.split(' ').map(arg).collect()
    }

    /// Runs a command on a copy of the machine.
    fn run(&self, line: &str, limit: u64) -> Outcome {
        let (mut keys, args, mut reply) = (self.machine.keys.clone(), self.args(line), Vec::new());
        let mut args: Vec<&[u8]> = args.iter().map(Vec::as_slice).collect();
        keys.meter.start(limit);
        let (waited_ns, start) = (run_queue_ns(), Instant::now());
        call(&mut keys, &mut args, &mut Replies::new(&mut reply, 2));
        let elapsed_ns = start.elapsed().as_nanos() as u64;
        let time_ns = elapsed_ns.checked_sub(run_queue_ns() - waited_ns).unwrap_or(elapsed_ns);
        Outcome { steps: keys.meter.finish(), time_ns, reply, weight_bytes: keys.weight_bytes() }
    }
}

/// The time this thread has spent in the run queue, or zero if the OS does not report it.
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
fn every_keyspace_command_has_a_case() {
    let is_script_command = |name| script::COMMANDS.iter().any(|spec| spec.name == name);
    for spec in commands().iter().filter(|spec| spec.access() != Access::Connection) {
        let has_case = cases().any(|(_, line)| line.split(' ').next() == Some(spec.name));
        assert!(has_case || is_script_command(spec.name), "{} has no case", spec.name);
    }
}

/// No command is free, and none is charged for a whole value when it accesses only a small part.
#[test]
fn cost_scales_with_work() {
    let mut failures = Vec::new();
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
            failures.push(format!("{line}: {} steps, then {}", small.steps, large.steps));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
#[ignore = "measures time, so it needs an idle machine"]
fn time_per_step_is_similar_across_commands() {
    let mut failures = Vec::new();
    let mut rates = Vec::new();
    for (work, line) in cases() {
        let large = LARGE.run(line, u64::MAX);
        rates.push((large.time_ns / large.steps.max(1), work, line));
    }

    // Comparing with the median cancels out build and hardware speed. Outliers are retried.
    rates.sort_by_key(|&(step_ns, ..)| step_ns);
    let median_ns = rates[rates.len() / 2].0;
    for (step_ns, work, line) in rates {
        let min_ns = if work == Work::Elements { median_ns / 50 } else { 0 };
        let is_in_range = |step_ns| (min_ns..=20 * median_ns).contains(&step_ns);
        let mut repeated = (0..20).map(|_| LARGE.run(line, u64::MAX));
        if !is_in_range(step_ns) && !repeated.any(|run| is_in_range(run.time_ns / run.steps.max(1)))
        {
            failures.push(format!("{line}: {step_ns} ns a step, and the median is {median_ns}"));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
}

#[test]
fn memory_is_charged_before_allocation() {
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
fn string_copy_is_charged_after_wrongtype_error() {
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
fn slow_pattern_stops_at_budget() {
    let line = format!("SSCAN long-set 0 MATCH *{}x", "7".repeat(200));
    assert!((10_000..11_000).contains(&SMALL.run(&line, 10_000).steps));
}

/// A string that changed in place has its own allocation, which it loses in a snapshot.
#[test]
fn undo_cost_is_independent_of_string_storage() {
    let mut changed = SMALL.machine.clone();
    apply(&mut changed, 0, &["SET key LONG", "APPEND key 7"].map(|line| SMALL.args(line)));
    let mut restored = Machine::default();
    changed.snapshot().for_each(|command| restored.load(&command));
    restored.loaded(changed.applied());

    for machine in [&mut changed, &mut restored] {
        let call = ["EVAL", "return redis.call('DEL', 'key')", "0"].map(Vec::from).to_vec();
        assert_eq!(apply(machine, 1, &[call]), b":1\r\n");
    }
    assert_eq!(changed.keys.scripts.spent, restored.keys.scripts.spent);
}

/// One machine applies the whole log and has subscribers. The other is repeatedly restored from a
/// snapshot.
#[test]
fn costs_are_equal_after_snapshot_restore() {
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
                let expiring = (0..600).map(|key| fixture.args(&format!("SET due:{key} v PX 1")));
                let mut calls: Vec<_> =
                    expiring.take(if round % 4 == 0 { 600 } else { 0 }).collect();
                calls.extend(["APPEND text 7", "SETBIT zeros 1 1"].map(|line| fixture.args(line)));
                apply(&mut old, turn, &calls);
                new = Machine::default();
                old.snapshot().for_each(|command| new.load(&command));
                new.loaded(old.applied());
            }
            let line = if turn % 25 == 0 { "KEYS x" } else { lines[draw(lines.len())] };
            let line = line.replace("e1", &format!("e{}", draw(fixture.len)));
            let call =
                [["EVAL", SCRIPT, "0"].map(Vec::from).to_vec(), fixture.args(&line)].concat();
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
