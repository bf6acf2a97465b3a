//! The file `member` as releases wrote it. See `tests/data/README.md`.

use transport::NodeId;

use crate::bootstrap::machine::{Stage, State};

const STAGES: [Stage; 4] =
    [Stage::Empty, Stage::Reserved(NodeId(4)), Stage::Learner(NodeId(4)), Stage::Member(NodeId(4))];

/// The start of the names of the files with this stage. A new stage needs a file too.
const fn name(stage: Stage) -> &'static str {
    match stage {
        Stage::Empty => "empty",
        Stage::Reserved(_) => "reserved",
        Stage::Learner(_) => "learner",
        Stage::Member(_) => "member",
    }
}

fn read(name: &str, release: &str) -> State {
    let path = format!("{}/tests/data/members/{name}-{release}.txt", env!("CARGO_MANIFEST_DIR"));
    State::decode(&std::fs::read(&path).unwrap()).expect(&path)
}

fn address(pod: u32) -> String {
    format!("127.0.0.1:2670{pod}@2770{pod}")
}

#[test]
fn member_files_of_releases_keep_their_stages() {
    for release in ["91fbe0d5", "0.1.7"] {
        for stage in STAGES {
            let state = read(name(stage), release);
            assert_eq!((state.stage, state.list), (stage, [1, 2, 3].map(address).into()));
        }
    }
}

#[test]
fn member_files_of_releases_keep_their_clusters() {
    for (release, cluster_id) in [("91fbe0d5", 0), ("0.1.7", 0x423a_b8f4_7363_c4de)] {
        let initial = read("initial", release);
        assert_eq!((initial.stage, initial.cluster_id), (Stage::Member(NodeId(1)), cluster_id));
        assert_eq!(initial.peers, [1, 2, 3].map(|pod| (NodeId(pod), address(pod))));
        assert_eq!(initial.initial_tokens.len(), 3);
        assert_eq!(initial.initial_tokens[0], initial.token);

        // Node 4 has replaced node 3 at its address.
        let replacement = read("member", release);
        assert_eq!(replacement.cluster_id, cluster_id);
        assert!(replacement.peers.contains(&(NodeId(4), address(3))));
    }

    let replacement = read("member", "0.1.7");
    assert_eq!((replacement.has_seen_cluster, replacement.cluster_list), (true, 2_735_156_798));
}
