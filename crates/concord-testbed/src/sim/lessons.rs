//! The scripted runs of `--scenario`: what Raft does in five situations, with a sentence at each turn.
//!
//! The simulator plays a script. Every timeout and delay is that of a seed: the first one that shows the situation. So the run is
//! always the same.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use consistency::report::Finding;
use consistency::space_time::SpaceTime;
use raft_core::{Config, Event, Members, Outcome, Raft, Request};
use simulator::{Delay, Settings, Tape, Workload, WorkloadContext, record};
use transport::{NodeId, RequestId};

use crate::error::TestbedError;

/// How many seeds are tried for a situation. A split vote needs some tens.
const SEEDS_MAX: u64 = 2_000;
/// How often the script looks whether it can go on.
const LOOK: Duration = Duration::from_millis(2);

/// A situation that Raft was made for.
#[derive(Clone, Copy, Debug, Eq, PartialEq)]
pub enum Lesson {
    /// Nodes that know no leader elect one.
    Election,
    /// Two candidates share the votes, and the next term decides.
    SplitVote,
    /// A leader keeps a minority, and the majority elects another one.
    Partition,
    /// A leader loses entries that it has not committed.
    LostLeader,
    /// A new node learns, votes, and takes the place of an old one.
    Members,
}

/// What happens next.
#[derive(Clone, Copy, Debug)]
enum Act {
    /// A sentence in the trace.
    Say(&'static str),
    /// Waits for a leader of a newer term.
    Elected,
    /// Asks the present leader to store so many commands.
    Propose(u64),
    /// Cuts the leader off, with so many followers.
    CutOff(usize),
    /// Changes the members to these voters and learners, and waits for that.
    Change(&'static [u32], &'static [u32]),
    /// Ends every cut.
    Heal,
    /// Lets time pass.
    Wait(u64),
}

use Act::{Change, CutOff, Elected, Heal, Propose, Say, Wait};

struct Script {
    title: &'static str,
    about: &'static str,
    /// The nodes, and how many of them are members from the start.
    nodes: (u32, u32),
    /// Lines that the run must have, and how often. They choose the seed.
    shows: &'static [(&'static str, usize)],
    acts: &'static [Act],
}

impl Lesson {
    /// All scenarios, in the order of `--help`.
    pub const ALL: [Self; 5] =
        [Self::Election, Self::SplitVote, Self::Partition, Self::LostLeader, Self::Members];

    /// The name on the command line, and a summary for `--help`.
    pub const fn name_and_summary(self) -> (&'static str, &'static str) {
        match self {
            Self::Election => ("election", "Nodes that know no leader elect one"),
            Self::SplitVote => {
                ("split-vote", "Two candidates share the votes, and the next term decides")
            }
            Self::Partition => {
                ("partition", "A leader keeps a minority, and the majority elects another one")
            }
            Self::LostLeader => ("lost-leader", "A leader loses entries that it has not committed"),
            Self::Members => {
                ("members", "A new node learns, votes, and takes the place of an old one")
            }
        }
    }

