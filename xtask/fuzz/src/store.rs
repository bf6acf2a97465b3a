//! A Redis state machine that executes the commands of clients.

use raft_core::Index;
use redis_machine::{Access, CallsBuilder, Command, Machine, find_command};

/// A budget with which an endless script takes milliseconds.
pub const SCRIPT_STEPS: &str = "100000";

/// Arguments at the limits of their types, which mutations of digits would rarely reach.
const BOUNDARIES: [&str; 16] = [
    "0",
    "-1",
    "2147483648",
    "4294967295",
    "4611686018427387904",
    "9223372036854775",
    "9223370336854775000",
    "9223372036854775807",
    "-9223372036854775807",
    "-9223372036854775808",
    "18446744073709551615",
    "18446744073709551615-18446744073709551615",
    "#1152921504606846975",
    "1.7e308",
    "inf",
    "-inf",
];

pub struct Store {
    pub machine: Machine,
    /// The version of RESP.
    pub protocol: u8,
}

impl Default for Store {
    fn default() -> Self {
        Self::with_version(Machine::newest().cluster_version())
    }
}

impl Store {
    pub fn with_version(cluster_version: u32) -> Self {
        let mut store = Self { machine: Machine::default(), protocol: 2 };
        store.apply(&[b"RULES", cluster_version.to_string().as_bytes(), b"1"]);
        store.apply(&[b"SETTINGS", b"script-max-steps", SCRIPT_STEPS.as_bytes()]);
        store
    }

    /// Returns the reply, or nothing if the server would not put this call into its log.
    pub fn call(&mut self, call: &[&[u8]]) -> Vec<u8> {
        let access = call.first().and_then(|name| find_command(name)).map(|spec| spec.access());
        if !matches!(access, Some(Access::Read | Access::Write)) {
            return Vec::new();
        }
        self.apply(call)
    }

    /// Asserts that a node which loads a snapshot has the same state.
    pub fn assert_round_trip(&self) {
        let mut copy = Machine::default();
        self.machine.snapshot().for_each(|command| copy.load(&command));
        copy.loaded(self.machine.applied());
        assert!(copy == self.machine, "the snapshot restores another state");
        assert_eq!(copy.digest(), self.machine.digest());
        assert_eq!(copy.weight_bytes(), self.machine.weight_bytes());
    }

    /// Each entry is a millisecond later, so that keys expire.
    fn apply(&mut self, call: &[&[u8]]) -> Vec<u8> {
        let mut calls = CallsBuilder::default();
        calls.push(call.iter().copied());
        let index = self.machine.applied().0 + 1;
        let command =
            Command { time_ms: 1_700_000_000_000 + index, calls: calls.finish(self.protocol) };

        let mut reply = Vec::new();
        self.machine.apply(Index(index), &command, Some(&mut reply));
        reply
    }
}

/// Splits a line at its spaces, except between double quotes, as in the tests' transcripts. A
/// word that begins with a byte outside ASCII stands for one of the [`BOUNDARIES`].
pub fn words(line: &[u8]) -> Vec<&[u8]> {
    let mut words = Vec::new();
    for (position, part) in line.split(|byte| *byte == b'"').enumerate() {
        if position % 2 == 1 {
            words.push(part);
        } else {
            words.extend(part.split(|byte| *byte == b' ').filter(|word| !word.is_empty()));
        }
    }

    for word in &mut words {
        if let [first @ 0x80..=0xff, ..] = word {
            *word = BOUNDARIES[usize::from(*first) % BOUNDARIES.len()].as_bytes();
        }
    }
    words
}
