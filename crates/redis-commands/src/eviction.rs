//! Eviction policies and the memory limit.

/// Which keys leave when memory is full.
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
    /// None: commands that could need more memory are refused.
    #[default]
    None,
    /// Those that were used least recently.
    AllLru,
    /// Any.
    AllRandom,
    /// Of those with a deadline, the ones that were used least recently.
    VolatileLru,
    /// Any with a deadline.
    VolatileRandom,
    /// Those whose deadlines come first.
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
    /// The policy that Redis calls so in `maxmemory-policy`.
    #[must_use]
    pub fn from_name(name: &str) -> Option<Self> {
        NAMES.iter().find(|known| known.0 == name).map(|known| known.1)
    }

    /// Its name in Redis.
    #[must_use]
    pub fn name(self) -> &'static str {
        NAMES.iter().find(|known| known.1 == self).map_or("noeviction", |known| known.0)
    }

    /// The names of all policies.
    pub fn names() -> impl Iterator<Item = &'static str> {
        NAMES.iter().map(|known| known.0)
    }

    #[doc(hidden)]
    pub const fn is_lru(self) -> bool {
        matches!(self, Self::AllLru | Self::VolatileLru)
    }
}

/// How much memory the keys may need, and which of them leave then.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
pub struct Memory {
    /// Zero: any.
    pub bytes_max: usize,
    /// The eviction policy.
    pub eviction: Eviction,
}
