//! Tests of the snapshot verifier: it must detect each small corruption of a consistent snapshot.

use std::collections::BTreeMap;

use clocks::VectorClock;
use snapshot::Snapshotting;
use snapshot::verify::{
    Direction, InvariantViolation, JournalEntry, NodeCut, verify_channels, verify_cut,
};
use transport::NodeId;
use transport::environment::{Choose, Seeded};

use crate::sim::{Node, Sim, Snapshot, in_order, mesh, send, take, taken, verify};

/// Runs random transfers, and takes one snapshot while some are in transit.
fn run(seed: u64) -> Sim<Node> {
    let mut sim = Sim::<Node>::new(&mesh(3), in_order(seed, 80));
    let mut random = Seeded::new(seed);
    for id in 0..60 {
        let node = random.choose(3);
        let to = (node + 1 + random.choose(2)) % 3;
        let request = send(id, to as u32, 1 + random.choose(9));
        sim.request_at(random.choose(100), node as usize, request);
    }
    sim.request_at(50, (seed % 3) as usize, take(99));
    sim.run(10_000);
    sim
}

fn check(sim: &Sim<Node>, snapshot: &Snapshot) -> Result<(), InvariantViolation> {
    verify(sim.nodes().map(Snapshotting::process), snapshot)
}

/// The first channel with at least `messages` recorded messages.
fn channel_with(snapshot: &Snapshot, messages: usize) -> Option<(NodeId, NodeId)> {
    let mut channels = snapshot.channels.iter();
    channels.find_map(|(&link, list)| (list.len() >= messages).then_some(link))
}

#[test]
fn corrupted_channel_is_detected() {
    let mut cases = 0;
    for seed in 0..50 {
        let sim = run(seed);
        let [original] = taken(&sim)[..] else {
            panic!("one snapshot");
        };
        assert_eq!(check(&sim, original), Ok(()));
        let Some((from, to)) = channel_with(original, 2) else {
            continue;
        };

        cases += 1;
        let check_mutation = |change: &dyn Fn(&mut Snapshot)| {
            let mut mutated = original.clone();
            change(&mut mutated);
            check(&sim, &mutated)
        };

        let result = check_mutation(&|mutated| {
            drop(mutated.channels.get_mut(&(from, to)).map(|it| it.remove(0)))
        });
        assert!(
            matches!(result, Err(InvariantViolation::Missing { from: a, to: b, .. }) if (a, b) == (from, to)),
            "{result:?}"
        );

        let result =
            check_mutation(&|mutated| drop(mutated.channels.get_mut(&(from, to)).map(Vec::pop)));
        assert!(matches!(result, Err(InvariantViolation::Missing { .. })), "{result:?}");

        let result = check_mutation(&|mutated| {
            let channel = mutated.channels.get_mut(&(from, to)).expect("the channel exists");
            channel.push(channel[0].clone());
        });
        assert!(matches!(result, Err(InvariantViolation::Extra { .. })), "{result:?}");

        let result = check_mutation(&|mutated| {
            mutated.channels.get_mut(&(from, to)).expect("the channel exists").swap(0, 1);
        });
        assert_eq!(result.map_err(|it| it.rule()), Err("channel-exact"));

        // Move the messages to the opposite channel.
        let result = check_mutation(&|mutated| {
            let moved = mutated.channels.remove(&(from, to)).expect("the channel exists");
            mutated.channels.entry((to, from)).or_default().extend(moved);
        });
        assert_eq!(result.map_err(|it| it.rule()), Err("channel-exact"));
    }

    assert!(cases > 20, "{cases}");
}

#[test]
fn state_from_after_cut_is_detected() {
    let mut found = BTreeMap::new();
    for seed in 0..50 {
        let sim = run(seed);
        let [original] = taken(&sim)[..] else {
            panic!("one snapshot");
        };

        // Replace the recorded state of one node with its final state.
        for (index, node) in sim.nodes().enumerate() {
            let mut mutated = original.clone();
            let name = NodeId(index as u32);
            let page = mutated.states.get_mut(&name).expect("a member");
            page.entries = node.process().journal().len();
            page.state.clock = node.process().process().clock().clone();
            let rule = match check(&sim, &mutated) {
                Ok(()) => "none",
                Err(violation) => violation.rule(),
            };
            *found.entry(rule).or_insert(0) += 1;
        }
    }
    assert!(found["no-orphan"] > 100, "{found:?}");
}

