//! Fuzzes sequences of Redis commands, one in each line: a snapshot restores the resulting state.

#![no_main]

use fuzz::{Store, words};
use libfuzzer_sys::fuzz_target;

const COMMANDS_MAX: usize = 32;

fuzz_target!(|text: &[u8]| {
    let mut store = Store { protocol: 2 + (text.len() % 2) as u8, ..Store::default() };
    for line in text.split(|byte| *byte == b'\n').take(COMMANDS_MAX) {
        store.call(&words(line));
    }
    store.assert_round_trip();
});
