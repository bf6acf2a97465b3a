//! Cluster identity: operator mistakes do not lose acknowledged writes, and the state machine needs
//! no code for that.

use std::fs;
use std::net::TcpListener;
use std::path::Path;

use raft_core::{Index, Members, Raft};
use replica::{Config, Machine, Plan, Routed};
use runtime::{Error, Runtime, StoppedLog};
use transport::codec::{Bincode, Framing};
use transport::{NodeId, Time};

use crate::served::{Harness, Node, raft, wait};

/// A max register. Its requests are idempotent, so they can be retried.
#[derive(Clone, Debug, Default)]
struct MaxRegister(u64);

#[derive(Clone, Debug, serde::Deserialize, serde::Serialize)]
enum Op {
    Raise(u64),
    Members(Box<Members>),
}

const GET: Op = Op::Raise(0);

impl Machine for MaxRegister {
    type Request = Op;
    type Command = u64;
    type Reply = u64;

    fn plan(&self, op: &Op, _: Time, _: &Raft<u64>) -> Plan<Self> {
        match op {
            Op::Raise(number) => Plan::Write(*number),
            Op::Members(members) => Plan::Change(members.clone(), 0),
        }
    }
    fn apply(&mut self, _: Index, number: &u64) -> Option<u64> {
        self.0 = self.0.max(*number);
        Some(self.0)
    }
    fn read(&self, _: &Op) -> u64 {
        self.0
    }
    fn snapshot(&self) -> Vec<u64> {
        vec![self.0]
    }
    fn clear(&mut self) {
        self.0 = 0;
    }
}

fn config(id: u32, voters: &[u32]) -> Config<MaxRegister> {
    Config::new(raft(id, voters), MaxRegister::default())
}

/// Bootstraps a cluster, writes 100, and stops the cluster.
fn bootstrap<const N: usize>(harness: &Harness, voters: [u32; N]) {
    let nodes = harness.start(voters.map(|id| config(id, &voters)), &[]);
    nodes.iter().for_each(|node| assert_eq!(node.done(&Op::Raise(100)), 100));
}

fn is_other_history(error: &Error, id: u32) -> bool {
    matches!(error, Error::OtherHistory { node, .. } if node.0 == id)
}

/// Whether `node` has rejected `peer` as a member of another cluster.
fn is_foreign(node: &Node<MaxRegister>, peer: u32) -> bool {
    let links = node.runtime.status().expect("the node is running").links;
    let down = links.into_iter().find(|link| link.peer == NodeId(peer)).and_then(|link| link.down);
    down.is_some_and(|reason| reason.contains("another cluster"))
}

// hashicorp/raft#122: two new nodes bootstrapped a cluster over the data of an old node.
#[test]
fn node_with_edited_members_exits_and_keeps_data() {
    let harness = Harness::new();
    bootstrap(&harness, [1]);

    // The new nodes found a cluster of their own, and add node 1 to it.
    let [two, three] = harness.start([2, 3].map(|id| config(id, &[2, 3])), &[]);
    assert_eq!(two.done(&Op::Raise(7)), 7);
    let members = Members::majority([2, 3].map(NodeId)).unwrap().with_learners([NodeId(1)]);
    two.done(&Op::Members(members.unwrap().into()));

    let [one] = harness.start([config(1, &[1, 2, 3])], &[&two, &three]);
    assert!(is_other_history(&one.exit(), 1));
    assert_eq!(three.done(&GET), 7);

    drop((one, two, three));
    let [one] = harness.start([config(1, &[1])], &[]);
    assert_eq!(one.done(&GET), 100);
}

#[test]
fn longer_member_list_founds_no_second_cluster() {
    let harness = Harness::new();
    bootstrap(&harness, [1]);
    let edited = |id| config(id, &[1, 2, 3]);
    let [two, three] = harness.start([2, 3].map(edited), &[]);
    wait(|| two.runtime.awaited() == [NodeId(1)] && three.runtime.awaited() == [NodeId(1)]);

    let [one] = harness.start([edited(1)], &[&two, &three]);
    for node in [two, three] {
        assert_eq!(node.exit(), Error::Stranger { node: node.id, peer: NodeId(1) });
    }
    assert_eq!(one.done(&GET), 100);
}

#[test]
fn old_member_does_not_follow_new_cluster() {
    let harness = Harness::new();
    bootstrap(&harness, [1, 2, 3]);

    // The new nodes found a cluster of their own, and add node 3 to it.
    let [four, five] = harness.start([4, 5].map(|id| config(id, &[4, 5])), &[]);
    four.done(&Op::Raise(7));
    let members = Members::majority([4, 5].map(NodeId)).unwrap().with_learners([NodeId(3)]);
    four.done(&Op::Members(members.unwrap().into()));

    let [three] = harness.start([config(3, &[3, 4, 5])], &[&four, &five]);
    wait(|| is_foreign(&three, 4) && is_foreign(&three, 5));
    assert_eq!(five.done(&GET), 7);

    drop((three, four, five));
    let [_one, three] = harness.start([1, 3].map(|id| config(id, &[1, 2, 3])), &[]);
    assert_eq!(three.done(&GET), 100);
}

/// The random cluster ID in the file `identity` of a node.
fn cluster_id(harness: &Harness, id: u32) -> u64 {
    type Identity = (u8, u64, Vec<(u32, u64, u64, u64)>, (u32, u32), (u64, u64), Vec<(u64, u64)>);
    let bytes = fs::read(harness.directory(id).join("identity")).unwrap();
    Framing::new(Bincode, 1 << 20).decode::<Identity>(&bytes).unwrap().4.0
}

