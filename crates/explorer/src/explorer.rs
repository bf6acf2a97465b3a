//! The model: its nodes, network, fault budgets and properties.

use core::fmt;
use std::rc::Rc;

use transport::NodeId;

use crate::rounds::Rounds;
use crate::rules::{Predicate, Rules};
use crate::steps::Setup;
use crate::{Budgets, Clients, Counts, Explorable, ExploreError, Explored, Network, View};

/// A model checker for one cluster, built from its nodes, clients, fault budgets and properties.
///
/// The [crate documentation](crate) has a complete example.
pub struct Explorer<P: Explorable, C = ()> {
    ids: Vec<NodeId>,
    configs: Vec<P::Config>,
    /// The initial records of some nodes.
    records: Vec<(NodeId, Vec<P::Record>)>,
    clients: C,
    budgets: Budgets,
    /// Whether the user has set the number of timeouts, and the speed of the disks.
    has_fixed_wakes: bool,
    has_fixed_disks: bool,
    states_max: usize,
    rules: Rules<P, C>,
}

/// The cluster.
impl<P: Explorable, C: Clients<P>> Explorer<P, C> {
    /// The default of [`with_states_max`](Self::with_states_max).
    pub const STATES_MAX: usize = 10_000_000;

    /// Creates a model of these nodes, with their configurations and clients.
    ///
    /// By default [timers fire](Self::with_wakes), a node can [pause](Self::with_pauses), and
    /// messages and [fsyncs](Self::with_slow_disks) take any time.
    ///
    /// Add the faults that your protocol must tolerate:
    /// [crashes](Self::with_crashes), [losses](Self::with_losses) and
    /// [duplicates](Self::with_repeats).
    pub fn new(
        nodes: impl IntoIterator<Item = NodeId>,
        config: impl FnMut(NodeId) -> P::Config,
        clients: C,
    ) -> Self {
        let ids: Vec<NodeId> = nodes.into_iter().collect();
        Self {
            configs: ids.iter().copied().map(config).collect(),
            ids,
            records: Vec::new(),
            clients,
            budgets: Budgets::DEFAULT,
            has_fixed_wakes: false,
            has_fixed_disks: false,
            states_max: Self::STATES_MAX,
            rules: Rules::new(),
        }
    }

    /// Starts a node with these records on its disk. Use it to begin the search in a deep state,
    /// such as the logs of a figure in a paper.
    ///
    /// ```
    /// # use core::convert::Infallible;
    /// # use explorer::Explorer;
    /// # use explorer::transport::{Context, Input, NodeId, Process, Recover, Stored, Time};
    /// # #[derive(Clone, Debug, Eq, Hash, PartialEq)]
    /// # struct Log { length: usize }
    /// # impl Process for Log {
    /// #     type Message = (); type Request = (); type Event = (); type Record = char;
    /// #     fn step(&mut self, _: Input<Self>, _: &mut Context<'_, Self>) {}
    /// #     fn deadline(&self) -> Option<Time> { None }
    /// # }
    /// # impl Recover for Log {
    /// #     type Config = (); type Error = Infallible;
    /// #     fn recover(_: &(), records: Vec<Stored<char>>) -> Result<Self, Infallible> {
    /// #         Ok(Self { length: records.len() })
    /// #     }
    /// # }
    /// let explored = Explorer::<Log, _>::new([1, 2].map(NodeId), |_| (), ())
    ///     .with_disk(NodeId(2), ['a', 'b'])
    ///     .always("node 2 has a log", |view| view.process(NodeId(2)).unwrap().length == 2)
    ///     .run()?;
    /// assert!(explored.holds());
    /// # Ok::<(), explorer::ExploreError>(())
    /// ```
    #[must_use]
    pub fn with_disk(mut self, node: NodeId, records: impl IntoIterator<Item = P::Record>) -> Self {
        self.records.push((node, records.into_iter().collect()));
        self
    }

