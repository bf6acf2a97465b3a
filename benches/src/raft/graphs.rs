//! Partial partition benchmark: which link failures each library survives, and its recovery time.
//!
//! A *link graph* is the set of links that still work. In every graph, some node can exchange
//! messages with a majority. Before the links fail, the leader writes two commands that some nodes
//! miss. It then stays up or crashes, and clients propose to every leader. A library *survives* a
//! graph if, after every such history, it commits a new proposal within ten election timeouts.
//! Messages have no delay, and all libraries use the same election timeout.

#[cfg(feature = "consensus")]
mod noraft;
#[cfg(feature = "consensus")]
mod omnipaxos;
mod ours;
#[cfg(feature = "consensus")]
mod raft_rs;

use testkit::graphs::{Graph, graphs_with_a_hub};

use crate::Error;

/// The number of ticks per election timeout.
const TICKS: u32 = 10;
/// Ten election timeouts.
const TICKS_MAX: u32 = 10 * TICKS;

/// The current connectivity between nodes, which are numbered from 1.
#[derive(Clone, Debug, Default)]
struct Connectivity {
    blocked: Vec<(u32, u32)>,
    down: Option<u32>,
}

#[cfg(feature = "consensus")]
impl Connectivity {
    fn is_connected(&self, from: u32, to: u32) -> bool {
        let is_up = |node| self.down != Some(node);
        is_up(from) && is_up(to) && !self.blocked.contains(&(from, to))
    }
}

/// A cluster of one library.
trait Net: Sized {
    const NAME: &'static str;

    fn new(nodes: u32) -> Result<Self, Error>;

    /// Advances every node by one tick, and delivers all messages on working links.
    fn tick(&mut self, links: &Connectivity) -> Result<(), Error>;

    fn is_leader(&self, node: u32) -> bool;

    /// Proposes a command at a leader. A command is *awaited* if it is proposed after the links
    /// fail.
    fn propose(&mut self, node: u32, is_awaited: bool);

    /// Whether an awaited command is committed.
    fn is_done(&self) -> bool;
}

struct History {
    leader: u32,
    lagging: Vec<u32>,
    crashes: bool,
}

fn histories(nodes: u32, graph: Graph) -> Vec<History> {
    // With five nodes, trying all histories would take hours, so at most one node lags.
    let lagging_max = if nodes > 4 { 1 } else { nodes };
    let mut histories = Vec::new();
    for leader in 1..=nodes {
        let others: Vec<u32> = (1..=nodes).filter(|&node| node != leader).collect();
        for choice in (0..1_u32 << others.len()).filter(|it| it.count_ones() <= lagging_max) {
            let lags = |index: &usize| choice >> index & 1 == 1;
            let lagging: Vec<u32> =
                (0..others.len()).filter(lags).map(|index| others[index]).collect();
            histories.push(History { leader, lagging: lagging.clone(), crashes: false });
            if graph.has_hub(Some(leader)) {
                histories.push(History { leader, lagging, crashes: true });
            }
        }
    }
    histories
}

/// Returns the ticks from the link failures to the first commit of a new command, or `None` on
/// timeout.
fn run<N: Net>(nodes: u32, graph: Graph, history: &History) -> Result<Option<u32>, Error> {
    let mut net = N::new(nodes)?;
    let mut links = Connectivity::default();
    let mut leader = None;
    for _ in 0..TICKS_MAX {
        net.tick(&links)?;
        leader = (1..=nodes).find(|&node| net.is_leader(node));
        if leader.is_some() {
            break;
        }
    }
    let no_leader =
        || Error::Refused { contender: N::NAME, why: "no leader was elected".to_owned() };
    let leader = leader.ok_or_else(no_leader)?;

    // Swap the elected leader with the history's leader.
    let relabel = |node| match node {
        _ if node == leader => history.leader,
        _ if node == history.leader => leader,
        _ => node,
    };

    for &node in &history.lagging {
        links.blocked.extend([(leader, relabel(node)), (relabel(node), leader)]);
    }
    for _ in 0..2 {
        net.propose(leader, false);
        net.tick(&links)?;
    }

    links.blocked = graph.broken().map(|(from, to)| (relabel(from), relabel(to))).collect();
    links.down = history.crashes.then_some(leader);
    for ticks in 1..=TICKS_MAX {
        for node in 1..=nodes {
            if links.down != Some(node) && net.is_leader(node) {
                net.propose(node, true);
            }
        }
        net.tick(&links)?;
        if net.is_done() {
            return Ok(Some(ticks));
        }
    }
    Ok(None)
}

/// One library's results on the link graphs of one cluster size.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Survival {
    /// The library and its version.
    pub name: &'static str,
    /// The cluster size.
    pub nodes: u32,
    /// The number of graphs tried.
    pub graphs: usize,
    /// The number of graphs in which the cluster recovered after every history.
    pub survived: usize,
    /// The median time to the first commit, in election timeouts, over the runs that recovered.
    pub median: f64,
    /// The longest such time.
    pub longest: f64,
}

fn try_all<N: Net>(nodes: u32) -> Result<Survival, Error> {
    // With five nodes, sample a tenth of the 6,243 graphs.
    let every = if nodes > 4 { 10 } else { 1 };
    let graphs: Vec<Graph> = graphs_with_a_hub(nodes).into_iter().step_by(every).collect();

    let (mut survived, mut times) = (0, Vec::new());
    'graphs: for &graph in &graphs {
        for history in histories(nodes, graph) {
            match run::<N>(nodes, graph, &history)? {
                Some(ticks) => times.push(f64::from(ticks) / f64::from(TICKS)),
                None => continue 'graphs,
            }
        }
        survived += 1;
    }

    times.sort_by(f64::total_cmp);
    let median = times.get(times.len() / 2).copied().unwrap_or(f64::NAN);
    let longest = times.last().copied().unwrap_or(f64::NAN);
    Ok(Survival { name: N::NAME, nodes, graphs: graphs.len(), survived, median, longest })
}

/// Runs every library in this build on the link graphs of `nodes` nodes, ours first.
///
/// # Errors
///
/// A library rejected a configuration or a message, or elected no leader while all links were up.
///
/// ```
/// let ours = benches::raft::survivals(3)?[0];
/// assert_eq!((ours.graphs, ours.survived), (8, 8));
/// # Ok::<(), benches::Error>(())
/// ```
pub fn survivals(nodes: u32) -> Result<Vec<Survival>, Error> {
    Ok(vec![
        try_all::<ours::Ours>(nodes)?,
        #[cfg(feature = "consensus")]
        try_all::<omnipaxos::Omni>(nodes)?,
        #[cfg(feature = "consensus")]
        try_all::<raft_rs::RaftRs>(nodes)?,
        #[cfg(feature = "consensus")]
        try_all::<noraft::Noraft>(nodes)?,
    ])
}
