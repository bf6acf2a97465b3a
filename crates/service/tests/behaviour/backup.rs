//! Backups, restores and forced recovery, on real sockets and data directories.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use service::{
    Backup, BackupError, Config, Context, Error, Failure, Node, OnDisk, Origin, Reason, Replicated,
    Service,
};
use testkit::sockets::listen;

use crate::by_name::Pods;
use crate::journal::{File, Journal};
use crate::nodes::{Cluster, wait};

/// An in-memory equivalent of [`Journal`]. It stores each sum as that many bytes of padding.
#[derive(Default, Deserialize, Serialize)]
struct Sums<const VERSION: u32 = 1>(BTreeMap<u64, String>);

impl<const VERSION: u32> Service for Sums<VERSION> {
    const VERSION: u32 = VERSION;
    type Command = (u64, u64);
    type Reply = (u64, u64);

    fn apply(&mut self, (key, amount): (u64, u64), context: Context) -> (u64, u64) {
        let padding = self.0.entry(key).or_default();
        padding.push_str(&" ".repeat(amount as usize));
        (padding.len() as u64, context.index)
    }
}

/// Either kind of service. A command adds to the sum of a key, and returns it with the log index.
trait Adds: Replicated<Command = (u64, u64), Reply = (u64, u64)> {}
impl<S: Replicated<Command = (u64, u64), Reply = (u64, u64)>> Adds for S {}

type Disk = OnDisk<Journal>;

fn sum<S: Adds>(node: &Node<S>, key: u64) -> u64 {
    node.write_blocking((key, 0)).unwrap().0
}

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data").join(name)
}

#[track_caller]
fn assert_rejected<S: Adds>(config: Config, cause: &str) {
    let failure = Node::<S>::start(config).unwrap_err();
    assert!(matches!(&failure, Failure::Restore(why) if why.contains(cause)), "{failure}");
}

/// A writer that commits a write at `node` before each of its own.
struct Interleaved<'a, S>(&'a Node<S>, Vec<u8>);

impl<S: Adds> io::Write for Interleaved<'_, S> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write_blocking((2, 1)).unwrap();
        self.1.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn restores_under_writes<S: Adds>() {
    let old = Cluster::new(3);
    let nodes = [0, 1, 2].map(|id| Node::<S>::start(old.config(id)).unwrap());
    // Larger than a backup frame, and large enough to be encoded into a temporary file.
    nodes[0].write_blocking((1, 1_200_000)).unwrap();
    let first = nodes[0].write_with_key_blocking("key", (2, 5)).unwrap();

    let follower = nodes.iter().find(|it| it.status().leader != Some(it.status().id)).unwrap();
    let mut writer = Interleaved(follower, Vec::new());
    let backup = follower.backup_blocking(&mut writer).unwrap();
    assert!(sum(follower, 2) > 10, "writes have continued");

    let new = Cluster::new(3);
    let path = new.data.path().join("backup");
    fs::write(&path, writer.1).unwrap();
    drop(nodes);
    let start = |id| Node::<S>::start(new.config(id).restore(&path)).unwrap();
    let nodes = [0, 1, 2].map(start);
    assert_eq!(nodes[1].write_with_key_blocking("key", (2, 5)), Ok(first));
    let (total, index) = nodes[2].write_blocking((2, 1)).unwrap();
    assert!(total == 6 && index > backup.index, "{total} at {index}");

    // `Config::restore` stays in the configuration after its file is deleted.
    drop(nodes);
    fs::remove_file(&path).unwrap();
    let nodes = [0, 1, 3].map(start);
    nodes[0].add_blocking(3, new.address(3)).unwrap();
    nodes[0].remove_blocking(2).unwrap();
    assert_eq!([1, 2].map(|key| sum(&nodes[2], key)), [1_200_000, 6]);
}

#[test]
fn in_memory_backup_under_writes_is_restorable() {
    restores_under_writes::<Sums>();
}

#[test]
fn on_disk_backup_under_writes_is_restorable() {
    restores_under_writes::<Disk>();
}

/// Users have backups with these bytes. Never regenerate them.
#[test]
fn backups_of_format_1_are_restored() {
    fn check<S: Adds>(name: &str, version: u32) {
        let cluster = Cluster::new(1);
        let backup = Backup::verify(fs::File::open(fixture(name)).unwrap()).unwrap();
        assert_eq!((&*backup.cluster, backup.version), ("test", version));
        let node = Node::<S>::start(cluster.config(0).restore(fixture(name))).unwrap();
        assert_eq!(node.write_with_key_blocking("key", (1, 5)).unwrap().0, 5);
        assert_eq!((sum(&node, 1), node.status().version), (8, version));
    }
    check::<Sums<2>>("backup-1-memory.bin", 2);
    check::<Disk>("backup-1-disk.bin", 1);
}

