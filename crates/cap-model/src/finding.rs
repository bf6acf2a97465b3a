//! Findings: the adversary's verdicts on cases, splits and controls.

use alloc::vec::Vec;
use core::fmt;

use objects::Model;
use transport::NodeId;

use crate::evidence::Answered;
use crate::{CapError, Side, Witness};

/// The adversary's findings for one split of the nodes into two sides.
///
/// ```
/// # use cap_model::{Settings, Side, refute, sample::SampleStore};
/// # use cap_model::transport::NodeId;
/// let refutation =
///     refute(&SampleStore::local(2)?, Side::of([NodeId(0)])?, &Settings::default())?;
/// assert_eq!(refutation.witnesses(), 2);
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Refutation<M: Model> {
    /// One side of the split. The remaining nodes form the other.
    pub side: Side,
    /// Every placement of the two clients, with the update on either side.
    pub cases: Vec<Case<M>>,
}

/// The result for one placement of the two clients.
///
/// ```
/// # use cap_model::{Settings, Side, refute, sample::SampleStore};
/// # use cap_model::transport::NodeId;
/// # let subject = SampleStore::local(2)?;
/// let refutation = refute(&subject, Side::of([NodeId(0)])?, &Settings::default())?;
/// let case = &refutation.cases[1]; // the reverse placement
/// assert_eq!((case.update_at, case.observe_at), (NodeId(1), NodeId(0)));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Case<M: Model> {
    /// The node of the update's client.
    pub update_at: NodeId,
    /// The node of the observation's client.
    pub observe_at: NodeId,
    /// The result.
    pub finding: Finding<M>,
}

/// The verdict on an update and a subsequent observation.
#[derive(Clone, Debug)]
pub enum Finding<M: Model> {
    /// One operation got no response, or the history is not linearizable.
    Witness(Witness<M>),
    /// Both operations completed, and the history is linearizable. Across a split, this means that
    /// they do not conflict.
    Clear {
        /// The update.
        update: Answered<M::Output>,
        /// The observation.
        observe: Answered<M::Output>,
    },
    /// There is no verdict.
    Inconclusive(CapError),
}

/// A control experiment: a case to which the theorem does not apply, so it must yield no witness.
///
/// ```
/// # use cap_model::evidence::ControlKind;
/// # use cap_model::sample::SampleStore;
/// # use cap_model::{Adversary, Settings};
/// # let subject = SampleStore::majority(1)?;
/// let controls = Adversary::new(&subject, &Settings::default())?.controls()?;
/// assert!(matches!(controls[0].kind, ControlKind::OneNode));
/// assert!(controls[0].finding.is_clear());
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Control<M: Model> {
    /// The reason why the theorem does not apply.
    pub kind: ControlKind,
    /// The node of the update's client.
    pub update_at: NodeId,
    /// The node of the observation's client.
    pub observe_at: NodeId,
    /// The result.
    pub finding: Finding<M>,
}

/// The reason why the theorem does not apply.
///
/// ```
/// assert_eq!(cap_model::evidence::ControlKind::NoPartition.to_string(), "no partition");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum ControlKind {
    /// There is only one node.
    OneNode,
    /// No link is cut.
    NoPartition,
    /// Both clients are on this side of a split, where the subject guarantees availability.
    ServedSide(Side),
    /// Messages across the split are delayed within a known bound, and none is lost. This is the
    /// positive result for partially synchronous networks.
    BoundedDelay(Side),
}

impl<M: Model> Refutation<M> {
    /// Whether every placement of the two clients has a witness.
    #[must_use]
    pub fn is_refuted(&self) -> bool {
        !self.cases.is_empty() && self.witnesses() == self.cases.len()
    }

    /// The number of placements with a witness.
    #[must_use]
    pub fn witnesses(&self) -> usize {
        let witnesses = self.cases.iter().filter_map(|case| case.finding.witness());
        witnesses.count()
    }
}

impl<M: Model> Finding<M> {
    /// The witness, if there is one.
    #[must_use]
    pub const fn witness(&self) -> Option<&Witness<M>> {
        match self {
            Self::Witness(witness) => Some(witness),
            Self::Clear { .. } | Self::Inconclusive(_) => None,
        }
    }

    /// Whether both operations completed with a linearizable history.
    #[must_use]
    pub const fn is_clear(&self) -> bool {
        matches!(self, Self::Clear { .. })
    }

    /// Takes the finding of a warm run, if only that one is not linearizable.
    pub(crate) fn replace_if_stale(&mut self, warm: Self) {
        if warm.is_stale() && !self.is_stale() {
            *self = warm;
        }
    }

    pub(crate) const fn is_stale(&self) -> bool {
        matches!(self, Self::Witness(Witness::NotLinearizable(_)))
    }
}

impl fmt::Display for ControlKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OneNode => f.write_str("one node"),
            Self::NoPartition => f.write_str("no partition"),
            Self::ServedSide(side) => write!(f, "both clients in {side}"),
            Self::BoundedDelay(side) => write!(f, "slow but bounded around {side}"),
        }
    }
}