#[test]
fn short_or_missing_journal_is_rejected() {
    let sim = run(1);
    let [original] = taken(&sim)[..] else {
        panic!("one snapshot");
    };

    let mut mutated = original.clone();
    mutated.states.get_mut(&NodeId(1)).expect("a member").entries = 10_000;
    let node = NodeId(1);
    assert_eq!(check(&sim, &mutated), Err(InvariantViolation::NoEvidence { node }));

    let mut mutated = original.clone();
    mutated.channels.insert((NodeId(0), NodeId(9)), vec![]);
    let node = NodeId(9);
    assert_eq!(check(&sim, &mutated), Err(InvariantViolation::NoEvidence { node }));
}

#[test]
fn cut_with_wrong_members_is_rejected() {
    let clock = |counters: &[u64]| VectorClock::from_counters(counters).expect("valid counters");
    let members = [NodeId(0), NodeId(1), NodeId(2)];
    let empty = BTreeMap::new();
    let node = NodeId(0);
    assert_eq!(verify_cut(&members, &empty), Err(InvariantViolation::MemberMissing { node }));

    // Without n1's state, an orphan message from n1 could not be detected.
    let mut cut = BTreeMap::from([(NodeId(0), clock(&[2, 0, 0])), (NodeId(2), clock(&[0, 0, 1]))]);
    let node = NodeId(1);
    let result = verify_cut(&members, &cut);
    assert_eq!(result, Err(InvariantViolation::MemberMissing { node }));
    assert_eq!(result.map_err(|it| it.rule()), Err("every-member"));

    cut.insert(node, clock(&[0, 3, 0]));
    assert_eq!(verify_cut(&members, &cut), Ok(()));
    cut.insert(NodeId(3), clock(&[0, 0, 0, 1]));
    let node = NodeId(3);
    assert_eq!(verify_cut(&members, &cut), Err(InvariantViolation::Stranger { node }));
}

/// If the second of two equal messages overtakes the first and crosses the cut, matching them in
/// send order would mistake this orphan for the first message.
#[test]
fn partly_received_equal_messages_are_ambiguous() {
    let (n0, n1) = (NodeId(0), NodeId(1));
    let entry = |direction, peer, message| JournalEntry { direction, peer, message };
    let check = |sent: &str, before: usize, received: &str, recorded: &str| {
        let sent = sent.chars().map(|it| entry(Direction::Sent, n1, it));
        let sent: Vec<_> = sent.collect();
        let received = received.chars().map(|it| entry(Direction::Received, n0, it));
        let received: Vec<_> = received.collect();
        let cut = |journal, entries| NodeCut { journal, entries };
        let cuts = BTreeMap::from([
            (n0, cut(&sent[..], before)),
            (n1, cut(&received[..], received.len())),
        ]);
        verify_channels(&[((n0, n1), recorded.chars().collect())].into(), &cuts)
    };

    let ambiguous = |place| Err(InvariantViolation::Ambiguous { from: n0, to: n1, place });
    assert_eq!(check("aa", 1, "a", ""), ambiguous(1));
    // The expected channel order depends on which `a` is still in transit.
    assert_eq!(check("aba", 3, "a", "ba"), ambiguous(2));
    // If all or none of the equal messages were received, their identity does not matter.
    assert_eq!(check("aab", 3, "aa", "b"), Ok(()));
    assert_eq!(check("baa", 3, "b", "aa"), Ok(()));
    // More copies were received than were sent before the cut, so one must be an orphan.
    let result = check("aa", 1, "aa", "");
    assert_eq!(result.map_err(|it| it.rule()), Err("no-orphan"));
}

#[test]
fn steps_of_unknown_slot_are_reported() {
    let node = NodeId(0);
    let verdict = |counters: &[u64]| {
        let clock = VectorClock::from_counters(counters).expect("valid counters");
        verify_cut(&[node], &BTreeMap::from([(node, clock)]))
    };
    assert_eq!(verdict(&[2, 1]), Err(InvariantViolation::NoEvidence { node }));
    assert_eq!(verdict(&[2, 0]), Ok(()));
}
