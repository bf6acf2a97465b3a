//! Network models.

/// The delivery guarantees of the modelled network.
#[derive(Clone, Copy, Debug, Default, Eq, PartialEq)]
#[non_exhaustive]
pub enum Network {
    /// Messages may be reordered. Each arrives once, unless it is
    /// [lost](crate::Explorer::with_losses) or [duplicated](crate::Explorer::with_repeats).
    #[default]
    Unordered,
    /// Messages from one node to another arrive in order.
    Fifo,
    /// A sent message can arrive at any later time, any number of times, or never. This covers
    /// unlimited loss and duplication, as in most TLA+ specifications.
    Everlasting,
}
