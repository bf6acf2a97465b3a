//! Workload of the Raft scenarios: executes a script of proposals, partitions and membership
//! changes.

use std::collections::VecDeque;
use std::time::Duration;

use raft_core::{Config, Event, Members, Outcome, Raft, Request};
use simulator::diagram::space_time::SpaceTime;
use simulator::{Workload, WorkloadContext};
use transport::internal::SortedMap;
use transport::{NodeId, RequestId};

use self::Action::{Change, CutOff, Elected, Heal, Propose, Wait};
use crate::error::TestbedError;
use crate::rows;

/// The interval at which the script checks whether it can continue.
const POLL: Duration = Duration::from_millis(2);

/// An action of a script.
#[derive(Clone, Copy, Debug)]
pub(super) enum Action {
    /// Waits for the leader of a newer term.
    Elected,
    /// Proposes this many commands to the current leader.
    Propose(u64),
    /// Partitions the leader and this many followers from the other nodes.
    CutOff(usize),
    /// Changes the membership to these voters and learners, and waits for the commit.
    Change(&'static [u32], &'static [u32]),
    /// Ends the partition.
    Heal,
    /// Waits for this many milliseconds.
    Wait(u64),
}

/// Runs a script on `nodes` nodes, of which the first `members` are the initial members.
pub(super) fn run(
    title: &str,
    seed: u64,
    (nodes, members): (u32, u32),
    actions: &[Action],
) -> Result<SpaceTime, TestbedError> {
    let config = |id: u32| {
        let config = match id < members {
            true => Config::new(NodeId(id), (0..members).map(NodeId)),
            false => Config::joining(NodeId(id)),
        };
        config.map(Config::allow_membership_changes).map_err(TestbedError::new)
    };
    let configs: Vec<Config> = (0..nodes).map(config).collect::<Result<_, _>>()?;
    let driver = Driver { actions: actions.iter().copied().collect(), ..Driver::default() };
    // Each command is the number of the request that proposed it.
    super::record(
        title,
        seed,
        &configs,
        driver,
        Box::new(|_, raft: &Raft<u64>, _| {
            rows::raft(raft, |command| RequestId(*command).to_string())
        }),
    )
}

/// The workload that executes a script.
#[derive(Debug, Default)]
struct Driver {
    actions: VecDeque<Action>,
    /// The leader of each term, as reported by the leader.
    leaders: SortedMap<u64, NodeId>,
    /// The number of elections that the script has already waited for.
    terms_seen: usize,
    requests: u64,
    /// The requested membership change, and whether it was committed: `None` while it is pending.
    change: Option<(RequestId, Option<bool>)>,
}

type Context<'a, 'b> = &'a mut WorkloadContext<'b, Raft<u64>>;

impl Driver {
    fn leader(&self) -> NodeId {
        self.leaders.last_key_value().map_or(NodeId(0), |(_, leader)| *leader)
    }

    fn next_id(&mut self) -> RequestId {
        self.requests += 1;
        RequestId(self.requests)
    }

    /// Returns whether the action is complete.
    fn execute(&mut self, action: Action, cx: Context<'_, '_>) -> bool {
        let leader = self.leader();
        match action {
            Elected => {
                if self.leaders.len() <= self.terms_seen {
                    return false;
                }
                self.terms_seen = self.leaders.len();
            }
            Propose(count) => {
                for _ in 0..count {
                    let id = self.next_id();
                    cx.request(leader, Request::Propose { id, command: id.0 });
                }
            }
            CutOff(followers) => {
                let nodes: Vec<NodeId> = cx.nodes().collect();
                let others = nodes.iter().copied().filter(|&node| node != leader);
                let minority: Vec<NodeId> = others.take(followers).chain([leader]).collect();
                let is_cut =
                    |(a, b): &(NodeId, NodeId)| minority.contains(a) != minority.contains(b);
                let links = nodes.iter().flat_map(|&a| nodes.iter().map(move |&b| (a, b)));
                cx.cut(links.filter(is_cut).collect::<Vec<_>>());
            }
            Change(voters, learners) => return self.change(leader, voters, learners, cx),
            Heal => cx.heal(),
            Wait(_) => {}
        }
        true
    }

    fn change(
        &mut self,
        leader: NodeId,
        voters: &[u32],
        learners: &[u32],
        cx: Context<'_, '_>,
    ) -> bool {
        match self.change {
            Some((_, None)) => return false,
            Some((_, Some(true))) => {
                self.change = None;
                return true;
            }
            // A rejected change is requested again.
            None | Some((_, Some(false))) => {}
        }

        let nodes = |ids: &[u32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        let members = Members::majority(nodes(voters));
        if let Ok(members) = members.and_then(|members| members.with_learners(nodes(learners))) {
            let id = self.next_id();
            self.change = Some((id, None));
            cx.request(leader, Request::Change { id, members: Box::new(members) });
        }
        false
    }
}

impl Workload<Raft<u64>> for Driver {
    fn start(&mut self, cx: Context<'_, '_>) {
        cx.set_timer(POLL, 0);
    }

    fn on_timer(&mut self, _: u64, cx: Context<'_, '_>) {
        let mut pause = POLL;
        while let Some(action) = self.actions.front().copied() {
            if !self.execute(action, cx) {
                break;
            }
            self.actions.pop_front();
            if let Wait(ms) = action {
                pause = Duration::from_millis(ms);
                break;
            }
        }

        if self.actions.is_empty() {
            return cx.stop();
        }
        cx.set_timer(pause, 0);
    }

    fn on_event(&mut self, node: NodeId, event: Event<u64>, _: Context<'_, '_>) {
        match event {
            Event::Leader { term, leader } if leader == Some(node) => {
                self.leaders.insert(term.0, node);
            }
            Event::Proposed { id, outcome } => {
                if let Some((_, result)) =
                    self.change.as_mut().filter(|(pending, _)| *pending == id)
                {
                    *result = Some(matches!(outcome, Outcome::Committed { .. }));
                }
            }
            Event::Refused { request, .. } => {
                if let Some((_, result)) =
                    self.change.as_mut().filter(|(pending, _)| *pending == request.id())
                {
                    *result = Some(false);
                }
            }
            _ => {}
        }
    }

    fn is_done(&self) -> bool {
        self.actions.is_empty()
    }
}