#[test]
fn restore_succeeds_after_rejecting_invalid_backups() {
    #[derive(Default, Deserialize, Serialize)]
    struct Other(u64);

    impl Service for Other {
        const VERSION: u32 = 2;
        type Command = (u64, u64);
        type Reply = (u64, u64);

        fn apply(&mut self, command: (u64, u64), _: Context) -> (u64, u64) {
            command
        }
    }

    let (cluster, good) = (Cluster::new(1), fixture("backup-1-memory.bin"));
    let restore = |path: &Path| cluster.config(0).restore(path);
    let cut = cluster.data.path().join("cut");
    assert_rejected::<Sums<2>>(restore(&cut), "cut: ");
    fs::write(&cut, &fs::read(&good).unwrap()[..200]).unwrap();
    assert_rejected::<Sums<2>>(restore(&cut), "cut: it is truncated");
    assert_rejected::<Sums<2>>(restore(&good).backup_cluster("shop"), "of the cluster `test`");
    assert_rejected::<Sums<1>>(restore(&good), "it has version 2, and this build supports 1");
    assert_rejected::<Other>(restore(&good), "cannot decode its state");
    assert_rejected::<Sums<2>>(restore(&fixture("backup-1-disk.bin")), "`DiskService`");
    assert_eq!(sum(&Node::<Sums<2>>::start(restore(&good)).unwrap(), 1), 8);
}

#[test]
fn restore_overwrites_only_its_own_database() {
    let (cluster, backup) = (Cluster::new(2), fixture("backup-1-disk.bin"));
    let config = |id| cluster.config(id).restore(&backup);
    let state = cluster.data.path().join("0/state");
    fs::create_dir(cluster.data.path().join("0")).unwrap();
    fs::rename(used_database().data.path().join("0/state"), &state).unwrap();
    assert_rejected::<Disk>(config(0), "holds another database");
    assert_eq!(File::read(&state).unwrap().sums, [(3, 20)].into());
    fs::remove_dir_all(&state).unwrap();

    // The first attempt fails while it loads, and the second ends before the other member starts.
    let broken = cluster.data.path().join("0/broken-load");
    fs::write(&broken, "").unwrap();
    assert_rejected::<Disk>(config(0), "bad sector");
    fs::remove_file(broken).unwrap();
    drop(Node::<Disk>::start(config(0)).unwrap());
    let nodes = [0, 1].map(|id| Node::<Disk>::start(config(id)).unwrap());
    assert_eq!(sum(&nodes[0], 1), 8);
}

fn used_database() -> Cluster {
    let cluster = Cluster::new(1);
    let node = Node::<Disk>::start(cluster.config(0)).unwrap();
    (0..20).for_each(|_| _ = node.write_blocking((3, 1)).unwrap());
    cluster
}

#[test]
fn wiped_nodes_do_not_restore_second_cluster() {
    let (cluster, backup) = (Cluster::new(3), fixture("backup-1-memory.bin"));
    let start = |id| Node::<Sums<2>>::start(cluster.config(id).restore(&backup)).unwrap();
    let nodes = [0, 1, 2].map(start);
    nodes.iter().for_each(|node| _ = node.write_blocking((1, 1)).unwrap());
    drop(nodes);

    for id in ["0", "1"] {
        fs::remove_dir_all(cluster.data.path().join(id)).unwrap();
    }
    let emptied = [0, 1].map(start);
    wait("a connection between the empty nodes", || {
        emptied.iter().all(|node| node.status().awaited == [2])
    });
    let _survivor = start(2);
    for node in emptied {
        assert!(matches!(node.stopped_blocking(), Err(Failure::Runtime(_))));
    }
}

/// The last initial member crashes during a restore, after the first has reached it. It returns once
/// the others serve, with or without the backup.
fn late_member_joins_restored_cluster<S: Adds>(backup: &str, has_backup: bool) {
    let (cluster, backup) = (Cluster::new(3), fixture(backup));
    let start = |id| Node::<S>::start(cluster.config(id).restore(&backup)).unwrap();
    let [first, last] = [0, 2].map(start);
    wait("a connection", || [&first, &last].iter().all(|node| node.status().awaited == [1]));
    drop(last);

    let second = start(1);
    assert_eq!(second.write_blocking((1, 1)).unwrap().0, 9);
    let last = if has_backup { start(2) } else { Node::start(cluster.config(2)).unwrap() };
    assert_eq!(sum(&last, 1), 9);
    assert!(last.status().warnings.iter().all(|warning| warning.kind != "empty-log"));

    drop(first);
    assert_eq!(last.write_blocking((1, 1)).unwrap().0, 10);
}

#[test]
fn member_that_crashed_during_restore_repeats_it() {
    late_member_joins_restored_cluster::<Disk>("backup-1-disk.bin", true);
}

