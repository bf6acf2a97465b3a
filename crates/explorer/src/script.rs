//! Model checking for linearizability: clients that issue a fixed script, and record its history.
//!
//! The history is part of the global state, so it keeps only what the verdict depends on: which
//! operations had succeeded before each other began. An *epoch* is a sequence of calls followed by
//! a sequence of responses. Their order within it is not stored.

use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::rc::Rc;

use consistency_linearizable::check_linearizable;
use objects::{Completion, Limits, Model, Moment, Operation, ProcessId};
use transport::{FinalEvent, NodeId, RequestId, RequestOutcome};

use crate::{Clients, Explorable, Explorer};

/// The clients of [`Explorer::linearizable`].
pub struct Script<P: Explorable, M: Model> {
    description: Rc<Description<P, M>>,
    /// The progress of each operation. Its request ID is its index plus one.
    progress: Vec<Progress<M::Output>>,
    has_contradiction: bool,
    /// The verdict on `progress`. It is computed once per history, and not once per global state.
    is_linearizable: bool,
}

type OutcomeOf<E, O> = Box<dyn Fn(E) -> Option<RequestOutcome<O>>>;

struct Description<P: Explorable, M: Model> {
    model: M,
    calls: Vec<Call<M::Input, P::Request>>,
    outcome_of: OutcomeOf<P::Event, M::Output>,
}

struct Call<I, Q> {
    node: NodeId,
    input: I,
    request: Q,
}

/// The state of an operation, with the epochs of its call and response.
#[derive(Clone, Debug, Eq, Hash, PartialEq)]
enum Progress<O> {
    Unsent,
    Pending { called: u64 },
    Done { called: u64, returned: u64, output: O },
    Rejected,
}

impl<P, M> Explorer<P, Script<P, M>>
where
    P: Explorable<Event: FinalEvent>,
    M: Model<Output: Eq + Hash>,
{
    /// Creates a model in which each operation of `script` is sent once to its node, at any time
    /// and in any order. Two to four operations are practical. The README has an example.
    ///
    /// - `configs[i]` configures `NodeId(i)`.
    /// - `model` is the sequential specification, such as a [`Specification`](crate::Specification).
    /// - `request` returns the request for an input, with the given ID.
    /// - `outcome_of` returns the outcome of the request that an event completes, or `None` for any
    ///   other event.
    ///
    /// Every history must be linearizable (rule `linearizability`), and a node must not report two
    /// different definite outcomes for a request (`contradiction`). The result is inconclusive
    /// unless each operation is executed in some state.
    /// Add faults and further properties as for any model.
    pub fn linearizable(
        configs: &[P::Config],
        model: &M,
        script: impl IntoIterator<Item = (NodeId, M::Input)>,
        request: impl Fn(RequestId, M::Input) -> P::Request,
        outcome_of: impl Fn(P::Event) -> Option<RequestOutcome<M::Output>> + 'static,
    ) -> Self
    where
        P::Config: Clone,
        M: Clone,
    {
        let calls = (1..).map(RequestId).zip(script);
        let calls = calls.map(|(id, (node, input))| Call {
            node,
            request: request(id, input.clone()),
            input,
        });
        let description = Rc::new(Description {
            model: model.clone(),
            calls: calls.collect(),
            outcome_of: Box::new(outcome_of),
        });
        let script = Script {
            description: Rc::clone(&description),
            progress: vec![Progress::Unsent; description.calls.len()],
            has_contradiction: false,
            is_linearizable: true,
        };

        let nodes = (0..configs.len() as u32).map(NodeId);
        let mut explorer = Self::new(nodes, |node| configs[node.0 as usize].clone(), script)
            .always("contradiction", |view| !view.clients().has_contradiction)
            .always("linearizability", |view| view.clients().is_linearizable);
        if description.calls.is_empty() {
            return explorer.sometimes("the script has an operation", |_| false);
        }
        for (index, Call { node, input, .. }) in description.calls.iter().enumerate() {
            explorer = explorer.sometimes(format!("{node} executes {input:?}"), move |view| {
                matches!(view.clients().progress[index], Progress::Done { .. })
            });
        }
        explorer
    }
}

impl<P: Explorable, M: Model> Script<P, M> {
    /// The indices of the operations that have not been sent.
    fn unsent(&self) -> impl Iterator<Item = usize> {
        (0..self.progress.len()).filter(|index| matches!(self.progress[*index], Progress::Unsent))
    }

