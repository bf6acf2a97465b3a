//! Simulated network: latency, loss, duplication, reordering and partitions.
//!
//! 1. A blocked link drops a message both when it is sent and when it would arrive.
//! 2. Otherwise a message is lost, delivered once or delivered twice, each copy after a random
//!    delay.
//! 3. A message that is to be reordered gets an additional delay.
//! 4. On a FIFO link, no copy arrives before an earlier message of that link, and there is no other
//!    queueing. Late duplicates are exempt.
//! 5. A node's messages to itself take no time and are not subject to faults.
//! 6. A link that the workload has cut stays blocked until the chaos phase ends, regardless of
//!    episodes.

use crate::environment::BACKLOG_MAX_NS;
use crate::{Delay, Fault, FaultCounts, FaultPlan, Links, Settings, Tape};

const LATE_DUPLICATE_PPM: u32 = 250_000;

/// The fate of a message: lost, or the arrival times of its copies.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub(crate) enum Route {
    Lost(Fault),
    Once(u64),
    Twice(u64, u64),
}

#[derive(Debug)]
pub(crate) struct Network {
    nodes: usize,
    normal: Delay,
    delay: Delay,
    loss_ppm: u32,
    duplicate_ppm: u32,
    /// The longest delay of a late duplicate, or zero for none.
    late_duplicate_ns: u64,
    reorder_ppm: u32,
    reorder_hold_ns: u64,
    keeps_order: bool,
    /// Whether out-of-order arrivals are a fault, and counted.
    is_disordered: bool,
    is_slowed: bool,
    links: Vec<Link>,
    blocks: Vec<Block>,
    /// Whether the workload has cut any link.
    is_cut: bool,
}

#[derive(Clone, Debug, Default)]
struct Link {
    latest_arrival_ns: u64,
    /// The time at which the link finishes transmitting earlier messages, if its bandwidth is
    /// limited.
    busy_until_ns: u64,
    blocked: [u16; 3],
    /// Whether the workload has cut the link for the rest of the chaos phase.
    is_cut: bool,
}

/// A set of links that are blocked together.
#[derive(Clone, Debug, Eq, PartialEq)]
pub(crate) struct Block {
    pub(crate) episode: u64,
    pub(crate) fault: Fault,
    pub(crate) pairs: Vec<(usize, usize)>,
    /// `None` if its length is not reported. A star is longer than other partitions, but isolates no
    /// node. A single node has no links.
    pub(crate) began_ns: Option<u64>,
    /// The links that are blocked after these, and for how long.
    pub(crate) next: Option<(Vec<(usize, usize)>, u64)>,
}

impl Network {
    pub(crate) fn new(settings: &Settings) -> Self {
        let plan = &settings.plan;
        let nodes = settings.nodes as usize;
        Self {
            nodes,
            normal: settings.delay,
            delay: plan.delay.unwrap_or(settings.delay),
            loss_ppm: plan.loss_ppm,
            duplicate_ppm: plan.duplicate_ppm,
            late_duplicate_ns: 0,
            reorder_ppm: plan.reorder_ppm,
            reorder_hold_ns: plan.reorder_hold_ns,
            keeps_order: settings.links == Links::Fifo && !plan.reorder,
            is_disordered: plan.reorder,
            is_slowed: plan.delay.is_some(),
            links: vec![Link::default(); nodes * nodes],
            blocks: Vec::new(),
            is_cut: false,
        }
    }

    /// Adds late duplicates, if the plan has duplicates at all.
    pub(crate) fn with_late_duplicates(self, delay_max_ns: u64) -> Self {
        Self { late_duplicate_ns: if self.duplicate_ppm > 0 { delay_max_ns } else { 0 }, ..self }
    }

    /// Ends all network faults. Messages in flight arrive by `latest_ns`.
    pub(crate) fn heal(&mut self, settings: &Settings, latest_ns: u64) {
        let links = core::mem::take(&mut self.links);
        *self = Self::new(&Settings { plan: FaultPlan::none(), ..settings.clone() });
        for (link, before) in self.links.iter_mut().zip(links) {
            link.latest_arrival_ns = before.latest_arrival_ns.min(latest_ns);
        }
    }

