//! Raft: a node that lacks 30 MB gets them from a voter or a leader, and writes recover after load.

mod node;
mod steady_writes;

use std::time::Duration;

use raft_core::{Config, Event, Index, Outcome, Position, Raft, Request, Role};
use testkit::network::{Network, Shape, Sharing};
use transport::cluster::Cluster;
use transport::{NodeId, RequestId};

use self::node::{Node, Row, message_bytes};

const LAGGING: NodeId = NodeId(0);
const FIRST_LEADER: NodeId = NodeId(1);
const MB: usize = 1_000_000;
/// More than `kept_bytes_max`.
const STATE_BYTES: usize = 30 * MB;
/// Five election timeouts of the longest random length.
const FEW_TIMEOUTS: Duration = Duration::from_millis(1_500);
const SEEDS: u64 = 5;

/// The form in which the lagging node gets the state.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Form {
    Entries,
    Snapshot,
    ExternalSnapshot,
}

#[derive(Clone, Copy, Debug)]
struct Case {
    shape: Shape,
    nodes: u32,
    form: Form,
    /// The sizes of the rows, which repeat.
    row_bytes: &'static [usize],
    seed: u64,
}

impl Case {
    fn ids(self) -> impl Iterator<Item = NodeId> {
        (0..self.nodes).map(NodeId)
    }

    fn chunk_bytes(self) -> usize {
        self.row_bytes.iter().copied().fold(MB, usize::max)
    }

    /// Two copies, and one chunk per voter.
    fn bytes_max(self) -> usize {
        2 * STATE_BYTES + self.nodes as usize * self.chunk_bytes()
    }

    fn time_limit(self) -> Duration {
        self.shape.time_for(self.bytes_max()) + FEW_TIMEOUTS
    }
}

/// Runs every combination, and lists those that fail.
fn check(shapes: impl IntoIterator<Item = Shape>, sizes: &[u32], test: fn(Run) -> Verdict) {
    let mut failures = Vec::new();
    for shape in shapes {
        for &nodes in sizes {
            for form in [Form::Entries, Form::Snapshot, Form::ExternalSnapshot] {
                for row_bytes in [&[MB][..], &[MB / 100, MB - MB / 100, 2 * MB]] {
                    failures.extend((0..SEEDS).find_map(|seed| {
                        let error =
                            test(Run::new(Case { shape, nodes, form, row_bytes, seed })).err()?;
                        Some(format!(
                            "{shape}, {nodes} nodes, {form:?}, {row_bytes:?}, seed {seed}: {error}"
                        ))
                    }));
                }
            }
        }
    }
    assert!(failures.is_empty(), "\n{}", failures.join("\n"));
}

type Verdict = Result<(), String>;

struct Run {
    case: Case,
    links: Network<Node>,
    /// The last entry of the state.
    end: Index,
}

impl Run {
    /// The lagging node is down, and all others have the state.
    fn new(case: Case) -> Self {
        let repeats = STATE_BYTES / case.row_bytes.iter().sum::<usize>();
        let rows: Vec<Row> = case.row_bytes.repeat(repeats).into_iter().map(Row).collect();
        let config = |id| {
            let config = Config::new(id, case.ids()).unwrap();
            let config = match case.form {
                Form::ExternalSnapshot => config.external_snapshots(Position::default()),
                Form::Entries | Form::Snapshot => config,
            };
            (config, rows.clone())
        };
        let cluster = Cluster::<Node>::new(case.ids(), config).with_seed(case.seed);
        let mut cluster = cluster.start().unwrap();
        cluster.crash(LAGGING, 0).unwrap();
        cluster.wake(FIRST_LEADER).unwrap();
        cluster.deliver_all().unwrap();

        let id = RequestId(0);
        for &command in &rows {
            cluster.request(FIRST_LEADER, Request::Propose { id, command }).unwrap();
            cluster.settle().unwrap();
        }
        // The leader retains entries for a silent peer until `snapshot_transfer_timeout`.
        let wait = if case.form == Form::ExternalSnapshot { 11_000 } else { 200 };
        cluster.run(Duration::from_millis(wait)).unwrap();

        let end = Index(rows.len() as u64 + 1);
        for node in case.ids().skip(1).filter(|_| case.form != Form::Entries) {
            let commands = if case.form == Form::Snapshot { rows.clone() } else { Vec::new() };
            let snapshot = Request::Snapshot { id, index: end, commands, is_last: true };
            cluster.request(node, snapshot).unwrap();
            assert!(cluster.running(node).unwrap().raft.log().base().index > Index(0));
        }
        Self { case, links: Network::on_links(cluster, case.shape, message_bytes), end }
    }

