//! Measurement of availability, latency and consistency under one partition *shape* (set of working
//! links).
//!
//! # Method
//!
//! 1. Each node has a sticky client, which uses only that node. So a side on which only the leader
//!    responds is reported as leader-bound, although a client that tries all nodes would find the
//!    leader.
//! 2. Each trial starts from a clone of the cluster in its steady state, and fails the links that
//!    the shape excludes.
//! 3. For each pair of nodes that responded, an update at one is followed immediately by an
//!    observation (such as a read) at the other. If that is not linearizable, the observation is
//!    repeated after `Settings::settle_ns`, which gives the update time to propagate.
//! 4. If it is linearizable, the pair is repeated with messages to the observer delayed. With
//!    uniform delays, even a node outside the write quorum would have the update by the time it
//!    returns.
//! 5. A [lagging](Shape::lagging) node is isolated beforehand, so that it misses another client's
//!    *preparation*: a setup operation, such as opening a session.
//! 6. If the observation is read-only, the pairs are repeated after one at each node, which may
//!    have filled caches. A pair keeps its worse result. Availability and latency are those of the
//!    first run.

use alloc::boxed::Box;
use alloc::vec::Vec;

use objects::Model;
use transport::NodeId;

use crate::client::Client;
use crate::evidence::{Answered, Finding, Splice, Unanswered};
use crate::subject::OutputOf;
use crate::{Adversary, CapError, Harness, Operation, Settings, Shape, Side, Subject, Witness};

pub use crate::classification::{Availability, Consistency, Latency};

/// The extra delay of a late message, in link delays. It is too short to trigger failure detection.
const LATE_DELAYS: u64 = 10;

/// The measured behaviour of a subject under one partition shape.
///
/// ```
/// use cap_model::measure::Availability;
/// use cap_model::transport::NodeId;
/// use cap_model::{Adversary, Operation, Settings, Shape, Side, sample::SampleStore};
/// let subject = SampleStore::majority(3)?;
/// let adversary = Adversary::new(&subject, &Settings::default())?;
/// let isolated = Side::of([NodeId(0)])?;
/// let measured = adversary.measure(&Shape::split(3, isolated)?)?;
/// let availability = |side| measured.cell(Operation::Update, side).unwrap().availability;
/// assert_eq!(availability(isolated), Availability::None);
/// assert_eq!(availability(isolated.complement(3)), Availability::Side(isolated.complement(3)));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Measurement<M: Model> {
    /// The shape.
    pub shape: Shape,
    /// Each operation at each node.
    pub trials: Vec<Trial<M::Output>>,
    /// Each pair of an update and an observation that both completed.
    pub pairs: Vec<Pair<M>>,
    /// The summary: each operation on each side.
    pub cells: Vec<Cell>,
}

/// The result of one operation at one node.
///
/// ```
/// # use cap_model::{Adversary, Settings, Shape, sample::SampleStore};
/// # let subject = SampleStore::local(3)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// let measured = adversary.measure(&Shape::whole(3)?)?;
/// assert_eq!(measured.trials.len(), 6);
/// assert!(measured.trials.iter().all(|trial| trial.result.is_ok()));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Trial<O> {
    /// The operation.
    pub operation: Operation,
    /// The only node that the client contacted.
    pub node: NodeId,
    /// The response, or the reason why there is none.
    pub result: Result<Answered<O>, Unanswered>,
}

/// Whether an observation at one node saw a completed update at another.
///
/// ```
/// # use cap_model::measure::Consistency;
/// # use cap_model::sample::SampleStore;
/// # use cap_model::{Adversary, Settings, Shape};
/// # let subject = SampleStore::local(2)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// // This store replicates asynchronously, so other nodes see updates late.
/// let measured = adversary.measure(&Shape::whole(2)?)?;
/// let elsewhere = measured.pairs.iter().filter(|pair| pair.update_at != pair.observe_at);
/// assert!(elsewhere.into_iter().all(|pair| pair.consistency == Consistency::Lagging));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Pair<M: Model> {
    /// The node that received the update.
    pub update_at: NodeId,
    /// The node that received the observation.
    pub observe_at: NodeId,
    /// The result.
    pub consistency: Consistency,
    /// The last two operations that were not linearizable.
    pub evidence: Option<Box<Splice<M>>>,
}

