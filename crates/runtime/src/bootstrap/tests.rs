//! Tests of the bootstrap state machine, including random schedules with delayed reports, crashes
//! and lost volumes.

mod stored;

use transport::NodeId;
use transport::environment::Change;

use super::machine::{Machine, Query, Reply, Report, Stage, State, View};
use super::{Rejection, Waiting};

const PODS: usize = 4;

fn name(pod: usize) -> String {
    format!("pod-{pod}:1")
}

fn list() -> Vec<String> {
    (0..3).map(name).collect()
}

fn empty(pod: usize, token: u64) -> Machine {
    Machine::new(name(pod), list(), State { token, ..State::default() })
}

fn report(machine: &Machine) -> Report {
    machine.report(&machine.state)
}

/// A round in which each pod responds at once.
fn replies(pods: &[Machine]) -> Vec<Reply> {
    pods.iter().map(|pod| (pod.address.clone(), Ok(report(pod)))).collect()
}

struct Pod {
    machine: Machine,
    /// The round in progress: the targets that have not responded, and the replies so far.
    round: Option<(Vec<String>, Vec<Reply>)>,
}

/// The pods and an idealized Raft, which has a leader while a majority of the voters have their
/// data.
struct Simulation {
    pods: Vec<Pod>,
    /// The token of the data directory that has used each ID since all initial members were empty.
    used: Vec<(NodeId, u64)>,
    view: View,
    last_id: u32,
    random: u64,
}

impl Simulation {
    fn new(seed: u64) -> Self {
        let pods = (0..PODS)
            .map(|index| Pod { machine: empty(index, index as u64), round: None })
            .collect();
        Self { pods, used: Vec::new(), view: View::default(), last_id: 0, random: seed }
    }

