//! The partition half of PACELC: measures availability on every two-sided split, and attributes
//! each linearizability violation to an operation.
//!
//! [`pacelc`](crate::pacelc) defines the method.

use alloc::boxed::Box;
use alloc::vec::Vec;
use core::fmt;
use core::mem::discriminant;

use objects::Model;
use transport::NodeId;
use transport::internal::SortedMap;

use crate::adversary::Caches;
use crate::client::Client;
use crate::evidence::{Answered, Finding, Splice, Unanswered};
use crate::pacelc::Doubt;
use crate::subject::OutputOf;
use crate::{Adversary, CapError, Harness, Operation, Shape, Side, Subject, Witness, splits};

/// The partition half of PACELC: the results of one operation on all splits.
///
/// ```
/// # use cap_model::pacelc::{Injection, derive};
/// # use cap_model::{Adversary, Settings, sample::SampleStore};
/// # let subject = SampleStore::majority(3)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// let derivation = derive(&adversary, &Injection::uniform(3)?)?;
/// let write = &derivation.claims[0].partition;
/// // Three splits with a client at each node. Clients in the minority get no response.
/// assert_eq!(write.answered_within(u64::MAX), (6, 9));
/// // No client meets a deadline of 1 ms, because a round trip takes two link delays.
/// assert_eq!(write.answered_within(1_000_000), (0, 9));
/// assert!(write.unanswered.as_ref().unwrap().is_quiescent);
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct PartitionHalf<M: Model> {
    /// The result for every client on every split.
    pub client_results: Vec<ClientResult>,
    /// A linearizability violation for which this operation is blamed.
    #[doc(alias = "violation")]
    pub broken: Option<InvariantViolation<M>>,
    /// A request that got no response, preferably one that provably never would.
    pub unanswered: Option<Unanswered>,
}

/// The result for one client on one split.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub struct ClientResult {
    /// The client's side.
    pub reach: Side,
    /// The client's own node.
    pub client: NodeId,
    /// The time to the response, in nanoseconds; `None` if there was none.
    pub latency_ns: Option<u64>,
}

/// A non-linearizable pair of an update and an observation on opposite sides of a split.
///
/// ```
/// # use cap_model::pacelc::{Injection, derive};
/// # use cap_model::{Adversary, Settings, sample::SampleStore};
/// # let subject = SampleStore::local(2)?;
/// # let adversary = Adversary::new(&subject, &Settings::default())?;
/// let derivation = derive(&adversary, &Injection::uniform(2)?)?;
/// let broken = derivation.claims[1].partition.broken.as_ref().unwrap();
/// assert!(broken.update_side.contains(broken.splice.update.client));
/// assert!(!broken.update_side.contains(broken.splice.observe.client));
/// # Ok::<(), cap_model::CapError>(())
/// ```
#[derive(Clone, Debug)]
pub struct InvariantViolation<M: Model> {
    /// The side of the split on which the update was made.
    pub update_side: Side,
    /// The two runs, spliced, with the checker's evidence.
    pub splice: Box<Splice<M>>,
}

/// The choice between availability and consistency that an operation makes under a partition.
///
/// ```
/// use cap_model::pacelc::PartitionChoice;
/// assert_eq!(PartitionChoice::Consistency.to_string(), "PC");
/// ```
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub enum PartitionChoice {
    /// `PA`: the operation's responses are not always linearizable.
    Availability,
    /// `PC`: some client got no response, and no response was wrong.
    Consistency,
    /// Also `PA`: the operation is always available, and is blamed for no violation. The other
    /// operation bears the cost.
    Both,
    /// `-`: a single node has no split.
    NoSplit,
}

/// The results of both operations on all splits.
pub(super) struct Splits<M: Model> {
    pub(super) halves: [PartitionHalf<M>; 2],
    pub(super) doubts: Vec<Doubt>,
}

/// The responses to the clients of one split.
struct Responses<O> {
    updates: SortedMap<NodeId, Answered<O>>,
    observers: Side,
}

pub(super) fn measure<S: Subject>(
    adversary: &Adversary<'_, S>,
) -> Result<Splits<S::Model>, CapError> {
    let mut found = measure_from(adversary, adversary.base(), Caches::Cold)?;

    // Of the warm runs, only a violation counts. The long partitions cover the other warm starts.
    match adversary.warm().map(|warm| measure_from(adversary, warm, Caches::Warm)) {
        Some(Ok(warm)) => {
            for (half, warm) in found.halves.iter_mut().zip(warm.halves) {
                half.broken = half.broken.take().or(warm.broken);
            }
        }
        Some(Err(error)) => found.record_doubt(Doubt::Unfinished(error)),
        None => {}
    }

    let nodes = adversary.base().shape().nodes();
    let mut unfinished = None;
    for side in splits(nodes)? {
        for update_side in [side, side.complement(nodes)] {
            unfinished = found.check_long_partition(adversary, update_side).err().or(unfinished);
        }
    }

    // Once both operations have a witness, no further run can change their class.
    if let Some(error) = unfinished.filter(|_| !found.is_all_broken()) {
        found.record_doubt(Doubt::Unfinished(error));
    }
    Ok(found)
}