    const fn script(self) -> Script {
        match self {
            Self::Election => Script {
                title: "Raft elects a leader",
                about: "A node that hears no leader for its election timeout asks for votes. The votes of a majority make it the leader of a new term.",
                nodes: (3, 3),
                shows: &[("is a pre-candidate", 1)],
                acts: &[
                    Say("No node knows a leader. The first whose timeout passes asks for votes."),
                    Elected,
                    Say("A majority has voted. The leader sends heartbeats, and takes commands."),
                    Propose(2),
                    Wait(70),
                    Say("A majority has the commands on disk, so they are committed."),
                ],
            },
            Self::SplitVote => Script {
                title: "Two candidates split the votes",
                about: "Each node votes once in a term. If two candidates share the votes, the term has no leader. In the next term, random timeouts let one of them ask first.",
                nodes: (4, 4),
                shows: &[
                    ("is a candidate in term 1", 2),
                    ("is the leader in term 1", 0),
                    ("is the leader in term 2", 1),
                ],
                acts: &[
                    Say("Two timeouts pass almost together, so there are two candidates."),
                    Elected,
                    Say(
                        "The term before ended without a leader. This one has three of four votes.",
                    ),
                    Wait(40),
                ],
            },
            Self::Partition => Script {
                title: "A partition leaves the old leader with a minority",
                about: "Only a majority can commit and elect. The other side takes commands, and cannot commit them.",
                nodes: (5, 5),
                shows: &[("is the leader in term", 2), ("is a pre-candidate", 2)],
                acts: &[
                    Elected,
                    Propose(1),
                    Wait(60),
                    Say("The leader and one follower lose the other three nodes."),
                    CutOff(1),
                    Propose(1),
                    Say("The leader stores this command, and only two of five nodes have it."),
                    Elected,
                    Say("The majority has a leader of a newer term, which can commit."),
                    Propose(1),
                    Wait(80),
                    Heal,
                    Wait(1),
                    Say("The old leader learns of the newer term, and follows."),
                    Wait(120),
                    Say("All logs are equal. The command of the minority is gone."),
                ],
            },
            Self::LostLeader => Script {
                title: "A lost leader leaves uncommitted entries",
                about: "An entry is safe once a majority has it. The entries that only their leader has are replaced when it returns.",
                nodes: (3, 3),
                shows: &[("is the leader in term", 2), ("is a pre-candidate", 2)],
                acts: &[
                    Elected,
                    Propose(1),
                    Wait(60),
                    Say("The leader is cut off, and is asked for two more commands."),
                    CutOff(0),
                    Propose(2),
                    Elected,
                    Say("The others elect a leader whose log ends before those two."),
                    Propose(1),
                    Wait(80),
                    Heal,
                    Wait(1),
                    Say(
                        "The old leader returns: its two entries conflict with the log of the new term.",
                    ),
                    Wait(120),
                    Say("It has the log of the others, and reports the two commands as lost."),
                ],
            },
            Self::Members => Script {
                title: "A new node takes the place of an old one",
                about: "A new node first learns the log. Then the old and the new members decide together, until only the new ones do.",
                nodes: (4, 3),
                shows: &[("is the leader in term", 1), ("is a pre-candidate", 1)],
                acts: &[
                    Elected,
                    Propose(2),
                    Wait(60),
                    Say("n3 is new. As a learner it gets the log, and has no vote."),
                    Change(&[0, 1, 2], &[3]),
                    Wait(60),
                    Say(
                        "Now it takes the place of n0. Until all have stored it, a decision needs a majority of the old members and one of the new.",
                    ),
                    Change(&[1, 2, 3], &[]),
                    Wait(150),
                    Say("n0 is no longer a member, and can be switched off."),
                ],
            },
        }
    }

    /// Plays the script with the first seed that shows its situation.
    pub fn play(self) -> Result<SpaceTime, TestbedError> {
        let script = self.script();
        for seed in 0..SEEDS_MAX {
            let diagram = script.play(seed)?;
            let text = diagram.text();
            let count = |part: &str| text.lines().filter(|line| line.contains(part)).count();
            if script.shows.iter().all(|&(part, times)| count(part) == times) {
                return Ok(diagram);
            }
        }
        Err(TestbedError::at(script.title, format!("none of {SEEDS_MAX} seeds shows this")))
    }
}