    /// Sets the network model.
    #[must_use]
    pub const fn with_network(mut self, network: Network) -> Self {
        self.budgets.network = network;
        self
    }

    /// Allows this many timeouts per trace, on any nodes and in any order. With 0, no timer
    /// fires.
    ///
    /// The default is one timeout. If that search finds no violation, it is repeated with more
    /// timeouts, up to 255, while it fits in 100,000 states.
    /// [`Explored::budgets`] has the number that was checked completely.
    #[must_use]
    pub const fn with_wakes(mut self, wakes: u8) -> Self {
        self.budgets.wakes = wakes;
        self.has_fixed_wakes = true;
        self
    }

    /// Allows timeouts only on these nodes, which shrinks the state space.
    #[must_use]
    pub fn with_wakes_only_at(mut self, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        self.budgets.timeout_nodes = Some(nodes.into_iter().collect());
        self
    }

    /// Allows this many pauses per trace. The default is one.
    ///
    /// A pause advances a node's clock to just before its next deadline, or by a year if it has
    /// none. Without pauses a clock advances only on a timeout, which hides bugs in code that
    /// compares times.
    #[must_use]
    pub const fn with_pauses(mut self, pauses: u8) -> Self {
        self.budgets.pauses = pauses;
        self
    }

    /// Allows this many lost messages per trace.
    ///
    /// On an unordered network a message can always be delayed forever, so losses affect only
    /// [`at_rest`](Self::at_rest) properties and those that inspect messages.
    #[must_use]
    pub const fn with_losses(mut self, losses: u8) -> Self {
        self.budgets.losses = losses;
        self
    }

    /// Allows this many duplicated messages per trace. On FIFO links, that is an error.
    #[must_use]
    pub const fn with_repeats(mut self, repeats: u8) -> Self {
        self.budgets.repeats = repeats;
        self
    }

    /// Allows this many crashes per trace. A crash loses any suffix of the unsynced records, and
    /// the node recovers immediately.
    #[must_use]
    pub const fn with_crashes(mut self, crashes: u8) -> Self {
        self.budgets.crashes = crashes;
        self
    }

    /// Allows crashes only on these nodes, which shrinks the state space. The other nodes get
    /// [fast disks](Self::with_fast_disks).
    #[must_use]
    pub fn with_crashes_only_at(mut self, nodes: impl IntoIterator<Item = NodeId>) -> Self {
        self.budgets.crash_nodes = Some(nodes.into_iter().collect());
        self
    }

    /// Makes each record durable in the step that writes it. This shrinks the state space, but
    /// hides every bug that needs a pending fsync, such as an early acknowledgement.
    #[must_use]
    pub const fn with_fast_disks(mut self) -> Self {
        self.budgets.has_slow_disks = false;
        self.has_fixed_disks = true;
        self
    }

    /// Makes fsync a separate step that can happen at any later time.
    ///
    /// That is the default if a node can crash. Without crashes, it is the default only for a model
    /// that stays within 100,000 states, as for [timeouts](Self::with_wakes).
    #[must_use]
    pub const fn with_slow_disks(mut self) -> Self {
        self.budgets.has_slow_disks = true;
        self.has_fixed_disks = true;
        self
    }

    /// Stops the search after this many states. A global state takes about 60 bytes, and each
    /// distinct node state is stored once.
    #[must_use]
    pub const fn with_states_max(mut self, states_max: usize) -> Self {
        self.states_max = states_max;
        self
    }
}

