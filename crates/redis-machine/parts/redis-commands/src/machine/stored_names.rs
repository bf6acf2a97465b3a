//! Tests of the names under which log entries and snapshots store the variants of an enum.

use super::values::Elements;
use crate::Eviction;

#[test]
fn representations_keep_their_names() {
    for name in ["list", "hash", "hash-large", "set", "set-large", "zset", "zset-indexed", "stream"]
    {
        let value = Elements::new(name.as_bytes()).expect(name);
        let names: &[&str] = match value {
            Elements::List(_) => &["list"],
            Elements::Hash(_) => &["hash", "hash-large"],
            Elements::Set(_) => &["set", "set-large"],
            Elements::SortedSet(_) => &["zset", "zset-indexed"],
            Elements::Stream(_) => &["stream"],
        };
        assert!(names.contains(&name), "{name}: {value:?}");
        assert_eq!(value.form(), name);
    }
}

#[test]
fn eviction_policies_keep_their_names() {
    for policy in [
        Eviction::None,
        Eviction::AllLru,
        Eviction::AllRandom,
        Eviction::VolatileLru,
        Eviction::VolatileRandom,
        Eviction::VolatileTtl,
    ] {
        let name = match policy {
            Eviction::None => "noeviction",
            Eviction::AllLru => "allkeys-lru",
            Eviction::AllRandom => "allkeys-random",
            Eviction::VolatileLru => "volatile-lru",
            Eviction::VolatileRandom => "volatile-random",
            Eviction::VolatileTtl => "volatile-ttl",
        };
        assert_eq!((policy.name(), Eviction::from_name(name)), (name, Some(policy)));
    }
}
