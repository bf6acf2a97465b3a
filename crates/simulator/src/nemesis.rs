//! The nemesis: schedules fault episodes and selects their victims.
//!
//! 1. An *episode* is one occurrence of a fault. The first episode of each fault begins in the
//!    first three quarters of the chaos phase, and each later one after a random gap. One choice
//!    selects the start among `n` instants. Zero, with probability `1 / (n + 1)`, means no further
//!    episode. Otherwise lower values start sooner, so that a shrunk run fails early.
//! 2. The victim, duration and shape of an episode are drawn when it begins. If there is no victim
//!    because all nodes are down, it is postponed.
//! 3. Disk faults and torn writes wait for the node's next fsync, so that they take effect.
//! 4. If the workload declines to replace a disk, the disk is not lost and the episode is
//!    postponed.
//! 5. No episode begins during the wait of an outage: see `outage.rs`.

use crate::network::Block;
use crate::state::{ArmedCrash, Event, Mark, signed};
use crate::timeline::{Text, counted, duration};
use crate::trace::Condition;
use crate::{Episodes, Fault, Simulated, Tape, run::Run};

/// The ratio of a long downtime to a short one.
const DOWNTIME_RATIO: u64 = 64;
/// The ratio of a star partition's duration to the preceding isolation of its centre.
const STAR_RATIO: u64 = 4;

type Pairs = Vec<(usize, usize)>;

/// The links that an episode blocks, those that it blocks afterwards, and a description.
type Shape = (Pairs, Option<Pairs>, Box<dyn Text>);

