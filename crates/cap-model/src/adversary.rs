//! The adversary: an executable form of Gilbert and Lynch's proof (2002, theorem 1).
//!
//! # Construction
//!
//! Take two sides G1 and G2, a client `a` in G1 and a client `b` in G2. Each run starts from a
//! clone of the same connected cluster in its steady state.
//!
//! 1. *Partition.* All messages between the sides are lost.
//! 2. *Run G1 alone*, with G2 frozen: `a` issues the update. No response means **unavailable**.
//! 3. *Run G2 alone*, with G1 frozen: `b` issues the *observation*, such as a read. It starts
//!    `Settings::settle_ns` after the update returned. No response means **unavailable**.
//! 4. *Splice*: run both sides together, with both operations at the same times as before. Neither
//!    side can detect the other, so every node must take the same steps as before. If not, the
//!    process is nondeterministic and there is no verdict.
//! 5. Check the history of the two operations. If it is not linearizable, it is the **witness**.
//!
//! Each side takes both roles, and each placement of the two clients is a separate case. An error
//! counts as unavailable, but the witness distinguishes it from a timeout. There is no search, so
//! the cost is linear in the number of cases.
//!
//! # Warm runs
//!
//! A node may serve an observation only from a cache. So each case also has *warm* runs, which start
//! after one and after many observations at each node, and after a write at the observer's node. If such a run is not
//! linearizable, it replaces the finding of the *cold* run. Nothing else counts: neither its
//! latencies, nor a request without a response. A cache may expire within the settling time, so a
//! warm run also observes as soon as the update has returned.
//!
//! # Controls
//!
//! A *control* is the same procedure in a setting where the theorem does not apply. A witness there
//! indicates a bug in the `Subject` implementation or in the adversary.
//!
//! # Correspondence with the paper
//!
//! | Gilbert and Lynch | method of `Adversary` |
//! |---|---|
//! | Theorem 1: in an asynchronous network with message loss, no service is both linearizable and available | `refute` |
//! | Theorem 2: the same holds in a partially synchronous network with message loss | `refute`, because timers keep running during the partition |
//! | Corollary 1.1: in an asynchronous network, it holds even if only loss-free executions must be linearizable | `bounded_delay` above the protocol's assumed bound yields a witness |
//! | With clocks, bounded delay and no loss, both are achievable | `bounded_delay` within that bound yields no witness |

use alloc::boxed::Box;
use alloc::vec;
use alloc::vec::Vec;
use core::fmt;

use objects::{Completion, Moment, Operation as Recorded, ProcessId, Verdict, check_every_order};
use transport::{NodeId, Time};

use crate::client::{Client, Reply};
use crate::evidence::{Answered, Case, Control, ControlKind, Finding, Refutation, Splice};
use crate::long_partition::partitioned;
use crate::shape::index;
use crate::subject::{InputOf, OutputOf};
use crate::warm::WarmStarts;
use crate::{CapError, Harness, Operation, Settings, Shape, Side, Subject, Witness, splits};

/// Shows that the subject is not both linearizable and available when `side` is partitioned from
/// the other nodes.
///
/// Cost: four runs of the cluster for each placement of two clients, 2 × |G1| × |G2| of them. Each
/// placement is repeated up to three times with filled caches.
///
/// # Errors
///
/// `side` is not a proper subset of the nodes, or the cluster fails to reach a steady state within
/// its limits. An error within one case is reported as that case's finding.
///
/// ```
/// use cap_model::transport::NodeId;
/// use cap_model::{Settings, Side, refute, sample::SampleStore};
/// let one_against_two = Side::of([NodeId(0)])?;
/// let refutation = refute(&SampleStore::majority(3)?, one_against_two, &Settings::default())?;
/// assert!(refutation.is_refuted());
/// assert_eq!(refutation.cases.len(), 4); // two placements, with the update on either side
/// # Ok::<(), cap_model::CapError>(())
/// ```
pub fn refute<S: Subject>(
    subject: &S,
    side: Side,
    settings: &Settings,
) -> Result<Refutation<S::Model>, CapError> {
    Adversary::new(subject, settings)?.refute(side)
}

