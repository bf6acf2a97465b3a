//! Format compatibility: messages and records of the first release, byte for byte.
#![cfg(feature = "serde")]

use kv::Command;
use raft_core::{Message, Record};
use testkit::fixture::assert_unchanged;

#[test]
fn first_release_encodings_are_unchanged() {
    let stored = include_str!("../data/stored.txt");
    assert_unchanged::<Message<Command>>("message", stored);
    assert_unchanged::<Record<Command>>("record", stored);
}
