//! The parameters of a generated history.

/// The parameters of a history.
///
/// ```
/// use consistency::history::generate::Settings;
///
/// let broken = Settings { faults: 1, faults_from: 900, ..Settings::default() };
/// assert_eq!(broken.operations, 1_000);
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Settings {
    /// Equal settings give equal histories. Default: 0.
    pub seed: u64,
    /// The number of operations called. Default: 1,000.
    pub operations: usize,
    /// The number of clients, at least one. Default: 5.
    pub clients: usize,
    /// The number of indeterminate operations in 1,000. Half of these take effect. Default: 0.
    pub unknown_per_mille: u32,
    /// The number of repeated values among 1,000 inserted ones. Default: 0, so that all values are
    /// distinct.
    pub repeated_per_mille: u32,
    /// The number of outputs replaced by wrong ones: a stale read, a lost value, two exchanged
    /// takes. A wrong output is not always a violation. Default: 0.
    pub faults: usize,
    /// The number of operations at the beginning whose outputs stay correct. Default: 0.
    pub faults_from: usize,
}

impl Default for Settings {
    fn default() -> Self {
        Self {
            seed: 0,
            operations: 1_000,
            clients: 5,
            unknown_per_mille: 0,
            repeated_per_mille: 0,
            faults: 0,
            faults_from: 0,
        }
    }
}