    /// A random number below `bound`, from Knuth's MMIX linear congruential generator.
    fn random_below(&mut self, bound: u64) -> u64 {
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005);
        self.random = self.random.wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % bound
    }

    fn stage(&self, pod: usize) -> Stage {
        self.pods[pod].machine.state.stage
    }

    fn leader(&self) -> Option<usize> {
        let votes =
            |pod: &usize| self.stage(*pod).id().is_some_and(|id| self.view.voters.contains(&id));
        let mut voters = (0..PODS).filter(votes);
        (2 * voters.clone().count() > self.view.voters.len()).then(|| voters.next())?
    }

    /// Begins a round, lets one target respond, or ends the round.
    fn advance(&mut self, pod: usize, is_lossy: bool) {
        let Some((mut targets, mut replies)) = self.pods[pod].round.take() else {
            self.pods[pod].round = Some((self.pods[pod].machine.targets(), Vec::new()));
            return;
        };
        if targets.is_empty() {
            self.pods[pod].machine.step(&replies);
            return self.check(pod);
        }

        let target = targets.swap_remove(self.random_below(targets.len() as u64) as usize);
        let mut index =
            (0..PODS).find(|index| name(*index) == target).expect("unknown target address");
        let fault = if is_lossy { self.random_below(40) } else { 2 };
        if fault == 0 {
            // A stale DNS record sends the query to a random pod.
            index = self.random_below(PODS as u64) as usize;
        }

        let mut response = report(&self.pods[index].machine);
        let query = self.pods[pod].machine.query_for(&target, false);
        if self.leader() == Some(index) {
            response.verdict = self.admit(index, pod, &query);
        }
        replies.push((target, if fault == 1 { Err("lost".to_owned()) } else { Ok(response) }));
        self.pods[pod].round = Some((targets, replies));
    }

    fn admit(
        &mut self,
        leader: usize,
        pod: usize,
        query: &Query,
    ) -> Option<Result<Stage, Rejection>> {
        self.view.leader = self.stage(leader).id();
        self.view.connected = (0..PODS).filter_map(|pod| self.stage(pod).id()).collect();
        self.pods[leader].machine.observe(&self.view);
        if !query.is_request_to(self.pods[leader].machine.state.token) {
            return None;
        }

        let probe = Ok(report(&self.pods[pod].machine));
        let change = self.pods[leader].machine.state.admit(&self.view, query, probe).ok()?;
        let View { members, voters, addresses, connected, .. } = &mut self.view;
        match &change {
            Change::Reserve(_) => self.last_id += 1,
            Change::Remove(id) => {
                assert!(!connected.contains(id), "a running member is removed");
                members.retain(|it| it != id);
                voters.retain(|it| it != id);
            }
            Change::Replace { old, new, address } => {
                assert!(!connected.contains(old), "a running member is replaced");
                members.retain(|it| it != old);
                voters.retain(|it| it != old);
                members.push(*new);
                addresses.push((*new, address.clone()));
            }
            Change::Learn(id, address) if !members.contains(id) => {
                members.push(*id);
                addresses.push((*id, address.clone()));
            }
            Change::Promote(id, _) if !voters.contains(id) => voters.push(*id),
            _ => {}
        }
        Stage::after(&change, NodeId(self.last_id)).map(Ok)
    }

    /// Checks that IDs are unique. Two data directories with one ID could cause a split brain.
    fn check(&mut self, pod: usize) {
        let State { stage, token, .. } = self.pods[pod].machine.state;
        let Some(id) = stage.id() else { return };
        if self.used.is_empty() {
            self.view = View::default();
            self.view.members = (1..=3).map(NodeId).collect();
            self.view.voters = self.view.members.clone();
            self.last_id = self.last_id.max(3);
        }

        assert!(self.used.iter().all(|it| it.0 != id || it.1 == token), "{id:?} is used twice");
        if !self.used.contains(&(id, token)) {
            self.used.push((id, token));
        }
    }

    fn crash(&mut self, pod: usize) {
        let stored = self.pods[pod].machine.state.encode();
        let state = State::decode(stored.as_bytes()).expect("stored state does not decode");
        self.pods[pod] = Pod { machine: Machine::new(name(pod), list(), state), round: None };
    }

    /// Wipes a pod. Returns `false` if all initial members are now empty while other nodes may
    /// still have cluster state.
    fn lose_volume(&mut self, pod: usize, token: u64) -> bool {
        self.pods[pod] = Pod { machine: empty(pod, token), round: None };
        if (0..3).all(|pod| self.stage(pod) == Stage::Empty) {
            // A cluster that has had a majority may have added nodes, or reserved IDs.
            if self.used.len() > 1 {
                return false;
            }
            self.used.clear();
            self.view = View::default();
        }
        true
    }

    /// Runs a schedule in which each pod has its own speed. Returns `false` if it exceeds the fault
    /// model.
    fn run(&mut self, mut losses: u64) -> bool {
        let mut speeds = [1; PODS];
        for step in 0..250 {
            if step % 25 == 0 {
                speeds = speeds.map(|_| self.random_below(3).pow(2));
            }
            let pod = self.random_below(PODS as u64) as usize;
            match self.random_below(50) {
                0 => self.crash(pod),
                1 | 2
                    if losses > 0
                        && (self.stage(pod) != Stage::Empty || self.random_below(4) == 0) =>
                {
                    losses -= 1;
                    if !self.lose_volume(pod, 100 + step) {
                        return false;
                    }
                }
                _ => (0..speeds[pod]).for_each(|_| self.advance(pod, true)),
            }
        }
        true
    }
}

#[test]
fn random_faults_never_create_two_clusters() {
    let completed = (0..2_000).filter(|&seed| Simulation::new(seed).run(1 + seed % 4)).count();
    assert!(completed > 1_500, "{completed}");
}

