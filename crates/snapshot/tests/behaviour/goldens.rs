//! Golden tests: scripts with fixed delays and their expected snapshots, in this format:
//!
//! ```text
//! node NODE BALANCE
//! channel FROM TO DELAY
//! at TIME NODE pays NODE AMOUNT
//! at TIME NODE snapshots
//! expect INITIATOR#NUMBER NODE=BALANCE ... FROM>TO=AMOUNT,AMOUNT ...
//! ```
//!
//! Actions run in time order. A report between nodes without a channel has a delay of 1. Channels
//! omitted from an `expect` line must be empty.

use std::collections::BTreeMap;
use std::fmt::Write;

use transport::NodeId;

use crate::sim::{Node, Route, Sim, Snapshot, mesh, money, send, take, taken, verify};
use snapshot::Snapshotting;

fn node(word: &str) -> NodeId {
    NodeId(word.trim_start_matches('n').parse().expect("a node"))
}

fn number(word: &str) -> u64 {
    word.parse().expect("a number")
}

fn format_snapshot(snapshot: &Snapshot) -> String {
    let id = snapshot.id;
    let mut line = format!("expect {}#{}", id.initiator, id.number);
    for (node, page) in &snapshot.states {
        let _ = write!(line, " {node}={}", page.state.state.balance());
    }
    for ((from, to), messages) in &snapshot.channels {
        if !messages.is_empty() {
            let amounts = messages.iter().map(|stamped| stamped.message.to_string());
            let amounts: Vec<String> = amounts.collect();
            let _ = write!(line, " {from}>{to}={}", amounts.join(","));
        }
    }
    line
}

fn run_script(script: &str) {
    let lines = script.lines().filter(|line| !line.starts_with('#'));
    let lines: Vec<Vec<&str>> = lines.map(|line| line.split(' ').collect()).collect();
    let nodes = lines.iter().filter(|line| line[0] == "node").count();
    let mut configs = mesh(nodes as u32);
    let mut delays = BTreeMap::new();
    let mut expected = Vec::new();
    let mut requests = Vec::new();
    for config in &mut configs {
        config.senders.clear();
        config.receivers.clear();
    }

    for (id, line) in (0..).zip(&lines) {
        match line[..] {
            ["node", name, balance] => {
                configs[node(name).0 as usize].process.process = number(balance);
            }
            ["channel", from, to, delay] => {
                let (from, to) = (node(from), node(to));
                configs[from.0 as usize].receivers.push(to);
                configs[to.0 as usize].senders.push(from);
                delays.insert((from, to), number(delay));
            }
            ["at", time, from, "pays", to, amount] => {
                let request = send(id, node(to).0, number(amount));
                requests.push((number(time), node(from).0 as usize, request));
            }
            ["at", time, from, "snapshots"] => {
                requests.push((number(time), node(from).0 as usize, take(id)));
            }
            ["expect", ..] => expected.push(line.join(" ")),
            _ => panic!("invalid script line: {line:?}"),
        }
    }

    let mut latest = BTreeMap::new();
    let route: Route<<Node as transport::Process>::Message> = Box::new(move |link, now, _| {
        let latest = latest.entry(link).or_insert(0);
        *latest = (now + delays.get(&link).copied().unwrap_or(1)).max(*latest);
        vec![*latest]
    });

    let total: u64 = configs.iter().map(|config| config.process.process).sum();
    let mut sim = Sim::<Node>::new(&configs, route);
    for (time, node, request) in requests {
        sim.request_at(time, node, request);
    }
    sim.run(1_000_000);

    let mut cuts: Vec<String> = taken(&sim).into_iter().map(format_snapshot).collect();
    expected.sort();
    cuts.sort();
    assert_eq!(cuts, expected);

    for snapshot in taken(&sim) {
        let nodes = sim.nodes().map(Snapshotting::process);
        assert_eq!(verify(nodes, snapshot), Ok(()));
        assert_eq!(money(snapshot), total);
    }
}

#[test]
fn channel_records_only_messages_before_marker() {
    run_script(include_str!("goldens/message_on_its_way.txt"));
}

#[test]
fn two_initiators_record_separate_cuts() {
    run_script(include_str!("goldens/two_initiators.txt"));
}

#[test]
fn marker_traverses_directed_ring() {
    run_script(include_str!("goldens/directed_ring.txt"));
}

#[test]
fn single_token_is_recorded_exactly_once() {
    run_script(include_str!("goldens/single_token.txt"));
}

#[test]
fn cut_includes_transfer_sent_before_marker_arrives() {
    run_script(include_str!("goldens/never_so.txt"));
}
