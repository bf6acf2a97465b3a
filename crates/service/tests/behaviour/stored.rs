//! Format compatibility: data directories that earlier releases wrote, in memory and on disk.
//!
//! `data/directories/README.md` says how they were written.

mod edited;
pub(crate) mod ledger;

use std::fs;
use std::path::{Path, PathBuf};

use service::{Error, Failure, Node, OnDisk, Origin, Replicated};

use crate::nodes::Cluster;
use edited::{Edited, OTHER_REPLIES, OTHER_STATE, OWN_DIGEST};
use ledger::{DiskLedger, Ledger};

/// Either kind of ledger.
trait Lines: Replicated<Command = String, Reply = String> {
    fn lines(state: &Self::State) -> Vec<String>;
}

type Memory = Ledger<2>;
type Disk = OnDisk<DiskLedger<2>>;

impl Lines for Memory {
    fn lines(state: &Self) -> Vec<String> {
        state.lines.clone()
    }
}

impl Lines for Disk {
    fn lines(state: &DiskLedger<2>) -> Vec<String> {
        state.ledger.lines.clone()
    }
}

fn fixture(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/directories").join(name)
}

/// Copies a directory, and gives each log segment its trailing zeros back.
pub(crate) fn unpack(source: &Path, target: &Path) {
    fs::create_dir(target).unwrap();
    for entry in fs::read_dir(source).unwrap() {
        let name = entry.unwrap().file_name();
        let source = source.join(&name);
        let target = target.join(&name);
        if source.is_dir() {
            unpack(&source, &target);
            continue;
        }

        let bytes = fs::read(&source).unwrap();
        fs::write(&target, &bytes).unwrap();
        if source.extension().is_some_and(|extension| extension == "log") {
            // The segment's header has the length of the file.
            let length = u64::from_le_bytes(bytes[22..30].try_into().unwrap());
            fs::File::options().write(true).open(target).unwrap().set_len(length).unwrap();
        }
    }
}

/// A cluster whose only node has a copy of a stored directory.
fn copy_of(name: &str) -> Cluster {
    let cluster = Cluster::new(1);
    unpack(&fixture(name), &cluster.data.path().join("0"));
    cluster
}

/// The `Context::index` in a line of the ledger.
fn index_in(line: &str) -> u64 {
    line.split([' ', '=']).nth(2).unwrap().parse().unwrap()
}

/// Compares the state and the idempotency keys of a node with the replies of the release that wrote
/// the fixture `name`. Returns those replies.
fn assert_contents<S: Lines>(node: &Node<S>, name: &str) -> Vec<String> {
    let replies = fs::read_to_string(fixture(&format!("{name}.txt"))).unwrap();
    let replies: Vec<_> = replies.lines().map(str::to_owned).collect();
    assert_eq!(node.read_blocking(S::lines).unwrap(), replies, "{name}");

    for reply in replies.iter().filter(|reply| reply.starts_with("key-")) {
        let (key, _) = reply.split_once(' ').unwrap();
        let write = |command: &str| node.write_with_key_blocking(key, command.to_owned());
        assert_eq!(write(key).as_ref(), Ok(reply));

        // From entry version 4 on, a key has the fingerprint of its command.
        let has_fingerprint = name.starts_with("0.2.0");
        let expected = if has_fingerprint { Err(Error::KeyReused) } else { Ok(reply.clone()) };
        assert_eq!(write("other"), expected, "{name}");
    }
    replies
}

/// Starts a node on a stored directory, and checks its contents. Returns its origin.
fn open<S: Lines>(name: &str) -> Origin {
    let cluster = copy_of(name);
    let node = Node::<S>::start(cluster.config(0)).unwrap();
    let mut replies = assert_contents(&node, name);

    // The entries of this release follow the old ones, also after another restart.
    let last = index_in(replies.last().unwrap());
    let new = node.write_blocking("new".to_owned()).unwrap();
    assert!((last + 1..last + 100).contains(&index_in(&new)), "{name}: {new} after {last}");
    replies.push(new);
    assert_eq!(node.status().entry_version, 4, "{name}");
    drop(node);
    let node = Node::<S>::start(cluster.config(0)).unwrap();
    assert_eq!(node.read_blocking(S::lines).unwrap(), replies, "{name}");
    node.status().origin
}

