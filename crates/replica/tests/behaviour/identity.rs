//! Cluster identity: an operator's mistake costs no acknowledged data, without any support from the machine.

use std::fs;
use std::path::Path;

use raft_core::{Index, Members, Raft};
use replica::{Config, Machine, Plan};
use runtime::Error;
use transport::{Bincode, Framing, NodeId, Time};

use crate::served::{Node, Site, raft, wait};

/// The greatest number so far. Requests can be repeated.
#[derive(Clone, Debug, Default)]
struct Greatest(u64);

#[derive(Clone, Debug, serde::Deserialize, serde::Serialize)]
enum Ask {
    Raise(u64),
    Members(Box<Members>),
}

const GET: Ask = Ask::Raise(0);

impl Machine for Greatest {
    type Request = Ask;
    type Command = u64;
    type Reply = u64;

    fn plan(&self, ask: &Ask, _: Time, _: &Raft<u64>) -> Plan<Self> {
        match ask {
            Ask::Raise(number) => Plan::Write(*number),
            Ask::Members(members) => Plan::Change(members.clone(), 0),
        }
    }
    fn apply(&mut self, _: Index, number: &u64) -> Option<u64> {
        self.0 = self.0.max(*number);
        Some(self.0)
    }
    fn read(&self, _: &Ask) -> u64 {
        self.0
    }
    fn snapshot(&self) -> Vec<u64> {
        vec![self.0]
    }
    fn clear(&mut self) {
        self.0 = 0;
    }
}

fn config(id: u32, voters: &[u32]) -> Config<Greatest> {
    Config::new(raft(id, voters), Greatest::default())
}

/// Founds a cluster, stores 100, and stops it.
fn found<const N: usize>(site: &Site, voters: [u32; N]) {
    let nodes = site.start(voters.map(|id| config(id, &voters)), &[]);
    nodes.iter().for_each(|node| assert_eq!(node.done(&Ask::Raise(100)), 100));
}

fn is_other_history(error: &Error, id: u32) -> bool {
    matches!(error, Error::OtherHistory { node, .. } if node.0 == id)
}

/// Whether a running node takes a peer for one of another cluster.
fn is_foreign(node: &Node<Greatest>, peer: u32) -> bool {
    let links = node.runtime.status().expect("it runs").links;
    let down = links.into_iter().find(|link| link.peer == NodeId(peer)).and_then(|link| link.down);
    down.is_some_and(|reason| reason.contains("another cluster"))
}

// hashicorp/raft#122: two new nodes founded a cluster over the data of an old one.
#[test]
fn a_single_node_whose_list_was_edited_exits_and_keeps_its_data() {
    let site = Site::new();
    found(&site, [1]);
    let [two, three] = site.start([2, 3].map(|id| config(id, &[1, 2, 3])), &[]);
    assert_eq!(two.done(&Ask::Raise(7)), 7, "a majority starts without the third node");
    let [one] = site.start([config(1, &[1, 2, 3])], &[&two, &three]);
    assert!(is_other_history(&one.exit(), 1));
    assert_eq!(three.done(&GET), 7);
    drop((one, two, three));
    let [one] = site.start([config(1, &[1])], &[]);
    assert_eq!(one.done(&GET), 100);
}

#[test]
fn new_nodes_that_wait_for_all_initial_members_found_no_second_cluster() {
    let site = Site::new();
    found(&site, [1]);
    let edited = |id| config(id, &[1, 2, 3]).wait_for_initial_members();
    let [two, three] = site.start([2, 3].map(edited), &[]);
    wait(|| two.runtime.awaited() == [NodeId(1)] && three.runtime.awaited() == [NodeId(1)]);
    let [one] = site.start([edited(1)], &[&two, &three]);
    for node in [two, three] {
        assert_eq!(node.exit(), Error::Stranger { node: node.id, peer: NodeId(1) });
    }
    assert_eq!(one.done(&GET), 100);
}

