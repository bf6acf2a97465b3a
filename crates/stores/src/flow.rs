//! Flow control: the rules that keep repeated messages from crowding out progress.
//!
//! A timeout cannot distinguish a lost message from one that waits on a slow link, and a second
//! copy makes the wait longer for everyone. So a node first sends a *probe*: a small request, whose
//! reply queues behind all earlier requests and their responses. Only what is still missing after
//! that reply is sent again. A link that neither loses nor reorders messages therefore carries one
//! copy, however slow it is. No estimate of the link has to warm up, or can become outdated.
//!
//! | repeated message | waits for | module |
//! |---|---|---|
//! | request of a register operation | a probe, except for a few small writes | `registers/retransmission.rs` |
//! | page of a rejoin | a probe | `strong/rejoin.rs` |
//! | batch of overdue tombstones | a probe | `strong/repair.rs` |
//! | read repair | a later read, which serves as the probe | `partial/store.rs` |
//! | versions and stability queries of the eventual store | a probe | `eventual/in_flight.rs` |
//! | request of a purge, for which no client waits | its [`transmission_ns`] | `purge.rs` |
//!
//! Safety never depends on probes: a reordered or stale reply costs one needless copy.

/// The transmission time of one byte on the slowest supported link, 0.5 Mbit/s.
const BYTE_NS_MAX: u64 = 16_000;

/// The time that this many bytes take on the slowest supported link.
pub(crate) const fn transmission_ns(bytes: usize) -> u64 {
    (bytes as u64).saturating_mul(BYTE_NS_MAX)
}
