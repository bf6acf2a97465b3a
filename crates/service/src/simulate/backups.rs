//! A backup fixture, for simulation runs that start with a restore.
//!
//! Its state is empty, because the clients' history starts from an empty state. The run then checks
//! that a restore survives crashes, and that a cluster works when its log begins with a snapshot.

use std::fs::File;
use std::path::Path;

use raft_core::Index;
use replica::Machine as _;

use crate::application::Build;
use crate::backup::Restore;
use crate::machine::{Location, StateMachine};
use crate::{BackupError, Failure};

const CLUSTER: &str = "simulation";
const INDEX: Index = Index(1_000);

/// Writes the backup into `directory`.
pub(super) fn write(build: Build, directory: &Path) -> Result<Restore, BackupError> {
    let location = Location::new(&directory.join("original"), false);
    let mut machine = StateMachine::open(build, &location, false).map_err(Failure::from)?;
    machine.reached(INDEX);

    let path = directory.join("backup");
    machine.export()?.write(CLUSTER, &mut File::create(&path)?, &mut |view| view.next())?;
    Ok(Restore { path, cluster: CLUSTER.to_owned() })
}
