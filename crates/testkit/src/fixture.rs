//! Fixtures of stored formats: values that a release encoded with bincode.

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;
use transport::codec::{Bincode, Codec};

/// Checks that each fixture of this kind decodes to the recorded value, and encodes to the same
/// bytes. A fixture is a line `KIND HEX DEBUG-OUTPUT`.
pub fn assert_unchanged<V: Debug + DeserializeOwned + Serialize>(kind: &str, fixtures: &str) {
    let lines = fixtures.lines().filter_map(|line| line.strip_prefix(kind)?.strip_prefix(' '));
    let mut count = 0;
    for (hex, content) in lines.filter_map(|line| line.split_once(' ')) {
        let byte = |offset| u8::from_str_radix(&hex[offset..offset + 2], 16).unwrap();
        let bytes: Vec<u8> = (0..hex.len()).step_by(2).map(byte).collect();

        let value: V = Bincode.decode(&bytes).unwrap_or_else(|error| panic!("{content}: {error}"));
        assert_eq!(format!("{value:?}"), content);

        let mut encoded = Vec::new();
        Bincode.encode(&value, &mut encoded, 1 << 20).unwrap();
        assert_eq!(encoded, bytes, "{content}");
        count += 1;
    }
    assert!(count > 1, "{count} fixtures of the kind {kind}");
}