#[test]
fn the_last_member_of_a_cluster_does_not_follow_a_new_one() {
    let site = Site::new();
    found(&site, [1, 2, 3]);
    let [four, five] = site.start([4, 5].map(|id| config(id, &[3, 4, 5])), &[]);
    four.done(&Ask::Raise(7));
    let [three] = site.start([config(3, &[3, 4, 5])], &[&four, &five]);
    wait(|| is_foreign(&three, 4) && is_foreign(&three, 5));
    assert_eq!(five.done(&GET), 7);
    drop((three, four, five));
    let [_one, three] = site.start([1, 3].map(|id| config(id, &[1, 2, 3])), &[]);
    assert_eq!(three.done(&GET), 100);
}

/// The random cluster ID in the file `identity` of a node.
fn cluster_id(site: &Site, id: u32) -> u64 {
    type Identity = (u8, u64, Vec<(u32, u64, u64, u64)>, (u32, u32), (u64, u64), Vec<(u64, u64)>);
    let bytes = fs::read(site.directory(id).join("identity")).unwrap();
    Framing::new(Bincode, 1 << 20).decode::<Identity>(&bytes).unwrap().4.0
}

#[test]
fn a_wrong_address_in_another_cluster_stops_neither() {
    let sites = [Site::new(), Site::new()];
    let start = |site: &Site| site.start([1, 2, 3].map(|id| config(id, &[1, 2, 3])), &[]);
    let [own, other] = sites.each_ref().map(start);
    let ids = || sites.each_ref().map(|site| [1, 2, 3].map(|id| cluster_id(site, id)));
    wait(|| !ids().as_flattened().contains(&0));
    let [[first, ..], [second, ..]] = ids();
    assert!(first != second && ids() == [[first; 3], [second; 3]], "{:?}", ids());
    own[0].done(&Ask::Raise(100));

    // Two nodes restart while the address of their third leads into the other cluster.
    drop(own);
    let own = sites[0].start([1, 2].map(|id| config(id, &[1, 2, 3])), &[]);
    own.iter().for_each(|node| node.runtime.connect(NodeId(3), other[2].runtime.address()));
    wait(|| own.iter().all(|node| is_foreign(node, 3)));
    own.iter().for_each(|node| assert_eq!(node.done(&GET), 100));
    other.iter().for_each(|node| assert_eq!(node.done(&GET), 0));
}

#[test]
fn a_removed_node_exits() {
    let site = Site::new();
    let [one, _two, three] = site.start([1, 2, 3].map(|id| config(id, &[1, 2, 3])), &[]);
    three.done(&GET);
    one.done(&Ask::Members(Members::majority([1, 2].map(NodeId)).unwrap().into()));
    assert!(matches!(three.exit(), Error::Removed { node: NodeId(3), .. }));
    assert_eq!(one.done(&Ask::Raise(7)), 7);
}

fn copy(source: &Path, target: &Path) {
    let _ = fs::remove_dir_all(target);
    fs::create_dir(target).unwrap();
    for entry in fs::read_dir(source).unwrap().map(Result::unwrap) {
        fs::copy(entry.path(), target.join(entry.file_name())).unwrap();
    }
}

#[test]
fn the_witness_of_a_rollback_exits_with_the_last_copy_of_the_lost_writes() {
    let site = Site::new();
    let member = |id| config(id, &[1, 2, 3]);
    found(&site, [1, 2, 3]);
    copy(&site.directory(2), &site.directory(9));
    let [one, two] = site.start([1, 2].map(member), &[]);
    one.done(&Ask::Raise(200));
    drop((one, two));
    copy(&site.directory(9), &site.directory(2));
    let [two, three] = site.start([2, 3].map(member), &[]);
    // More records than were lost.
    (0..30).for_each(|_| assert_eq!(two.done(&GET), 100));

    let [one] = site.start([member(1)], &[&two, &three]);
    let error = one.exit();
    assert!(
        matches!(error, Error::PeerRolledBack { node: NodeId(1), peer: NodeId(2), .. }),
        "{error}"
    );
    assert_eq!(three.done(&GET), 100);
    let (_, records) = runtime::StoppedLog::open(site.directory(1)).unwrap();
    let raft = <Raft<u64> as transport::Recover>::recover(&raft(1, &[1, 2, 3]), records).unwrap();
    assert!(raft.log().batches().iter().any(|batch| batch.entries().contains(&200)));
}