/// The availability, latency and consistency of one operation on one side of a shape.
///
/// ```
/// # use cap_model::measure::Latency;
/// # use cap_model::sample::SampleStore;
/// # use cap_model::{Adversary, Operation, Settings, Shape, Side};
/// # let subject = SampleStore::majority(3)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// let measured = adversary.measure(&Shape::whole(3)?)?;
/// let cell = measured.cell(Operation::Update, Side::all(3)?).unwrap();
/// let (fastest, slowest) = cell.latency.unwrap();
/// assert_eq!((fastest.link_delays, slowest.link_delays), (Some(2), Some(2)));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct Cell {
    /// The operation.
    pub operation: Operation,
    /// The side of its clients.
    pub side: Side,
    /// The availability for these clients.
    pub availability: Availability,
    /// The fastest and the slowest response.
    pub latency: Option<(Latency, Latency)>,
    /// The worst result of a pair with this operation on this side, or `None` if no pair completed.
    pub consistency: Option<Consistency>,
}

/// The runs of one shape, from a cold or a warm cluster.
struct Runs<M: Model> {
    trials: Vec<Trial<M::Output>>,
    /// Sorted by the node of the update, and then by that of the observation.
    pairs: Vec<Pair<M>>,
}

impl<S: Subject> Adversary<'_, S> {
    /// Measures one shape. Cost: up to 4 × nodes trials, and 4 × nodes² pairs.
    ///
    /// # Errors
    ///
    /// The shape has a different number of nodes; a limit is exceeded; or the process violates the
    /// contract.
    pub fn measure(&self, shape: &Shape) -> Result<Measurement<S::Model>, CapError> {
        self.measure_with(shape, LATE_DELAYS)
    }

    /// Like `measure`, with an extra delay of `late_delays` link delays in step 4. Zero skips that
    /// step.
    pub(crate) fn measure_with(
        &self,
        shape: &Shape,
        late_delays: u64,
    ) -> Result<Measurement<S::Model>, CapError> {
        let Runs { trials, mut pairs } = self.run_shape(self.base(), shape, late_delays)?;

        let warm = self.warm().and_then(|warm| self.run_shape(warm, shape, late_delays).ok());
        for warm in warm.into_iter().flat_map(|runs| runs.pairs) {
            let clients = |pair: &Pair<S::Model>| (pair.update_at, pair.observe_at);
            match pairs.binary_search_by_key(&clients(&warm), clients) {
                Ok(index) if warm.consistency > pairs[index].consistency => pairs[index] = warm,
                // Only a warm node serves this observation.
                Err(index) if warm.evidence.is_some() => pairs.insert(index, warm),
                _ => {}
            }
        }

        let cells = summarize(shape, &trials, &pairs, self.base().settings());
        Ok(Measurement { shape: shape.clone(), trials, pairs, cells })
    }

    /// Runs steps 2 to 5 from one start.
    fn run_shape(
        &self,
        start: &Harness<'_, S>,
        shape: &Shape,
        late_delays: u64,
    ) -> Result<Runs<S::Model>, CapError> {
        let mut cut = start.clone();
        if let Some(node) = shape.lagging() {
            crate::client::prepare_without(&mut cut, node)?;
        }
        cut.cut(shape)?;

        let all = Side::all(shape.nodes())?;
        let mut trials = Vec::new();
        let mut pairs = Vec::new();
        let mut observers = Side::EMPTY;

        // Observations run first, because updates are paired only with the nodes that serve them.
        for node in all.nodes() {
            let result = Client::sticky(node).execute(&mut cut.clone(), Operation::Observe)?;
            if result.is_ok() {
                observers.insert(node);
            }
            trials.push(Trial { operation: Operation::Observe, node, result });
        }

        for node in all.nodes() {
            let mut updated = cut.clone();
            let result = Client::sticky(node).execute(&mut updated, Operation::Update)?;
            if let Ok(update) = &result {
                for observer in observers.nodes() {
                    let pair = self.pair_of(&updated, update, observer)?;
                    let is_linearizable =
                        |pair: &Pair<_>| pair.consistency == Consistency::Linearizable;
                    let late = if late_delays > 0 && pair.as_ref().is_some_and(is_linearizable) {
                        self.late_pair(&cut, node, observer, late_delays)?
                    } else {
                        None
                    };
                    pairs.extend(late.filter(|late| !is_linearizable(late)).or(pair));
                }
            }
            trials.push(Trial { operation: Operation::Update, node, result });
        }

        trials.sort_by_key(|trial| (trial.operation, trial.node));
        Ok(Runs { trials, pairs })
    }

    /// Repeats a pair with the messages to the observer delayed.
    fn late_pair(
        &self,
        cut: &Harness<'_, S>,
        node: NodeId,
        observer: NodeId,
        late_delays: u64,
    ) -> Result<Option<Pair<S::Model>>, CapError> {
        let late_ns = late_delays.saturating_mul(cut.settings().link_delay_ns);
        let mut late = cut.clone();
        late.delay_links(|_, to| if to == observer { late_ns } else { 0 });
        match Client::sticky(node).execute(&mut late, Operation::Update)? {
            Ok(update) => self.pair_of(&late, &update, observer),
            Err(_) => Ok(None),
        }
    }

    /// Classifies a pair by observing immediately and, if necessary, after the settling time.
    fn pair_of(
        &self,
        updated: &Harness<'_, S>,
        update: &Answered<OutputOf<S>>,
        observer: NodeId,
    ) -> Result<Option<Pair<S::Model>>, CapError> {
        let mut evidence = None;
        let delays_ns = [1, self.base().settings().settle_ns.max(1)];
        for (delay_ns, level) in
            delays_ns.into_iter().zip([Consistency::Linearizable, Consistency::Lagging])
        {
            let mut after = updated.clone();
            after.run_until(update.at.plus_nanos(delay_ns))?;
            let observe = Client::sticky(observer).execute(&mut after, Operation::Observe)?;
            let Ok(observe) = observe else {
                // If the immediate observation got no response, the pair has no result. If only the
                // later one got none, the first violation counts.
                if evidence.is_none() {
                    return Ok(None);
                }
                break;
            };

            match self.check_history(update.clone(), observe, 0)? {
                Finding::Witness(Witness::NotLinearizable(splice)) => evidence = Some(splice),
                _ => {
                    return Ok(Some(Pair {
                        update_at: update.client,
                        observe_at: observer,
                        consistency: level,
                        evidence,
                    }));
                }
            }
        }

        Ok(Some(Pair {
            update_at: update.client,
            observe_at: observer,
            consistency: Consistency::Stale,
            evidence,
        }))
    }
}

