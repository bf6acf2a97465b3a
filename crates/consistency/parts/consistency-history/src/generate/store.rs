//! A key-value store with one log of writes, whose reads may be stale.

use alloc::{vec, vec::Vec};

use super::{
    Settings,
    object::{Corruption, Object},
    rng::Rng,
};
use crate::{KvInput, KvOutput, Value};

pub(super) struct StoreObject {
    /// The maximum number of writes that a read misses.
    lag: usize,
    /// The writes of each key, each with the length of the log after it.
    versions: Vec<Vec<(usize, Value)>>,
    length: usize,
    /// The length of the log that each client has seen.
    seen: Vec<usize>,
    last_value: i64,
}

impl StoreObject {
    pub(super) fn new(settings: &Settings, keys: usize, lag: usize) -> Self {
        let (versions, seen) = (vec![Vec::new(); keys.max(1)], vec![0; settings.clients.max(1)]);
        Self { lag, versions, length: 0, seen, last_value: 0 }
    }

    fn index(key: &Value) -> usize {
        match key {
            Value::Int(key) => *key as usize,
            _ => 0,
        }
    }

    /// The value of a key in this prefix of the log.
    fn read(&self, key: &Value, length: usize) -> KvOutput {
        let versions = &self.versions[Self::index(key)];
        let seen = &versions[..versions.partition_point(|(after, _)| *after <= length)];
        KvOutput::Value(seen.last().map_or(Value::Nil, |(_, value)| value.clone()))
    }
}

impl Object for StoreObject {
    type Input = KvInput;
    type Output = KvOutput;

    fn next_input(&mut self, rng: &mut Rng, _: &Settings) -> KvInput {
        let key = rng.below(self.versions.len()) as i64;
        if rng.below(2) == 0 {
            return KvInput::get(key);
        }
        self.last_value += 1;
        KvInput::put(key, self.last_value)
    }

    fn execute(&mut self, input: &KvInput) -> KvOutput {
        let KvInput::Put { key, value } = input else {
            return self.read(input.key(), self.length);
        };
        self.length += 1;
        self.versions[Self::index(key)].push((self.length, value.clone()));
        KvOutput::Done
    }

    fn execute_for_client(&mut self, client: usize, rng: &mut Rng, input: &KvInput) -> KvOutput {
        let KvInput::Get { key } = input else {
            self.seen[client] = self.length + 1;
            return self.execute(input);
        };

        let length = self.length.saturating_sub(rng.below(self.lag.saturating_add(1)));
        self.seen[client] = length.max(self.seen[client]);
        self.read(key, self.seen[client])
    }

    /// Returns a stale value: the one from ten writes per client earlier in the log.
    fn corrupt(
        &self,
        _: &mut Rng,
        input: &KvInput,
        output: &KvOutput,
        _: Option<&KvOutput>,
    ) -> Option<Corruption<KvOutput>> {
        let KvOutput::Value(seen) = output else {
            return None;
        };

        let (after, _) =
            self.versions[Self::index(input.key())].iter().find(|(_, value)| value == seen)?;
        Some(Corruption::Replace(
            self.read(input.key(), after.saturating_sub(10 * self.seen.len())),
        ))
    }
}