    /// The epoch of a call at this point: the one after that of the last response.
    fn call_epoch(&self) -> u64 {
        let epochs = self.progress.iter().map(|progress| match progress {
            Progress::Done { returned, .. } => returned + 1,
            _ => 0,
        });
        epochs.max().unwrap_or(0)
    }

    /// The epoch of a response at this point: that of the last call.
    fn response_epoch(&self) -> u64 {
        let epochs = self.progress.iter().map(|progress| match progress {
            Progress::Pending { called } | Progress::Done { called, .. } => *called,
            _ => 0,
        });
        epochs.max().unwrap_or(0)
    }

    fn history(&self) -> Vec<Operation<M::Input, M::Output>> {
        let count = self.progress.len() as u64;
        let mut history = Vec::new();
        for (index, (progress, call)) in
            (0..).zip(self.progress.iter().zip(&self.description.calls))
        {
            let moment = |half_epoch: u64| Moment::at(half_epoch * count + index);
            let (called, completion) = match progress.clone() {
                Progress::Unsent | Progress::Rejected => continue,
                Progress::Pending { called } => (called, Completion::Info { at: None }),
                Progress::Done { called, returned, output } => {
                    (called, Completion::Ok { at: moment(2 * returned + 1), output })
                }
            };
            let input = call.input.clone();
            history.push(Operation {
                process: ProcessId(index),
                call: moment(2 * called),
                input,
                completion,
            });
        }

        history.sort_by_key(|operation| operation.call.position);
        history
    }
}

impl<P, M> Clients<P> for Script<P, M>
where
    P: Explorable<Event: FinalEvent>,
    M: Model<Output: Eq + Hash>,
{
    fn offers(&self) -> Vec<(NodeId, P::Request)> {
        let calls = self.unsent().map(|index| &self.description.calls[index]);
        calls.map(|call| (call.node, call.request.clone())).collect()
    }

    fn on_request(&mut self, offer: usize) {
        let index = self.unsent().nth(offer).expect("the index of an offer");
        self.progress[index] = Progress::Pending { called: self.call_epoch() };
    }

    fn on_event(&mut self, node: NodeId, event: &P::Event) {
        let Description { model, calls, outcome_of } = &*self.description;
        let index = event.ends().and_then(|id| usize::try_from(id.0.checked_sub(1)?).ok());
        let is_target = |index: &usize| calls.get(*index).is_some_and(|call| call.node == node);
        let Some(index) = index.filter(is_target) else {
            return;
        };
        let Some(outcome) = outcome_of(event.clone()) else {
            return;
        };

        self.progress[index] = match (&self.progress[index], outcome) {
            (&Progress::Pending { called }, RequestOutcome::Done(output)) => {
                Progress::Done { called, returned: self.response_epoch(), output }
            }
            (Progress::Pending { .. } | Progress::Rejected, RequestOutcome::NotExecuted) => {
                Progress::Rejected
            }
            (Progress::Unsent, _) | (_, RequestOutcome::Unknown) => return,
            (Progress::Done { output, .. }, RequestOutcome::Done(again)) if *output == again => {
                return;
            }
            _ => {
                self.has_contradiction = true;
                return;
            }
        };

        let verdict = check_linearizable(model, &self.history(), &Limits::default(), &mut || true);
        self.is_linearizable = verdict.holds();
    }
}

// Not derived, because the description is shared and is no part of the state.
impl<P: Explorable, M: Model> Clone for Script<P, M> {
    fn clone(&self) -> Self {
        Self { description: Rc::clone(&self.description), progress: self.progress.clone(), ..*self }
    }
}

impl<P: Explorable, M: Model<Output: Eq>> PartialEq for Script<P, M> {
    fn eq(&self, other: &Self) -> bool {
        self.progress == other.progress && self.has_contradiction == other.has_contradiction
    }
}

impl<P: Explorable, M: Model<Output: Eq>> Eq for Script<P, M> {}

impl<P: Explorable, M: Model<Output: Hash>> Hash for Script<P, M> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.progress.hash(state);
    }
}

impl<P: Explorable, M: Model> Debug for Script<P, M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Script").field("progress", &self.progress).finish_non_exhaustive()
    }
}