impl<P: Simulated> Run<'_, P> {
    /// Draws when each kind of episode first begins.
    pub(crate) fn plan_episodes(&mut self) {
        for fault in Fault::EVERY {
            let Some(Episodes { gap_ns, .. }) = self.settings.plan.episodes(fault) else {
                continue;
            };

            let engine = &mut self.sim.engine;
            let window_ns = (engine.phase.ordinary_ns / 4 * 3).min(gap_ns.saturating_mul(2)).max(1);
            let choice = engine.tape.draw(window_ns + 1);
            if choice > 0 {
                let at_ns = engine.now_ns + choice - 1;
                engine.queue.push(at_ns, Event::EpisodeStart { fault });
            }
        }
    }

    /// Draws the duration of an episode or downtime. The choice zero is the shortest.
    pub(crate) fn draw_length(&mut self, fault: Fault) -> u64 {
        let episodes = self.settings.plan.episodes(fault);
        let mean_ns = episodes.map_or(0, |episodes| episodes.length_ns);
        1 + self.sim.engine.tape.draw(2 * mean_ns)
    }

    /// Draws a node's downtime. Half of them are so short that peers hardly notice, and messages
    /// sent before the crash reach the restarted node.
    pub(crate) fn draw_downtime(&mut self, fault: Fault) -> u64 {
        let length_ns = self.draw_length(fault);
        self.downtime_for(length_ns)
    }

    /// Draws the downtime for a fault of this length.
    pub(crate) fn downtime_for(&mut self, length_ns: u64) -> u64 {
        if self.sim.engine.tape.draw(2) == 0 { 1 + length_ns / DOWNTIME_RATIO } else { length_ns }
    }

    pub(crate) fn start_episode(&mut self, fault: Fault) {
        let Some(Episodes { gap_ns, .. }) = self.settings.plan.episodes(fault) else {
            return;
        };
        if self.sim.engine.is_healed {
            return;
        }

        if let Some(at_ns) = self.sim.engine.phase.postponed(self.sim.engine.now_ns) {
            return self.sim.engine.queue.push(at_ns, Event::EpisodeStart { fault });
        }

        // If there is no victim now, try again later.
        let Some(length_ns) = self.begin(fault) else {
            let at_ns = self.sim.engine.now_ns + gap_ns / 4 + 1;
            self.sim.engine.queue.push(at_ns, Event::EpisodeStart { fault });
            return;
        };

        // Schedule the next episode, unless the choice is zero.
        let engine = &mut self.sim.engine;
        let choice = engine.tape.draw(2 * gap_ns + 1);
        if choice > 0 {
            let at_ns = engine.now_ns + length_ns + choice;
            engine.queue.push(at_ns, Event::EpisodeStart { fault });
        }
    }

    pub(crate) fn end_episode(&mut self, fault: Fault, node: u32, episode: u64) {
        let state = &mut self.sim.nodes[node as usize];
        let engine = &mut self.sim.engine;

        match fault {
            Fault::Pause if state.paused_by == Some(episode) => {
                let queued = state.held.len();
                let text =
                    move || format!("n{node} resumes with {}", counted(queued, "queued input"));
                engine.note_change(node, Condition::Up, text);
                self.resume(node);
            }
            Fault::Crash
                if matches!(
                    state.disk_faults.crashes_next,
                    Some(ArmedCrash::Writing | ArmedCrash::Written)
                ) =>
            {
                // The node never wrote anything, so crash it without waiting for an fsync.
                state.disk_faults.crashes_next = None;
                if state.is_up() && !engine.is_healed {
                    let downtime_ns = self.draw_downtime(Fault::Crash);
                    self.crash(node, Fault::Crash, downtime_ns);
                }
            }
            Fault::LostDisk if state.disk_faults.crashes_next == Some(ArmedCrash::Lost) => {
                state.disk_faults.crashes_next = None;
                if state.is_up() && !engine.is_healed {
                    self.lose_disk(node);
                }
            }
            Fault::Partition | Fault::OneWay | Fault::Partial => {
                let ended = engine.network.unblock(episode);
                engine.end_fault(ended.as_ref().and_then(|block| block.began_ns));
                match ended.map(|block| block.next) {
                    Some(Some((pairs, length_ns))) => {
                        let star = Block { episode, fault, pairs, began_ns: None, next: None };
                        engine.network.block(star);
                        engine
                            .note_links(move || format!("{fault} {episode}: the other links fail"));
                        let end = Event::EpisodeEnd { fault, node, episode };
                        engine.queue.push(engine.now_ns + length_ns, end);
                    }
                    Some(None) => engine.note_links(move || format!("{fault} {episode} ends")),
                    None => {}
                }
            }
            _ => {}
        }
    }

    /// Begins an episode and returns its duration, or `None` if there is no victim now.
    fn begin(&mut self, fault: Fault) -> Option<u64> {
        let node = match fault {
            Fault::Partition | Fault::OneWay | Fault::Partial => 0,
            _ => self.draw_victim(fault)?,
        };

        self.episodes += 1;
        let episode = self.episodes;
        let length_ns = self.draw_length(fault);
        let engine = &mut self.sim.engine;
        let state = &mut self.sim.nodes[node as usize];
        let end_ns = engine.now_ns + length_ns;
        let end = Event::EpisodeEnd { fault, node, episode };
        engine.mark(Mark::Episode, node, fault as u32);

        match fault {
            Fault::Crash => match engine.tape.draw(3) {
                0 => {
                    let downtime_ns = self.draw_downtime(fault);
                    self.crash(node, fault, downtime_ns);
                }
                when => {
                    let armed = if when == 1 { ArmedCrash::Writing } else { ArmedCrash::Written };
                    state.disk_faults.crashes_next = Some(armed);
                    engine.queue.push(end_ns, end);
                }
            },
            Fault::LostDisk => {
                if engine.tape.draw(2) == 0 {
                    return self.lose_disk(node).then_some(length_ns);
                }
                state.disk_faults.crashes_next = Some(ArmedCrash::Lost);
                engine.queue.push(end_ns, end);
            }
            Fault::Torn => state.disk_faults.crashes_next = Some(ArmedCrash::Torn),
            Fault::DiskFailure => state.disk_faults.fails_next = true,
            Fault::SlowDisk => {
                state.disk_faults.slow_until_ns = end_ns;
                state.disk_faults.is_slow_once = true;
                engine.note(move || {
                    format!("the disk of n{node} is slow for {}", duration(length_ns))
                });
            }
            Fault::Pause => self.pause(node, length_ns),
            Fault::ClockJump => {
                let by_ns = signed(&mut engine.tape, self.settings.plan.clock_jump_ns);
                state.clock.jump(by_ns);
                engine.counts.add(fault, u64::from(by_ns != 0));
                engine.hasher.word(by_ns as u64);
                engine.note(move || {
                    let direction = if by_ns < 0 { "back" } else { "forward" };
                    let by = duration(by_ns.unsigned_abs());
                    format!("the wall clock of n{node} jumps {direction} by {by}")
                });
            }
            _ => {
                let shape = self.draw_block(fault);
                self.block_links(fault, shape, length_ns);
            }
        }

        Some(length_ns)
    }

    /// Pauses a running node, under the current episode number.
    pub(crate) fn pause(&mut self, node: u32, length_ns: u64) {
        let (fault, episode) = (Fault::Pause, self.episodes);
        self.sim.nodes[node as usize].count_held_time(self.sim.engine.now_ns);
        self.sim.nodes[node as usize].paused_by = Some(episode);

        let engine = &mut self.sim.engine;
        engine.counts.add(fault, 1);
        self.sim.nodes[node as usize].paused_at_ns = engine.now_ns;
        self.sim.nodes[node as usize].resumes_at_ns = engine.now_ns.saturating_add(length_ns);
        engine.note_change(node, Condition::Paused, move || {
            format!("n{node} pauses for {}", duration(length_ns))
        });
        engine.queue.push(engine.now_ns + length_ns, Event::EpisodeEnd { fault, node, episode });
    }

    /// Blocks links, under the current episode number.
    pub(crate) fn block_links(&mut self, fault: Fault, shape: Shape, length_ns: u64) {
        let (pairs, next, description) = shape;
        let next = next.map(|next| (next, length_ns * STAR_RATIO));
        let episode = self.episodes;

        let engine = &mut self.sim.engine;
        let began_ns = (!pairs.is_empty()).then_some(engine.now_ns);
        engine.network.block(Block { episode, fault, pairs, began_ns, next });
        engine.note_links(move || format!("{fault} {episode} begins: {}", description()));
        engine.queue.push(engine.now_ns + length_ns, Event::EpisodeEnd { fault, node: 0, episode });
    }

    /// Draws a node that this fault can affect now.
    fn draw_victim(&mut self, fault: Fault) -> Option<u32> {
        let nodes = self.sim.nodes.iter().enumerate();
        let eligible = nodes.filter(|(_, state)| match fault {
            Fault::ClockJump => true,
            Fault::Pause => state.is_up() && state.paused_by.is_none(),
            Fault::Crash | Fault::Torn | Fault::LostDisk => {
                state.is_up() && state.disk_faults.crashes_next.is_none()
            }
            _ => state.is_up(),
        });
        let candidates: Vec<u32> = eligible.map(|(index, _)| index as u32).collect();
        if candidates.is_empty() {
            return None;
        }

        let choice = self.sim.engine.tape.draw(candidates.len() as u64);
        Some(candidates[choice as usize])
    }

    /// Draws the links that an episode blocks.
    pub(crate) fn draw_block(&mut self, fault: Fault) -> Shape {
        let order = self.shuffled();
        let count = order.len();
        let tape = &mut self.sim.engine.tape;

        if fault == Fault::Partial {
            return match tape.draw(4) {
                3 if count >= 3 => lagging_star(&order),
                shape => {
                    let (pairs, text) = partial(&order, shape);
                    (pairs, None, text)
                }
            };
        }

        // One node, a minority of random size, or half of the cluster.
        let size = match tape.draw(3) {
            0 => 1,
            1 => 1 + tape.draw((count.saturating_sub(1) / 2).max(1) as u64) as usize,
            _ => (count / 2).max(1),
        };
        let (cut, rest) = order.split_at(size.min(count));
        separate(cut, rest, fault, tape)
    }

    /// The nodes in random order. Choices of zero keep the original order.
    pub(crate) fn shuffled(&mut self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.sim.nodes.len()).collect();
        for index in 0..order.len() {
            let left = order.len() - index;
            let choice = self.sim.engine.tape.draw(left as u64) as usize;
            order.swap(index, index + choice);
        }
        order
    }
}