fn measure_from<S: Subject>(
    adversary: &Adversary<'_, S>,
    start: &Harness<'_, S>,
    caches: Caches,
) -> Result<Splits<S::Model>, CapError> {
    let nodes = start.shape().nodes();
    let none = || PartitionHalf { client_results: Vec::new(), broken: None, unanswered: None };
    let mut found = Splits { halves: [none(), none()], doubts: Vec::new() };

    for side in splits(nodes)? {
        let mut cut = start.clone();
        cut.cut(&Shape::split(nodes, side)?)?;
        let halves = [side, side.complement(nodes)];
        let responses = found.run_clients(&cut, halves)?;

        for [updater_side, observer_side] in [halves, [halves[1], halves[0]]] {
            for update_at in updater_side.nodes() {
                for observe_at in observer_side.nodes() {
                    let clients = [(update_at, updater_side), (observe_at, observer_side)];
                    found.check_pair(adversary, &cut, caches, &responses, clients);
                }
            }
        }
    }
    Ok(found)
}

impl<M: Model + Clone> Splits<M> {
    /// Issues both operations from a client at each node, with the other side frozen.
    fn run_clients<S: Subject<Model = M>>(
        &mut self,
        cut: &Harness<'_, S>,
        halves: [Side; 2],
    ) -> Result<Responses<OutputOf<S>>, CapError> {
        let mut responses = Responses { updates: SortedMap::new(), observers: Side::EMPTY };
        for reach in halves {
            let mut alone = cut.clone();
            alone.keep_only(reach);
            for home in reach.nodes() {
                let client = Client { home, reach };
                let [update, observe] = &mut self.halves;
                let mut observed = client.execute(&mut alone.clone(), Operation::Observe)?;
                if observed.is_ok() {
                    responses.observers.insert(home);
                }

                // An update that cannot complete may hold a lock, which blocks observations.
                let mut updated = alone.clone();
                let reply = client.execute(&mut updated, Operation::Update)?;
                if reply.is_err() && observed.is_ok() {
                    updated.renew_budget();
                    observed = client.execute(&mut updated, Operation::Observe)?.and(observed);
                }

                observe.record(client, observed);
                if let Some(answered) = update.record(client, reply) {
                    responses.updates.insert(home, answered);
                }
            }
        }
        Ok(responses)
    }

    /// Splices the update of one client with the observation of the other, and records any
    /// violation. Skips the pair if either operation is unavailable, or if the operations to blame
    /// already have a witness.
    fn check_pair<S: Subject<Model = M>>(
        &mut self,
        adversary: &Adversary<'_, S>,
        cut: &Harness<'_, S>,
        caches: Caches,
        responses: &Responses<OutputOf<S>>,
        [(update_at, updater_side), (observe_at, observer_side)]: [(NodeId, Side); 2],
    ) {
        let Some(update) = responses.updates.get(&update_at) else {
            return;
        };
        if !responses.observers.contains(observe_at) {
            return;
        }

        // Blame each operation that is available at both nodes. If neither is, blame the
        // observation.
        let blames_update = responses.updates.contains_key(&observe_at);
        let blames_observe = responses.observers.contains(update_at) || !blames_update;
        let [updates, observes] = &mut self.halves;
        let is_done =
            |half: &PartitionHalf<M>, is_blamed: bool| !is_blamed || half.broken.is_some();
        if is_done(updates, blames_update) && is_done(observes, blames_observe) {
            return;
        }

        let client = |home, reach| Client { home, reach };
        let (updater, observer) =
            (client(update_at, updater_side), client(observe_at, observer_side));
        match adversary.splice(cut, caches, updater, update, observer) {
            Ok(Finding::Witness(Witness::NotLinearizable(splice))) => {
                let broken = InvariantViolation { update_side: updater_side, splice };
                if blames_update && updates.broken.is_none() {
                    updates.broken = Some(broken.clone());
                }
                if blames_observe && observes.broken.is_none() {
                    observes.broken = Some(broken);
                }
            }
            // The observation is available at the start of the partition, but not later.
            Ok(Finding::Witness(Witness::Unavailable(request))) => {
                observes.record_unanswered(request)
            }
            Ok(Finding::Clear { .. }) => {
                self.record_doubt(Doubt::NoConflict { update_at, observe_at })
            }
            Ok(Finding::Inconclusive(error)) | Err(error) => {
                self.record_doubt(Doubt::Unfinished(error));
            }
        }
    }

