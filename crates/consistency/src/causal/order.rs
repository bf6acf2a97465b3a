//! Traversal of a partial order with vector clocks. The order consists of chains and of edges
//! between them.
//!
//! The order is causality: a chain is a session, and an edge leads from a write to each of its
//! readers. The vector *clock* of a node gives, for each chain, the number of its nodes that
//! precede the node. These nodes are always a prefix of the chain.
//!
//! Storing a clock for each node would take O(nodes × chains) memory: gigabytes for a million
//! operations in a thousand sessions. The traversal (the *walk*) avoids this in three ways:
//!
//! - It keeps only the current clock of each chain. A node keeps a *snapshot* of that clock only
//!   until its last reader in another chain has been visited. If nodes are visited in the order of
//!   their calls, about one snapshot per key exists at a time.
//! - A clock omits the component of its own chain, which is the node's position in that chain. So
//!   the writes of one session share a snapshot until the session reads again.
//! - Clocks consist of copy-on-write pages of 64 components. A join skips shared pages.
//!
//! At worst, the walk processes O(nodes × chains / 64) pages, with a few instructions for each
//! component. A read costs nothing if its write is already in the session's causal past.
//!
//! A node may have any number of incoming edges, so the transaction checkers can use the walk too.

use alloc::{collections::BinaryHeap, rc::Rc, vec, vec::Vec};
use core::{cell::Cell, cmp::Reverse, ops::ControlFlow};

use crate::verdict::UnknownReason;

/// Marks the absence of a node.
pub(crate) const NONE: u32 = u32::MAX;

/// Cheap steps between two calls of `keep_going`.
const STEPS_PER_POLL: u32 = 1024;

/// Calls `keep_going` at the first step and then after a fixed number of steps.
#[derive(Debug, Default)]
pub(crate) struct Poller {
    steps_until_poll: u32,
}

impl Poller {
    /// Counts one step. Returns whether it called `keep_going`.
    pub(crate) fn step(
        &mut self,
        keep_going: &mut dyn FnMut() -> bool,
    ) -> Result<bool, UnknownReason> {
        let Some(left) = self.steps_until_poll.checked_sub(1) else {
            self.steps_until_poll = STEPS_PER_POLL;
            return if keep_going() { Ok(true) } else { Err(UnknownReason::Interrupted) };
        };
        self.steps_until_poll = left;
        Ok(false)
    }
}

/// The order to walk. Nodes are numbered from zero, preferably in the order of their calls.
pub(crate) trait Chains {
    /// The number of nodes.
    fn nodes_count(&self) -> usize;
    /// The number of chains.
    fn chains_count(&self) -> usize;
    /// The nodes of a chain, first to last, ascending.
    fn chain(&self, chain: u32) -> &[u32];
    /// The chain of a node, and its 1-based position in that chain.
    fn position(&self, node: u32) -> (u32, u32);
    /// The `index`-th direct predecessor of `node`, apart from the previous node of its chain.
    fn source(&self, node: u32, index: usize) -> Option<u32>;
}

/// The reason why a walk ended early.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Stopped {
    /// There is a cycle. The vector holds the number of walked nodes for each chain.
    Cycle(Vec<u32>),
    /// A time or memory limit was reached.
    Unknown(UnknownReason),
    /// The visitor ended the walk.
    ByVisitor,
}

/// The nodes strictly before a node.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Past<'a> {
    clock: &'a Clock,
    chain: u32,
    position: u32,
}

impl Past<'_> {
    /// The number of nodes of this chain before the node.
    pub(crate) fn known(&self, chain: u32) -> u32 {
        if chain == self.chain { self.position.saturating_sub(1) } else { self.clock.known(chain) }
    }

    /// The clock of the node's predecessors and of the node itself.
    pub(crate) fn with_itself(&self, pages: &Pages) -> Clock {
        let mut clock = self.clock.clone();
        clock.raise(self.chain, self.position, pages);
        clock
    }
}

/// Visits every node after all its predecessors and returns the nodes in that order. Among the
/// nodes that are ready, the one with the smallest number comes first.
pub(crate) fn walk<C: Chains>(
    chains: &C,
    bytes_max: usize,
    keep_going: &mut dyn FnMut() -> bool,
    visit: &mut dyn FnMut(u32, Past<'_>) -> ControlFlow<()>,
) -> Result<Vec<u32>, Stopped> {
    let mut walker = Walker::new(chains);
    let mut poller = Poller::default();
    while let Some(Reverse((_, chain))) = walker.ready.pop() {
        while walker.is_next(chain) {
            let has_polled = poller.step(keep_going).map_err(Stopped::Unknown)?;
            if has_polled && walker.bytes() > bytes_max {
                return Err(Stopped::Unknown(UnknownReason::MemoryBound));
            }
            if walker.step(chain, visit).is_break() {
                return Err(Stopped::ByVisitor);
            }
        }
    }

    if walker.order.len() < chains.nodes_count() {
        let walked = walker.fronts.iter().map(|front| front.walked).collect();
        return Err(Stopped::Cycle(walked));
    }
    Ok(walker.order)
}

struct Walker<'a, C> {
    chains: &'a C,
    fronts: Vec<Front>,
    /// For each node, the number of other chains that have yet to read it.
    readers: Vec<u32>,
    snapshots: Vec<Option<Clock>>,
    /// For each node, the first chain that waits for it.
    waiting: Vec<u32>,
    ready: BinaryHeap<Reverse<(u32, u32)>>,
    order: Vec<u32>,
    pages: Pages,
    /// The number of live snapshots, and the maximum number of pages in a snapshot.
    snapshots_count: usize,
    pages_max: usize,
}