/// Properties.
impl<P: Explorable, C: Clients<P>> Explorer<P, C> {
    /// Adds an invariant: a property of every reachable state.
    #[must_use]
    pub fn always(
        self,
        name: impl Into<String>,
        holds: impl Fn(&View<'_, P, C>) -> bool + 'static,
    ) -> Self {
        self.rule(name.into(), Predicate::Always(Box::new(holds)))
    }

    /// Adds a property of every quiescent state, in which all messages and requests have arrived
    /// and all records are durable.
    ///
    /// A livelock, in which no quiescent state is reachable, also violates it, unless a timer could
    /// end the livelock.
    #[must_use]
    pub fn at_rest(
        self,
        name: impl Into<String>,
        holds: impl Fn(&View<'_, P, C>) -> bool + 'static,
    ) -> Self {
        self.rule(name.into(), Predicate::AtRest(Box::new(holds)))
    }

    /// Adds a reachability property, which at least one state must satisfy. Use it to check that
    /// the model covers the interesting cases.
    #[must_use]
    pub fn sometimes(
        self,
        name: impl Into<String>,
        holds: impl Fn(&View<'_, P, C>) -> bool + 'static,
    ) -> Self {
        self.rule(name.into(), Predicate::Sometimes(Box::new(holds)))
    }

    /// Adds a property of every event that a client receives. The view is the state after the step.
    #[must_use]
    pub fn every_event(
        self,
        name: impl Into<String>,
        holds: impl Fn(&View<'_, P, C>, NodeId, &P::Event) -> bool + 'static,
    ) -> Self {
        self.rule(name.into(), Predicate::Event(Box::new(holds)))
    }

    fn rule(mut self, name: String, holds: Predicate<P, C>) -> Self {
        self.rules.add(name, holds);
        self
    }
}

/// The search.
impl<P: Explorable, C: Clients<P>> Explorer<P, C> {
    /// Explores the state space and checks the properties.
    ///
    /// # Errors
    ///
    /// The cluster has no nodes or a duplicate ID, a requested fault cannot occur, or the process
    /// violates its contract: see [`ExploreError`].
    pub fn run(self) -> Result<Explored<P>, ExploreError> {
        self.run_while(|_| true)
    }

    /// Like [`run`](Self::run), but calls `should_continue` every few thousand states and stops if
    /// it returns `false`. Use it for progress reports or a time limit.
    ///
    /// # Errors
    ///
    /// The same as for [`run`](Self::run).
    pub fn run_while(
        self,
        mut should_continue: impl FnMut(&Counts) -> bool,
    ) -> Result<Explored<P>, ExploreError> {
        self.check()?;

        let budgets = self.budgets;
        let mut records: Vec<Vec<P::Record>> = self.ids.iter().map(|_| Vec::new()).collect();
        for (node, written) in self.records {
            let index = self.ids.iter().position(|id| *id == node);
            records[index.ok_or(ExploreError::Stranger { node })?] = written;
        }

        let can_crash = |id| budgets.crash_nodes.as_ref().is_none_or(|nodes| nodes.contains(id));
        let setup = Rc::new(Setup {
            can_crash: self.ids.iter().map(can_crash).collect(),
            ids: self.ids,
            configs: self.configs,
            records,
            crashes: budgets.crashes > 0,
            pauses: budgets.pauses > 0,
        });

        let rounds = Rounds {
            setup,
            clients: self.clients,
            has_fixed_wakes: self.has_fixed_wakes,
            has_fixed_disks: self.has_fixed_disks,
            rules: self.rules,
            should_continue: &mut should_continue,
            is_exact: false,
            has_record: false,
        };
        rounds.run(budgets, self.states_max)
    }

    fn check(&self) -> Result<(), ExploreError> {
        let mut sorted = self.ids.clone();
        sorted.sort_unstable();
        if let Some(pair) = sorted.windows(2).find(|pair| pair[0] == pair[1]) {
            return Err(ExploreError::SameName { node: pair[0] });
        }
        if sorted.is_empty() {
            return Err(ExploreError::NoNodes);
        }
        self.budgets.check(&self.ids, self.rules.at_rest().is_some())
    }
}

impl<P: Explorable, C> fmt::Debug for Explorer<P, C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Explorer")
            .field("nodes", &self.ids)
            .field("budgets", &self.budgets)
            .field("states_max", &self.states_max)
            .finish_non_exhaustive()
    }
}