#[test]
fn all_pods_become_voters_despite_volume_loss() {
    let mut replaced = 0;
    for seed in 0..400 {
        let mut sim = Simulation::new(seed);
        assert!(sim.run(1), "seed {seed}");

        (0..80 * PODS).for_each(|step| sim.advance(step % PODS, false));
        let ids: Vec<_> = (0..PODS).map(|pod| sim.stage(pod)).collect();
        let is_voter =
            |stage: &Stage| sim.view.voters.iter().any(|id| *stage == Stage::Member(*id));
        assert!(ids.iter().all(is_voter), "seed {seed}: {ids:?}");
        assert_eq!(sim.view.members.len(), PODS, "seed {seed}");
        replaced += u32::from(ids[..3].iter().any(|stage| stage.id() > Some(NodeId(3))));
    }
    assert!(replaced > 50, "{replaced}");
}

#[test]
fn stale_reports_do_not_create_cluster() {
    let mut pods = [empty(0, 10), empty(1, 11), empty(2, 12)];
    let early = replies(&pods);

    // Pods 0 and 1 create the cluster and commit writes. Then pod 1 loses its volume.
    for pod in [0, 0, 1] {
        let round = replies(&pods);
        pods[pod].step(&round);
    }
    assert_eq!(pods[1].state.stage, Stage::Member(NodeId(2)), "late initial member has no ID");
    pods[1] = empty(1, 21);

    let mixed = [early[0].clone(), replies(&pods)[1].clone(), early[2].clone()];
    pods[2].step(&early);
    pods[2].step(&mixed);
    assert_eq!(pods[2].state.stage, Stage::Empty);

    let round = replies(&pods);
    pods[1].step(&round);
    assert_eq!((pods[1].state.stage, &pods[1].waiting), (Stage::Empty, &Some(Waiting::NoLeader)));
}

#[test]
fn creation_requires_matching_empty_members() {
    let other_list = Machine::new(name(1), (0..2).map(name).collect(), State::default());
    for (index, reply, reason) in [
        (1, Err("silence".to_owned()), "silence"),
        (1, Ok(Report { sees_cluster: true, ..report(&empty(1, 11)) }), "has found a cluster"),
        (1, Ok(Report { origin: 9, ..report(&empty(1, 11)) }), "another backup"),
        (1, Ok(report(&other_list)), "another list"),
        (1, Ok(report(&empty(3, 13))), "leads to pod-3"),
        (0, Ok(report(&empty(0, 20))), "two nodes"),
    ] {
        let mut pods = [empty(0, 10), empty(1, 11), empty(2, 12)];
        let mut round = replies(&pods);
        round[index].1 = reply;
        (0..3).for_each(|_| pods[0].step(&round));
        assert_eq!(pods[0].state.stage, Stage::Empty, "{reason}");
        assert!(
            pods[0].waiting.as_ref().is_some_and(|it| it.to_string().contains(reason)),
            "{reason}"
        );
    }

    let (mut unlisted, round) = (empty(3, 13), replies(&[empty(0, 0), empty(1, 1), empty(2, 2)]));
    (0..3).for_each(|_| unlisted.step(&round));
    assert_eq!(unlisted.waiting, Some(Waiting::Unlisted));
}

/// Node 1 of four members, and its view as the leader.
fn leader() -> (State, View) {
    let peers: Vec<_> = (1..).map(NodeId).zip((0..PODS).map(name)).collect();
    let members: Vec<_> = peers.iter().map(|peer| peer.0).collect();
    let (leader, voters, addresses) = (Some(NodeId(1)), members.clone(), peers.clone());
    let state = State { stage: Stage::Member(NodeId(1)), list: list(), peers, ..State::default() };
    (state, View { leader, members, voters, addresses, connected: Vec::new() })
}

