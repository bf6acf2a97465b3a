//! Format compatibility: messages, records and logs that earlier releases wrote, byte for byte.
#![cfg(feature = "serde")]

use raft_core::{Message, Record};
use testkit::fixture::{assert_unchanged, assert_variants};

#[test]
fn first_release_encoding_is_unchanged() {
    let stored = include_str!("../data/stored.txt");
    assert_unchanged::<Message<u64>>("message", stored);
    assert_unchanged::<Record<u64>>("record", stored);
}

#[test]
fn record_variants_keep_their_indexes() {
    assert_variants::<Record<u64>>("Ballot Append Members Snapshot Checkpoint");
}