/// Separates two groups: in both directions for a partition, and otherwise in a random one.
pub(crate) fn separate(cut: &[usize], rest: &[usize], fault: Fault, tape: &mut Tape) -> Shape {
    let mut pairs = Vec::new();
    if fault == Fault::Partition {
        block_both(cut, rest, &mut pairs);
        return (pairs, None, between(cut, "|", rest));
    }

    let blocks_inbound = tape.draw(2) == 0;
    let (from, to) = if blocks_inbound { (rest, cut) } else { (cut, rest) };
    block(from, to, &mut pairs);
    (pairs, None, between(from, "-x->", to))
}

/// Isolates one node, and then makes it the hub of a star. Only the hub can then become the leader,
/// but it lags behind.
fn lagging_star(order: &[usize]) -> Shape {
    let (hub, others) = order.split_at(1);
    let (mut first, mut then) = (Vec::new(), Vec::new());
    block_both(hub, others, &mut first);
    for (index, other) in others.iter().enumerate() {
        block_both(&[*other], &others[index + 1..], &mut then);
    }
    let hub = hub[0];
    (first, Some(then), Box::new(move || format!("n{hub} is cut off, then a star around it")))
}

/// Blocks links so that connectivity is not transitive: a single link (the only shape for two
/// nodes), a bridge (one node connects two halves), or a ring (each node reaches its neighbours, so
/// majorities overlap).
fn partial(order: &[usize], shape: u64) -> (Pairs, Box<dyn Text>) {
    let count = order.len();
    let mut pairs = Vec::new();

    match shape {
        1 if count >= 3 => {
            let (bridge, others) = (order[0], &order[1..]);
            let (left, right) = others.split_at(others.len() / 2);
            block_both(left, right, &mut pairs);
            let halves = between(left, "|", right);
            (pairs, Box::new(move || format!("{} with n{bridge} between", halves())))
        }
        2 if count >= 4 => {
            // Each node is the middle of a majority: it reaches (count / 2) others around the ring.
            let reach = (count / 2).div_ceil(2);
            for (index, &from) in order.iter().enumerate() {
                for (other, &to) in order.iter().enumerate() {
                    let distance = index.abs_diff(other);
                    if distance.min(count - distance) > reach {
                        pairs.push((from, to));
                    }
                }
            }
            let ring = order.to_vec();
            (pairs, Box::new(move || format!("a ring of {}", names(&ring))))
        }
        _ => {
            let mut cut = order.iter().take(2);
            if let (Some(&one), Some(&two)) = (cut.next(), cut.next()) {
                block_both(&[one], &[two], &mut pairs);
            }
            let ends = order[..count.min(2)].to_vec();
            (pairs, Box::new(move || format!("the link of {}", names(&ends))))
        }
    }
}