    /// Starts the lagging node as the only one that reaches the others, which have no leader.
    fn start_as_hub(&mut self) {
        self.links.drop_if(|it| it.source != LAGGING && it.target != LAGGING);
        self.start_after(Duration::from_secs(1));
    }

    fn start_after(&mut self, pause: Duration) {
        self.links.run_for(pause);
        self.links.start_again(LAGGING);
    }

    /// Runs until the lagging node has been sent `bytes` by one peer, and returns that peer.
    fn await_source(&mut self, bytes: usize) -> Result<NodeId, String> {
        let case = self.case;
        let source = |links: &Network<Node>| {
            let sent = |peer| links.sent_bytes_where(|from, to| (from, to) == (peer, LAGGING));
            case.ids().find(|&peer| sent(peer) >= bytes)
        };
        _ = self.links.time_until(case.time_limit(), |links| source(links).is_some());
        source(&self.links).ok_or_else(|| "no source advances".to_owned())
    }

    /// Requires that the lagging node applies the state, and follows or is a leader, in `limit`.
    fn catches_up(&mut self, limit: Duration) -> Verdict {
        let end = self.end;
        let mut disk_bytes = 0;
        let mut records = 0;
        let time = self.links.time_until(4 * limit, |links| {
            let disk = links.nodes()[&LAGGING].disk().durable();
            if std::mem::replace(&mut records, disk.len()) != disk.len() {
                disk_bytes = disk_bytes.max(disk.iter().map(|it| it.record.weight_bytes()).sum());
            }
            let raft = raft(links, LAGGING);
            raft.applied() >= end && raft.log().term_at(raft.commit_index()) == Some(raft.term())
        });

        if time.is_some_and(|time| time <= limit) && disk_bytes <= self.case.bytes_max() {
            return Ok(());
        }
        Err(format!(
            "{time:.1?} of {limit:.1?}, {} MB sent, {} MB on disk, {}",
            self.links.sent_bytes() / MB,
            disk_bytes / MB,
            raft(&self.links, LAGGING).term(),
        ))
    }

    /// Offers a write to every leader.
    fn propose(&mut self, id: RequestId, bytes: usize) {
        for node in self.case.ids() {
            if self.links.process(node).is_some_and(|it| it.raft.role() == Role::Leader) {
                self.links.request(node, Request::Propose { id, command: Row(bytes) }).unwrap();
            }
        }
    }

    /// Consumes the events, and counts the committed writes with this ID.
    fn take_commits(&mut self, wanted: RequestId) -> usize {
        let events = self.case.ids().flat_map(|node| self.links.take_events(node));
        let is_commit = |event: &Event<Row>| match event {
            Event::Proposed { id, outcome: Outcome::Committed { .. } } => *id == wanted,
            _ => false,
        };
        events.filter(is_commit).count()
    }
}

fn raft(links: &Network<Node>, id: NodeId) -> &Raft<Row> {
    &links.running(id).unwrap().raft
}

#[test]
fn hub_catches_up_from_voters() {
    check(Shape::matrix(), &[3, 4, 5, 7], |mut run| {
        run.start_as_hub();
        run.catches_up(run.case.time_limit())
    });
}