/// Runs the CAP construction against a [`Subject`]. All runs start from the same steady-state
/// cluster.
///
/// ```
/// use cap_model::{Adversary, Settings, sample::SampleStore, splits};
/// let subject = SampleStore::majority(3)?;
/// let adversary = Adversary::new(&subject, &Settings::default())?;
/// for side in splits(3)? {
///     assert!(adversary.refute(side)?.is_refuted());
/// }
/// assert!(adversary.controls()?.iter().all(|control| control.finding.is_clear()));
/// # Ok::<(), cap_model::CapError>(())
/// ```
pub struct Adversary<'s, S: Subject> {
    base: Harness<'s, S>,
    warm: WarmStarts<'s, S>,
}

/// Whether a run begins at a warm start.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Caches {
    Cold,
    Warm,
}

impl<'s, S: Subject> Adversary<'s, S> {
    /// Starts a connected cluster, and runs it until it reaches a steady state.
    ///
    /// # Errors
    ///
    /// The cluster does not reach a steady state, or exceeds a limit.
    pub fn new(subject: &'s S, settings: &Settings) -> Result<Self, CapError> {
        let base = Harness::steady(subject, settings)?;
        let warm = WarmStarts::new(&base);
        Ok(Self { base, warm })
    }

    /// The connected cluster in its steady state, from which all runs start.
    #[must_use]
    pub const fn base(&self) -> &Harness<'s, S> {
        &self.base
    }

    /// The cluster after one observation at each node, if that start applies.
    pub(crate) const fn warm(&self) -> Option<&Harness<'s, S>> {
        self.warm.once.as_ref()
    }

    /// The cluster after the most observations at each node, or else the cold one.
    pub(crate) fn warmest(&self) -> &Harness<'s, S> {
        self.warm.hot.as_ref().or(self.warm()).unwrap_or(&self.base)
    }

    /// The cluster after a write at `node`, if that start applies.
    pub(crate) fn written_at(&self, node: NodeId) -> Option<&Harness<'s, S>> {
        self.warm.written.get(index(node))?.as_ref()
    }

    /// Every warm start, with the nodes whose caches it fills.
    pub(crate) fn warm_starts(&self) -> impl Iterator<Item = (&Harness<'s, S>, Side)> {
        let all = Side::EMPTY.complement(self.base.shape().nodes());
        let written = |node| Some((self.written_at(node)?, Client::sticky(node).reach));
        let read = self.warm.once.iter().chain(&self.warm.hot).map(move |start| (start, all));
        read.chain(all.nodes().filter_map(written))
    }

    /// Runs the construction on one split.
    ///
    /// # Errors
    ///
    /// `side` is empty, or is not a proper subset of the nodes.
    pub fn refute(&self, side: Side) -> Result<Refutation<S::Model>, CapError> {
        let nodes = self.base.shape().nodes();
        let shape = Shape::split(nodes, side)?;
        let cut = partitioned(&self.base, &shape)?;
        let mut cases = Vec::new();
        for reach in [side, side.complement(nodes)] {
            for home in reach.nodes() {
                let client = Client { home, reach };
                cases.extend(self.refute_from(&cut, Caches::Cold, client, reach.complement(nodes)));
            }
        }

        // An update that fails at one warm start is not tried at the later ones.
        let mut blocked = Side::EMPTY;
        for (start, observers) in self.warm_starts() {
            let cut = partitioned(start, &shape)?;
            for reach in [side, side.complement(nodes)] {
                self.refute_warm(&cut, reach, observers, &mut blocked, &mut cases);
            }
        }
        Ok(Refutation { side, cases })
    }

    /// Repeats at a warm start the cases with an update in `reach` that may still become stale.
    fn refute_warm(
        &self,
        cut: &Harness<'s, S>,
        reach: Side,
        observers: Side,
        blocked: &mut Side,
        cases: &mut [Case<S::Model>],
    ) {
        let mut serving = Side::EMPTY;
        for home in observers.nodes() {
            let is_open = |case: &Case<_>| {
                case.observe_at == home
                    && reach.contains(case.update_at)
                    && !blocked.contains(case.update_at)
                    && !case.finding.is_stale()
            };
            let observer = Client { home, reach: reach.complement(cut.shape().nodes()) };
            if cases.iter().any(is_open) && is_served(cut, observer) {
                serving.insert(home);
            }
        }

        for home in reach.nodes() {
            if serving == Side::EMPTY || blocked.contains(home) {
                continue;
            }
            for warm in self.refute_from(cut, Caches::Warm, Client { home, reach }, serving) {
                if let Finding::Witness(Witness::Unavailable(request)) = &warm.finding
                    && request.operation == Operation::Update
                {
                    blocked.insert(home);
                }
                let clients = |case: &Case<_>| (case.update_at, case.observe_at);
                if let Some(case) = cases.iter_mut().find(|case| clients(case) == clients(&warm)) {
                    case.finding.replace_if_stale(warm.finding);
                }
            }
        }
    }

    /// Runs one case for each of the `observers` on the other side, for the updating `client`.
    fn refute_from(
        &self,
        cut: &Harness<'s, S>,
        caches: Caches,
        client: Client,
        observers: Side,
    ) -> Vec<Case<S::Model>> {
        let Client { home, reach } = client;
        let mut alone = cut.clone();
        alone.keep_only(reach);

        // The update is the same for every observer.
        let update = client.execute(&mut alone, Operation::Update);

        let observe_side = reach.complement(cut.shape().nodes());
        let mut cases = Vec::new();
        for observe_at in observers.nodes() {
            let observer = Client { home: observe_at, reach: observe_side };
            let finding = match &update {
                Err(error) => Finding::Inconclusive(error.clone()),
                Ok(Err(unanswered)) => Finding::Witness(Witness::Unavailable(unanswered.clone())),
                Ok(Ok(update)) => self
                    .splice(cut, caches, client, update, observer)
                    .unwrap_or_else(Finding::Inconclusive),
            };
            cases.push(Case { update_at: home, observe_at, finding });
        }
        cases
    }

    /// Runs steps 3 to 5 of the construction, for an update that completed on its side alone.
    pub(crate) fn splice(
        &self,
        cut: &Harness<'s, S>,
        caches: Caches,
        client: Client,
        update: &Answered<OutputOf<S>>,
        observer: Client,
    ) -> Result<Finding<S::Model>, CapError> {
        let mut finding =
            self.splice_at(cut, client, observer, self.observation_time(update.at))?;
        if caches == Caches::Warm
            && !finding.is_stale()
            && let Ok(early) = self.splice_at(cut, client, observer, update.at.plus_nanos(1))
        {
            finding.replace_if_stale(early);
        }
        Ok(finding)
    }

    fn splice_at(
        &self,
        cut: &Harness<'s, S>,
        client: Client,
        observer: Client,
        observe_from: Time,
    ) -> Result<Finding<S::Model>, CapError> {
        // Run the observer's side without tracing first. If it is unavailable, nothing is compared.
        let mut alone = cut.clone();
        alone.keep_only(observer.reach);
        alone.run_until(observe_from)?;
        if let Err(unanswered) = observer.execute(&mut alone, Operation::Observe)? {
            return Ok(Finding::Witness(Witness::Unavailable(unanswered)));
        }

        let mut traced = cut.clone();
        traced.enable_tracing();
        let mut both = traced.clone();

        // The updating side must take the same steps alone and in the combined run.
        let mut updating = traced.clone();
        updating.keep_only(client.reach);
        let repeated = client.execute(&mut updating, Operation::Update)?;
        let spliced = client.execute(&mut both, Operation::Update)?;
        compare_traces(&updating, &both, client.reach)?;
        let (Ok(_), Ok(update)) = (repeated, spliced) else {
            return Err(nondeterminism_error(client.home));
        };

        // The observing side must also take the same steps in both runs.
        traced.keep_only(observer.reach);
        traced.run_until(observe_from)?;
        both.run_until(observe_from)?;
        let repeated = observer.execute(&mut traced, Operation::Observe)?;
        let spliced = observer.execute(&mut both, Operation::Observe)?;
        let steps_repeated = compare_traces(&traced, &both, observer.reach)?;
        let (Ok(_), Ok(observe)) = (repeated, spliced) else {
            return Err(nondeterminism_error(observer.home));
        };

        self.check_history(update, observe, steps_repeated)
    }

    /// Runs all controls that apply: a single node; no partition, with clients at all nodes; and
    /// both clients on one side, for each side that the subject [serves](Subject::serves).
    ///
    /// # Errors
    ///
    /// Only errors in constructing a shape, which cannot occur for a valid subject.
    pub fn controls(&self) -> Result<Vec<Control<S::Model>>, CapError> {
        let nodes = self.base.shape().nodes();
        let all = Side::all(nodes)?;
        let kind = if nodes == 1 { ControlKind::OneNode } else { ControlKind::NoPartition };
        let settle_ns = self.base.settings().settle_ns;
        let mut controls = self.run_controls(&self.base, kind, all, all, settle_ns);

        for side in splits(nodes)? {
            for served in [side, side.complement(nodes)] {
                if self.base.subject().serves(served) {
                    let mut cut = self.base.clone();
                    cut.cut(&Shape::split(nodes, side)?)?;
                    let kind = ControlKind::ServedSide(served);
                    controls.extend(self.run_controls(&cut, kind, served, served, settle_ns));
                }
            }
        }
        Ok(controls)
    }

    /// Runs the partially synchronous case (Gilbert and Lynch 2002, section 4.2): messages across
    /// the split take `extra_ns` longer, and none is lost.
    ///
    /// The observation immediately follows the update. A subject that waits long enough for such
    /// messages yields no witness. One that assumes a lower bound yields a witness (corollary 1.1).
    ///
    /// # Errors
    ///
    /// `side` is empty, or is not a proper subset of the nodes.
    pub fn bounded_delay(
        &self,
        side: Side,
        extra_ns: u64,
    ) -> Result<Vec<Control<S::Model>>, CapError> {
        let nodes = self.base.shape().nodes();
        // Validate `side`.
        Shape::split(nodes, side)?;

        let all = Side::all(nodes)?;
        let run = |start: &Harness<'s, S>, observers| {
            let mut slow = start.clone();
            slow.delay_across(side, extra_ns);
            self.run_controls(&slow, ControlKind::BoundedDelay(side), all, observers, 0)
        };

        let mut controls = run(&self.base, all);
        for (start, observers) in self.warm_starts() {
            let observed = controls.iter_mut().filter(|it| observers.contains(it.observe_at));
            for (control, warm) in observed.zip(run(start, observers)) {
                control.finding.replace_if_stale(warm.finding);
            }
        }
        Ok(controls)
    }

    /// Runs a control for every client in `reach` and each of the `observers`, with no node frozen.
    fn run_controls(
        &self,
        start: &Harness<'s, S>,
        kind: ControlKind,
        reach: Side,
        observers: Side,
        settle_ns: u64,
    ) -> Vec<Control<S::Model>> {
        let mut controls = Vec::new();
        for update_at in reach.nodes() {
            let client = Client { home: update_at, reach };
            let mut updated = start.clone();
            let update = client.execute(&mut updated, Operation::Update).and_then(|reply| {
                if let Ok(update) = &reply {
                    updated.run_until(update.at.plus_nanos(settle_ns.max(1)))?;
                }
                Ok(reply)
            });

            for observe_at in observers.nodes() {
                let observer = Client { home: observe_at, reach };
                let finding = self
                    .run_control(&updated, &update, observer)
                    .unwrap_or_else(Finding::Inconclusive);
                controls.push(Control { kind, update_at, observe_at, finding });
            }
        }
        controls
    }

    /// Runs an observation in the cluster that executed the update, and checks the pair.
    fn run_control(
        &self,
        updated: &Harness<'s, S>,
        update: &Result<Reply<S>, CapError>,
        observer: Client,
    ) -> Result<Finding<S::Model>, CapError> {
        let update = match update {
            Err(error) => return Err(error.clone()),
            Ok(Err(unanswered)) => {
                return Ok(Finding::Witness(Witness::Unavailable(unanswered.clone())));
            }
            Ok(Ok(update)) => update.clone(),
        };

        match observer.execute(&mut updated.clone(), Operation::Observe)? {
            Err(unanswered) => Ok(Finding::Witness(Witness::Unavailable(unanswered))),
            Ok(observe) => self.check_history(update, observe, 0),
        }
    }

    /// Checks the history of the two operations for linearizability.
    pub(crate) fn check_history(
        &self,
        update: Answered<OutputOf<S>>,
        observe: Answered<OutputOf<S>>,
        steps_repeated: usize,
    ) -> Result<Finding<S::Model>, CapError> {
        let subject = self.base.subject();
        let history = vec![history_entry(subject, 0, &update), history_entry(subject, 1, &observe)];

        let model = subject.model();
        match check_every_order(&model, &history) {
            Verdict::Holds(_) => Ok(Finding::Clear { update, observe }),
            Verdict::Violated(violation) => {
                Ok(Finding::Witness(Witness::NotLinearizable(Box::new(Splice {
                    update,
                    observe,
                    history,
                    violation: *violation,
                    steps_repeated,
                }))))
            }
            Verdict::Unknown { reason, .. } => Err(CapError::Unjudged { reason }),
        }
    }

    /// The time at which the adversary observes an update that returned at `at`.
    fn observation_time(&self, at: Time) -> Time {
        at.plus_nanos(self.base.settings().settle_ns.max(1))
    }
}

