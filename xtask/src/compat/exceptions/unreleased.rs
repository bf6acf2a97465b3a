//! The tests of the newest release that intended changes have broken since.

use super::Change;

/// A release moves these to [`LATER_CHANGES`](super::LATER_CHANGES).
pub(super) const UNRELEASED_CHANGES: &[Change] = &[];