#[test]
fn hub_catches_up_after_links_slow_down() {
    check(Shape::matrix().filter(|it| it.mbit_per_second < 100), &[5], |mut run| {
        run.links.set_rate(1_000);
        run.start_as_hub();
        run.await_source(STATE_BYTES / 2)?;
        run.links.set_rate(run.case.shape.mbit_per_second);
        run.catches_up(run.case.time_limit())
    });
}

#[test]
fn hub_catches_up_despite_losses() {
    check(Shape::matrix(), &[5], |mut run| {
        run.start_as_hub();
        let mut count = 0_u32;
        run.links.drop_if(move |it| {
            count += 1;
            it.source != LAGGING && it.target != LAGGING || count.is_multiple_of(23)
        });
        // Each loss leaves the link idle for a timeout and the time of a few chunks.
        run.catches_up(2 * run.case.time_limit())
    });
}

#[test]
fn dead_source_costs_few_timeouts() {
    let shapes = [Sharing::Separate, Sharing::Receiver];
    check(shapes.map(|sharing| Shape::new(sharing, 1_000)), &[5, 7], |mut run| {
        run.start_as_hub();
        let source = run.await_source(STATE_BYTES / 2)?;
        run.links.stop(source);
        run.catches_up(run.case.shape.time_for(STATE_BYTES) + FEW_TIMEOUTS)
    });
}

#[test]
fn bare_quorum_commits_again() {
    check(Shape::matrix(), &[3, 5], |mut run| {
        (1..=run.case.nodes / 2).for_each(|id| run.links.stop(NodeId(id)));
        run.start_after(Duration::from_secs(1));
        run.catches_up(run.case.time_limit())
    });
}

#[test]
fn follower_of_healthy_cluster_catches_up() {
    check(Shape::matrix(), &[3, 5], |mut run| {
        run.start_after(Duration::ZERO);
        run.catches_up(run.case.time_limit())
    });
}

#[test]
fn small_writes_commit_during_transfer() {
    const WRITES: u32 = 100;
    check(Shape::matrix(), &[5], |mut run| {
        run.start_after(Duration::ZERO);
        for _ in 0..WRITES {
            run.propose(RequestId(1), 100);
            run.links.run_for(run.case.shape.time_for(STATE_BYTES) / WRITES);
        }
        let commits = run.take_commits(RequestId(1));
        (commits >= WRITES as usize / 2).then_some(()).ok_or(format!("{commits} commits"))
    });
}

#[test]
fn leaderless_voter_does_not_displace_leader() {
    check(Shape::matrix(), &[4, 5, 7], |mut run| {
        run.links.cut(FIRST_LEADER, NodeId(2));
        run.start_after(Duration::from_secs(1));
        run.catches_up(run.case.time_limit())
    });
}

/// A value may take longer than an election timeout, so writes may fail while the load lasts.
#[test]
fn writes_recover_after_overload() {
    const WRITES: usize = 32;
    check(Shape::matrix(), &[3, 5], |mut run| {
        run.links.start_again(LAGGING);
        run.links.run(Duration::from_secs(1)).unwrap();
        for &bytes in run.case.row_bytes.iter().cycle().take(WRITES) {
            run.propose(RequestId(1), bytes);
            run.links.run_for(Duration::from_millis(10 * run.case.seed));
        }

        // Two copies for each follower, on one link at worst.
        let copies = 2 * (run.case.nodes as usize - 1);
        run.links.run_for(run.case.shape.time_for(copies * WRITES * MB) + FEW_TIMEOUTS);
        run.propose(RequestId(2), 10);
        run.links.run_for(Duration::from_millis(50));
        match (run.take_commits(RequestId(2)), run.links.queued_bytes() / MB) {
            (1, 0) => Ok(()),
            (commits, queued) => Err(format!("{commits} commits, {queued} MB queued")),
        }
    });
}
