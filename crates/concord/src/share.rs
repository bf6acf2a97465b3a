//! Shard specifications such as `--shard 3/40`, which divide work among machines.

use std::fmt;
use std::ops::Range;
use std::str::FromStr;

use serde::{Deserialize, Serialize};

const SHARDS_MAX: u64 = 1_000_000;

/// One shard out of several, as in `--shard 3/40`.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Ord, PartialEq, PartialOrd, Serialize)]
#[serde(into = "String", try_from = "String")]
pub(crate) struct ShardSpec {
    /// Starts at 1.
    pub(crate) number: u64,
    pub(crate) count: u64,
}

impl ShardSpec {
    /// The part of `0..seeds` that this shard runs.
    pub(crate) fn seeds(self, seeds: u64) -> Range<u64> {
        let end = |number: u64| {
            let product = u128::from(seeds) * u128::from(number);
            (product / u128::from(self.count)) as u64
        };
        end(self.number - 1)..end(self.number)
    }

    /// Whether the key with this hash belongs to this shard.
    pub(crate) fn has(self, hash: u32) -> bool {
        // Hashes of similar keys have similar low bits, so multiply to spread them over the shards.
        let spread = u64::from(hash).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 32;
        (spread * self.count) >> 32 == self.number - 1
    }
}

/// The numbers from 1 to `count` that are not in `present`, as ranges. `present` must be sorted.
pub(crate) fn missing(present: impl Iterator<Item = u64>, count: u64) -> Vec<String> {
    let mut missing = Vec::new();
    let mut next = 1;
    for number in present.chain([count + 1]) {
        match number - next {
            0 => {}
            1 => missing.push(next.to_string()),
            _ => missing.push(format!("{next} to {}", number - 1)),
        }
        next = number + 1;
    }
    missing
}

impl FromStr for ShardSpec {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let numbers = text.split_once('/');
        let numbers = numbers.and_then(|(a, b)| Some((a.parse().ok()?, b.parse().ok()?)));
        match numbers {
            Some((number, count)) if (1..=count).contains(&number) && count <= SHARDS_MAX => {
                Ok(Self { number, count })
            }
            _ => Err("expected a shard number and the shard count, as in 3/40".to_owned()),
        }
    }
}

impl TryFrom<String> for ShardSpec {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        text.parse()
    }
}

impl From<ShardSpec> for String {
    fn from(share: ShardSpec) -> Self {
        share.to_string()
    }
}

impl fmt::Display for ShardSpec {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.number, self.count)
    }
}