fn block(from: &[usize], to: &[usize], pairs: &mut Vec<(usize, usize)>) {
    for &from in from {
        pairs.extend(to.iter().map(|&to| (from, to)));
    }
}

fn block_both(left: &[usize], right: &[usize], pairs: &mut Vec<(usize, usize)>) {
    block(left, right, pairs);
    block(right, left, pairs);
}

/// Describes links that a workload cuts among `count` nodes: as a partition, if they are one.
pub(crate) fn describe_cut(mut cut: Pairs, count: usize) -> String {
    cut.sort_unstable();
    cut.dedup();
    let (far, near): (Vec<usize>, Vec<usize>) =
        (0..count).partition(|node| cut.contains(&(0, *node)));
    let mut partition = Vec::new();
    block_both(&near, &far, &mut partition);
    partition.sort_unstable();

    if !cut.is_empty() && cut == partition {
        return format!("partition {{{}}} {{{}}}", names(&near), names(&far));
    }
    let links: Vec<String> = cut.iter().map(|(from, to)| format!("n{from} -x-> n{to}")).collect();
    format!("links cut: {}", links.join(", "))
}

/// Describes two groups of nodes with a sign between them.
fn between(left: &[usize], sign: &'static str, right: &[usize]) -> Box<dyn Text> {
    let nodes = [left, right].concat();
    let middle = left.len();
    Box::new(move || format!("{} {sign} {}", names(&nodes[..middle]), names(&nodes[middle..])))
}

fn names(nodes: &[usize]) -> String {
    let mut nodes = nodes.to_vec();
    nodes.sort_unstable();
    let names: Vec<String> = nodes.iter().map(|node| format!("n{node}")).collect();
    names.join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The nodes that each node can still send to, itself included.
    fn reach(order: &[usize], shape: u64) -> Vec<Vec<usize>> {
        let (pairs, _) = partial(order, shape);
        let all = 0..order.len();
        let reachable = |from| {
            let open = |&to: &usize| from == to || !pairs.contains(&(from, to));
            all.clone().filter(open).collect()
        };
        all.clone().map(reachable).collect()
    }

    #[test]
    fn bridge_connects_two_separated_halves() {
        let reachable = reach(&[2, 0, 1, 3, 4], 1);
        assert_eq!(reachable[2], [0, 1, 2, 3, 4]);
        assert_eq!((&reachable[0], &reachable[1]), (&vec![0, 1, 2], &vec![0, 1, 2]));
        assert_eq!((&reachable[3], &reachable[4]), (&vec![2, 3, 4], &vec![2, 3, 4]));
    }

    #[test]
    fn ring_gives_each_node_distinct_majority() {
        for count in 4..10 {
            let order: Vec<usize> = (0..count).collect();
            let mut reachable = reach(&order, 2);
            assert!(reachable.iter().all(|seen| seen.len() > count / 2 && seen.len() < count));
            reachable.sort();
            reachable.dedup();
            assert!(reachable.len() == count || count == 4 || count == 6, "{count}: {reachable:?}");
        }
    }

    #[test]
    fn star_first_isolates_its_centre() {
        let (first, then, _) = lagging_star(&[2, 0, 1, 3]);
        assert!(first.len() == 6 && first.iter().all(|&(from, to)| from == 2 || to == 2));
        let then = then.unwrap_or_default();
        assert!(then.len() == 6 && then.iter().all(|&(from, to)| from != 2 && to != 2));
    }

    #[test]
    fn only_complete_cut_is_called_partition() {
        assert_eq!(describe_cut(vec![(2, 0), (0, 2), (1, 2), (2, 1)], 3), "partition {n0 n1} {n2}");
        assert_eq!(describe_cut(vec![(2, 0), (0, 2)], 3), "links cut: n0 -x-> n2, n2 -x-> n0");
    }

    #[test]
    fn single_link_shape_blocks_one_pair() {
        let (pairs, _) = partial(&[3, 1, 0, 2], 0);
        assert_eq!(pairs, [(3, 1), (1, 3)]);
        assert_eq!(partial(&[0], 2).0, []);
    }
}