#[test]
fn peer_address_in_other_cluster_stops_neither() {
    let harnesses = [Harness::new(), Harness::new()];
    let start = |harness: &Harness| harness.start([1, 2, 3].map(|id| config(id, &[1, 2, 3])), &[]);
    let [own, other] = harnesses.each_ref().map(start);
    let ids = || harnesses.each_ref().map(|harness| [1, 2, 3].map(|id| cluster_id(harness, id)));
    wait(|| !ids().as_flattened().contains(&0));
    let [[first, ..], [second, ..]] = ids();
    assert!(first != second && ids() == [[first; 3], [second; 3]], "{:?}", ids());
    own[0].done(&Op::Raise(100));

    // Two nodes restart, with node 3's address pointing into the other cluster.
    drop(own);
    let own = harnesses[0].start([1, 2].map(|id| config(id, &[1, 2, 3])), &[]);
    own.iter().for_each(|node| node.runtime.connect(NodeId(3), other[2].runtime.address()));
    wait(|| own.iter().all(|node| is_foreign(node, 3)));
    own.iter().for_each(|node| assert_eq!(node.done(&GET), 100));
    other.iter().for_each(|node| assert_eq!(node.done(&GET), 0));
}

#[test]
fn removed_node_exits() {
    let harness = Harness::new();
    let [one, _two, three] = harness.start([1, 2, 3].map(|id| config(id, &[1, 2, 3])), &[]);
    three.done(&GET);
    one.done(&Op::Members(Members::majority([1, 2].map(NodeId)).unwrap().into()));
    assert!(matches!(three.exit(), Error::Removed { node: NodeId(3), .. }));
    assert_eq!(one.done(&Op::Raise(7)), 7);
}

fn copy(source: &Path, target: &Path) {
    let _ = fs::remove_dir_all(target);
    fs::create_dir(target).unwrap();
    for entry in fs::read_dir(source).unwrap().map(Result::unwrap) {
        fs::copy(entry.path(), target.join(entry.file_name())).unwrap();
    }
}

#[test]
fn node_detecting_peer_rollback_exits_and_keeps_log() {
    let harness = Harness::new();
    let member = |id| config(id, &[1, 2, 3]);
    bootstrap(&harness, [1, 2, 3]);
    copy(&harness.directory(2), &harness.directory(9));
    let [one, two] = harness.start([1, 2].map(member), &[]);
    one.done(&Op::Raise(200));
    drop((one, two));

    // Roll node 2 back to its backup. Node 1 now has the only copy of the write.
    copy(&harness.directory(9), &harness.directory(2));
    let [two, three] = harness.start([2, 3].map(member), &[]);
    // Write more records than the rollback lost.
    (0..30).for_each(|_| assert_eq!(two.done(&GET), 100));

    let [one] = harness.start([member(1)], &[&two, &three]);
    let error = one.exit();
    assert!(
        matches!(error, Error::PeerRolledBack { node: NodeId(1), peer: NodeId(2), .. }),
        "{error}"
    );
    assert_eq!(three.done(&GET), 100);
    let (_, records) = StoppedLog::open(harness.directory(1)).unwrap();
    let raft = <Raft<u64> as transport::Recover>::recover(&raft(1, &[1, 2, 3]), records).unwrap();
    assert!(raft.log().batches().iter().any(|batch| batch.entries().contains(&200)));
}

const FIRST_SEGMENT: &str = "00000000000000000001.log";

/// Starts a sole voter on the directory of node 1, and returns the error, if any.
fn start_error(harness: &Harness, cluster: &str) -> Option<Error> {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let runtime = runtime::Config::new(cluster, NodeId(1), harness.directory(1), listener);
    Runtime::<Routed<MaxRegister>>::start(runtime, &config(1, &[1]), |_| {}).err()
}

fn stopped_log(harness: &Harness) -> StoppedLog {
    StoppedLog::open::<raft_core::Record<u64>>(harness.directory(1)).unwrap().0
}

#[test]
fn sole_voter_rejects_missing_log() {
    let harness = Harness::new();
    bootstrap(&harness, [1]);
    let cluster = stopped_log(&harness).cluster().to_owned();
    let segment = harness.directory(1).join(FIRST_SEGMENT);
    fs::rename(&segment, harness.directory(9)).unwrap();
    for _ in 0..2 {
        assert!(matches!(start_error(&harness, &cluster), Some(Error::Missing { .. })));
    }

    fs::rename(harness.directory(9), &segment).unwrap();
    assert_eq!(harness.start([config(1, &[1])], &[])[0].done(&GET), 100);
}

#[test]
fn sole_voter_rejects_shortened_log_until_forced_recovery() {
    let harness = Harness::new();
    bootstrap(&harness, [1]);
    let cluster = stopped_log(&harness).cluster().to_owned();
    let segment = harness.directory(1).join(FIRST_SEGMENT);
    let mut shorter = fs::read(&segment).unwrap();
    harness.start([config(1, &[1])], &[])[0].done(&Op::Raise(200));

    // A repair of the tail would zero this byte.
    *shorter.last_mut().unwrap() = 1;
    fs::write(&segment, &shorter).unwrap();
    for _ in 0..2 {
        assert!(matches!(start_error(&harness, &cluster), Some(Error::Truncated { .. })));
    }
    stopped_log(&harness).exclude_peers(&[]).unwrap();
    assert!(fs::read(&segment).unwrap() == shorter, "a rejection or an inspection has written");
    assert_eq!(harness.start([config(1, &[1])], &[])[0].done(&GET), 100);
}