impl Script {
    fn play(&self, seed: u64) -> Result<SpaceTime, TestbedError> {
        let Self { title, about, nodes: (nodes, members), acts, .. } = *self;
        let config = |id: u32| {
            let config = match id < members {
                true => Config::new(NodeId(id), (0..members).map(NodeId)),
                false => Config::joining(NodeId(id)),
            };
            config.map(Config::members_change).map_err(TestbedError::new)
        };
        let configs: Vec<Config> = (0..nodes).map(config).collect::<Result<_, _>>()?;
        let settings = Settings {
            delay: Delay::Uniform { min_ns: 4_000_000, max_ns: 8_000_000 },
            sync: Delay::Uniform { min_ns: 500_000, max_ns: 1_000_000 },
            chaos_ns: 60_000_000_000,
            ..Settings::new(nodes)
        };
        let mut stage = Stage { acts: acts.iter().copied().collect(), ..Stage::default() };
        let mut diagram = SpaceTime::new(title, (0..nodes).map(|id| NodeId(id).to_string()));
        diagram.about(about);
        let tape = Tape::seeded(seed).unrecorded();
        let (outcome, mut diagram) =
            record::<Raft<u64>, _, _>(&settings, &configs, &mut stage, &mut (), tape, diagram)
                .map_err(TestbedError::new)?;
        if outcome.holds() {
            diagram.end(Finding::Holds, "the run is always the same");
        }
        Ok(diagram)
    }
}

/// The clients of a script.
#[derive(Debug, Default)]
struct Stage {
    acts: VecDeque<Act>,
    /// The leader of each term, as it said itself.
    leaders: BTreeMap<u64, NodeId>,
    /// The terms whose leader the script has waited for.
    terms_seen: usize,
    requests: u64,
    /// The change of members that is asked, and how it ended: `None` while it is open.
    change: Option<(RequestId, Option<bool>)>,
}

type Context<'a, 'b> = &'a mut WorkloadContext<'b, Raft<u64>>;

impl Stage {
    fn leader(&self) -> NodeId {
        self.leaders.last_key_value().map_or(NodeId(0), |(_, leader)| *leader)
    }

    fn name(&mut self) -> RequestId {
        self.requests += 1;
        RequestId(self.requests)
    }

    /// Whether the act is over.
    fn play(&mut self, act: Act, cx: Context<'_, '_>) -> bool {
        let leader = self.leader();
        match act {
            Say(sentence) => cx.note(sentence),
            Elected => {
                if self.leaders.len() <= self.terms_seen {
                    return false;
                }
                self.terms_seen = self.leaders.len();
            }
            Propose(count) => {
                for _ in 0..count {
                    let id = self.name();
                    cx.request(leader, Request::Propose { id, command: id.0 });
                }
            }
            CutOff(followers) => {
                let nodes: Vec<NodeId> = cx.nodes().collect();
                let others = nodes.iter().copied().filter(|&node| node != leader);
                let with: Vec<NodeId> = others.take(followers).chain([leader]).collect();
                let is_cut = |(a, b): &(NodeId, NodeId)| with.contains(a) != with.contains(b);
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
            // A refused change is asked again.
            None | Some((_, Some(false))) => {}
        }
        let nodes = |ids: &[u32]| ids.iter().copied().map(NodeId).collect::<Vec<_>>();
        let members = Members::majority(nodes(voters));
        if let Ok(members) = members.and_then(|members| members.with_learners(nodes(learners))) {
            let id = self.name();
            self.change = Some((id, None));
            cx.request(leader, Request::Change { id, members: Box::new(members) });
        }
        false
    }
}

impl Workload<Raft<u64>> for Stage {
    fn start(&mut self, cx: Context<'_, '_>) {
        cx.set_timer(LOOK, 0);
    }

    fn on_timer(&mut self, _: u64, cx: Context<'_, '_>) {
        let mut pause = LOOK;
        while let Some(act) = self.acts.front().copied() {
            if !self.play(act, cx) {
                break;
            }
            self.acts.pop_front();
            if let Wait(ms) = act {
                pause = Duration::from_millis(ms);
                break;
            }
        }
        if self.acts.is_empty() {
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
                if let Some((_, result)) = self.change.as_mut().filter(|(asked, _)| *asked == id) {
                    *result = Some(matches!(outcome, Outcome::Committed { .. }));
                }
            }
            Event::Refused { request, .. } => {
                if let Some((_, result)) =
                    self.change.as_mut().filter(|(asked, _)| *asked == request.id())
                {
                    *result = Some(false);
                }
            }
            _ => {}
        }
    }

    fn is_done(&self) -> bool {
        self.acts.is_empty()
    }
}