#[test]
fn member_without_its_backup_joins_restored_cluster() {
    late_member_joins_restored_cluster::<Sums<2>>("backup-1-memory.bin", false);
}

#[test]
fn mismatched_backups_prevent_bootstrap() {
    let (cluster, pods) = (Cluster::new(3), Pods::new());
    let (first, second) = (fixture("backup-1-disk.bin"), cluster.data.path().join("backup"));
    let original = used_database();
    let original = Node::<Disk>::start(original.config(0)).unwrap();
    original.backup_blocking(fs::File::create(&second).unwrap()).unwrap();

    let by_id = [0, 1, 2].map(|id| cluster.config(id));
    for [one, two, three] in [by_id, [0, 1, 2].map(|pod| pods.config(pod))] {
        let configs = [one.restore(&first), two.restore(&second), three];
        let nodes = configs.map(|config| Node::<Disk>::start(config).unwrap());
        wait("two warnings at each node with a backup", || {
            let [first, second, third] = nodes.each_ref().map(Node::status);
            assert!([&first, &second, &third].iter().all(|status| status.leader.is_none()));
            let warnings = [first, second].map(|status| status.last_warning.unwrap_or_default());
            warnings.iter().all(|warning| warning.matches("another backup").count() == 2)
        });
    }
}

#[test]
fn status_shows_origin_and_ignored_restore() {
    let backup = fixture("backup-1-memory.bin");
    let has_warned = |node: &Node<Sums<2>>, text: &str| {
        node.status().warnings.iter().any(|warning| warning.message.contains(text))
    };

    let empty = Cluster::new(1);
    assert_eq!(sum(&Node::<Sums<2>>::start(empty.config(0)).unwrap(), 1), 0);
    let node = Node::start(empty.config(0).restore(&backup)).unwrap();
    wait("a warning", || has_warned(&node, "`Config::restore` is ignored"));
    assert!(node.status().warnings.iter().any(|warning| warning.kind == "restore-ignored"));
    assert_eq!((node.status().origin, node.status().is_restore_ignored), (Origin::Empty, true));

    let restored = Cluster::new(1);
    let first = Node::start(restored.config(0).restore(&backup)).unwrap();
    let joiner = Node::start(restored.config(1).restore(fixture("backup-1-disk.bin"))).unwrap();
    first.add_blocking(1, restored.address(1)).unwrap();
    wait("a warning", || has_warned(&joiner, "`Config::restore` is ignored"));
    assert!(matches!(first.status().origin, Origin::Backup(_)));
    assert_eq!(joiner.status().origin, first.status().origin);
    assert!(!first.status().is_restore_ignored);

    wait("the option to add", || {
        first.cluster_id().is_some_and(|id| has_warned(&first, &format!("new(0x{id:016x})")))
    });
    wait("the same warning", || has_warned(&joiner, "cluster_id"));
}

#[test]
fn wiped_sole_initial_member_exits() {
    let (cluster, backup) = (Cluster::new(1), fixture("backup-1-memory.bin"));
    let start = |id| Node::<Sums<2>>::start(cluster.config(id).restore(&backup)).unwrap();
    let third = listen();
    let address = format!("localhost:{}", third.local_addr().unwrap().port());
    let config = Config::new("test", 2, &address, cluster.data.path().join("2"));
    let config = config.initial_members([(0, cluster.address(0))]).listener(third);
    let [first, second] = [0, 1].map(start);
    let _third = Node::<Sums<2>>::start(config).unwrap();
    first.add_blocking(1, cluster.address(1)).unwrap();
    first.add_blocking(2, address).unwrap();

    drop(first);
    assert_eq!(sum(&second, 1), 8);
    fs::remove_dir_all(cluster.data.path().join("0")).unwrap();
    let first = start(0);
    let stopped = Err(Error::NotExecuted(Reason::Stopped));
    wait("the node's exit", || first.read_stale_blocking(|_| ()) == stopped);
    assert!(matches!(first.stopped_blocking(), Err(Failure::Runtime(_))));
}

#[test]
fn by_name_restores_once_and_replaces_volumes() {
    let pods = Pods::new();
    let path = pods.0.path().join("backup");
    let empty = Node::<Disk>::start(pods.config(1)).unwrap();
    let without_file = Node::<Disk>::start(pods.config(0).restore(&path)).unwrap();
    assert!(matches!(without_file.stopped_blocking(), Err(Failure::Restore(_))));
    drop(empty);

    fs::copy(fixture("backup-1-disk.bin"), &path).unwrap();
    let start = |pod| Node::<Disk>::start(pods.config(pod).restore(&path)).unwrap();
    let mut nodes = Vec::from([0, 1, 2].map(start));
    assert_eq!(nodes[2].write_blocking((1, 1)).unwrap().0, 9);

    for (pod, has_file) in [(0, true), (1, false)] {
        drop(nodes.remove(0));
        pods.lose_volume(pod);
        if !has_file {
            fs::remove_file(&path).unwrap();
        }
        let node = start(pod);
        wait("the promotion", || {
            let status = node.status();
            status.is_ready && status.members.iter().all(|member| member.is_voter)
        });
        assert!(sum(&node, 1) == 9 && node.status().id > 3);
        nodes.push(node);
    }
}