/// The progress of the walk in one chain.
struct Front {
    walked: u32,
    clock: Clock,
    /// The next chain that waits for the same node.
    next_waiting: u32,
}

impl<'a, C: Chains> Walker<'a, C> {
    fn new(chains: &'a C) -> Self {
        let nodes = chains.nodes_count();
        let mut readers = vec![0_u32; nodes];
        for node in 0..nodes as u32 {
            let (chain, _) = chains.position(node);
            for source in (0..).map_while(|index| chains.source(node, index)) {
                if chains.position(source).0 != chain
                    && let Some(count) = readers.get_mut(source as usize)
                {
                    *count = count.saturating_add(1);
                }
            }
        }

        let first = |chain: u32| Some(Reverse((*chains.chain(chain).first()?, chain)));
        Self {
            chains,
            fronts: (0..chains.chains_count()).map(|_| Front::new()).collect(),
            readers,
            snapshots: vec![None; nodes],
            waiting: vec![NONE; nodes],
            ready: (0..chains.chains_count() as u32).filter_map(first).collect(),
            order: Vec::with_capacity(nodes),
            pages: Pages::default(),
            snapshots_count: 0,
            pages_max: 0,
        }
    }

    fn bytes(&self) -> usize {
        let nodes = self.order.capacity().saturating_mul(24);
        let clocks = self.snapshots_count.saturating_add(self.fronts.len());
        let lists =
            clocks.saturating_mul(self.pages_max).saturating_mul(size_of::<(u32, Rc<Page>)>());
        nodes.saturating_add(lists).saturating_add(self.pages.bytes())
    }

    fn next(&self, chain: u32) -> Option<u32> {
        let walked = self.fronts.get(chain as usize)?.walked;
        self.chains.chain(chain).get(walked as usize).copied()
    }

    fn is_walked(&self, node: u32) -> bool {
        let (chain, position) = self.chains.position(node);
        let front = self.fronts.get(chain as usize);
        front.is_some_and(|front| front.walked >= position)
    }

    /// Whether this chain has the next node to visit. If not, the chain is requeued, waits for a
    /// predecessor, or is finished.
    fn is_next(&mut self, chain: u32) -> bool {
        let Some(node) = self.next(chain) else {
            return false;
        };
        if let Some(Reverse(first)) = self.ready.peek()
            && *first < (node, chain)
        {
            self.ready.push(Reverse((node, chain)));
            return false;
        }

        let mut sources = (0..).map_while(|index| self.chains.source(node, index));
        let Some(missing) = sources.find(|source| !self.is_walked(*source)) else {
            return true;
        };
        if let (Some(front), Some(first)) =
            (self.fronts.get_mut(chain as usize), self.waiting.get_mut(missing as usize))
        {
            front.next_waiting = core::mem::replace(first, chain);
        }
        false
    }

