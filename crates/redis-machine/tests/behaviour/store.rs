//! A test wrapper that applies client commands directly to a state machine.

use raft_core::Index;
use redis_machine::{Calls, CallsBuilder, Command, Machine};

/// The prefix of the error for a script that exceeds its budget.
pub(crate) const REFUSED: &str = "-ERR script refused, nothing was changed";

pub(crate) struct Store {
    pub(crate) machine: Machine,
    pub(crate) index: u64,
    pub(crate) protocol: u8,
}

impl Store {
    pub(crate) fn new() -> Self {
        Self { machine: Machine::newest(), index: 0, protocol: 2 }
    }

    /// A store with a budget of `steps` per script.
    pub(crate) fn with_budget(steps: u64) -> Self {
        let mut store = Self::new();
        store.configure("script-max-steps", &steps.to_string());
        store
    }

    /// A store at an earlier cluster version.
    pub(crate) fn with_version(version: u32) -> Self {
        let mut store = Self { machine: Machine::default(), ..Self::new() };
        store.text(&["RULES", &version.to_string(), "1"]);
        store
    }

    /// Applies the calls as one log entry, and returns their replies.
    pub(crate) fn pipeline(&mut self, calls: &[&[&str]]) -> String {
        String::from_utf8_lossy(&self.apply(Calls::new(calls.iter().copied()))).into_owned()
    }

    /// `CONFIG SET` of a replicated setting.
    pub(crate) fn configure(&mut self, name: &str, value: &str) {
        assert_eq!(self.text(&["SETTINGS", name, value]), "+OK\r\n");
    }

    pub(crate) fn call(&mut self, call: &[&[u8]]) -> Vec<u8> {
        let mut calls = CallsBuilder::default();
        calls.push(call.iter().copied());
        self.apply(calls.finish(self.protocol))
    }

    pub(crate) fn apply(&mut self, calls: Calls) -> Vec<u8> {
        let mut replies = Vec::new();
        self.index += 1;
        let command = Command { time_ms: 1_700_000_000_000, calls };
        self.machine.apply(Index(self.index), &command, Some(&mut replies));
        replies
    }

    pub(crate) fn text(&mut self, call: &[&str]) -> String {
        let call: Vec<&[u8]> = call.iter().map(|word| word.as_bytes()).collect();
        String::from_utf8_lossy(&self.call(&call)).into_owned()
    }

    pub(crate) fn eval(&mut self, script: &str) -> String {
        self.text(&["EVAL", script, "0"])
    }

    /// Simulates a restart: reloads the state from a snapshot, and asserts that it is unchanged.
    pub(crate) fn restart(&mut self) {
        let mut copy = Machine::default();
        let mut snapshot = self.machine.snapshot();
        snapshot.by_ref().for_each(|command| copy.load(&command));
        copy.loaded(snapshot.index());
        assert_eq!(copy, self.machine);
        self.machine = copy;
    }
}
