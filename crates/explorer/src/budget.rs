//! Budgets: how many more faults, timeouts and pauses can occur on a path.
//!
//! A state stores all budgets as one interned ID, because few combinations occur.

use core::fmt::{self, Display};

use transport::NodeId;

use crate::interner::Interner;
use crate::{ExploreError, Network};

/// The faults that a search allowed in each trace. A verdict covers no trace beyond these budgets.
#[derive(Clone, Debug, Eq, PartialEq)]
#[non_exhaustive]
pub struct Budgets {
    /// The number of [timeouts](crate::Explorer::with_wakes).
    pub wakes: u8,
    /// The number of [pauses](crate::Explorer::with_pauses).
    pub pauses: u8,
    /// The number of [lost messages](crate::Explorer::with_losses).
    pub losses: u8,
    /// The number of [duplicated messages](crate::Explorer::with_repeats).
    pub repeats: u8,
    /// The number of [crashes](crate::Explorer::with_crashes).
    pub crashes: u8,
    /// The nodes whose timers may fire, and those that may crash; `None` for all.
    pub(crate) timeout_nodes: Option<Vec<NodeId>>,
    pub(crate) crash_nodes: Option<Vec<NodeId>>,
    pub(crate) network: Network,
    pub(crate) has_slow_disks: bool,
}

impl Budgets {
    pub(crate) const DEFAULT: Self = Self {
        wakes: 1,
        pauses: 1,
        losses: 0,
        repeats: 0,
        crashes: 0,
        timeout_nodes: None,
        crash_nodes: None,
        network: Network::Unordered,
        has_slow_disks: true,
    };

    /// Rejects a fault that was requested but cannot occur in a cluster of these nodes.
    pub(crate) fn check(&self, ids: &[NodeId], has_at_rest: bool) -> Result<(), ExploreError> {
        let impossible = |option, reason| Err(ExploreError::ImpossibleFault { option, reason });
        if self.repeats > 0 && self.network == Network::Fifo {
            return impossible("with_repeats", "FIFO links do not duplicate messages");
        }
        if self.losses > 0 && self.network == Network::Everlasting && has_at_rest {
            let reason = "an everlasting network is quiescent only after every message has arrived";
            return impossible("with_losses", reason);
        }

        let filters = [
            ("with_wakes_only_at", &self.timeout_nodes, self.wakes, "`with_wakes` is 0"),
            ("with_crashes_only_at", &self.crash_nodes, self.crashes, "it needs `with_crashes`"),
        ];
        for (option, nodes, budget, no_budget) in filters {
            let Some(nodes) = nodes else { continue };
            if let Some(&node) = nodes.iter().find(|node| !ids.contains(node)) {
                return Err(ExploreError::Stranger { node });
            }
            if nodes.is_empty() {
                return impossible(option, "it names no node");
            }
            if budget == 0 {
                return impossible(option, no_budget);
            }
        }
        Ok(())
    }

    /// Whether the timer of this node may fire.
    pub(crate) fn can_wake(&self, node: NodeId) -> bool {
        self.timeout_nodes.as_ref().is_none_or(|nodes| nodes.contains(&node))
    }

    /// The budgets at the start of a trace.
    pub(crate) const fn remaining(&self) -> Remaining {
        let mut remaining = [0; COSTS];
        remaining[Cost::Wake as usize] = self.wakes;
        remaining[Cost::Loss as usize] = self.losses;
        remaining[Cost::Repeat as usize] = self.repeats;
        remaining[Cost::Crash as usize] = self.crashes;
        remaining[Cost::Pause as usize] = self.pauses;
        Remaining(remaining)
    }
}

impl Display for Budgets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let count = |count: u8, one: &str, many: &str| match count {
            1 => format!("1 {one}"),
            _ => format!("{count} {many}"),
        };
        let only_at = |nodes: &Option<Vec<NodeId>>| {
            let names = Vec::from_iter(nodes.iter().flatten().map(NodeId::to_string));
            if names.is_empty() { String::new() } else { format!(" at {}", names.join(" or ")) }
        };

        let wakes = count(self.wakes, "timeout", "timeouts") + &only_at(&self.timeout_nodes);
        let pauses = count(self.pauses, "pause", "pauses");
        let crashes = count(self.crashes, "crash", "crashes") + &only_at(&self.crash_nodes);
        let losses = count(self.losses, "loss", "losses");
        let repeats = count(self.repeats, "duplicate", "duplicates");
        let network = match self.network {
            Network::Unordered => format!("{losses}, {repeats}; unordered network"),
            Network::Fifo => format!("{losses}, {repeats}; FIFO links"),
            Network::Everlasting => "any losses and duplicates; everlasting network".to_owned(),
        };
        let disks = if self.has_slow_disks { "slow" } else { "fast" };
        write!(f, "{wakes}, {pauses}, {crashes}, {network}, {disks} disks")
    }
}

/// An event that may occur a bounded number of times on a path.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Cost {
    Wake,
    Loss,
    Repeat,
    Crash,
    Pause,
}

const COSTS: usize = 5;

/// The remaining amount of each budget.
#[derive(Clone, Copy, Debug, Eq, Hash, PartialEq)]
pub(crate) struct Remaining([u8; COSTS]);

impl Remaining {
    pub(crate) const fn has(&self, cost: Cost) -> bool {
        self.0[cost as usize] > 0
    }
}

/// The interned combinations of budgets.
#[derive(Debug)]
pub(crate) struct BudgetTable {
    all: Interner<Remaining>,
    /// Caches the result of `spend`, indexed by budget ID and kind of event.
    after: Vec<[Option<u32>; COSTS]>,
}

impl BudgetTable {
    pub(crate) fn new() -> Self {
        Self { all: Interner::new(), after: Vec::new() }
    }

    pub(crate) fn intern(&mut self, remaining: Remaining) -> u32 {
        let id = self.all.intern(remaining);
        self.after.resize(self.all.len(), [None; COSTS]);
        id
    }

    pub(crate) fn remaining(&self, id: u32) -> Remaining {
        self.all[id]
    }

    /// Deducts one event from the budgets with this ID, and returns the ID of the result.
    pub(crate) fn spend(&mut self, id: u32, cost: Cost) -> u32 {
        if let Some(after) = self.after[id as usize][cost as usize] {
            return after;
        }

        let mut remaining = self.all[id];
        remaining.0[cost as usize] = remaining.0[cost as usize].saturating_sub(1);
        let after = self.intern(remaining);
        self.after[id as usize][cost as usize] = Some(after);
        after
    }
}
