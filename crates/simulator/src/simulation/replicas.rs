//! Comparison of replicas and snapshots, after each step in which a node has applied a log entry.
//!
//! | rule | holds if |
//! |---|---|
//! | `divergence` | the node's state equals that of the first node that applied the entry |
//! | `snapshot` | the node's snapshot, loaded into an empty machine, gives the node's state |
//!
//! A step applies one entry, so the first violation names the first entry after which the node
//! differs. A node that loads a snapshot is compared after its next entry, and the violation says
//! that it has skipped entries.
//!
//! A library with synchronous storage regards a record as durable at once, so its memory may run
//! ahead of its disk. Like a response, a state is therefore *held* until its records are durable:
//!
//! | event | the node's held states |
//! |---|---|
//! | an fsync | are compared, if their records are durable |
//! | a crash | are compared if their records survive, and otherwise discarded |
//! | a step applies an entry, and a success reaches the client ahead of its records | are compared |
//! | the run ends | are compared |
//!
//! An early message may be a harmless heartbeat. If it does reveal an entry, the state of its
//! receiver is compared.
//!
//! To decide whether a success went ahead of its records, only the last event of the step is
//! examined. If the step emitted that event before its last record, the event may report earlier
//! work. It then counts only if the step's input was a request.

use std::collections::{BTreeMap, VecDeque};
use std::fmt::{self, Debug};
use std::ops::RangeInclusive;

use transport::internal::SortedMap;
use transport::{NodeId, Token};

use crate::state::Early;
use crate::{Cluster, Observer, Simulated, Violation};

/// The maximum number of retained states. A node that lags further is compared once it catches up.
const STATES_MAX: usize = 4_096;

/// The maximum number of characters of a state that a violation shows.
const SHOWN_MAX: usize = 2_000;

type State<'a, P, S> = Box<dyn Fn(&P) -> S + 'a>;
type Restored<'a, P, S> = Box<dyn Fn(&P, u64) -> S + 'a>;
type AfterRun<'a, P> = Box<dyn Fn(NodeId, Option<&P>) + 'a>;

/// The user's callbacks that extract a node's state. Without `state`, nothing is compared.
pub(super) struct Comparison<'a, P, S> {
    pub(super) state: Option<State<'a, P, S>>,
    pub(super) restored: Option<Restored<'a, P, S>>,
    pub(super) after_run: Option<AfterRun<'a, P>>,
    pub(super) waits_for_disk: bool,
}

pub(super) struct Replicas<'a, P, S> {
    comparison: &'a Comparison<'a, P, S>,
    /// The first state that was seen after each entry.
    states: BTreeMap<u64, (Replica, S)>,
    nodes: SortedMap<NodeId, Replica>,
    held: SortedMap<NodeId, VecDeque<Held<S>>>,
}

/// A state that a crash can still undo.
struct Held<S> {
    /// The last record before it.
    after: Token,
    replica: Replica,
    state: S,
}

/// The progress of a node since its last start.
#[derive(Clone, Copy)]
struct Replica {
    node: NodeId,
    restarts: u32,
    applied: u64,
    /// The entry before those of its last step, if the node has not applied it itself.
    skipped_to: Option<u64>,
}

impl<'a, P, S> Replicas<'a, P, S> {
    pub(super) const fn new(comparison: &'a Comparison<'a, P, S>) -> Self {
        Self {
            comparison,
            states: BTreeMap::new(),
            nodes: SortedMap::new(),
            held: SortedMap::new(),
        }
    }

    pub(super) fn has_states(&self) -> bool {
        !self.states.is_empty()
    }

    fn replica(&mut self, node: NodeId) -> &mut Replica {
        self.nodes.entry(node).or_insert(Replica {
            node,
            restarts: 0,
            applied: 0,
            skipped_to: None,
        })
    }
}