    /// Walks the next node of this chain.
    fn step(
        &mut self,
        chain: u32,
        visit: &mut dyn FnMut(u32, Past<'_>) -> ControlFlow<()>,
    ) -> ControlFlow<()> {
        let Some(node) = self.next(chain) else {
            return ControlFlow::Continue(());
        };

        for index in 0.. {
            let Some(source) = self.chains.source(node, index) else {
                break;
            };
            self.join_source(chain, source);
        }

        let front = &mut self.fronts[chain as usize];
        front.walked = front.walked.saturating_add(1);
        let past = Past { clock: &front.clock, chain, position: front.walked };
        visit(node, past)?;
        self.order.push(node);

        if self.readers.get(node as usize).is_some_and(|it| *it > 0)
            && let Some(snapshot) = self.snapshots.get_mut(node as usize)
        {
            *snapshot = Some(front.clock.clone());
            self.snapshots_count = self.snapshots_count.saturating_add(1);
        }
        self.wake(node);
        ControlFlow::Continue(())
    }

    /// Joins the clock of `source` into the clock of `chain`.
    fn join_source(&mut self, chain: u32, source: u32) {
        let (source_chain, position) = self.chains.position(source);
        if source_chain == chain {
            return;
        }

        if let (Some(front), Some(snapshot), Some(readers)) = (
            self.fronts.get_mut(chain as usize),
            self.snapshots.get_mut(source as usize),
            self.readers.get_mut(source as usize),
        ) {
            if front.clock.known(source_chain) < position
                && let Some(theirs) = snapshot
            {
                front.clock.join(theirs);
                front.clock.raise(source_chain, position, &self.pages);
                self.pages_max = self.pages_max.max(front.clock.pages.len());
            }

            *readers = readers.saturating_sub(1);
            if *readers == 0 && snapshot.take().is_some() {
                self.snapshots_count = self.snapshots_count.saturating_sub(1);
            }
        }
    }

    fn wake(&mut self, node: u32) {
        let mut chain = match self.waiting.get_mut(node as usize) {
            Some(first) => core::mem::replace(first, NONE),
            None => NONE,
        };
        while chain != NONE {
            if let Some(next) = self.next(chain) {
                self.ready.push(Reverse((next, chain)));
            }
            chain = match self.fronts.get_mut(chain as usize) {
                Some(front) => core::mem::replace(&mut front.next_waiting, NONE),
                None => NONE,
            };
        }
    }
}

impl Front {
    fn new() -> Self {
        Self { walked: 0, clock: Clock::default(), next_waiting: NONE }
    }
}

const PAGE: usize = 64;

/// The size of a page, including its reference counts and the allocator's overhead.
const PAGE_BYTES: usize = PAGE * 4 + 72;

/// Counts the existing pages.
#[derive(Clone, Debug, Default)]
pub(crate) struct Pages(Rc<Cell<usize>>);

impl Pages {
    pub(crate) fn bytes(&self) -> usize {
        self.0.get().saturating_mul(PAGE_BYTES)
    }

    fn count(&self, change: isize) {
        self.0.set(self.0.get().saturating_add_signed(change));
    }
}

/// For each chain the number of its known nodes. Clones share their pages.
#[derive(Clone, Debug, Default)]
pub(crate) struct Clock {
    /// Sorted by page number.
    pages: Rc<Vec<(u32, Rc<Page>)>>,
}

#[derive(Debug)]
struct Page {
    known: [u32; PAGE],
    pages: Pages,
}

impl Clock {
    pub(crate) fn known(&self, chain: u32) -> u32 {
        let (number, slot) = (chain / PAGE as u32, chain as usize % PAGE);
        // When no page is missing, a page's index is its number.
        let page = match self.pages.get(number as usize) {
            Some((at, page)) if *at == number => page,
            _ => match self.pages.binary_search_by_key(&number, |(at, _)| *at) {
                Ok(index) => match self.pages.get(index) {
                    Some((_, page)) => page,
                    None => return 0,
                },
                Err(_) => return 0,
            },
        };
        page.known.get(slot).copied().unwrap_or(0)
    }

    fn raise(&mut self, chain: u32, position: u32, pages: &Pages) {
        let (number, slot) = (chain / PAGE as u32, chain as usize % PAGE);
        if self.known(chain) >= position {
            return;
        }

        let own = Rc::make_mut(&mut self.pages);
        let at = match own.binary_search_by_key(&number, |(at, _)| *at) {
            Ok(at) => at,
            Err(at) => {
                own.insert(at, (number, Rc::new(Page::new(pages))));
                at
            }
        };
        if let Some((_, page)) = own.get_mut(at)
            && let Some(known) = Rc::make_mut(page).known.get_mut(slot)
        {
            *known = position;
        }
    }

    pub(crate) fn join(&mut self, other: &Self) {
        if Rc::ptr_eq(&self.pages, &other.pages) {
            return;
        }

        let own = Rc::make_mut(&mut self.pages);
        let mut at = 0;
        for (number, theirs) in other.pages.iter() {
            while own.get(at).is_some_and(|(it, _)| it < number) {
                at = at.saturating_add(1);
            }
            match own.get_mut(at) {
                Some((it, page)) if it == number => Page::join(page, theirs),
                _ => own.insert(at, (*number, Rc::clone(theirs))),
            }
        }
    }
}

impl Page {
    fn new(pages: &Pages) -> Self {
        pages.count(1);
        Self { known: [0; PAGE], pages: pages.clone() }
    }

    fn join(own: &mut Rc<Self>, other: &Rc<Self>) {
        if Rc::ptr_eq(own, other) {
            return;
        }

        let (mut is_above, mut is_below) = (false, false);
        for (mine, theirs) in own.known.iter().zip(&other.known) {
            is_above |= theirs > mine;
            is_below |= theirs < mine;
        }
        if !is_above {
            return;
        }
        if !is_below {
            *own = Rc::clone(other);
            return;
        }

        for (mine, theirs) in Rc::make_mut(own).known.iter_mut().zip(&other.known) {
            *mine = (*mine).max(*theirs);
        }
    }
}

impl Clone for Page {
    fn clone(&self) -> Self {
        self.pages.count(1);
        Self { known: self.known, pages: self.pages.clone() }
    }
}

impl Drop for Page {
    fn drop(&mut self) {
        self.pages.count(-1);
    }
}
