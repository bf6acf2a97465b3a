//! Guides to the server and its differences from Redis.

#[doc = include_str!("../docs/blocking.md")]
pub mod blocking {}

/// [blocking]: crate::docs::blocking
/// [errors]: crate::docs::errors#pipelines
/// [memory]: crate::docs::memory
/// [monitoring]: crate::docs::monitoring
/// [pubsub]: crate::docs::pubsub
/// [scripts]: crate::docs::scripts
/// [sentinel]: crate::docs::errors#failover-through-sentinel
/// [time]: crate::docs::time
/// [transactions]: crate::docs::transactions
/// [`crates/concord-server/docs/recipes.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/compatibility.md")]
pub mod compatibility {}

/// [`crates/service/docs/divergence.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/divergence.md")]
pub mod divergence {}

/// [memory]: crate::docs::memory
///
#[doc = include_str!("../docs/errors.md")]
pub mod errors {}

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

/// [scripts]: crate::docs::scripts
/// [`benches/README.md`]: # "A file of the repository"
/// [default-limit]: # "crates/concord-server/docs/deploy.md in the repository"
///
#[doc = include_str!("../docs/memory.md")]
pub mod memory {}

/// [memory]: crate::docs::memory
///
#[doc = include_str!("../docs/monitoring.md")]
pub mod monitoring {}

#[doc = include_str!("../docs/pubsub.md")]
pub mod pubsub {}

/// [transactions]: crate::docs::transactions
/// [growth]: crate::docs::memory#growth-of-one-command
///
#[doc = include_str!("../docs/scripts.md")]
pub mod scripts {}

/// [`crates/replica/docs/guide.md`]: # "A file of the repository"
///
#[doc = include_str!("../docs/time.md")]
pub mod time {}

/// [memory]: crate::docs::memory
/// [scripts]: crate::docs::scripts
///
#[doc = include_str!("../docs/transactions.md")]
pub mod transactions {}

/// [time]: crate::docs::time
/// [`crates/concord-server/docs/operate.md`]: # "A file of the repository"
/// [growth]: crate::docs::memory#growth-of-one-command
///
#[doc = include_str!("../docs/upgrades.md")]
pub mod upgrades {}
