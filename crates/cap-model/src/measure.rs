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
//! 6. The pairs are repeated with filled caches. A pair keeps its worst result. Availability and
//!    latency are those of the first run.
//! 7. The partition lasts until the timers have fired. If one side cannot reach another, its
//!    earliest update is paired with an observation there at any later time. If links are missing
//!    within a side, the pairs are repeated after a minute and at the end, provided that other
//!    nodes respond by then.
//! 8. For the [`Row`]s, a client also tries the other nodes of its side.
//! 9. All this is repeated for each of `Settings::seeds`, unless no node made a random choice.

mod table;
pub use table::Row;

use alloc::boxed::Box;
use alloc::vec::Vec;

use objects::Model;
use transport::NodeId;

use crate::client::Client;
use crate::evidence::{Answered, Finding, Splice, Unanswered};
use crate::long_partition::{partitioned, probe, upstream};
use crate::subject::OutputOf;
use crate::timeline::{Pace, Timeline};
use crate::{Adversary, CapError, Harness, Operation, Settings, Shape, Side, Subject, Witness};

pub use crate::classification::{Availability, Consistency, Latency};

/// The extra delay of a late message, in link delays. It is too short to trigger failure detection.
const LATE_DELAYS: u64 = 10;

/// The measured behaviour of a subject under one partition shape. It prints as a table of its rows.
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
    /// The number of seeds that were run.
    pub seeds: u32,
    /// The results for each side and operation, over all seeds.
    pub rows: Vec<Row>,
    /// Each operation at each node, in the first seed.
    pub trials: Vec<Trial<M::Output>>,
    /// Each pair of an update and an observation that both completed, with its worst result in any
    /// seed.
    pub pairs: Vec<Pair<M>>,
    /// The classes of the trials and pairs: each operation on each side.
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

/// The runs of one shape with one seed.
pub(crate) struct Runs<M: Model> {
    pub(crate) trials: Vec<Trial<M::Output>>,
    /// Sorted by the node of the update, and then by that of the observation.
    pub(crate) pairs: Vec<Pair<M>>,
    /// Whether a node made a random choice before or during a trial.
    is_random: bool,
}

