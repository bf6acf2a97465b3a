//! Storage IDs of nodes that meet, and identities that earlier nodes have written.

use super::*;
use crate::lifecycle::hello::Proof;
use crate::lifecycle::{File, MemoryFiles, cluster_id_in, files, fork};

const PEER: NodeId = NodeId(2);

fn open(node: u32, files: &mut MemoryFiles) -> Result<Identity, Error> {
    let settings = Settings { supported_version: 3, ..Settings::new("test") };
    Identity::read(NodeId(node), &settings, 1, files)
}

fn shown(storage_id: u64, newest: u64) -> Credentials {
    let introduction = Some(Introduction { storage_id, newest });
    Credentials { introduction, ..Credentials::default() }
}

fn greet(identity: &mut Identity, shown: &Credentials) -> Response {
    identity.judge_greeting(PEER, shown, Time::ZERO).response
}

/// Node 1, which has stored the storage ID 7 and the token 5 of its peer.
fn acquainted(files: &mut MemoryFiles) -> Identity {
    let mut identity = open(1, files).unwrap();
    assert_eq!(greet(&mut identity, &shown(7, 5)), Response::Later);
    assert_eq!(greet(&mut identity, &shown(7, 5)), Response::Later);
    identity.ids.store_changes(files).unwrap();
    identity
}

#[test]
fn a_peer_is_welcome_once_its_storage_id_is_durable() {
    let mut files = MemoryFiles::new();
    let own = acquainted(&mut files).ids.own.storage_id;

    let mut restarted = open(1, &mut files).unwrap();
    assert_eq!(restarted.ids.own.storage_id, own);
    assert_eq!(greet(&mut restarted, &shown(7, 5)), Response::Welcome);
    assert_eq!(greet(&mut restarted, &shown(8, 0)), Response::OtherStorage);
}

#[test]
fn a_new_node_begins_when_a_linked_peer_has_met_the_others() {
    let mut identity = open(2, &mut MemoryFiles::new()).unwrap();
    let members = [1, 2, 3].map(NodeId).to_vec();
    let standing = Standing { members, ..Standing::default() };
    identity.observe(standing.clone(), Founding::default());
    let claim = |has_begun| Claim::new(&standing, has_begun, 0, NodeId(2));

    // Node 3 reaches node 1 alone, after the greeting.
    identity.meet(NodeId(1), Some(&claim(false)));
    assert!(identity.hear_pulse(NodeId(1), &claim(false)));
    assert_eq!(identity.unmet(), [NodeId(3)]);
    assert!(
        !identity.hear_pulse(NodeId(1), &Claim::new(&standing, true, 9, NodeId(2))),
        "a restore"
    );
    assert!(identity.hear_pulse(NodeId(1), &claim(true)));
    assert_eq!(identity.unmet(), []);
}

#[test]
fn joiner_takes_cluster_id_of_earlier_pulse() {
    let mut joiner = acquainted(&mut MemoryFiles::new());
    let standing = Standing {
        members: vec![NodeId(1), PEER],
        is_founded: true,
        was_member: true,
        commit: 1,
        reign: Some((1, PEER)),
        ..Standing::default()
    };

    // The leader has stored the ID after the handshake, and before its first append arrives.
    let identity = Some(Reported { id: ClusterId { random: 9, origin: 0 }, is_storing: false });
    let claim = Claim { identity, ..Claim::new(&standing, true, 0, NodeId(1)) };
    assert!(joiner.hear_pulse(PEER, &claim));
    assert_eq!(joiner.ids.cluster().random, 0);

    joiner.observe(standing, Founding::default());
    assert_eq!(joiner.ids.cluster().random, 9);
}

#[test]
fn a_token_that_was_overtaken_is_no_lost_record() {
    let mut identity = acquainted(&mut MemoryFiles::new());
    let known = identity.ids.mark(PEER);
    assert_eq!(greet(&mut identity, &shown(7, 9)), Response::Welcome);

    // The replies to a greeting from before that.
    let mut reply = |newest| identity.judge(PEER, &shown(7, newest), known, Time::ZERO).response;
    assert_eq!(reply(7), Response::Welcome);
    assert_eq!(reply(4), Response::RolledBack);
    assert_eq!(identity.ids.mark(PEER).token, 9);
}

#[test]
fn a_greeting_of_an_earlier_release_is_confirmed_by_a_second_one() {
    let mut identity = acquainted(&mut MemoryFiles::new());
    let members = [1, 2, 3].map(NodeId).to_vec();
    let idle = Standing { members, is_founded: true, was_member: true, ..Standing::default() };
    let leading = Standing { reign: Some((1, PEER)), ..idle.clone() };
    identity.observe(idle, Founding::default());

    let old = Credentials { claim: Some(Claim::new(&leading, true, 0, NodeId(1))), ..shown(7, 4) };
    assert_eq!(identity.judge_greeting(PEER, &old, Time::ZERO), Response::Later.into());
    let exit = identity.judge_greeting(PEER, &old, Time::ZERO).exit;
    assert!(matches!(exit, Some(Error::PeerRolledBack { .. })), "{exit:?}");
}