impl<P: Simulated, S: Debug + PartialEq> Replicas<'_, P, S> {
    /// Holds the state after a step that has applied these entries, and checks its snapshot.
    fn hold(
        &mut self,
        node: NodeId,
        entries: RangeInclusive<u64>,
        state: S,
        after: Token,
        process: &P,
    ) -> Result<(), Violation> {
        let (first, index) = entries.into_inner();
        let previous = self.states.range(..first).next_back().map(|(previous, _)| *previous);
        let replica = self.replica(node);
        replica.skipped_to = previous.filter(|previous| *previous > replica.applied);
        replica.applied = index;
        let replica = *replica;

        let mut result = Ok(());
        if let Some(restored) = self.comparison.restored.as_ref().map(|it| it(process, index))
            && restored != state
        {
            let [state, restored] = show(&state, &restored);
            let detail = format!(
                "the snapshot of {replica} after entry {index} does not restore its state\n  state: {state}\n  restored: {restored}"
            );
            result = Err(Violation::new("snapshot", detail));
        }

        let held = self.held.entry(node).or_default();
        if held.len() < STATES_MAX {
            held.push_back(Held { after, replica, state });
        }
        result
    }

    /// Compares the held states of a node that follow no record after `last`.
    fn release(&mut self, node: NodeId, last: Token) -> Result<(), Violation> {
        while let Some(held) = self.held.get_mut(&node)
            && held.front().is_some_and(|first| first.after <= last)
            && let Some(Held { replica, state, .. }) = held.pop_front()
        {
            self.compare(replica, state)?;
        }
        Ok(())
    }

    fn compare(&mut self, replica: Replica, state: S) -> Result<(), Violation> {
        let index = replica.applied;
        if let Some((first, expected)) = self.states.get(&index)
            && *expected != state
        {
            let mut detail = format!("{first} and {replica} differ after entry {index}");
            for Replica { node, skipped_to, .. } in [first, &replica] {
                if let Some(last) = skipped_to {
                    detail += &format!("; {node} has the entries up to {last} from a snapshot");
                    detail += " or from its own storage";
                }
            }
            let [expected, state] = show(expected, &state);
            detail += &format!("\n  {first}: {expected}\n  {replica}: {state}");
            return Err(Violation::new("divergence", detail));
        }

        self.states.entry(index).or_insert((replica, state));
        if self.states.len() > STATES_MAX {
            self.states.pop_first();
        }
        Ok(())
    }
}

impl<P: Simulated, S: Debug + PartialEq> Observer<P> for Replicas<'_, P, S> {
    fn after_step(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        let Comparison { state, waits_for_disk, .. } = self.comparison;
        let (Some(state), Some(process)) = (state, cluster.process(node)) else {
            return Ok(());
        };
        let host = &cluster.sim.nodes[node.0 as usize];
        let Some(entries) = host.timing.monitor.take_applied() else {
            return self.release(node, host.disk.durable_to());
        };

        let after = host.effects.last_token();
        let snapshot = self.hold(node, entries, state(process), after, process);
        let is_revealed = host.early == Early::Success || !waits_for_disk;
        self.release(node, if is_revealed { after } else { host.disk.durable_to() }).and(snapshot)
    }

    fn after_crash(&mut self, node: NodeId, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        self.release(node, cluster.sim.nodes[node.0 as usize].disk.durable_to())?;
        self.held.remove(&node);
        Ok(())
    }

    fn at_end(&mut self, cluster: &Cluster<'_, P>) -> Result<(), Violation> {
        cluster.nodes().try_for_each(|node| self.release(node, Token(u64::MAX)))
    }

    fn after_restart(&mut self, node: NodeId, _: &Cluster<'_, P>) -> Result<(), Violation> {
        let replica = self.replica(node);
        (replica.restarts, replica.applied) = (replica.restarts + 1, 0);
        Ok(())
    }

    fn after_run(&mut self, cluster: &Cluster<'_, P>) {
        if let Some(inspect) = &self.comparison.after_run {
            cluster.nodes().for_each(|node| inspect(node, cluster.process(node)));
        }
    }
}

impl fmt::Display for Replica {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.restarts {
            0 => write!(f, "{}", self.node),
            restarts => write!(f, "{} (restart {restarts})", self.node),
        }
    }
}

/// Formats both states. Long states are truncated to the part around their first difference.
fn show<S: Debug>(one: &S, other: &S) -> [String; 2] {
    let texts = [format!("{one:?}"), format!("{other:?}")];
    let common = texts[0].chars().zip(texts[1].chars()).take_while(|(a, b)| a == b).count();
    let is_long = texts.iter().any(|text| text.chars().count() > SHOWN_MAX);
    let start = if is_long { common.saturating_sub(SHOWN_MAX / 2) } else { 0 };
    texts.map(|text| {
        let mut rest = text.chars().skip(start);
        let shown: String = rest.by_ref().take(SHOWN_MAX).collect();
        let dots = |is_cut: bool| if is_cut { "…" } else { "" };
        format!("{}{shown}{}", dots(start > 0), dots(rest.next().is_some()))
    })
}

#[cfg(test)]
mod tests {
    use super::{SHOWN_MAX, show};

    #[test]
    fn long_states_are_truncated_around_first_difference() {
        let state = |middle| format!("{0}{middle}{0}", "é".repeat(10 * SHOWN_MAX));
        let [one, other] = show(&state("one"), &state("two"));
        assert!(one.contains("éoneé") && other.contains("étwoé"));
        assert!(one.starts_with('…') && one.ends_with('…'));
        assert_eq!(one.chars().count(), SHOWN_MAX + 2);
    }
}
