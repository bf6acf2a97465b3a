//! The `Price` trait: additive node costs for finding a cheapest quorum.

/// A non-negative cost of a node. The price of a quorum is the sum over its nodes.
///
/// Implemented for `u64` and `f64`. Implement it for a rational type to get exact fractional
/// results.
///
/// ```
/// use quorum::Price;
/// assert_eq!(u64::ZERO.plus(2).plus(3), 5);
/// assert_eq!(u64::MAX.plus(1), u64::MAX);
/// ```
pub trait Price: Copy + PartialOrd {
    /// The additive identity.
    const ZERO: Self;

    /// Adds two prices. Must not panic, and must not return less than either operand.
    #[must_use]
    fn plus(self, other: Self) -> Self;
}

impl Price for u64 {
    const ZERO: Self = 0;

    /// Saturates at [`u64::MAX`].
    fn plus(self, other: Self) -> Self {
        self.saturating_add(other)
    }
}

impl Price for f64 {
    const ZERO: Self = 0.0;

    fn plus(self, other: Self) -> Self {
        self + other
    }
}