/// `concord serve` wrote these files once, and they never change: after `ctl rescue`, after the first client since, and after
/// `ctl remove`.
#[test]
fn identities_of_rescued_and_removed_nodes_open_for_ever() {
    let open = |node, bytes: &[u8]| open(node, &mut [(File::Identity, bytes.to_vec())].into());
    let others = [2, 3].map(NodeId);
    let rescued = open(1, include_bytes!("../../../tests/data/identity-rescued.bin")).unwrap();
    let went_on = open(1, include_bytes!("../../../tests/data/identity-went-on.bin")).unwrap();
    for Identity { ids, .. } in [&rescued, &went_on] {
        assert!(others.iter().all(|&peer| ids.is_excluded(peer)));
        assert_eq!(ids.rules, transport::Rules { stated: 3, begun: 3 });
    }
    assert!(rescued.ids.newly_excluded().eq(others), "it looks for them before it takes clients");
    assert!(went_on.ids.newly_excluded().eq([]));

    let removed = open(3, include_bytes!("../../../tests/data/identity-removed.bin"));
    assert_eq!(removed.err(), Some(Error::Removed { node: NodeId(3), peer: NodeId(1) }));
}

#[test]
fn the_files_of_a_second_cluster_open_for_ever() {
    let identity = include_bytes!("../../../tests/data/identity-founded-alone.bin");
    let mut files = MemoryFiles::from([(File::Identity, identity.to_vec())]);
    let ids = open(1, &mut files).unwrap().ids;
    assert_eq!((ids.has_founded_alone, ids.own.storage_id, ids.cluster().random), (true, 7, 5));

    let mut verdict = |line: &str| {
        files.insert(File::Verdict, line.into());
        files::Verdict::read(&mut files).map(|verdict| verdict.unwrap().error(NodeId(1)))
    };
    assert_eq!(
        verdict("second-cluster 2: …"),
        Ok(Error::OtherFolder { node: NodeId(1), peer: PEER })
    );
    assert!(matches!(verdict("rolled-back 2 9: …"), Ok(Error::PeerRolledBack { .. })));
    assert!(matches!(verdict(""), Err(Error::Damaged { .. })), "it is never ignored");
}

#[test]
fn a_fork_is_not_stopped_by_the_original() {
    let mut files = MemoryFiles::new();
    let mut original = acquainted(&mut files);
    let reject = |it: &mut Identity| it.hear_rejection(PEER, Response::OtherStorage, V4).response;
    assert_eq!(reject(&mut original), Response::OtherStorage);

    let id = NonZeroU64::MAX;
    fork(&mut files, NodeId(1), id, 2).unwrap();
    assert_eq!(cluster_id_in(&mut files), Ok(Some(id)));
    let once = files.clone();
    fork(&mut files, NodeId(1), id, 3).unwrap();
    assert_eq!(files, once);

    let mut copy = open(1, &mut files).unwrap();
    assert_ne!(copy.ids.own.storage_id, original.ids.own.storage_id);
    assert_eq!(greet(&mut copy, &shown(8, 0)), Response::Later, "the copy of that peer is new");
    assert_eq!(reject(&mut copy), Response::Foreign);
}

fn standing(members: &[u32], is_founded: bool) -> Standing {
    let members = members.iter().copied().map(NodeId).collect();
    Standing { members, is_founded, was_member: true, ..Standing::default() }
}

/// The greeting of a peer that has never met node 1.
fn first_call(standing: &Standing) -> Credentials {
    Credentials {
        claim: Some(Claim::new(standing, true, 0, NodeId(1))),
        proof: Some(Proof { known_storage_id: 0, nonce: 0 }),
        ..shown(7, 0)
    }
}

#[test]
fn an_unknown_empty_voter_is_kept_apart() {
    let mut files = MemoryFiles::new();
    fork(&mut files, NodeId(1), NonZeroU64::MAX, 2).unwrap();
    let mut member = open(1, &mut files).unwrap();
    member.observe(standing(&[1, 2, 3], true), Founding::default());
    let empty = first_call(&standing(&[1, 2], false));
    assert_eq!(greet(&mut member.clone(), &empty), Response::Later, "a learner may be empty");

    member.voters = vec![PEER];
    assert_eq!(greet(&mut member, &empty), Response::Apart);
    assert!(!member.ids.knows(PEER));
}

#[test]
fn a_caller_with_other_members_is_not_stored() {
    let mut new = open(1, &mut MemoryFiles::new()).unwrap();
    new.observe(standing(&[1, 2], false), Founding::default());
    assert_eq!(greet(&mut new, &first_call(&standing(&[1, 2, 3], true))), Response::Welcome);
    assert!(!new.ids.knows(PEER));
}

#[test]
fn a_stored_peer_is_still_awaited() {
    let mut new = acquainted(&mut MemoryFiles::new());
    new.observe(standing(&[1, 2], false), Founding::default());
    assert_eq!(new.unmet(), [PEER]);
}
