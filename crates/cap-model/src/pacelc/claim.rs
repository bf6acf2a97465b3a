//! The PACELC class of one operation.

use alloc::vec::Vec;
use core::fmt;

use objects::Model;

use super::{Doubt, ElseHalf, PartitionHalf};
use crate::Operation;

/// The PACELC class of one operation, with its evidence.
///
/// ```
/// # use cap_model::pacelc::{Injection, PartitionChoice, derive};
/// # use cap_model::{Adversary, Settings, sample::SampleStore};
/// # let subject = SampleStore::local(3)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// let derivation = derive(&adversary, &Injection::uniform(3)?)?;
/// for claim in &derivation.claims {
///     assert_eq!(claim.partition.choice(), PartitionChoice::Availability);
///     assert_eq!(claim.notation(), "PA/EL");
///     assert!(claim.doubts.is_empty());
/// }
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Claim<M: Model> {
    /// The operation.
    pub operation: Operation,
    /// The behaviour under a partition: `PA` or `PC`.
    pub partition: PartitionHalf<M>,
    /// The behaviour without a partition: `EL` or `EC`.
    pub otherwise: ElseHalf<M>,
    /// The reasons why the class is not confirmed; empty if it is.
    pub doubts: Vec<Doubt>,
}

impl<M: Model> Claim<M> {
    /// Whether the class passed all validation checks.
    #[must_use]
    pub const fn is_confirmed(&self) -> bool {
        self.doubts.is_empty()
    }

    /// The class in PACELC notation, such as `PC/EC`. A slope between 0 and 1 is printed as a
    /// number.
    #[must_use]
    pub fn notation(&self) -> alloc::string::String {
        alloc::format!("{}/{}", self.partition.choice(), self.otherwise.choice())
    }
}

impl<M: Model> fmt::Display for Claim<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{} {}: {}; {}",
            self.operation,
            self.notation(),
            self.partition,
            self.otherwise
        )?;
        for doubt in &self.doubts {
            write!(f, "; unconfirmed: {doubt}")?;
        }
        Ok(())
    }
}

/// Checks the lower bound of Lipton and Sandberg: if every observation was linearizable, the
/// *slopes* (latency increase per unit of network delay) of the two operations add up to at
/// least 1.
pub(super) fn satisfies_bound<M: Model>(claims: &[Claim<M>; 2]) -> bool {
    let has_violation = claims.iter().any(|claim| claim.otherwise.early.is_some());
    let [update, observe] = claims;
    let slopes = [&update.otherwise.across, &observe.otherwise.across];
    let [Some(update), Some(observe)] = slopes else {
        return true;
    };

    // The median client may need only its own zone, so the bound applies to the most affected one.
    has_violation || update.greatest.value() + observe.greatest.value() >= 1.0
}
