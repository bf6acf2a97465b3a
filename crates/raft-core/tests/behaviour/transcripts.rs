//! Data-driven tests: scenario commands in, a transcript of the nodes' messages out.
//!
//! Each file in `data/` has commands (lines that start with `>`), comments (`#`) and the expected
//! output. `cargo xtask golden` regenerates the output, so that the diff shows how a change affects
//! the protocol.
//!
//! | command | effect |
//! |---|---|
//! | `nodes 3` | creates a cluster of new nodes |
//! | `logs 3: 1 2 \| 1` | creates a cluster in term 3 whose logs have entries of these terms, with one entry per append |
//! | `members 3 of 4` | creates four nodes, three of them members, with membership changes, no entries kept behind a snapshot, and three entries per append |
//! | `elect 1` | node 1 times out and wins; the messages are not shown |
//! | `timeout 1` | advances time to the deadline of node 1, and wakes it |
//! | `propose 1 3` | proposes three commands to node 1, as one batch |
//! | `read 1` | sends a read to node 1 |
//! | `snapshot 1` | node 1 takes a snapshot, in chunks of three commands |
//! | `change 1: 1 2 3 \| 4` | requests these voters and learners at node 1 |
//! | `transfer 1`, `transfer 1 3` | node 1 transfers leadership, to any node or to node 3 |
//! | `deliver` | delivers all in-flight messages in order |
//! | `deliver 1 2` | delivers the oldest message from 1 to 2 |
//! | `deliver until 1 leads` | delivers messages until node 1 is leader |
//! | `run 400` | runs for 400 ms without message delays; only state changes are shown |
//! | `run until 3 asks` | runs likewise until node 3 requests pre-votes |
//! | `drop`, `drop 1 2` | drops all in-flight messages, or those from 1 to 2 |
//! | `isolate 1`, `cut 1 2`, `heal` | cuts and restores links |
//! | `crash 1`, `restart 1` | crashes a node, and restarts it from its disk |
//! | `state` | shows each node's role, term, commit index, snapshot and entry terms |

use std::fmt::Write as _;
use std::path::Path;

use crate::common::{Net, records};
use expect_test::expect_file;
use raft_core::{Event, Message, Raft, Role};
use transport::network::Envelope;
use transport::{Describe, NodeId};

/// A cluster that records a transcript.
struct Recorder {
    net: Net,
    text: String,
    recorded: Vec<Recorded>,
}

/// The part of a node's state that the transcript already shows.
#[derive(Clone, Copy, Default, PartialEq)]
struct Recorded {
    role: Option<(Role, u64)>,
    events: usize,
}

impl Recorder {
    fn new(net: Net) -> Self {
        let recorded = net
            .ids()
            .map(|id| Recorded {
                role: Some((net.role(id), net.term(id))),
                events: net.events(id).len(),
            })
            .collect();
        let text = String::new();
        Self { net, text, recorded }
    }

    fn line(&mut self, line: &str) {
        writeln!(self.text, "  {line}").unwrap();
    }

    /// Records the state changes of a node.
    fn record_changes(&mut self, id: u32) {
        let slot = id as usize - 1;
        if !self.net.is_up(id) {
            self.recorded[slot] = Recorded::default();
            return;
        }

        let role = (self.net.role(id), self.net.term(id));
        if self.recorded[slot].role.replace(role) != Some(role) {
            let headline = self.net.node(id).summary().headline().unwrap();
            self.line(&format!("{id}        {headline}"));
        }

        let fresh: Vec<Event<u64>> = self.net.events(id)[self.recorded[slot].events..].to_vec();
        self.recorded[slot].events += fresh.len();
        for event in &fresh {
            if let Some(event) = Raft::event(event) {
                self.line(&format!("{id}        {event}"));
            }
        }
    }

    fn deliver(&mut self, index: usize) {
        let Envelope { source, target, message } = &self.net.wire[index];
        let (from, to) = (source.0, target.0);
        let line = format!("{from} -> {to}   {}", Raft::message(message));
        self.line(&line);
        self.net.deliver(index);
        self.record_changes(to);
    }

    fn find(&self, from: u32, to: u32) -> Option<usize> {
        let link = (NodeId(from), NodeId(to));
        let mut wire = self.net.wire.iter();
        wire.position(|envelope| (envelope.source, envelope.target) == link)
    }

    fn has_sent_pre_vote(&self, id: u32) -> bool {
        self.net
            .wire
            .iter()
            .any(|it| it.source.0 == id && matches!(it.message, Message::PreVote { .. }))
    }