#[test]
fn admit_replaces_only_unresponsive_member() {
    let (state, mut view) = leader();
    let query = |stage| Query { stage: Some(stage), ..empty(1, 7).query(false) };
    let (new, probe) = (query(Stage::Reserved(NodeId(5))), || Ok(report(&empty(1, 7))));
    let replacement = Change::Replace { old: NodeId(2), new: NodeId(5), address: name(1) };
    assert_eq!(state.admit(&view, &new, probe()), Ok(replacement));

    assert!(state.admit(&view, &new, Ok(report(&empty(1, 8)))).is_err(), "another process");
    assert!(state.admit(&view, &new, Err("silence".into())).is_err());
    assert!(state.admit(&view, &query(Stage::Learner(NodeId(5))), probe()).is_err(), "removed");
    let without_peers = State { peers: state.peers[..1].to_vec(), ..state.clone() };
    assert!(without_peers.admit(&view, &new, probe()).is_err(), "voter addresses are unknown");
    view.connected.push(NodeId(2));
    assert!(state.admit(&view, &new, probe()).is_err(), "old member still responds");

    let state = State { stage: Stage::Reserved(NodeId(2)), ..state };
    let mut voter = Machine::new(name(1), list(), state);
    voter.observe(&view);
    assert_eq!(voter.state.stage, Stage::Learner(NodeId(2)), "log lists the node as a member");
}

#[test]
fn cloned_cluster_never_dials_original() {
    let (state, view) = leader();
    let copies: Vec<String> = (0..3).map(|pod| format!("copy-{pod}:1")).collect();
    let mut machine = Machine::new(copies[0].clone(), copies.clone(), state);
    for _restart in 0..2 {
        machine.observe(&view);
        assert_eq!(machine.targets(), copies);
        assert!(machine.state.peers.iter().map(|peer| &peer.1).eq(&copies));
        machine = Machine::new(copies[0].clone(), copies.clone(), machine.state);
    }
    let mut corrected = Machine::new(name(0), list(), machine.state);
    corrected.observe(&view);
    assert_eq!(corrected.state.peers, view.addresses);

    // Reordering or extending the list does not replace any address.
    for edited in [[1, 0, 2].map(name).to_vec(), (0..5).map(name).collect()] {
        assert_eq!(Machine::new(name(0), edited, leader().0).state.peers, view.addresses);
    }
}

#[test]
fn joiner_of_clone_ignores_original_addresses() {
    let (state, view) = leader();
    let copies: Vec<String> = (0..3).map(|pod| format!("copy-{pod}:1")).collect();
    let copy = Machine::new(copies[0].clone(), copies.clone(), State { cluster_id: 6, ..state });
    let mut joiner = Machine::new(copies[2].clone(), copies.clone(), empty(2, 12).state);
    let own = NodeId(5);

    // The log also contains an old address that the leader no longer stores.
    let mut replay = View { members: [&view.members[..], &[own]].concat(), ..view };
    replay.addresses[1].1 = "older:1".to_owned();
    for next in [Stage::Reserved(own), Stage::Learner(own), Stage::Member(own)] {
        joiner.observe(&replay);
        let verdict = Report { verdict: Some(Ok(next)), ..report(&copy) };
        joiner.step(&[(copies[0].clone(), Ok(verdict))]);
        assert_eq!(joiner.targets(), copies);
    }

    replay.addresses.remove(1);
    joiner.observe(&replay);
    assert_eq!(joiner.state.address_of(NodeId(1)), Some(&*copies[0]));
    assert_eq!(joiner.query(true).cluster_id, 6);
}

#[test]
fn list_edit_keeps_addresses_unique() {
    let (state, view) = leader();
    let edited = Machine::new(name(0), [0, 1, 3].map(name).to_vec(), state.clone());
    assert_eq!(edited.state.peers, view.addresses);
    assert!(edited.state.replaced.is_empty());

    // The new address is not a member yet, and node 3 still runs at its old address.
    let mut early = Machine::new(name(0), [0, 1, 7].map(name).to_vec(), state);
    assert!(early.state.correct_address(NodeId(3), &name(2)));
    assert_eq!(early.state.peers, view.addresses);

    // A reserved node learns that from a member.
    let reserved = State { token: 5, stage: Stage::Reserved(NodeId(5)), ..leader().0 };
    let mut reserved = Machine::new(name(4), early.state.list.clone(), reserved);
    assert!(!reserved.targets().contains(&name(2)));
    reserved.step(&replies(&[early]));
    assert!(reserved.targets().contains(&name(2)));
}