/// Whether the observer gets a response in one of two attempts. They span the times at which a
/// case observes.
fn is_served<S: Subject>(cut: &Harness<'_, S>, observer: Client) -> bool {
    let mut alone = cut.clone();
    alone.keep_only(observer.reach);
    (0..2).any(|_| !matches!(observer.execute(&mut alone, Operation::Observe), Ok(Err(_))))
}

/// Converts an operation to a history entry. Entry 0 returns before entry 1 is invoked.
fn history_entry<S: Subject>(
    subject: &S,
    index: u64,
    answered: &Answered<OutputOf<S>>,
) -> Recorded<InputOf<S>, OutputOf<S>> {
    let moment = |position, at: Time| Moment { position, time_ns: Some(at.as_nanos()) };
    Recorded {
        process: ProcessId(index),
        call: moment(2 * index, answered.from),
        input: subject.input(answered.operation),
        completion: Completion::Ok {
            at: moment(2 * index + 1, answered.at),
            output: answered.output.clone(),
        },
    }
}

/// Checks that the nodes of `side` took the same steps in both runs. Returns the number of steps.
fn compare_traces<S: Subject>(
    alone: &Harness<'_, S>,
    both: &Harness<'_, S>,
    side: Side,
) -> Result<usize, CapError> {
    let mut steps = 0;
    for node in side.nodes() {
        let (one, other) = (alone.trace(node), both.trace(node));
        let differs = one.iter().zip(other).position(|(one, other)| one != other);
        if differs.is_some() || one.len() != other.len() {
            let step = differs.unwrap_or(one.len().min(other.len()));
            return Err(CapError::NotRepeated { node, step });
        }
        steps += one.len();
    }
    Ok(steps)
}

const fn nondeterminism_error(node: NodeId) -> CapError {
    CapError::NotRepeated { node, step: 0 }
}

impl<S: Subject> fmt::Debug for Adversary<'_, S> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Adversary").field("base", &self.base).finish()
    }
}