impl<S: Subject> Adversary<'_, S> {
    /// Measures what clients see while only the links of `shape` work.
    ///
    /// Cost for each seed: a few trials per node and per pair of nodes. A side that does not serve
    /// an operation also runs twice until its timers have fired.
    ///
    /// # Errors
    ///
    /// The shape has a different number of nodes; a limit is exceeded; the process violates the
    /// contract; or the cluster reaches no steady state with one of the seeds.
    pub fn measure(&self, shape: &Shape) -> Result<Measurement<S::Model>, CapError> {
        let subject = self.base().subject();
        let settings = self.base().settings();
        let mut rows = Vec::new();
        for side in shape.sides() {
            rows.extend(Operation::BOTH.map(|it| Row::new(side, it, subject.operation_name(it))));
        }

        let mut runs = self.measure_seed(shape, &mut rows)?;
        let seeds = if runs.is_random { settings.seeds.max(1) } else { 1 };
        for offset in 1..seeds {
            let seed = settings.seed.wrapping_add(offset.into());
            let adversary = Adversary::new(subject, &Settings { seed, ..*settings })?;
            let other = adversary.measure_seed(shape, &mut rows)?;
            other.pairs.into_iter().for_each(|pair| runs.keep_worst(pair));
        }

        let Runs { trials, pairs, .. } = runs;
        let cells = summarize(shape, &trials, &pairs, settings);
        Ok(Measurement { shape: shape.clone(), seeds, rows, trials, pairs, cells })
    }

    /// Runs steps 2 to 8, and adds the clients to the rows.
    fn measure_seed(&self, shape: &Shape, rows: &mut [Row]) -> Result<Runs<S::Model>, CapError> {
        let mut runs = self.run_seed(shape, LATE_DELAYS)?;
        self.outlast_between_sides(shape, &mut runs)?;
        self.outlast_within_sides(shape, &mut runs)?;

        let cut = partitioned(self.base(), shape)?;
        for row in rows {
            let Row { side, operation, .. } = *row;
            row.consistency = row.consistency.max(worst(&runs.pairs, operation, side));

            let is_in_row =
                |trial: &&Trial<_>| trial.operation == operation && side.contains(trial.node);
            let trials = runs.trials.iter().filter(is_in_row);
            let is_served = trials.clone().any(|trial| trial.result.is_ok());
            for Trial { node, result, .. } in trials {
                // Other nodes make no difference if none responds, or if the client's own does so
                // before it would try them.
                let is_prompt = result.as_ref().is_ok_and(|answered| {
                    answered.requests == 1 && answered.latency_ns() < cut.settings().timeout_ns
                });
                if is_served && !is_prompt {
                    let client = Client { home: *node, reach: side };
                    row.count(&client.execute(&mut cut.clone(), operation)?);
                } else {
                    row.count(result);
                }
            }
        }
        Ok(runs)
    }

    /// Runs steps 2 to 6, with an extra delay of `late_delays` link delays in step 4. Zero skips
    /// that step.
    pub(crate) fn run_seed(
        &self,
        shape: &Shape,
        late_delays: u64,
    ) -> Result<Runs<S::Model>, CapError> {
        let all = Side::all(shape.nodes())?;
        let mut runs = self.run_pairs(&partitioned(self.base(), shape)?, all, all, late_delays)?;

        // Waiting for the horizon is expensive. So after the first warm start, a node is left out if
        // it has not responded so far, unless it now serves an observation promptly.
        let mut known = [all, all];
        for (index, (start, filled)) in self.warm_starts().enumerate() {
            let cut = partitioned(start, shape)?;
            let [updaters, served] = known;
            let mut observers = Side::EMPTY;
            for node in filled.nodes() {
                if served.contains(node) || probe(&cut, node, Operation::Observe)?.is_some() {
                    observers.insert(node);
                }
            }

            let warm = self.run_pairs(&cut, updaters, observers, late_delays)?;
            if index == 0 {
                known = Operation::BOTH.map(|operation| warm.responders(operation));
            }
            warm.pairs.into_iter().for_each(|pair| runs.keep_worst(pair));
        }
        Ok(runs)
    }

    /// Runs step 7 for each side and the sides that it cannot reach.
    fn outlast_between_sides(
        &self,
        shape: &Shape,
        runs: &mut Runs<S::Model>,
    ) -> Result<(), CapError> {
        let sides = shape.sides();
        for &update_side in &sides {
            let is_known_stale = |observe_side: Side| {
                runs.pairs.iter().any(|pair| {
                    pair.consistency == Consistency::Stale
                        && update_side.contains(pair.update_at)
                        && observe_side.contains(pair.observe_at)
                })
            };
            let mut others = sides.clone();
            others.retain(|&it| !upstream(shape, it).includes(update_side) && !is_known_stale(it));
            if others.is_empty() {
                continue;
            }

            for finding in self.outlast(shape, update_side, &others)? {
                if let Finding::Witness(Witness::NotLinearizable(splice)) = finding {
                    runs.keep_worst(Pair {
                        update_at: splice.update.client,
                        observe_at: splice.observe.client,
                        consistency: Consistency::Stale,
                        evidence: Some(splice),
                    });
                }
            }
        }
        Ok(())
    }

    /// Runs step 7 for a partial partition, in which an update may still reach every node.
    fn outlast_within_sides(
        &self,
        shape: &Shape,
        runs: &mut Runs<S::Model>,
    ) -> Result<(), CapError> {
        let all = Side::all(shape.nodes())?;
        let lacks_link = |to| {
            let mut sources = upstream(shape, Client::sticky(to).reach).nodes();
            sources.any(|from| !shape.works(from, to))
        };
        if !all.nodes().any(lacks_link) {
            return Ok(());
        }

        // Only a node that does not respond yet can begin to.
        let mut known = Operation::BOTH.map(|operation| runs.responders(operation));
        if known == [all, all] {
            return Ok(());
        }

        let cut = partitioned(self.warmest(), shape)?;
        let mut timeline = Timeline::new(&cut, all, Pace::Rationed);
        while timeline.harness.now() < timeline.punctual_end() && timeline.step()? {}
        let pairs = self.pairs_if_changed(&timeline.harness, &mut known)?;
        pairs.into_iter().for_each(|pair| runs.keep_worst(pair));

        let is_violated = |timeline: &Timeline<'_, S>, known: &mut [Side; 2]| {
            let pairs = self.pairs_if_changed(&timeline.harness, known)?;
            Ok::<_, CapError>(pairs.iter().any(|pair| pair.evidence.is_some()))
        };
        let mut last = timeline.clone();
        while last.step()? {}
        if !is_violated(&last, &mut known.clone())? {
            return Ok(());
        }

        // Find the first step with a violation, and run up to it again with punctual timers.
        while timeline.step()? && !is_violated(&timeline, &mut known)? {}
        let mut punctual = Timeline::new(&cut, all, Pace::Punctual { end: timeline.harness.now() });
        while punctual.step()? {}
        let pairs = self.run_pairs(&punctual.harness, all, all, 0)?.pairs;
        pairs.into_iter().for_each(|pair| runs.keep_worst(pair));
        Ok(())
    }

    /// Runs step 3, unless the nodes that serve each operation are the `known` ones. Updates those.
    fn pairs_if_changed(
        &self,
        cut: &Harness<'_, S>,
        known: &mut [Side; 2],
    ) -> Result<Vec<Pair<S::Model>>, CapError> {
        let mut responders = [Side::EMPTY; 2];
        for (operation, responders) in Operation::BOTH.into_iter().zip(&mut responders) {
            for node in (0..cut.shape().nodes()).map(NodeId) {
                if probe(cut, node, operation)?.is_some() {
                    responders.insert(node);
                }
            }
        }

        if core::mem::replace(known, responders) == responders {
            return Ok(Vec::new());
        }
        let [updaters, observers] = responders;
        Ok(self.run_pairs(cut, updaters, observers, 0)?.pairs)
    }

    /// Runs steps 3 and 4 in a partitioned cluster, for the clients of these nodes.
    fn run_pairs(
        &self,
        cut: &Harness<'_, S>,
        updaters: Side,
        observers: Side,
        late_delays: u64,
    ) -> Result<Runs<S::Model>, CapError> {
        let mut runs = Runs { trials: Vec::new(), pairs: Vec::new(), is_random: false };

        // Observations run first, because updates are paired only with the nodes that serve them.
        for node in observers.nodes() {
            let mut observed = cut.clone();
            let result = Client::sticky(node).execute(&mut observed, Operation::Observe)?;
            runs.is_random |= observed.has_chosen();
            runs.trials.push(Trial { operation: Operation::Observe, node, result });
        }
        let observers = runs.responders(Operation::Observe);

        for node in updaters.nodes() {
            let mut updated = cut.clone();
            let result = Client::sticky(node).execute(&mut updated, Operation::Update)?;
            if let Ok(update) = &result {
                for observer in observers.nodes() {
                    let pair = self.pair_of(&updated, update, observer)?;
                    let is_linearizable =
                        |pair: &Pair<_>| pair.consistency == Consistency::Linearizable;
                    let late = if late_delays > 0 && pair.as_ref().is_some_and(is_linearizable) {
                        self.late_pair(cut, node, observer, late_delays)?
                    } else {
                        None
                    };
                    runs.pairs.extend(late.filter(|late| !is_linearizable(late)).or(pair));
                }
            }
            runs.is_random |= updated.has_chosen();
            runs.trials.push(Trial { operation: Operation::Update, node, result });
        }

        runs.trials.sort_by_key(|trial| (trial.operation, trial.node));
        Ok(runs)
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

impl<M: Model> Runs<M> {
    /// Takes the pair of a further run if it is worse, or if it is a violation that only that run
    /// has.
    fn keep_worst(&mut self, other: Pair<M>) {
        let clients = |pair: &Pair<M>| (pair.update_at, pair.observe_at);
        let pairs = &mut self.pairs;
        match pairs.binary_search_by_key(&clients(&other), clients) {
            Ok(index) if other.consistency > pairs[index].consistency => pairs[index] = other,
            Err(index) if other.evidence.is_some() => pairs.insert(index, other),
            _ => {}
        }
    }

    /// The nodes that completed the operation.
    fn responders(&self, operation: Operation) -> Side {
        let mut nodes = Side::EMPTY;
        for trial in &self.trials {
            if trial.operation == operation && trial.result.is_ok() {
                nodes.insert(trial.node);
            }
        }
        nodes
    }
}

/// The worst result of a pair with this operation on this side.
fn worst<M: Model>(pairs: &[Pair<M>], operation: Operation, side: Side) -> Option<Consistency> {
    let touches = |pair: &&Pair<M>| {
        side.contains(match operation {
            Operation::Update => pair.update_at,
            _ => pair.observe_at,
        })
    };
    pairs.iter().filter(touches).map(|pair| pair.consistency).max()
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
            cells.push(Cell {
                operation,
                side,
                availability: Availability::of_side(side, answering, shape, is_sticky),
                latency: fastest.zip(slowest),
                consistency: worst(pairs, operation, side),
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