#[test]
fn restoring_replaced_address_requires_same_list() {
    let (state, view) = leader();
    let moved: Vec<String> = (0..3).map(|pod| format!("moved-{pod}:1")).collect();
    let added = State { token: 5, stage: Stage::Member(NodeId(5)), ..state.clone() };
    let mut added = Machine::new(name(4), moved.clone(), added);
    assert!(added.needs_round(Some(&view)));

    let unedited = Machine::new(moved[0].clone(), list(), state.clone());
    added.step(&replies(&[unedited]));
    assert_eq!(added.state.address_of(NodeId(4)), None);

    // Node 4 has not moved, and has advertised its address to node 1.
    let mut edited = Machine::new(moved[0].clone(), moved, state);
    edited.state.correct_address(NodeId(4), &name(3));
    added.step(&replies(&[edited]));
    assert_eq!(added.state.address_of(NodeId(4)), Some(&*name(3)));
}

#[test]
fn unmoved_node_keeps_unlisted_peers() {
    let state = State { stage: Stage::Member(NodeId(4)), list: vec![name(0)], ..leader().0 };
    let edited = Machine::new(name(3), vec![name(9)], state);
    assert_eq!(edited.targets(), [9, 1, 2, 3].map(name));
}

#[test]
fn first_release_format_decodes() {
    let line = |text: &str| format!("{text} sum={}\n", crc32fast::hash(text.as_bytes()));
    let stored = line("STATE token=7 stage=learner:4 founders= list=a:1 peers=1=a:1 replaced=");
    let state = State::decode(stored.as_bytes()).unwrap();
    assert_eq!((state.stage, state.cluster_id), (Stage::Learner(NodeId(4)), 0));
}

#[test]
fn corrupt_or_truncated_line_is_rejected() {
    let verdict = Some(Err(Rejection::Other("no room".to_owned())));
    let report = Report {
        address: name(0),
        state: leader().0,
        has_leader: true,
        sees_cluster: true,
        is_listening: true,
        origin: 3,
        verdict,
    };
    let line = report.encode(9).into_bytes();
    assert_eq!(Report::decode(&line), Some((9, report)));
    for offset in 0..line.len() {
        let mut changed = line.clone();
        changed[offset] ^= 1;
        assert_eq!((Report::decode(&changed), Report::decode(&line[..offset])), (None, None));
    }
}

/// The only member of another cluster.
fn foreign_member(pod: usize, cluster_id: u64) -> Machine {
    let state =
        State { token: 99, stage: Stage::Member(NodeId(1)), cluster_id, ..State::default() };
    Machine::new(name(pod), vec![name(pod)], state)
}

/// A member of a cluster that has no ID yet.
fn member_without_id(pod: usize, list: Vec<String>) -> Machine {
    let stage = Stage::Member(NodeId(pod as u32 + 1));
    Machine::new(name(pod), list, State { token: pod as u64, stage, ..leader().0 })
}

/// An empty node whose list has only pod 0.
fn unlisted_joiner() -> Machine {
    Machine::new(name(9), vec![name(0)], State { token: 77, ..State::default() })
}

fn restart(node: &Machine, list: Vec<String>) -> Machine {
    let stored = State::decode(node.state.encode().as_bytes()).unwrap();
    Machine::new(node.address.clone(), list, stored)
}

/// The pods that get a request in the next round.
fn requested_pods(node: &Machine) -> Vec<usize> {
    (0..PODS).filter(|&pod| node.query_for(&name(pod), false).stage.is_some()).collect()
}

