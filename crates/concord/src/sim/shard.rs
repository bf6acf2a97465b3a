//! Sharding and merging of simulation campaigns.
//!
//! Shard `i/n` runs the seeds from `(i-1)·K/n` to `i·K/n` of `K`. The field `shard` of its JSON
//! object has all that merging needs. The merged result does not depend on the order of the shards,
//! or on duplicates.

use std::collections::BTreeMap;

use concord_campaigns::sim::{Faults, Scenario, hash_text};
use serde::{Deserialize, Serialize};
use simulator::Tape;

use super::campaign::Campaign;
use crate::exit::BadInput;
use crate::share::{self, ShardSpec};

/// Two builds count as equal if they give the same trace hashes for this many seeds.
const PROBES: u64 = 3;

/// The field `shard` of the JSON object.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Shard {
    share: ShardSpec,
    pub(crate) options: Options,
    campaign: Campaign,
}

/// Everything that determines the runs. It is equal for all shards of a campaign.
#[derive(Clone, Debug, Deserialize, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Options {
    /// The number of seeds in the whole campaign.
    seeds: u64,
    pub(crate) scenario: Scenario,
    #[serde(with = "as_text")]
    pub(crate) asked: Faults,
    /// The hash of a few runs, which identifies the build.
    probe: String,
}

impl Options {
    pub(crate) fn new(seeds: u64, scenario: &Scenario, asked: Faults) -> Result<Self, BadInput> {
        let mut probe = 0_u64;
        for seed in 0..PROBES {
            let run = scenario.run(&scenario.setup(seed)?, Tape::seeded(seed).unrecorded())?;
            probe = probe.rotate_left(21) ^ run.outcome.hash;
        }
        Ok(Self { seeds, scenario: scenario.clone(), asked, probe: hash_text(probe) })
    }
}

impl Shard {
    pub(crate) const fn new(share: ShardSpec, options: Options, campaign: Campaign) -> Self {
        Self { share, options, campaign }
    }
}

/// The shards of one campaign. Adding one is commutative, associative and idempotent.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Shards {
    pub(crate) options: Options,
    count: u64,
    /// The results by shard number.
    parts: BTreeMap<u64, Campaign>,
}

impl Shards {
    pub(crate) fn of(shard: Shard) -> Self {
        Self {
            options: shard.options,
            count: shard.share.count,
            parts: BTreeMap::from([(shard.share.number, shard.campaign)]),
        }
    }

    /// Adds a shard. A duplicate counts once.
    ///
    /// # Errors
    ///
    /// The shard belongs to another campaign, or comes from a build with different behaviour.
    pub(crate) fn add(&mut self, shard: Shard) -> Result<(), String> {
        let Shard { share, options, campaign } = shard;
        if options.probe != self.options.probe && options.scenario == self.options.scenario {
            return Err(
                "another build wrote it, which gives different runs for the same seeds".to_owned()
            );
        }
        if options != self.options || share.count != self.count {
            return Err("it belongs to a different campaign than the earlier shards".to_owned());
        }
        let known = self.parts.entry(share.number).or_insert_with(|| campaign.clone());
        if known.sum != campaign.sum {
            return Err(format!("shard {share} was run twice, with different results"));
        }
        Ok(())
    }

    /// The numbers that are missing, as ranges.
    pub(crate) fn missing(&self) -> Vec<String> {
        share::missing(self.parts.keys().copied(), self.count)
    }

    /// The campaign as if one machine had run it.
    pub(crate) fn whole(&self) -> Campaign {
        let mut whole = Campaign::default();
        for part in self.parts.values() {
            whole.merge(part.clone());
        }
        whole
    }
}

mod as_text {
    use concord_campaigns::sim::Faults;
    use serde::{Deserialize, Deserializer, Serializer, de::Error};

    pub(crate) fn serialize<S: Serializer>(faults: &Faults, out: S) -> Result<S::Ok, S::Error> {
        out.collect_str(faults)
    }

    pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Faults, D::Error> {
        String::deserialize(from)?.parse().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use concord_campaigns::sim::Protocol;

    use super::*;
    use crate::sim::campaign;

    fn scenario() -> Scenario {
        Scenario {
            protocol: Protocol::Paxos,
            nodes: 3,
            clients: 2,
            operations: 20,
            faults: Faults::all(),
            slow_steps: false,
            weaken: None,
            fixed: None,
        }
    }

    fn shard(number: u64, count: u64) -> Shard {
        let scenario = scenario();
        let share = ShardSpec { number, count };
        let options = Options::new(23, &scenario, Faults::all()).expect("a scenario");
        let campaign = campaign::run(&scenario, share.seeds(23)).expect("a campaign");
        Shard::new(share, options, campaign)
    }

    #[test]
    fn shards_partition_the_seed_range() {
        for count in 1..30 {
            let mut next = 0;
            for number in 1..=count {
                let seeds = ShardSpec { number, count }.seeds(23);
                assert_eq!(seeds.start, next);
                next = seeds.end;
            }
            assert_eq!(next, 23);
        }

        for text in ["", "1", "0/3", "4/3", "1/0", "a/b", "1/9000000"] {
            assert!(text.parse::<ShardSpec>().is_err(), "{text}");
        }
    }

    #[test]
    fn merge_ignores_shard_order_and_duplicates() {
        let mut whole = campaign::run(&scenario(), 0..23).expect("a campaign");
        let parts: Vec<Shard> = (1..=4).map(|number| shard(number, 4)).collect();
        for order in [[0, 1, 2, 3, 0], [3, 1, 1, 0, 2], [2, 3, 0, 2, 1]] {
            let mut shards = Shards::of(parts[order[0]].clone());
            for index in &order[1..] {
                // Round-trip through JSON, as `concord merge` does.
                let text = serde_json::to_string(&parts[*index]).expect("JSON");
                let read = serde_json::from_str(&text).expect("a shard");
                assert_eq!(shards.add(read), Ok(()));
            }
            assert!(shards.missing().is_empty());
            let merged = shards.whole();
            whole.elapsed = merged.elapsed;
            whole.hash = None;
            assert_eq!(merged, whole);
        }
    }

    #[test]
    fn merge_rejects_mismatched_and_lists_missing_shards() {
        let mut shards = Shards::of(shard(2, 9));
        shards.add(shard(6, 9)).expect("the same campaign");
        assert_eq!(shards.missing(), ["1", "3 to 5", "7 to 9"]);

        assert!(shards.add(shard(1, 4)).is_err_and(|why| why.contains("a different campaign")));
        let mut other = shard(1, 9);
        other.options.probe = "0".into();
        assert!(shards.add(other).is_err_and(|why| why.contains("another build")));
        let mut other = shard(2, 9);
        other.campaign.sum ^= 1;
        assert!(shards.add(other).is_err_and(|why| why.contains("different results")));
    }
}
