//! The verdict that a report or a diagram shows.

/// The verdict of a report.
///
/// It is both `consistency::report::Finding` and `diagram::Finding`.
///
/// ```
/// # mod consistency { pub use diagram as report; }
/// assert_eq!(consistency::report::Finding::Unknown.name(), "unknown");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Finding {
    /// The history satisfies the model.
    Holds,
    /// The history violates the model.
    Violated,
    /// The check is inconclusive. This is never success.
    Unknown,
}

impl Finding {
    /// Returns `holds`, `violated` or `unknown`.
    #[must_use]
    pub const fn name(self) -> &'static str {
        match self {
            Self::Holds => "holds",
            Self::Violated => "violated",
            Self::Unknown => "unknown",
        }
    }
}