#[test]
fn join_requests_skip_foreign_clusters() {
    for foreign_id in [0, 6] {
        let mut node = empty(9, 77);
        let edited = member_without_id(2, (0..PODS).map(name).collect());
        node.step(&replies(&[foreign_member(0, foreign_id), member_without_id(1, list()), edited]));
        assert_eq!(requested_pods(&node), [1, 2]);
    }
}

#[test]
fn join_request_identifies_recipient() {
    let mut node = empty(9, 77);
    node.step(&replies(&[member_without_id(1, list())]));

    let (_, query) = Query::decode(node.query_for(&name(1), false).encode(9).as_bytes()).unwrap();
    assert!(query.is_request_to(1));
    assert!(!query.is_request_to(foreign_member(1, 0).state.token));
}

#[test]
fn report_from_own_cluster_is_remembered() {
    let mut node = empty(9, 77);
    node.step(&replies(&[member_without_id(1, list())]));
    node.step(&replies(&[foreign_member(0, 6)]));
    assert_eq!(requested_pods(&node), []);
}

#[test]
fn query_from_own_cluster_is_remembered() {
    let mut node = empty(9, 77);
    node.step(&replies(&[foreign_member(0, 6)]));
    node.handle_caller(&name(1), node.state.list_checksum(), 0, transport::Time::ZERO);
    for _ in 0..2 {
        node.step(&replies(&[foreign_member(0, 6)]));
        assert_eq!(node.waiting, Some(Waiting::OtherCluster(name(0))));
        node = restart(&node, list());
    }

    let mut redirected = restart(&node, vec![name(0), name(9)]);
    redirected.step(&replies(&[foreign_member(0, 6)]));
    assert_eq!(requested_pods(&redirected), [0]);
}

#[test]
fn reserved_node_ignores_other_new_clusters() {
    let mut node = Machine::new(name(9), vec![name(0), name(1)], empty(9, 77).state);
    let verdict = Some(Ok(Stage::Reserved(NodeId(5))));
    node.step(&[(name(1), Ok(Report { verdict, ..report(&member_without_id(1, list())) }))]);

    let mut node = restart(&node, node.state.list.clone());
    node.step(&replies(&[foreign_member(0, 0), member_without_id(1, list())]));
    assert_eq!(requested_pods(&node), [1]);
}

#[test]
fn joiners_with_longer_list_reach_leader() {
    let longer: Vec<String> = (0..PODS).map(name).collect();
    let mut first = Machine::new(name(0), longer.clone(), empty(0, 70).state);
    let verdict = Some(Ok(Stage::Reserved(NodeId(5))));
    first.step(&[(name(2), Ok(Report { verdict, ..report(&member_without_id(2, list())) }))]);

    let mut second = Machine::new(name(1), longer, empty(1, 71).state);
    second.step(&replies(&[first, member_without_id(2, list())]));
    assert_eq!(requested_pods(&second), [0, 2]);
}

#[test]
fn configured_id_excludes_new_foreign_cluster() {
    let mut node = empty(1, 7);
    node.configured_cluster = 5;
    node.step(&replies(&[foreign_member(0, 0)]));
    assert_eq!(requested_pods(&node), []);
}

#[test]
fn stale_hint_does_not_switch_cluster() {
    let mut node = unlisted_joiner();
    node.step(&replies(&[Machine::new(name(0), list(), State { cluster_id: 5, ..leader().0 })]));
    assert!(node.targets().contains(&name(3)));

    node.step(&replies(&[foreign_member(3, 6)]));
    assert_eq!(requested_pods(&node), []);
}

#[test]
fn removed_member_is_not_queried() {
    let member = Machine::new(name(0), list(), leader().0);
    let ids = [1, 2, 3, 4].map(NodeId);
    assert!(member.unconnected_addresses(&ids, &[]).contains(&name(3)));
    assert!(!member.unconnected_addresses(&ids[..3], &[]).contains(&name(3)));
}
