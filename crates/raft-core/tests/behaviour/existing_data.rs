//! Clusters that start from existing data: every node must receive it.

use std::time::Duration;

use raft_core::{Config, Event, Members, Position, Raft, RecoverError, Request};
use transport::cluster::Cluster;
use transport::{NodeId, Recover, RequestId};

const ONE: NodeId = NodeId(1);
const NEW: NodeId = NodeId(4);
const ROWS: u64 = 1_000;
const SECOND: Duration = Duration::from_secs(1);

fn sole_voter() -> Config {
    Config::new(ONE, [ONE]).unwrap().allow_membership_changes()
}

/// `NEW` joins, and all other nodes have the configuration that `config` returns.
fn cluster(nodes: &[NodeId], config: impl Fn(NodeId) -> Config) -> Cluster<Raft<u64>> {
    let config = |id| if id == NEW { Config::joining(id).unwrap() } else { config(id) };
    Cluster::new(nodes.iter().copied().chain([NEW]), config)
}

fn add_new_node(cluster: &mut Cluster<Raft<u64>>, voters: &[NodeId]) {
    let leader = cluster.running(ONE).unwrap().leader().expect("a leader");
    let members = Members::majority(voters.iter().copied()).unwrap();
    let members = members.with_learners([NEW]).unwrap().into();
    cluster.request(leader, Request::Change { id: RequestId(2), members }).unwrap();
    cluster.run(SECOND).unwrap();
}

/// Takes the events of a node, and asserts that they restore exactly the rows.
fn assert_restores_rows(cluster: &mut Cluster<Raft<u64>>, node: NodeId) {
    let mut rows = Vec::new();
    for event in cluster.take_events(node) {
        if let Event::Restore { commands, .. } = event {
            commands.batches().for_each(|batch| rows.extend_from_slice(batch.entries()));
        }
    }
    assert!(rows.iter().copied().eq(0..ROWS), "{node} has {} rows", rows.len());
}

#[test]
fn new_node_gets_snapshot_instead_of_retained_log() {
    let voters = [1, 2, 3].map(NodeId);
    let config = |id| Config::new(id, voters).unwrap().allow_membership_changes();
    let mut cluster = cluster(&voters, config).start().unwrap();
    cluster.run(2 * SECOND).unwrap();

    // The rows were loaded into the state machines, and are in no log entry.
    for node in voters {
        let index = cluster.running(node).unwrap().applied();
        let commands = (0..ROWS).collect();
        let snapshot = Request::Snapshot { id: RequestId(1), index, commands, is_last: true };
        cluster.request(node, snapshot).unwrap();
    }
    add_new_node(&mut cluster, &voters);
    assert_restores_rows(&mut cluster, NEW);
}

#[test]
fn import_survives_a_crash_at_any_record() {
    let plain = sole_voter().append_entries_max(300).unwrap();
    let importing = plain.clone().import(0..ROWS);

    // There are four chunks and a checkpoint.
    for kept in 0..=5 {
        let mut cluster = cluster(&[ONE], |_| importing.clone());
        cluster.sync_at_once(false);
        let mut cluster = cluster.start().unwrap();
        cluster.crash(ONE, kept).unwrap();
        assert_eq!(cluster.nodes()[&ONE].disk().durable().len(), kept);
        cluster.sync_at_once(true);

        // Once the import is durable, the setting has no effect.
        for config in [importing.clone(), plain.clone().import([7_u64]), plain.clone()] {
            cluster.crash(ONE, 0).unwrap();
            cluster.take_events(ONE);
            cluster.configure(ONE, config).unwrap();
            cluster.restart(ONE).unwrap();
            cluster.run(SECOND).unwrap();
            assert_restores_rows(&mut cluster, ONE);
        }
        add_new_node(&mut cluster, &[ONE]);
        assert_restores_rows(&mut cluster, NEW);
    }
}

#[test]
fn invalid_import_is_rejected() {
    for config in [
        Config::new(ONE, [ONE, NEW]).unwrap().import(0..ROWS),
        Config::joining(ONE).unwrap().import(0..ROWS),
        sole_voter().import(0..7_u32),
        sole_voter().external_snapshots(Position::default()).import(0..ROWS),
    ] {
        assert_eq!(Raft::<u64>::recover(&config, vec![]).unwrap_err(), RecoverError::BadImport);
    }
}

#[cfg(feature = "serde")]
mod encoded {
    use raft_core::{Command, Raft, Role};
    use transport::codec::{Bincode, Codec};
    use transport::{Driver, Effect, Limits, Time};

    use super::{ONE, sole_voter};

    /// Imports into a node with frames of 8 KiB. Returns its role, its warnings, and whether it wrote.
    fn import_with_small_frames<T>(commands: Vec<T>) -> (Role, Vec<&'static str>, bool)
    where
        T: Command + Send + Sync + serde::Serialize + serde::de::DeserializeOwned,
    {
        const FRAME_BYTES: usize = 8_192;
        fn measure<R: serde::Serialize>(record: &R) -> usize {
            let mut bytes = Vec::new();
            Bincode.encode(record, &mut bytes, usize::MAX).unwrap();
            bytes.len()
        }

        let config = sole_voter().import(commands);
        let mut node = Driver::<Raft<T>>::recover(ONE, &config, vec![], 1).unwrap();
        let limits = Limits::new(FRAME_BYTES).measured_by(measure).verified_by(Bincode::verify);
        node.fit(limits).unwrap();

        let mut has_written = false;
        for now in [0, 1_000, 2_000].map(Time::from_millis) {
            node.wake(now);
            while let Some(effect) = node.next_effect().unwrap() {
                if let Effect::Persist { token, record }
                | Effect::Checkpoint { token, record, .. } = effect
                {
                    assert!(measure(&record) <= FRAME_BYTES);
                    has_written = true;
                    node.durable(token, now).unwrap();
                }
            }
        }
        let warnings = std::iter::from_fn(|| node.next_warning()).map(|it| it.kind).collect();
        (node.process().role(), warnings, has_written)
    }

    #[test]
    fn import_is_stored_only_if_it_can_be_read_back() {
        /// Bincode cannot decode this type.
        #[derive(serde::Deserialize, serde::Serialize)]
        #[serde(untagged)]
        enum Untagged {
            Row(u64),
        }
        impl Command for Untagged {}

        let mut rows = vec!["x".repeat(1_000); 100];
        assert_eq!(import_with_small_frames(rows.clone()), (Role::Leader, vec![], true));

        let rejected = (Role::Follower, vec!["import-rejected"], false);
        rows.push("x".repeat(10_000));
        assert_eq!(import_with_small_frames(rows), rejected);
        assert_eq!(import_with_small_frames(vec![Untagged::Row(7)]), rejected);
    }
}
