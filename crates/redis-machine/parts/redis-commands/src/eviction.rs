//! Eviction policies and the memory limit.

/// An eviction policy (`maxmemory-policy`): which keys are removed when memory is full.
///
/// ```
/// # use redis_commands as redis_machine;
/// use redis_machine::Eviction;
/// assert_eq!(Eviction::from_name("allkeys-lru"), Some(Eviction::AllLru));
/// assert_eq!(Eviction::VolatileTtl.name(), "volatile-ttl");
/// ```
#[derive(Clone, Copy, Debug, Default, Eq, Hash, PartialEq)]
#[non_exhaustive]
pub enum Eviction {
    /// `noeviction`: commands that could need more memory are rejected.
    #[default]
    None,
    /// `allkeys-lru`: evicts the least recently used keys.
    AllLru,
    /// `allkeys-random`: evicts random keys.
    AllRandom,
    /// `volatile-lru`: evicts the least recently used keys that have an expiry time.
    VolatileLru,
    /// `volatile-random`: evicts random keys that have an expiry time.
    VolatileRandom,
    /// `volatile-ttl`: evicts the keys that expire first.
    VolatileTtl,
}

const NAMES: [(&str, Eviction); 6] = [
    ("allkeys-lru", Eviction::AllLru),
    ("allkeys-random", Eviction::AllRandom),
    ("noeviction", Eviction::None),
    ("volatile-lru", Eviction::VolatileLru),
    ("volatile-random", Eviction::VolatileRandom),
    ("volatile-ttl", Eviction::VolatileTtl),
];

impl Eviction {
    /// Parses a value of `maxmemory-policy`.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        NAMES.iter().find(|known| known.0 == name).map(|known| known.1)
    }

    /// Returns the policy's name in Redis.
    #[must_use]
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|known| known.1 == self).map_or("noeviction", |known| known.0)
    }

    /// Iterates over the names of all policies.
    pub fn names() -> impl Iterator<Item = &'static str> {
        NAMES.iter().map(|known| known.0)
    }

    #[doc(hidden)]
    pub const fn is_lru(self) -> bool {
        matches!(self, Self::AllLru | Self::VolatileLru)
    }
}

/// A memory limit with its eviction policy.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Memory {
    /// The limit in bytes, or zero for no limit.
    pub bytes_max: usize,
    /// The eviction policy.
    pub eviction: Eviction,
}

/// The memory options of one node. They apply while it leads, unless the cluster has settings of
/// its own.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct MemoryOptions {
    /// The limit in bytes that the operator has given, or zero for no limit.
    pub bytes_max: Option<usize>,
    /// The limit without that option, in a cluster that has a default limit.
    pub default_bytes_max: usize,
    /// The eviction policy.
    pub eviction: Eviction,
}

impl MemoryOptions {
    /// The limit of these options, in a cluster with or without a default limit.
    #[inline]
    pub fn resolve(self, has_default_limit: bool) -> Memory {
        let default = if has_default_limit { self.default_bytes_max } else { 0 };
        Memory { bytes_max: self.bytes_max.unwrap_or(default), eviction: self.eviction }
    }
}