    fn execute(&mut self, command: &str) {
        let args: Vec<&str> = command.split_whitespace().collect();
        let id = |index: usize| args[index].parse::<u32>().unwrap();
        match args[..] {
            ["timeout", _] => self.net.time_out(id(1)),
            ["propose", _, _] => {
                for _ in 0..id(2) {
                    self.net.propose(id(1));
                }
                self.net.flush();
            }
            ["read", _] => {
                self.net.read(id(1));
                self.net.flush();
            }
            ["deliver"] => {
                while !self.net.wire.is_empty() {
                    self.deliver(0);
                }
            }
            ["deliver", "until", _, "leads"] => {
                while self.net.role(id(2)) != Role::Leader {
                    self.deliver(0);
                }
            }
            ["deliver", _, _] => {
                let index = self.find(id(1), id(2)).expect("a message on this link");
                self.deliver(index);
            }
            ["run", _] => self.net.run_ms(id(1).into()),
            ["run", "until", _, "asks"] => {
                while !self.has_sent_pre_vote(id(2)) {
                    self.net.settle();
                    self.net.tick();
                }
            }
            ["drop"] => self.net.wire.clear(),
            ["drop", _, _] => drop(self.net.take(id(1), id(2))),
            ["isolate", _] => self.net.partition(&[id(1)]),
            ["cut", _, _] => self.net.cut(id(1), id(2)),
            ["heal"] => self.net.heal(),
            ["crash", _] => self.net.crash(id(1), 0),
            ["restart", _] => self.net.restart(id(1)),
            ["state"] => self.state(),
            _ => self.execute_admin(command),
        }

        for id in self.net.ids() {
            self.record_changes(id);
        }
    }

    /// Commands for membership changes, leadership transfer and snapshots.
    fn execute_admin(&mut self, command: &str) {
        let args: Vec<&str> = command.split_whitespace().collect();
        let id = |arg: &str| arg.trim_end_matches(':').parse::<u32>().unwrap();
        match args[..] {
            ["elect", node] => {
                self.net.elect(id(node));
                self.net.heartbeat(id(node));
            }
            ["snapshot", node] => drop(self.net.snapshot(id(node))),
            ["transfer", node] => drop(self.net.transfer(id(node), None)),
            ["transfer", node, to] => drop(self.net.transfer(id(node), Some(id(to)))),
            ["change", node, ref members @ ..] => {
                let mut kinds = members.split(|&arg| arg == "|");
                let mut next = || kinds.next().unwrap_or_default().iter().copied().map(id);
                let (voters, learners): (Vec<u32>, Vec<u32>) = (next().collect(), next().collect());
                self.net.change(id(node), &voters, &learners);
            }
            _ => panic!("unknown command: {command}"),
        }
    }

    fn state(&mut self) {
        for id in self.net.ids() {
            if !self.net.is_up(id) {
                self.line(&format!("{id} is down"));
                continue;
            }
            let summary = self.net.node(id).summary();
            self.line(&format!("{id} {summary}"));
        }
    }
}

fn cluster(command: &str) -> Option<Net> {
    if let Some(count) = command.strip_prefix("nodes ") {
        // The scenarios depend on which node times out first, and so on the seed.
        let (count, seed) = (count.parse().unwrap(), 2);
        return Some(Net::seeded(count, seed, |config| config, |_| Vec::new()));
    }

    if let Some((voters, count)) =
        command.strip_prefix("members ").and_then(|command| command.split_once(" of "))
    {
        let (count, voters) = (count.parse().unwrap(), voters.parse().unwrap());
        return Some(Net::with_joiners(count, voters, |config| {
            config.kept_bytes_max(0).append_entries_max(3).unwrap()
        }));
    }

    let (term, logs) = command.strip_prefix("logs ")?.split_once(':')?;
    let term = term.parse().unwrap();
    let number = |arg: &str| arg.parse::<u64>().unwrap();
    let logs: Vec<Vec<u64>> =
        logs.split('|').map(|log| log.split_whitespace().map(number).collect()).collect();
    Some(Net::seeded(
        logs.len() as u32,
        1,
        |config| config.append_entries_max(1).unwrap(),
        |id| records(term, None, &logs[id as usize - 1]),
    ))
}

/// The comments and commands of a transcript, each command followed by its output.
fn replay(transcript: &str) -> String {
    let mut output = String::new();
    let mut recorder: Option<Recorder> = None;
    for line in transcript.lines() {
        if line.is_empty() || line.starts_with('#') {
            writeln!(output, "{line}").unwrap();
        } else if let Some(command) = line.strip_prefix("> ") {
            writeln!(output, "{line}").unwrap();
            if let Some(net) = cluster(command) {
                recorder = Some(Recorder::new(net));
                continue;
            }
            let recorder = recorder.as_mut().expect("the first command creates the cluster");
            recorder.execute(command);
            output.push_str(&std::mem::take(&mut recorder.text));
        }
    }

    recorder.expect("a cluster").net.check_end();
    output
}

fn check(name: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data").join(name);
    let output = replay(&std::fs::read_to_string(&path).unwrap());
    expect_file![path].assert_eq(&output);
}

#[test]
fn election() {
    check("election.txt");
}

#[test]
fn pre_vote_prevents_disruption() {
    check("pre_vote.txt");
}

#[test]
fn replication_with_slow_follower() {
    check("replication.txt");
}

#[test]
fn conflicting_logs_are_repaired() {
    check("conflict.txt");
}

#[test]
fn figure_8() {
    check("figure_8.txt");
}

#[test]
fn read_index() {
    check("read_index.txt");
}

#[test]
fn snapshot_reaches_lagging_follower() {
    check("snapshot.txt");
}

#[test]
fn joint_consensus_removes_leader() {
    check("members.txt");
}

#[test]
fn learner_promotion() {
    check("learner.txt");
}

#[test]
fn leadership_transfer() {
    check("transfer.txt");
}

#[test]
fn log_catch_up_from_peer() {
    check("loan.txt");
}
