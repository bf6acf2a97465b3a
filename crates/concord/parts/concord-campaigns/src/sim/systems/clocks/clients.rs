//! Open-loop workload of the `clocks` campaign, which also checks what the nodes report.
//!
//! | rule | holds if |
//! |---|---|
//! | `happened-before` | every clock orders a new event and the latest event of each node as the true causal pasts do; a matrix clock has exactly what each node is known to have seen |
//! | `siblings` | a dotted version vector set holds exactly the writes that were not replaced |
//! | `hybrid-clock` | a node's timestamps increase, also across a restart; they are not behind the wall clock or an accepted timestamp, and a peer cannot move them beyond the drift bound |
//! | `causal-delivery` | a node delivers each broadcast once, after those that its origin had delivered |
//! | `stability` | a broadcast is discarded only after every node has delivered it |
//! | `progress` | in the end, every node has delivered every broadcast |

use std::collections::BTreeMap;
use std::time::Duration;

use clocks::HlcStamp;
use concord_harness::case::Case;
use concord_harness::clients::{any_node, paced};
use concord_harness::commands::{Commands, Drawn};
use concord_harness::situations::Situations;
use concord_harness::tally::Tally;
use simulator::{Violation, Workload, WorkloadContext};
use transport::NodeId;

use super::Limits;
use super::broadcast::Item;
use super::member::{Event, Member, Reading, Request};
use super::timestamps::Timestamps;

type Cx<'a> = WorkloadContext<'a, Member>;

pub(crate) struct Clients {
    limits: Limits,
    /// The operations that have yet to begin.
    remaining: u64,
    /// The mean time between two operations.
    pause_ns: u64,
    commands: Commands,
    nodes: Vec<NodeReports>,
    pub(super) tally: Tally,
    pub(super) situations: Situations,
}

/// The reports of one node.
#[derive(Clone, Default)]
struct NodeReports {
    latest: Option<Box<Timestamps>>,
    /// The causal past of each event, by its number. Some reports may have been lost in a crash.
    pasts: BTreeMap<u64, Vec<u64>>,
    hybrid: HlcStamp,
    delivered: Vec<u64>,
}

impl Clients {
    pub(super) fn new(case: &Case, chaos: Duration, limits: Limits) -> Self {
        let zeros = vec![0; case.nodes as usize];
        let pasts = BTreeMap::from([(0, zeros.clone())]);
        let reports = NodeReports { pasts, delivered: zeros, ..NodeReports::default() };
        Self {
            limits,
            remaining: case.operations,
            pause_ns: Case { clients: 1, ..*case }.pause_ns(chaos),
            commands: Commands::default(),
            nodes: vec![reports; case.nodes as usize],
            tally: Tally::default(),
            situations: Situations::default(),
        }
    }

    fn check(&mut self, node: NodeId, event: Event) -> Result<(), Violation> {
        let reports = &mut self.nodes[node.0 as usize];
        match event {
            Event::Stamped(timestamps) => self.check_timestamps(timestamps),
            Event::Hybrid(reading) => self.check_hybrid(node, reading),
            Event::Delivered(item) => reports.check_delivery(node, &item),
            Event::Advanced(counts) => {
                reports.delivered = counts;
                Ok(())
            }
            Event::Stable(stable) => {
                self.situations.add("stable broadcasts discarded", 1);
                let Some(other) = self.nodes.iter().find(|it| !covers(&it.delivered, &stable))
                else {
                    return Ok(());
                };
                let detail = format!(
                    "{node} discards {stable:?}, but a node has only {:?}",
                    other.delivered
                );
                Err(Violation::new("stability", detail))
            }
            Event::Failed(reason) => {
                Err(Violation::new("clock-error", format!("{node}: {reason}")))
            }
        }
    }

    fn check_timestamps(&mut self, new: Box<Timestamps>) -> Result<(), Violation> {
        let name = |it: &Timestamps| format!("the event of n{} at {:?}", it.slot, it.past);
        for old in self.nodes.iter().filter_map(|reports| reports.latest.as_deref()) {
            if let Some(clock) = old.wrong_clock(&new).or_else(|| new.wrong_clock(old)) {
                let detail =
                    format!("{clock} misjudges the order of {} and {}", name(old), name(&new));
                return Err(Violation::new("happened-before", detail));
            }
        }
        if !new.has_right_siblings() {
            return Err(Violation::new("siblings", format!("{}: {new:?}", name(&new))));
        }

        self.nodes[new.slot].pasts.insert(new.past[new.slot], new.past.clone());
        let known = self.nodes.iter().zip(&new.past);
        let pasts: Option<Vec<&[u64]>> =
            known.map(|(reports, number)| reports.pasts.get(number).map(Vec::as_slice)).collect();
        if pasts.is_some_and(|pasts| !new.has_right_matrix(&pasts)) {
            let detail =
                format!("MatrixClock misjudges what the others had seen before {}", name(&new));
            return Err(Violation::new("happened-before", detail));
        }

        let slot = new.slot;
        self.nodes[slot].latest = Some(new);
        Ok(())
    }