    /// Decides the fate of a message that is sent now. `from` and `to` must be nodes of the
    /// cluster.
    #[inline(always)]
    pub(crate) fn route(
        &mut self,
        now_ns: u64,
        from: usize,
        to: usize,
        tape: &mut Tape,
        counts: &mut FaultCounts,
    ) -> Route {
        if from == to {
            return Route::Once(now_ns);
        }

        if let Some(fault) = self.blocked_by(from, to) {
            counts.add(fault, 1);
            return Route::Lost(fault);
        }
        if tape.happens(self.loss_ppm) {
            counts.add(Fault::Loss, 1);
            return Route::Lost(Fault::Loss);
        }

        let first_ns = self.arrival(now_ns, from, to, tape, counts);
        if tape.happens(self.duplicate_ppm) {
            counts.add(Fault::Duplicate, 1);
            let second_ns = self.arrival(now_ns, from, to, tape, counts);
            return Route::Twice(first_ns, second_ns);
        }
        if self.late_duplicate_ns > 0 && tape.happens(LATE_DUPLICATE_PPM) {
            counts.add(Fault::Duplicate, 1);
            counts.add(Fault::LateDuplicate, 1);
            let delay_ns = tape.draw(self.late_duplicate_ns + 1);
            return Route::Twice(first_ns, first_ns.saturating_add(delay_ns));
        }
        Route::Once(first_ns)
    }

    /// The fault that blocks the link now, if any.
    #[inline]
    pub(crate) fn blocked_by(&self, from: usize, to: usize) -> Option<Fault> {
        if self.blocks.is_empty() && !self.is_cut {
            return None;
        }

        let link = &self.links[from * self.nodes + to];
        if link.is_cut {
            return Some(Fault::Partial);
        }
        match link.blocked {
            [0, 0, 0] => None,
            [1..=u16::MAX, _, _] => Some(Fault::Partition),
            [_, 1..=u16::MAX, _] => Some(Fault::OneWay),
            _ => Some(Fault::Partial),
        }
    }

    /// Queues a message that takes `time_ns` to transmit. Returns the time at which its
    /// transmission ends, or `None` if the queue is full.
    pub(crate) fn occupy(
        &mut self,
        now_ns: u64,
        from: usize,
        to: usize,
        time_ns: u64,
    ) -> Option<u64> {
        let busy_until_ns = &mut self.links[from * self.nodes + to].busy_until_ns;
        if *busy_until_ns > now_ns.saturating_add(BACKLOG_MAX_NS) {
            return None;
        }
        *busy_until_ns = now_ns.max(*busy_until_ns).saturating_add(time_ns);
        Some(*busy_until_ns)
    }

    /// The links that are currently blocked.
    pub(crate) fn cut_links(&self) -> Vec<(usize, usize)> {
        let links = (0..self.links.len()).map(|index| (index / self.nodes, index % self.nodes));
        links.filter(|&(from, to)| self.blocked_by(from, to).is_some()).collect()
    }

    /// The links that an episode blocks.
    pub(crate) fn links_of(&self, episode: u64) -> Vec<(usize, usize)> {
        let block = self.blocks.iter().find(|block| block.episode == episode);
        block.map(|block| block.pairs.clone()).unwrap_or_default()
    }

    /// The start of the oldest current block.
    pub(crate) fn blocked_since_ns(&self) -> Option<u64> {
        self.blocks.iter().find_map(|block| block.began_ns)
    }

    /// Cuts a link until the chaos phase ends. Both nodes must be in the cluster.
    pub(crate) fn cut(&mut self, from: usize, to: usize) {
        self.is_cut = true;
        self.links[from * self.nodes + to].is_cut = true;
    }

    pub(crate) fn block(&mut self, block: Block) {
        for &(from, to) in &block.pairs {
            self.links[from * self.nodes + to].blocked[column(block.fault)] += 1;
        }
        self.blocks.push(block);
    }

    /// Removes the block of an episode. Returns `None` if it was already removed.
    pub(crate) fn unblock(&mut self, episode: u64) -> Option<Block> {
        let position = self.blocks.iter().position(|block| block.episode == episode)?;
        let block = self.blocks.remove(position);
        for &(from, to) in &block.pairs {
            self.links[from * self.nodes + to].blocked[column(block.fault)] -= 1;
        }
        Some(block)
    }

    #[inline(always)]
    fn arrival(
        &mut self,
        now_ns: u64,
        from: usize,
        to: usize,
        tape: &mut Tape,
        counts: &mut FaultCounts,
    ) -> u64 {
        let mut delay_ns = self.delay.draw(tape);
        if self.is_slowed && delay_ns > self.normal.max_ns() {
            counts.add(Fault::Delay, 1);
        }
        if tape.happens(self.reorder_ppm) {
            delay_ns += 1 + tape.draw(2 * self.reorder_hold_ns);
        }

        let link = &mut self.links[from * self.nodes + to];
        let arrival_ns = now_ns.saturating_add(delay_ns);
        if self.keeps_order {
            link.latest_arrival_ns = link.latest_arrival_ns.max(arrival_ns);
            return link.latest_arrival_ns;
        }

        if self.is_disordered && arrival_ns < link.latest_arrival_ns {
            counts.add(Fault::Reorder, 1);
        }
        link.latest_arrival_ns = link.latest_arrival_ns.max(arrival_ns);
        arrival_ns
    }
}

const fn column(fault: Fault) -> usize {
    match fault {
        Fault::Partition => 0,
        Fault::OneWay => 1,
        _ => 2,
    }
}
