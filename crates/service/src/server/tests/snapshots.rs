//! Tests of in-memory snapshots, and of clusters that start from a backup.

use std::path::{Path, PathBuf};
use std::{fs, iter};

use raft_core::{Batch, Position, Record};

use super::*;
use crate::backup::Restore;
use crate::{Commit, DiskError, DiskService, MetadataRow};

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
    export.write("test", &mut fs::File::create(path).unwrap(), &mut |it| it.next()).unwrap();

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
fn restored_nodes_agree_on_tokens_despite_their_clocks() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let restoring = backup(file.path(), 0);

    // With a backup of an old entry version, the first token is not the leader's first proposal.
    let mut old = StateMachine::open(Build::of::<Old>(), &Location::default(), false).unwrap();
    replica::Machine::reached(&mut old, Index(9));
    let mut output = fs::File::create(file.path()).unwrap();
    old.export().unwrap().write("test", &mut output, &mut |it| it.next()).unwrap();

    let settings = |id: NodeId, years: u32| {
        let mut settings = restoring(id);
        settings.limits.wall_offset = (years + id.0) * 365 * 86_400 * SECOND;
        settings
    };
    let offset = || {
        Operation::Read(Query(Arc::new(|machine| {
            codec::encode(&(machine.context().index - machine.applied_index())).unwrap().into()
        })))
    };

    let mut test = Test::configured(|id| settings(id, 56));
    // The reads overtake the entry with the first token.
    test.cluster.wake(IDS[0]).unwrap();
    let early = IDS.map(|node| test.begin(node, offset()));
    (0..20).for_each(|_| test.deliver_in_flight());
    let offsets = early.map(|read| test.finish(read).unwrap());
    assert!(offsets[0] > 1 << 42 && offsets == [offsets[0]; 3], "{offsets:?}");

    // A replay uses the token in the log, and not the clock.
    IDS.into_iter().for_each(|node| test.reboot(settings(node, 60)));
    assert_eq!(IDS.map(|node| test.call(node, offset()).unwrap()), offsets);
}

#[test]
fn read_at_node_that_has_only_its_backup_sees_later_writes() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let mut test = Test::configured(backup(file.path(), 5));
    test.cluster.partition(&[IDS[2]]);
    assert_eq!(test.call(IDS[0], increment(false)), Ok(6));

    let lagging = test.cluster.running(IDS[2]).unwrap();
    assert!(lagging.machine().tables().awaits_tokens());
    let raft = lagging.replica.raft();
    let plan = replica::Machine::plan(lagging.machine(), &Call::Barrier, Time::ZERO, raft);
    assert!(matches!(plan, replica::Plan::Read), "otherwise the leader would answer it");

    let read = test.begin(IDS[2], Operation::Read(count()));
    test.cluster.heal();
    assert_eq!(test.finish(read), Ok(6));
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
    let mut identity = restoring.cluster_identity().unwrap();
    assert!(identity.backup.take().is_some());
    assert_eq!(Some(identity), empty.cluster_identity());
}

#[test]
fn node_that_has_founded_an_empty_cluster_restores() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let restoring = backup(file.path(), 5);

    let mut cluster = Cluster::<Server>::new(IDS, settings::<Old>);
    IDS.into_iter().for_each(|node| cluster.restart(node).unwrap());
    cluster.settle().unwrap();
    assert!(matches!(cluster.nodes()[&IDS[0]].disk().durable()[0].record, Record::Founding(_)));

    let mut test = Test { cluster, requests: 0 };
    IDS.into_iter().for_each(|node| test.reboot(restoring(node)));
    assert_eq!(test.call(IDS[0], increment(false)), Ok(6));
}