#[test]
fn by_name_only_first_member_imports() {
    let pods = Pods::new();
    for pod in ["0", "1"] {
        let state = pods.0.path().join(pod).join("state");
        fs::create_dir_all(&state).unwrap();
        let mut database = File::default();
        database.sums = [(1, 700)].into();
        database.write(&state).unwrap();
    }

    let start = |pod| Node::<Disk>::start(pods.config(pod).import());
    assert!(matches!(start(1), Err(Failure::Config(why)) if why.contains("only the first")));
    pods.lose_volume(1);
    let nodes = [2, 1, 0].map(|pod| start(pod).unwrap());
    assert_eq!(nodes.each_ref().map(|node| sum(node, 1)), [700; 3]);
}

fn recovers_from_one_directory<S: Adds>() {
    let old = Cluster::new(3);
    // One snapshot, and a dozen writes after it.
    let start = |id| Node::<S>::start(old.config(id).snapshot_entries(35)).unwrap();
    let [first, second, third] = [0, 1, 2].map(start);
    let keyed = first.write_with_key_blocking("key", (1, 1)).unwrap();
    (0..39).for_each(|_| _ = first.write_blocking((1, 1)).unwrap());
    first.read_blocking(|_| ()).unwrap();

    let new = Cluster::new(1);
    let (directory, path) = (old.data.path().join("0"), new.data.path().join("backup"));
    let recover = || Node::<S>::force_recovery(&directory, fs::File::create(&path).unwrap());
    assert!(matches!(recover(), Err(BackupError::Directory(_))), "the node runs");
    // A database then lacks the entries after its last durable commit.
    fs::write(directory.join("broken-commit"), "").unwrap();
    drop((first, second, third));
    fs::remove_file(directory.join("broken-commit")).unwrap();

    let database = File::read(&directory.join("state")).unwrap().applied;
    let recovery = recover().unwrap();
    assert_eq!((recovery.node, &recovery.other_voters[..]), (0, &[1, 2][..]));
    assert!(recovery.to_string().contains("the nodes [1, 2] may have acknowledged, are lost"));
    assert_eq!(File::read(&directory.join("state")).unwrap().applied, database);
    assert!(!directory.join("state.recovering").exists());

    let node = Node::<S>::start(new.config(0).restore(&path)).unwrap();
    assert_eq!((node.write_with_key_blocking("key", (1, 1)), sum(&node, 1)), (Ok(keyed), 40));
    assert_eq!(sum(&[0, 1].map(start)[0], 1), 40, "the survivor is unharmed");
}

// rqlite#1111: the data of a lone survivor cannot be read.
#[test]
fn forced_recovery_applies_whole_log() {
    recovers_from_one_directory::<Sums>();
    recovers_from_one_directory::<Disk>();
}

#[test]
fn forced_recovery_rejects_unusable_directory() {
    let cluster = used_database();
    let recover = |name| Node::<Sums>::force_recovery(cluster.data.path().join(name), io::sink());
    assert!(matches!(recover("0"), Err(BackupError::Directory(_))));
    assert!(matches!(recover("absent"), Err(BackupError::Directory(_))));

    let cluster = Cluster::new(3);
    drop(Node::<Sums>::start(cluster.config(0)).unwrap());
    let error = Node::<Sums>::force_recovery(cluster.data.path().join("0"), io::sink());
    assert!(error.unwrap_err().to_string().contains("has no data"));
}

#[test]
fn failed_backup_leaves_node_intact() {
    struct Stops<'a>(&'a Node<Disk>);

    impl io::Write for Stops<'_> {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            self.0.shutdown_blocking().unwrap();
            Ok(bytes.len())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    let cluster = used_database();
    let node = Node::<Disk>::start(cluster.config(0)).unwrap();
    let full = node.backup_blocking(&mut [0; 150][..]).unwrap_err();
    assert!(matches!(full, BackupError::Io { kind: io::ErrorKind::WriteZero, .. }), "{full}");
    let (backup, bytes) = pollster::block_on(node.backup(Vec::new())).unwrap();
    assert_eq!(Backup::verify(&bytes[..]), Ok(backup));
    assert!(matches!(node.backup_blocking(Stops(&node)), Err(BackupError::Unavailable(_))));
    assert_eq!(sum(&Node::<Disk>::start(cluster.config(0)).unwrap(), 3), 20);
}
