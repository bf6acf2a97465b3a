//! Format compatibility: messages and records of the first release, byte for byte.
#![cfg(feature = "serde")]

use std::fmt::Debug;

use kv::Command;
use raft_core::{Message, Record};
use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::{Bincode, Codec};

/// Reads the lines of one kind: the value must be the one written down, and give the same bytes
/// again.
fn opens<V: Debug + DeserializeOwned + Serialize>(kind: &str, lines: &str) {
    let lines = lines.lines().filter_map(|line| line.strip_prefix(kind)?.strip_prefix(' '));
    let mut count = 0;
    for (hex, content) in lines.filter_map(|line| line.split_once(' ')) {
        let byte = |place| u8::from_str_radix(&hex[place..place + 2], 16).unwrap();
        let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();
        let value: V = Bincode.decode(&bytes).unwrap_or_else(|error| panic!("{content}: {error}"));
        assert_eq!(format!("{value:?}"), content);
        let mut again = Vec::new();
        Bincode.encode(&value, &mut again, 1 << 20).unwrap();
        assert_eq!(again, bytes, "{content}");
        count += 1;
    }
    assert!(count > 1, "{count} of the kind {kind}");
}

#[test]
fn everything_that_the_first_release_wrote_opens_unchanged() {
    let stored = include_str!("../data/stored.txt");
    opens::<Message<Command>>("message", stored);
    opens::<Record<Command>>("record", stored);
}
