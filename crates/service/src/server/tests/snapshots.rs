//! Tests of in-memory snapshots, and of clusters that start from a backup.

use std::path::Path;

use super::*;
use crate::backup::Restore;

#[test]
fn nodes_stagger_their_snapshots() {
    let mut test = Test::led_by_first(|id| {
        let mut settings = settings::<Old>(id);
        settings.limits.snapshot_entries = 40;
        settings
    });

    let mut snapshots = BTreeSet::new();
    for _ in 0..130 {
        test.call(IDS[0], increment(false)).unwrap();
        for node in IDS {
            let snapshot = test.cluster.running(node).unwrap().replica.raft().snapshot();
            snapshots.extend(snapshot.map(|it| (it.position().index, node)));
        }
    }

    let indexes: BTreeSet<Index> = snapshots.iter().map(|(index, _)| *index).collect();
    assert!(snapshots.len() >= 9 && indexes.len() == snapshots.len(), "{snapshots:?}");
}

/// Writes the backup of a counter after this many commands, and returns the settings that restore
/// it.
fn backup(path: &Path, commands: u64) -> impl Fn(NodeId) -> Settings {
    let mut test = Test::new();
    (0..commands).for_each(|_| _ = test.call(IDS[0], increment(false)).unwrap());
    let export = test.cluster.running(IDS[0]).unwrap().machine().export().unwrap();
    export.write("test", &mut std::fs::File::create(path).unwrap(), &mut |it| it.next()).unwrap();

    move |id| {
        let restore = Restore { path: path.to_owned(), cluster: "test".to_owned() };
        Settings { restore: (id != SPARE).then_some(restore), ..settings::<Old>(id) }
    }
}

/// Node 1 has crashed with this many records of the restore on its disk. The others have not
/// started.
fn interrupted(settings: impl Fn(NodeId) -> Settings, records: usize) -> Test {
    let mut cluster = Cluster::<Server>::new(IDS, settings);
    cluster.sync_at_once(false);
    cluster.restart(IDS[0]).unwrap();
    cluster.crash(IDS[0], records).unwrap();
    cluster.sync_at_once(true);
    Test { cluster, requests: 0 }
}

#[test]
fn restore_survives_crash_after_any_record() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let settings = backup(file.path(), 5);
    for records in 0..=4 {
        let mut test = interrupted(&settings, records);
        // Node 3 stays down, so node 1 is needed.
        IDS[..2].iter().for_each(|node| test.cluster.restart(*node).unwrap());
        assert_eq!(test.call(IDS[0], increment(false)), Ok(6), "{records} records");
        IDS[..2].iter().for_each(|node| test.reboot(settings(*node)));
        test.run(SECOND);
        assert_eq!(test.call(IDS[0], Operation::Read(count())), Ok(6), "{records} records");
    }
}

#[test]
fn restore_drops_old_sessions_and_addresses() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut test = interrupted(backup(file.path(), 5), 0);
    test.cluster.restart(IDS[0]).unwrap();
    test.run(SECOND);
    assert_eq!(test.call(IDS[0], Operation::ReadStale(count())), Ok(5));
    let tables = test.cluster.running(IDS[0]).unwrap().machine().tables();
    assert!(tables.addresses().is_empty() && tables.session_of(IDS[1]).is_none());
}

#[test]
fn interrupted_restore_requires_same_backup() {
    let [first, second] = [(); 2].map(|()| tempfile::NamedTempFile::new().unwrap());
    let (first, second) = (backup(first.path(), 5), backup(second.path(), 6));
    let mut test = interrupted(first, 2);
    for (settings, why) in
        [(settings::<Old>(IDS[0]), "was interrupted"), (second(IDS[0]), "another backup")]
    {
        test.cluster.configure(IDS[0], settings).unwrap();
        let error = test.cluster.restart(IDS[0]).unwrap_err().to_string();
        assert!(error.contains(why), "{error}");
    }
}

#[test]
fn restoring_node_looks_empty_before_start() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let restoring = Server::recover(&backup(file.path(), 5)(IDS[0]), Vec::new()).unwrap();
    let empty = Server::recover(&settings::<Old>(IDS[0]), Vec::new()).unwrap();
    assert_eq!(restoring.standing(), empty.standing());
}