/// Summarizes the trials and pairs as one cell per operation and side.
fn summarize<M: Model>(
    shape: &Shape,
    trials: &[Trial<M::Output>],
    pairs: &[Pair<M>],
    settings: &Settings,
) -> Vec<Cell> {
    // Availability is sticky if updates are missed, but never at the node that executed them.
    let is_violation = |pair: &Pair<M>| pair.consistency > Consistency::Linearizable;
    let is_sticky = pairs.iter().any(is_violation)
        && !pairs.iter().any(|pair| pair.update_at == pair.observe_at && is_violation(pair));

    let mut cells = Vec::new();
    for operation in Operation::BOTH {
        let of_operation = trials.iter().filter(|trial| trial.operation == operation);
        let answered: Vec<(NodeId, Latency)> = of_operation
            .filter_map(|trial| {
                let answered = trial.result.as_ref().ok()?;
                Some((trial.node, Latency::new(answered.latency_ns(), settings)))
            })
            .collect();
        let mut answering = Side::EMPTY;
        answered.iter().for_each(|(node, _)| answering.insert(*node));

        for side in shape.sides() {
            let on_side = answered.iter().filter(|(node, _)| side.contains(*node));
            let fastest = on_side.clone().map(|(_, latency)| *latency).min();
            let slowest = on_side.map(|(_, latency)| *latency).max();
            let touches = |pair: &&Pair<M>| {
                side.contains(match operation {
                    Operation::Update => pair.update_at,
                    _ => pair.observe_at,
                })
            };
            let seen = pairs.iter().filter(touches).map(|pair| pair.consistency);
            cells.push(Cell {
                operation,
                side,
                availability: Availability::of_side(side, answering, shape, is_sticky),
                latency: fastest.zip(slowest),
                consistency: seen.max(),
            });
        }
    }
    cells
}

impl<M: Model> Measurement<M> {
    /// The cell of an operation on a side.
    #[must_use]
    pub fn cell(&self, operation: Operation, side: Side) -> Option<&Cell> {
        let mut cells = self.cells.iter();
        cells.find(|cell| cell.operation == operation && cell.side == side)
    }
}
