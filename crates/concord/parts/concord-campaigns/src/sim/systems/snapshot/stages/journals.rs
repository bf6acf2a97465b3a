//! The oracle: journals of all items that the stages have sent and received, which survive crashes.
//!
//! A *run* lasts from one start of a node to its crash, and an *epoch* from one restore to the next.
//! Each channel of a cut *accounts for* the items that were received before the cut, and then for
//! those that it has recorded.
//!
//! | rule | statement | applies |
//! |---|---|---|
//! | `orphan` | it accounts for no item that was sent after the cut | always |
//! | `restored-channels` | the items of earlier epochs are those that the checkpoint had in transit | always, but a restart forgets them if loss is tolerated |
//! | `exact-channel` | it accounts for each item that was sent before the cut, once and in order | unless loss is tolerated |
//!
//! In bare `Snapshotting`, a restart begins the counts anew. So `exact-channel` ignores the items
//! of a sender's earlier runs, and those that a restarted receiver was sent before the last phase.
//! It also allows any order among the items that were received before the cut.

use std::collections::BTreeMap;
use std::fmt;

use serde::{Deserialize, Serialize};
use simulator::Violation;
use snapshot::GlobalSnapshot;
use transport::NodeId;

use super::stack::Launch;
use super::{Plan, StackName};

pub(super) type Cut = GlobalSnapshot<Position, Item>;

/// A point in the history of a node. Later points compare greater.
#[derive(Clone, Copy, Debug, Deserialize, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize)]
pub(super) struct Position {
    run: usize,
    /// The number of items that the run has sent and received.
    entries: usize,
}

/// A message.
#[derive(Clone, Copy, Deserialize, Eq, Hash, Ord, PartialEq, PartialOrd, Serialize)]
pub(super) struct Item {
    sent_at: Position,
    /// How often it has yet to be forwarded.
    pub(super) hops: u32,
}

#[derive(Debug, Default)]
pub(super) struct Journals {
    runs: Vec<Run>,
    /// How often a stage was woken.
    pub(super) wakes: u64,
}

#[derive(Debug)]
struct Run {
    node: NodeId,
    epoch: usize,
    entries: usize,
    /// The number of entries at the beginning of the last phase.
    settled: Option<usize>,
    sent: BTreeMap<NodeId, Vec<Item>>,
    /// Each item has the index of its entry.
    received: BTreeMap<NodeId, Vec<(usize, Item)>>,
    /// For each run at the time of this start, its number of entries.
    started_at: Vec<usize>,
}

impl Journals {
    /// Begins a run, and returns its index.
    pub(super) fn begin(&mut self, node: NodeId, epoch: usize) -> usize {
        self.runs.push(Run {
            node,
            epoch,
            entries: 0,
            settled: None,
            sent: BTreeMap::new(),
            received: BTreeMap::new(),
            started_at: self.runs.iter().map(|run| run.entries).collect(),
        });
        self.runs.len() - 1
    }

    pub(super) fn send(&mut self, run: usize, to: NodeId, hops: u32) -> Item {
        let item = Item { sent_at: self.end(run), hops };
        let run = &mut self.runs[run];
        run.sent.entry(to).or_default().push(item);
        run.entries += 1;
        item
    }

    pub(super) fn receive(&mut self, run: usize, from: NodeId, item: Item) {
        let run = &mut self.runs[run];
        run.received.entry(from).or_default().push((run.entries, item));
        run.entries += 1;
    }

    /// Marks the beginning of the last phase.
    pub(super) fn settle(&mut self) {
        self.runs.iter_mut().for_each(|run| run.settled = Some(run.entries));
    }

    pub(super) fn end(&self, run: usize) -> Position {
        Position { run, entries: self.runs[run].entries }
    }

    pub(super) fn epoch(&self, at: Position) -> usize {
        self.runs[at.run].epoch
    }

    /// Whether a node has restarted in this epoch, after it had sent or received an item.
    pub(super) fn has_forgotten(&self, epoch: usize) -> bool {
        let runs = (0..self.runs.len()).filter(|&run| self.runs[run].epoch == epoch);
        runs.flat_map(|run| self.predecessors(run)).any(|earlier| earlier.entries > 0)
    }