    /// Lets the timers of a split fire, and records any violation with an update on `update_side`.
    fn check_long_partition<S: Subject<Model = M>>(
        &mut self,
        adversary: &Adversary<'_, S>,
        update_side: Side,
    ) -> Result<(), CapError> {
        if self.is_all_broken() {
            return Ok(());
        }

        let nodes = adversary.base().shape().nodes();
        let shape = Shape::split(nodes, update_side)?;
        let observe_side = update_side.complement(nodes);
        let splice = match adversary.outlast(&shape, update_side, &[observe_side])?.pop() {
            Some(Finding::Witness(Witness::NotLinearizable(splice))) => splice,
            Some(Finding::Clear { update, observe }) => {
                let (update_at, observe_at) = (update.client, observe.client);
                self.record_doubt(Doubt::NoConflict { update_at, observe_at });
                return Ok(());
            }
            _ => return Ok(()),
        };

        let blames_update = adversary.ever_serves(&shape, observe_side, Operation::Update)?;
        let blames_observe =
            !blames_update || adversary.ever_serves(&shape, update_side, Operation::Observe)?;
        let broken = InvariantViolation { update_side, splice };
        for (half, is_blamed) in self.halves.iter_mut().zip([blames_update, blames_observe]) {
            if is_blamed && half.broken.is_none() {
                half.broken = Some(broken.clone());
            }
        }
        Ok(())
    }

    fn is_all_broken(&self) -> bool {
        self.halves.iter().all(|half| half.broken.is_some())
    }

    /// Keeps the first validation failure of each kind.
    fn record_doubt(&mut self, doubt: Doubt) {
        let kind = discriminant(&doubt);
        if !self.doubts.iter().any(|other| discriminant(other) == kind) {
            self.doubts.push(doubt);
        }
    }
}

impl<M: Model> PartitionHalf<M> {
    /// Records the result of a client, and returns the response, if any.
    fn record(
        &mut self,
        client: Client,
        reply: Result<Answered<M::Output>, Unanswered>,
    ) -> Option<Answered<M::Output>> {
        self.client_results.push(ClientResult {
            reach: client.reach,
            client: client.home,
            latency_ns: reply.as_ref().ok().map(Answered::latency_ns),
        });

        match reply {
            Ok(answered) => Some(answered),
            Err(request) => {
                self.record_unanswered(request);
                None
            }
        }
    }

    /// Keeps the first unanswered request, preferring one in a quiescent cluster.
    fn record_unanswered(&mut self, request: Unanswered) {
        let kept = self.unanswered.as_ref();
        if kept.is_none_or(|kept| request.is_quiescent && !kept.is_quiescent) {
            self.unanswered = Some(request);
        }
    }

    /// Whether the operation favours availability or consistency.
    #[must_use]
    pub const fn choice(&self) -> PartitionChoice {
        if self.broken.is_some() {
            PartitionChoice::Availability
        } else if self.unanswered.is_some() {
            PartitionChoice::Consistency
        } else if self.client_results.is_empty() {
            PartitionChoice::NoSplit
        } else {
            PartitionChoice::Both
        }
    }

    /// Whether some responses were wrong and others were missing.
    #[must_use]
    pub const fn gives_up_both(&self) -> bool {
        self.broken.is_some() && self.unanswered.is_some()
    }

    /// Returns the number of clients served within the deadline and the total number of clients,
    /// over all splits. Every split and node counts equally, because only the operator knows how
    /// likely each is.
    #[must_use]
    pub fn answered_within(&self, deadline_ns: u64) -> (usize, usize) {
        let in_time =
            |result: &&ClientResult| result.latency_ns.is_some_and(|ns| ns <= deadline_ns);
        (self.client_results.iter().filter(in_time).count(), self.client_results.len())
    }
}

impl fmt::Display for PartitionChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Availability | Self::Both => "PA",
            Self::Consistency => "PC",
            Self::NoSplit => "-",
        })
    }
}

impl<M: Model> fmt::Display for PartitionHalf<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (answered, asked) = self.answered_within(u64::MAX);
        match self.choice() {
            PartitionChoice::NoSplit => return f.write_str("a single node cannot be partitioned"),
            PartitionChoice::Both => f.write_str(
                "answered by every node on every split, and always correctly: the other operation bears the cost",
            )?,
            PartitionChoice::Consistency => write!(f, "{answered} of {asked} clients answered")?,
            PartitionChoice::Availability => write!(
                f,
                "{answered} of {asked} clients answered, and not all of them correctly"
            )?,
        }

        if let Some(InvariantViolation { splice, .. }) = &self.broken {
            write!(f, "; not linearizable: {}; then {}", splice.update, splice.observe)?;
        }
        if let Some(request) = &self.unanswered {
            write!(f, "; unanswered: {request}")?;
        }
        Ok(())
    }
}
