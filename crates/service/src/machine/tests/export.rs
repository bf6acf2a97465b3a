//! Tests of backup views and digest scans.

use std::path::Path;
use std::sync::Arc;

use super::*;
use crate::{Commit, DiskError, DiskService, MetadataRow, OnDisk};

/// A database without data, which panics if a view outlives it, and whose digest fails.
struct Empty {
    views: Arc<()>,
}

impl Drop for Empty {
    fn drop(&mut self) {
        assert_eq!(Arc::strong_count(&self.views), 1, "a view is open");
    }
}

impl DiskService for Empty {
    type Command = ();
    type Reply = ();
    type View = Box<dyn Iterator<Item = Result<Vec<u8>, DiskError>> + Send>;

    fn open(_: &Path) -> Result<Self, DiskError> {
        Ok(Self { views: Arc::new(()) })
    }

    fn applied(&self) -> Result<u64, DiskError> {
        Ok(0)
    }

    fn metadata(&self) -> Result<Vec<MetadataRow>, DiskError> {
        let rows = Tables::default().commit(raft_core::Position::default(), true)?.metadata;
        Ok(rows.into_iter().filter_map(|(key, value)| Some((key, value?))).collect())
    }

    fn apply(&mut self, (): (), _: Context) -> Result<(), DiskError> {
        Ok(())
    }

    fn commit(&mut self, _: &Commit) -> Result<(), DiskError> {
        Ok(())
    }

    fn view(&self) -> Result<Self::View, DiskError> {
        Ok(Box::new([Arc::clone(&self.views)].into_iter().map(|_| Ok(Vec::new()))))
    }

    fn load(&mut self, _: &[u8]) -> Result<(), DiskError> {
        Ok(())
    }

    fn digest(&mut self) -> Result<Option<u64>, DiskError> {
        Err("bad sector".into())
    }
}

fn open(directory: &Path) -> StateMachine {
    let location = Location::new(directory, false);
    StateMachine::open(Build::of::<OnDisk<Empty>>(), &location, false).unwrap()
}

#[test]
fn backup_fails_when_database_closes() {
    let directory = tempfile::tempdir().unwrap();
    let mut machine = open(directory.path());
    let before_installation = machine.export().unwrap();
    for entry in snapshot::table_entries(&codec::encode(&machine.tables).unwrap()) {
        machine.receive(raft_core::Position::default(), &entry).unwrap();
    }
    machine.install_incoming(raft_core::Position::default()).unwrap();
    let before_stop = machine.export().unwrap();
    drop(machine);

    for export in [before_installation, before_stop] {
        let error = export.write("test", &mut Vec::new(), &mut |view| view.next()).unwrap_err();
        assert!(error.to_string().contains("has replaced its database"), "{error}");
    }
}

#[test]
fn digest_error_halts_node() {
    let directory = tempfile::tempdir().unwrap();
    let mut machine = open(directory.path());
    machine.apply(Index(1), &Entry::Stamped(Time::ZERO, Action::Compare));
    let halt = Halt::Database("cannot compute a digest: bad sector".to_owned());
    assert_eq!(machine.halt(), Some(&halt));
}

#[test]
fn comparison_backlog_starts_one_scan() {
    let mut machine = machine(Build::of::<Sum>());
    let mut compare = |index, seconds| {
        let time = Time::ZERO + Duration::from_secs(seconds);
        machine.apply(Index(index), &Entry::Stamped(time, Action::Compare));
        machine.comparison.get_mut().scanning()
    };
    assert_eq!(compare(1, 60), Some(Index(1)));
    assert_eq!(compare(2, 61), Some(Index(2)), "a concurrent comparison restarts the scan");
    assert_eq!(compare(3, 120), Some(Index(2)));
    assert_eq!(compare(4, 180), Some(Index(2)));
}