    fn check_hybrid(&mut self, node: NodeId, reading: Reading) -> Result<(), Violation> {
        let Reading { wall_ms, before, received, issued } = reading;
        let bound_ms = self.limits.ahead_max_ms.map_or(u64::MAX, |ahead_ms| wall_ms + ahead_ms);
        // The successor of a timestamp may carry into the next millisecond.
        let next_ms = |stamp: HlcStamp| HlcStamp::from_u64(stamp.as_u64() + 1).physical_ms();
        let is_within_bound = |stamp: &HlcStamp| next_ms(*stamp) <= bound_ms;
        let acceptable = received.filter(is_within_bound);
        let is_rejecting = self.limits.ahead_max_ms.is_some() && !self.limits.clamps;
        let last = &mut self.nodes[node.0 as usize].hybrid;
        self.situations.add("timestamp too far ahead", (acceptable != received).into());

        let mistake = match issued {
            None if acceptable.is_some() || !is_rejecting => {
                "rejects a timestamp that it must accept"
            }
            None => return Ok(()),
            Some(issued) if issued <= *last => "does not exceed its previous timestamp",
            Some(issued) if issued.physical_ms() < wall_ms => "falls behind its wall clock",
            Some(issued) if Some(issued) <= acceptable => "does not exceed a received timestamp",
            Some(issued) if is_rejecting && Some(issued) <= received => {
                "neither rejects nor exceeds a received timestamp"
            }
            Some(issued) if issued.physical_ms() > bound_ms.max(next_ms(before)) => {
                "follows a peer beyond the drift bound"
            }
            Some(issued) => {
                *last = issued;
                return Ok(());
            }
        };
        Err(Violation::new("hybrid-clock", format!("{node} {mistake}, after {last}: {reading:?}")))
    }
}

impl NodeReports {
    fn check_delivery(&mut self, node: NodeId, item: &Item) -> Result<(), Violation> {
        let before = self.delivered.clone();
        self.delivered[item.origin] += 1;
        if self.delivered[item.origin] == item.number() && covers(&self.delivered, &item.past) {
            return Ok(());
        }
        Err(Violation::new("causal-delivery", format!("{node} delivers {item} after {before:?}")))
    }
}

fn covers(counts: &[u64], others: &[u64]) -> bool {
    counts.iter().zip(others).all(|(count, other)| count >= other)
}

impl Workload<Member> for Clients {
    fn start(&mut self, cx: &mut Cx<'_>) {
        cx.set_timer(Duration::ZERO, 0);
    }

    fn on_timer(&mut self, _: u64, cx: &mut Cx<'_>) {
        if cx.is_healed() || self.remaining == 0 {
            return;
        }
        self.remaining -= 1;

        let Drawn { kind, key: node } = self.commands.draw(4, self.nodes.len() as u64, cx);
        let request = match kind {
            0 => Request::Broadcast,
            _ => Request::Send { to: any_node(cx), is_blind: kind == 3 },
        };
        match cx.request(NodeId(node as u32), request) {
            true => self.tally.ok += 1,
            false => self.tally.failed += 1,
        }

        // Bursts put several events into one millisecond, and broadcasts in flight together.
        let longest_ns =
            if cx.choose(2) == 0 { self.pause_ns.saturating_mul(4) } else { 1_000_000 };
        let pause = Duration::from_nanos(cx.choose(longest_ns));
        cx.set_timer(paced(pause, cx), 0);
    }

    fn on_event(&mut self, node: NodeId, event: Event, cx: &mut Cx<'_>) {
        if let Err(violation) = self.check(node, event) {
            cx.violate(violation);
        }
    }

    fn is_done(&self) -> bool {
        self.nodes.windows(2).all(|pair| pair[0].delivered == pair[1].delivered)
    }
}
