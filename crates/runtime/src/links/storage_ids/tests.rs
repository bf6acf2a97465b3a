//! Storage IDs of nodes that meet, and identities that earlier nodes have written.

use super::*;
use crate::log::OsFolder;

fn seen(life: u64, newest: u64) -> Seen {
    Seen { introduction: Some(Introduction { life, newest }), ..Seen::default() }
}

#[test]
fn a_peer_is_welcome_once_its_life_is_kept() {
    let folder = tempfile::tempdir().unwrap();
    let open = || {
        let folder = Arc::new(OsFolder::new(folder.path()));
        StorageIds::open(folder, NodeId(1), false, 0).unwrap()
    };
    let (seen, other) = (seen(7, 0), seen(8, 0));
    let mut lives = open();
    assert_eq!(lives.meet(NodeId(2), &seen), Answer::Later);
    while lives.meet(NodeId(2), &seen) == Answer::Later {
        thread::yield_now();
    }
    let own = lives.own().life;
    // The process is killed here.
    std::mem::forget(lives);
    let mut lives = open();
    assert_eq!(lives.own().life, own);
    assert_eq!(lives.meet(NodeId(2), &seen), Answer::Welcome);
    assert_eq!(lives.meet(NodeId(2), &other), Answer::OtherFolder);
}

#[test]
fn a_new_node_begins_when_a_linked_peer_has_met_the_others() {
    let folder = tempfile::tempdir().unwrap();
    let folder = Arc::new(OsFolder::new(folder.path()));
    let mut lives = StorageIds::open(folder, NodeId(2), false, 0).unwrap();
    let members = [1, 2, 3].map(NodeId).to_vec();
    let standing = Standing { members, ..Standing::default() };
    lives.stand(standing.clone(), Founding::default());
    let claim = |has_begun| Claim::new(&standing, has_begun, NodeId(2), None);
    // Node 3 reaches node 1 alone, after the greeting.
    lives.met(NodeId(1), Some(&claim(false)));
    let pulse = |has_begun| Pulse { newest: 0, claim: claim(has_begun), wall_ms: wall_ms() };
    assert!(lives.hear_pulse(NodeId(1), &pulse(false)));
    assert_eq!(lives.awaited(), [NodeId(3)]);
    assert!(lives.hear_pulse(NodeId(1), &pulse(true)));
    assert_eq!(lives.awaited(), []);
}

#[test]
fn a_token_that_was_overtaken_is_no_lost_record() {
    let folder = tempfile::tempdir().unwrap();
    let folder = Arc::new(OsFolder::new(folder.path()));
    let mut lives = StorageIds::open(folder, NodeId(1), false, 0).unwrap();
    let seen = |newest| seen(7, newest);
    while lives.meet(NodeId(2), &seen(5)) == Answer::Later {
        thread::yield_now();
    }
    let known = lives.mark(NodeId(2));
    assert_eq!(lives.meet(NodeId(2), &seen(9)), Answer::Welcome);
    // The answer to a greeting from before that.
    assert_eq!(lives.meet_again(NodeId(2), &seen(7), known), Answer::Welcome);
    assert_eq!(lives.mark(NodeId(2)).token, 9);
    assert_eq!(lives.meet_again(NodeId(2), &seen(4), known), Answer::OldFolder);
}

/// `concord serve` wrote these files once, and they never change: after `ctl rescue`, after the first client since, and after
/// `ctl remove`.
#[test]
fn identities_that_say_more_than_lives_open_for_ever() {
    let open = |node: u32, bytes: &[u8]| {
        let folder = tempfile::tempdir().unwrap();
        std::fs::write(folder.path().join(FILE), bytes).unwrap();
        let lives =
            StorageIds::open(Arc::new(OsFolder::new(folder.path())), NodeId(node), false, 3);
        lives.unwrap()
    };
    let others = [2, 3].map(NodeId);
    let rescued = open(1, include_bytes!("../../../tests/data/identity-rescued.bin"));
    let went_on = open(1, include_bytes!("../../../tests/data/identity-went-on.bin"));
    for lives in [&rescued, &went_on] {
        assert!(others.iter().all(|&peer| lives.is_given_up(peer)));
        assert_eq!(lives.check_removed(), Ok(()));
        assert_eq!(lives.rules(), Rules { stated: 3, begun: 3 });
    }
    assert!(rescued.lost().eq(others), "it looks for them before it takes clients");
    assert!(went_on.lost().eq([]));
    let removed = open(3, include_bytes!("../../../tests/data/identity-removed.bin"));
    let by = Error::Removed { node: NodeId(3), peer: NodeId(1) };
    assert_eq!(removed.check_removed(), Err(by));
    assert!(!removed.is_given_up(NodeId(1)));
}

#[test]
fn a_fork_is_not_stopped_by_the_original() {
    let directory = tempfile::tempdir().unwrap();
    let folder = Arc::new(OsFolder::new(directory.path()));
    let mut lives = StorageIds::open(folder.clone(), NodeId(1), false, 0).unwrap();
    while lives.meet(NodeId(2), &seen(7, 5)) == Answer::Later {
        thread::yield_now();
    }
    assert_eq!(lives.rejected(Answer::OtherFolder, NodeId(2), 4), Answer::OtherFolder);
    let (original, id) = (lives.own().life, NonZeroU64::MAX);
    lives.fork(id).unwrap();
    assert_eq!(StorageIds::read_cluster_id(&*folder), Ok(Some(id)));
    let forked = lives.own().life;
    lives.fork(id).unwrap();
    assert!(forked != original && lives.own().life == forked);
    assert_eq!(lives.meet(NodeId(2), &seen(8, 0)), Answer::Later, "the copy of that peer is new");
    assert_eq!(lives.rejected(Answer::OtherFolder, NodeId(2), 4), Answer::Foreign);
}
