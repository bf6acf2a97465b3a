//! Guides to the simulator.

/// [outages]: crate::docs::faults#outages
///
#[doc = include_str!("../docs/campaigns.md")]
pub mod campaigns {}

#[doc = include_str!("../docs/diagrams.md")]
pub mod diagrams {}

/// [campaigns]: crate::docs::campaigns
/// [own protocol]: crate::docs::own_protocol
///
#[doc = include_str!("../docs/existing-library.md")]
pub mod existing_library {}

#[doc = include_str!("../docs/faults.md")]
pub mod faults {}

#[doc = include_str!("../docs/guarantees.md")]
pub mod guarantees {}

/// [campaigns]: crate::docs::campaigns
/// [existing library]: crate::docs::existing_library
#[doc = include_str!("../docs/stale-read.rustdoc")]
#[doc = include_str!("../docs/own-protocol.md")]
pub mod own_protocol {}

#[doc = include_str!("../docs/workloads.md")]
pub mod workloads {}
