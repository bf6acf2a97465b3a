//! CAP and PACELC, derived for one operation from two measurements: the answers to its clients on
//! every split, and the increase of its latency when links become slower. Nothing is declared, and
//! no system has a label.
//!
//! # Definitions
//!
//! Abadi (2012) asks two questions: if there is a partition, availability or consistency; else,
//! latency or consistency? This module answers them for one operation at a time (Kleppmann 2015),
//! on the model of Gilbert and Lynch (2002), as Golab proves them (2018).
//!
//! *In a partition.* On every split into two sides, a client at every node asks the nodes that it
//! can reach on its side. For each update and each observation that were answered on different
//! sides, the adversary splices the two runs and the checker judges the pair.
//!
//! | observation | word |
//! |---|---|
//! | the operation *pays* for a pair that is not linearizable | `PA`, with the history |
//! | else, some client got no answer | `PC`, with the silence: a proof or a bound |
//! | else (the other operation pays for both) | `PA`, and nothing given up |
//!
//! *Payment* for a broken pair, of an update at `a` and an observation at `b`: each operation pays
//! that was answered at `a` **and** at `b`, on both sides of the same split. It cannot have known
//! the other side's operations. Refusing it on one of the two sides would have avoided the broken
//! pair, and left it available on the other. If neither was answered on both sides, the observation
//! pays, because its answer is the wrong one. So with writes to two of three nodes and reads from
//! one, reads are `PA` and writes, which no minority can make, are `PC`; with writes to one and
//! reads from two it is the other way round.
//!
//! An operation may pay and be unanswered elsewhere: it then *gives up both*, and the claim reports
//! that.
//!
//! *Else.* In the whole cluster, delays are injected between zones. The *delay sensitivity* of a
//! client is the increase of its latency for each unit of delay. The word is that of the median
//! client. A client at another node may be affected more, so the greatest sensitivity is reported
//! too.
//!
//! | slope | word | Kleppmann's |
//! |---|---|---|
//! | 0 | `EL` | O(0), or O(d_zone) if it grows with the delays inside a zone |
//! | at least 1: one way across | `EC` | O(d_wan), or O(d) without zones |
//! | between | the number | |
//!
//! # Rules
//!
//! 1. *Every claim is confirmed or doubted.* The checker judges a history again, and its run is
//!    repeated on a cluster of its own; a silence is repeated with twice the horizon. The controls
//!    must be clear, else nothing is confirmed: an adversary that finds witnesses everywhere proves
//!    nothing.
//! 2. *A slope needs two delays*: the latency at a single delay cannot distinguish a timer from a
//!    link.
//! 3. *The lower bound is a check.* Lipton and Sandberg (1988) and Attiya and Welch (1994): where
//!    reads see all completed writes, the sum of the slopes of the two operations is at least 1. A
//!    measurement below that, in a cluster without a broken history, is doubted.
//! 4. *The client's path counts.* An answer from another node than the client's own takes one delay
//!    there and one back in addition.
//!
//! Availability here is the theorem's: an answer within the horizon, at every node that has not failed.
//! The share of clients answered within an agreed time is another quantity:
//! [`PartitionHalf::answered_within`].

mod claim;
pub use claim::Claim;

mod confirm;

mod delay;
pub use delay::{ElseChoice, ElseHalf, Injection, Order, Point, STEPS_NS, Sensitivity, Slope};

mod doubt;
pub use doubt::Doubt;

mod early;
pub use early::{Early, Inversion};

mod partition;
pub use partition::{Asking, Broken, PartitionChoice, PartitionHalf};

use alloc::vec::Vec;
use core::fmt;

use objects::Model;

use crate::{Adversary, CapError, Operation, Settings, Subject};

