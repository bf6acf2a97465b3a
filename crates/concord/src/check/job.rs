//! The input of one check of a history of single operations.

use consistency::History;

use super::budget::Budget;
use super::options::Promise;
use super::part::Part;

/// A history to be held to a promise.
#[derive(Clone, Copy)]
pub(super) struct Job<'a> {
    pub(super) title: &'a str,
    pub(super) promise: Promise,
    pub(super) history: &'a History,
    pub(super) budget: &'a Budget,
    /// Whether the finding has the order of a history that holds.
    pub(super) is_order_wanted: bool,
    /// The part of a history that this is.
    pub(super) part: Option<&'a Part>,
}
