//! Format compatibility: messages and records of the first release, byte for byte.
#![cfg(feature = "serde")]

use paxos_core::{Message, Record};
use testkit::fixture::assert_unchanged;

#[test]
fn first_release_format_is_unchanged() {
    let stored = include_str!("../data/stored.txt");
    assert_unchanged::<Message<u64>>("message", stored);
    assert_unchanged::<Record<u64>>("record", stored);
}