/// The derived claims: the properties that each of the two operations gives up.
///
/// ```
/// use cap_model::pacelc::{Injection, derive};
/// use cap_model::{Adversary, Operation, Settings, sample::SampleStore};
/// // Every write to all three nodes, and reads where the client is.
/// let subject = SampleStore::write_all(3)?;
/// let adversary = Adversary::new(&subject, &Settings::default())?;
/// let derivation = derive(&adversary, &Injection::uniform(3)?)?;
/// let [write, read] = &derivation.claims;
/// assert_eq!((write.words().as_str(), read.words().as_str()), ("PC/EC", "PA/EL"));
/// assert!(write.is_confirmed() && read.is_confirmed());
/// // No cut makes the reads wrong, because no write is answered then …
/// assert!(read.partition.broken.is_none());
/// // … but without a cut they are: one read sees a write under way, and a later one does not.
/// assert!(read.otherwise.early.is_some());
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Derivation<M: Model> {
    /// The update, then the observation.
    pub claims: [Claim<M>; 2],
    /// The number of controls, in which no witness may be found.
    pub controls: usize,
    /// The number of controls with a witness. If there is one, no claim is confirmed.
    pub controls_refuted: usize,
}

/// [`derive()`] with the default [`Settings`], and the same delay on every link.
///
/// # Errors
///
/// Those of [`Adversary::new`] and [`derive()`].
///
/// ```
/// use cap_model::{pacelc::classify, sample::SampleStore};
/// let derivation = classify(&SampleStore::local(3)?)?;
/// assert!(derivation.to_string().starts_with("update PA/EL: "));
/// # Ok::<(), cap_model::CapError>(())
/// ```
pub fn classify<S: Subject>(subject: &S) -> Result<Derivation<S::Model>, CapError> {
    let adversary = Adversary::new(subject, &Settings::default())?;
    derive(&adversary, &Injection::uniform(subject.nodes())?)
}

/// Derives the properties that each operation of the adversary's subject gives up.
///
/// Cost: the controls; for each split two runs for each node, and four more for each pair of clients that
/// were both answered, until there is a witness; in the whole cluster two runs for each node and injected
/// delay, and two for each pair of nodes.
///
/// # Errors
///
/// The injection is of another number of nodes, or its delays are too long for the horizon; the
/// cluster broke a limit. An error in one case of a split becomes a doubt of the claims.
pub fn derive<S: Subject>(
    adversary: &Adversary<'_, S>,
    injection: &Injection,
) -> Result<Derivation<S::Model>, CapError> {
    let controls = adversary.controls()?;
    let is_refuted = |finding: &crate::Finding<S::Model>| !finding.is_clear();
    let refuted = controls.iter().filter(|control| is_refuted(&control.finding));
    let controls_refuted = refuted.count();
    let split = partition::measure(adversary)?;
    let whole = delay::measure(adversary, injection)?;
    let claim = |operation, partition, otherwise| Claim {
        operation,
        partition,
        otherwise,
        doubts: Vec::new(),
    };
    let ([update_cut, observe_cut], [update, observe]) = (split.halves, whole.halves());
    let mut claims = [
        claim(Operation::Update, update_cut, update),
        claim(Operation::Observe, observe_cut, observe),
    ];
    let keeps_bound = claim::keeps_bound(&claims);
    for claim in &mut claims {
        let mut doubts = Vec::new();
        if controls_refuted > 0 {
            let count = controls_refuted;
            doubts.push(Doubt::ControlsRefuted { count });
        }
        if !keeps_bound {
            doubts.push(Doubt::BelowBound);
        }
        doubts.extend(split.doubts.iter().cloned());
        doubts.extend(confirm::doubts(adversary, claim)?);
        claim.doubts = doubts;
    }
    Ok(Derivation { claims, controls: controls.len(), controls_refuted })
}

impl<M: Model> Derivation<M> {
    /// The claim about an operation; `None` for a preparation.
    #[must_use]
    pub fn claim(&self, operation: Operation) -> Option<&Claim<M>> {
        self.claims.iter().find(|claim| claim.operation == operation)
    }
}

/// One line for each claim, with its evidence and doubts.
impl<M: Model> fmt::Display for Derivation<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [update, observe] = &self.claims;
        write!(f, "{update}\n{observe}")
    }
}
