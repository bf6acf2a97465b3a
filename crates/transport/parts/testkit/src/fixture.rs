//! Fixtures of stored formats: values that a release encoded with bincode.

mod log;
pub use log::{log, records, value};

mod variants;
pub use variants::assert_variants;

use std::fmt::Debug;

use serde::Serialize;
use serde::de::DeserializeOwned;

/// Checks that each fixture of this kind decodes to the recorded value, and encodes to the same
/// bytes. A fixture is a line `KIND HEX DEBUG-OUTPUT`.
pub fn assert_unchanged<V: Debug + DeserializeOwned + Serialize>(kind: &str, fixtures: &str) {
    let mut count = 0;
    for (hex, content) in log::lines(kind, fixtures).filter_map(|line| line.split_once(' ')) {
        let value: V = log::decode(hex);
        assert_eq!(format!("{value:?}"), content);
        count += 1;
    }
    assert!(count > 1, "{count} fixtures of the kind {kind}");
}