#[test]
fn directories_of_entry_version_1_are_opened() {
    open::<Memory>("91fbe0d5-memory");
    open::<Disk>("91fbe0d5-disk");
}

#[test]
fn directories_of_entry_version_2_are_opened() {
    open::<Memory>("a0a09a95-memory");
    open::<Disk>("a0a09a95-disk");
}

#[test]
fn directories_of_entry_version_3_are_opened() {
    assert_eq!(open::<Memory>("82da3aaf-memory"), Origin::Empty);
    assert_eq!(open::<Disk>("82da3aaf-disk"), Origin::Empty);
}

#[test]
fn directories_of_entry_version_4_are_opened() {
    assert_eq!(open::<Memory>("0.2.0-memory"), Origin::Empty);
    assert_eq!(open::<Disk>("0.2.0-disk"), Origin::Empty);
}

#[test]
fn restored_directories_keep_their_origin() {
    assert_eq!(open::<Memory>("82da3aaf-memory-restored"), Origin::Backup(6_516_905_296_830));
    assert_eq!(open::<Disk>("82da3aaf-disk-restored"), Origin::Backup(6_486_271_081_151));
}

#[test]
fn restored_directories_keep_their_fencing_tokens() {
    assert!(matches!(open::<Memory>("0.2.0-memory-restored"), Origin::Backup(_)));
    assert!(matches!(open::<Disk>("0.2.0-disk-restored"), Origin::Backup(_)));
}

#[test]
fn backups_keep_the_fingerprints_of_keys() {
    fn check<S: Lines>(name: &str) {
        let cluster = Cluster::new(1);
        let config = cluster.config(0).restore(fixture(&format!("{name}.backup")));
        assert_contents(&Node::<S>::start(config).unwrap(), name);
    }
    check::<Memory>("0.2.0-memory-restored");
    check::<Disk>("0.2.0-disk-restored");
}

/// Whether this build passes the replay check on the directory `0.2.0-memory`.
fn reaches_baseline<const VERSION: u32, const EDITS: u8>() -> bool {
    let cluster = copy_of("0.2.0-memory");
    let replayed = Node::<Edited<VERSION, EDITS>>::start(cluster.config(0)).and_then(|node| {
        let is_serving = node.read_blocking(|_| ()).is_ok();
        if is_serving { Ok(()) } else { node.stopped_blocking() }
    });
    assert!(matches!(replayed, Ok(()) | Err(Failure::Replay { .. })), "{replayed:?}");
    replayed.is_ok()
}

/// Each part of the baseline must be readable, and its hash must be computed as before.
#[test]
fn stored_baseline_detects_edited_builds() {
    // The default digest and the shape.
    assert!(reaches_baseline::<2, 0>());
    assert!(!reaches_baseline::<2, OTHER_STATE>());

    // The result of `Service::digest` takes precedence.
    assert!(reaches_baseline::<2, { OTHER_STATE | OWN_DIGEST }>());

    // Under another version, the replies count too.
    assert!(reaches_baseline::<3, 0>());
    assert!(!reaches_baseline::<3, OTHER_REPLIES>());
}

#[test]
fn stored_database_is_marked_as_in_use() {
    let cluster = Cluster::new(1);
    let directory = cluster.data.path().join("0");
    fs::create_dir(&directory).unwrap();
    unpack(&fixture("0.2.0-disk/state"), &directory.join("state"));

    let failure = Node::<Disk>::start(cluster.config(0).import()).unwrap_err().to_string();
    assert!(failure.contains("was not shut down"), "{failure}");
}