#[test]
fn node_without_entries_restores_and_keeps_its_vote() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let restoring = backup(file.path(), 5)(IDS[0]);

    // The node voted, received a part of its leader's snapshot, and crashed during a restore.
    let (term, vote) = (Term(3), Some(IDS[1]));
    let chunk = |index| Record::Snapshot {
        position: Position { term, index: Index(900) },
        commands: Batch::commands(term, Index(index), [Entry::State(Vec::new().into())]).unwrap(),
    };
    let seed_start = Record::Ballot { term: Term(0), vote: None };
    let records = [Record::Ballot { term, vote }, chunk(1), chunk(2), seed_start];
    let log: Vec<_> =
        (1..).map(Token).zip(records).map(|(token, record)| Stored { token, record }).collect();

    for length in 1..=log.len() {
        let server = Server::recover(&restoring, log[..length].to_vec()).unwrap();
        let seed = server.seed.expect("the backup was ignored").records();
        let Record::Checkpoint(checkpoint) = &seed[0].record else { panic!("no checkpoint") };
        assert_eq!((checkpoint.term, checkpoint.vote), (term, vote), "{length} records");
        assert_eq!(seed[1].token, log[length - 1].token.next());
    }

    let plain = settings::<Old>(IDS[0]);
    assert_eq!(Server::recover(&plain, log[..3].to_vec()).unwrap().replica.raft().term(), term);
    let error = Server::recover(&plain, log).err().expect("the node started empty");
    assert!(error.to_string().contains("was interrupted"), "{error}");
}

/// A database that stores only its index and its metadata.
struct MetadataFile {
    path: PathBuf,
    applied: u64,
    rows: BTreeMap<Vec<u8>, Option<Vec<u8>>>,
}

impl DiskService for MetadataFile {
    type Command = ();
    type Reply = ();
    type View = iter::Empty<Result<Vec<u8>, DiskError>>;

    fn open(directory: &Path) -> Result<Self, DiskError> {
        let path = directory.join("metadata");
        let (applied, rows) = match fs::File::open(&path) {
            Ok(file) => ciborium::from_reader(file)?,
            Err(_) => (0, BTreeMap::new()),
        };
        Ok(Self { path, applied, rows })
    }

    fn applied(&self) -> Result<u64, DiskError> {
        Ok(self.applied)
    }

    fn metadata(&self) -> Result<Vec<MetadataRow>, DiskError> {
        Ok(self
            .rows
            .iter()
            .filter_map(|(key, value)| Some((key.clone(), value.clone()?)))
            .collect())
    }

    fn apply(&mut self, (): (), _: crate::Context) -> Result<(), DiskError> {
        Ok(())
    }

    fn commit(&mut self, commit: &Commit) -> Result<(), DiskError> {
        self.applied = commit.index;
        self.rows.extend(commit.metadata.clone());
        Ok(ciborium::into_writer(&(self.applied, &self.rows), fs::File::create(&self.path)?)?)
    }

    fn view(&self) -> Result<Self::View, DiskError> {
        Ok(iter::empty())
    }

    fn load(&mut self, _: &[u8]) -> Result<(), DiskError> {
        Ok(())
    }

    fn digest(&mut self) -> Result<Option<u64>, DiskError> {
        Ok(None)
    }
}

#[test]
fn vote_does_not_hide_an_abandoned_restore() {
    let directory = tempfile::tempdir().unwrap();
    let build = Build::on_disk::<MetadataFile>();
    let location = |name| Location::new(&directory.path().join(name), false);

    let path = directory.path().join("backup");
    let mut original = StateMachine::open(build, &location("original"), false).unwrap();
    replica::Machine::reached(&mut original, Index(9));
    let mut file = fs::File::create(&path).unwrap();
    original.export().unwrap().write("test", &mut file, &mut |view| view.next()).unwrap();

    let plain = Settings { build, location: location("node"), ..settings::<Old>(IDS[0]) };
    let restore = Some(Restore { path, cluster: "test".to_owned() });
    let restoring = Settings { restore, ..plain.clone() };
    let ballot = Record::Ballot { term: Term(1), vote: Some(IDS[1]) };
    let voted = || vec![Stored { token: Token(1), record: ballot.clone() }];
    let applied_after = |log| Server::recover(&plain, log).map(|it| it.machine().applied_index());

    // The node stops before it has stored its seed.
    drop(Server::recover(&restoring, voted()).unwrap());
    let error = applied_after(voted()).unwrap_err().to_string();
    assert!(error.contains("abandoned restore"), "{error}");

    fs::remove_dir_all(plain.location.state()).unwrap();
    assert_eq!(applied_after(voted()).unwrap(), 0);
    assert!(!plain.location.is_marked_restored().unwrap());

    drop(Server::recover(&restoring, voted()).unwrap());
    let seed = Server::recover(&restoring, voted()).unwrap().seed.unwrap();
    assert_eq!(applied_after(seed.records()).unwrap(), 9);
}