    /// Checks every channel of a completed snapshot, also those that its topology omits.
    pub(super) fn check(&self, cut: &Cut, launch: &Launch) -> Result<(), Violation> {
        for (&from, &sender) in &cut.states {
            for (&to, &receiver) in &cut.states {
                let restored =
                    launch.checkpoint.as_ref().map_or(&[][..], |it| it.channel(from, to));
                self.check_channel(sender, receiver, cut.channel(from, to), restored, &launch.plan)
                    .map_err(|Violation { rule, detail, .. }| {
                        Violation::new(&rule, format!("{}, from {from} to {to}: {detail}", cut.id))
                    })?;
            }
        }
        Ok(())
    }

    fn check_channel(
        &self,
        sender: Position,
        receiver: Position,
        recorded: &[Item],
        restored: &[Item],
        plan: &Plan,
    ) -> Result<(), Violation> {
        let mut accounted = self.received(sender, receiver);
        if plan.stack == StackName::Bare {
            accounted.sort_unstable();
        }
        accounted.extend(recorded);
        if let Some(orphan) = accounted.iter().find(|item| item.sent_at >= sender) {
            return Err(Violation::new("orphan", format!("{orphan:?} was sent after the cut")));
        }

        let has_restarted = self.predecessors(receiver.run).next().is_some();
        let is_old = |item: &mut Item| self.epoch(item.sent_at) < self.epoch(receiver);
        let old: Vec<Item> = accounted.extract_if(.., is_old).collect();
        if !(plan.tolerates_loss && has_restarted && old.is_empty()) {
            compare("restored-channels", &old, restored)?;
        }
        if plan.tolerates_loss {
            return Ok(());
        }

        let mut sent = self.sent(sender, receiver);
        if plan.stack == StackName::Bare {
            let settled = self.runs[sender.run].settled.unwrap_or(usize::MAX);
            let first = Position { entries: if has_restarted { settled } else { 0 }, ..sender };
            accounted.retain(|item| item.sent_at >= first);
            sent.retain(|item| item.sent_at >= first);
        }
        compare("exact-channel", &accounted, &sent)
    }

    /// Checks that an idle channel has delivered each item once. With `excuses_restart`, it may
    /// lack the first items, if they were sent before the receiver started again.
    pub(super) fn check_intact(
        &self,
        sender: Position,
        receiver: Position,
        excuses_restart: bool,
    ) -> Result<(), Violation> {
        let mut received = self.received(sender, receiver);
        received.retain(|item| item.sent_at.run == sender.run);
        received.sort_unstable();

        let mut sent = self.sent(sender, receiver);
        let has_restarted = self.predecessors(receiver.run).next().is_some();
        if excuses_restart && has_restarted {
            let start = self.runs[receiver.run].started_at.get(sender.run).copied().unwrap_or(0);
            let is_awaited = |item: &Item| received.first().is_some_and(|first| first <= item);
            sent.retain(|item| item.sent_at.entries >= start || is_awaited(item));
        }
        compare("no-loss", &received, &sent)
    }

    /// The earlier runs of the same node and epoch.
    fn predecessors(&self, run: usize) -> impl Iterator<Item = &Run> {
        let Run { node, epoch, .. } = self.runs[run];
        self.runs[..run].iter().filter(move |it| it.node == node && it.epoch == epoch)
    }

    /// The items that were sent to the receiver's node before the sender's position.
    fn sent(&self, sender: Position, receiver: Position) -> Vec<Item> {
        let items = self.runs[sender.run].sent.get(&self.runs[receiver.run].node);
        items.into_iter().flatten().copied().take_while(|item| item.sent_at < sender).collect()
    }

    /// The items that arrived from the sender's node before the receiver's position.
    fn received(&self, sender: Position, receiver: Position) -> Vec<Item> {
        let entries = self.runs[receiver.run].received.get(&self.runs[sender.run].node);
        let entries = entries.into_iter().flatten();
        entries.take_while(|(entry, _)| *entry < receiver.entries).map(|&(_, item)| item).collect()
    }
}

fn compare(rule: &'static str, found: &[Item], expected: &[Item]) -> Result<(), Violation> {
    let len = found.len().max(expected.len());
    let Some(index) = (0..len).find(|&index| found.get(index) != expected.get(index)) else {
        return Ok(());
    };

    let name = |items: &[Item]| items.get(index).map_or("nothing".into(), |it| format!("{it:?}"));
    let (found, expected) = (name(found), name(expected));
    Err(Violation::new(rule, format!("after {index} item(s) comes {found}, expected {expected}")))
}

impl fmt::Debug for Item {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.sent_at.run, self.sent_at.entries)
    }
}
