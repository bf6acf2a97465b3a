//! Options for replica comparison and for starting a cluster from a backup or an import.

use std::path::{Path, PathBuf};
use std::time::Duration;

use runtime::bootstrap::{Bootstrap, Obstacle, Waiting};

use super::Config;
use crate::Failure;
use crate::application::Build;
use crate::backup::Restore;
use crate::machine::Location;

/// The maximum comparison interval. A longer one could overflow time arithmetic.
const COMPARISON_INTERVAL_MAX: Duration = Duration::from_secs(365 * 86_400);

impl Config {
    /// Begins a new cluster from the [backup](crate::docs::backup) in this file. Give every initial
    /// member the same backup and an empty data directory. The cluster does not form while a member
    /// has a different backup, or none.
    ///
    /// The option can stay in the configuration. It has no effect at a node that has a log entry or
    /// a snapshot, or that joins a cluster, and the file need not exist then. See
    /// [`Status::origin`](crate::Status::origin).
    pub fn restore(mut self, backup: impl Into<PathBuf>) -> Self {
        self.backup = Some(backup.into());
        self
    }

    /// Names the cluster that the backup for [`restore`](Self::restore) was taken from, for example
    /// to make a copy for tests. Default: this cluster. A backup of any other is rejected.
    pub fn backup_cluster(mut self, cluster: impl Into<String>) -> Self {
        self.backup_cluster = Some(cluster.into());
        self
    }

    /// Sets the interval between [replica comparisons](crate::docs::divergence) while this node is
    /// the leader. The actual interval is at least 100 times the duration of the last comparison.
    /// Default: 60 s. Zero disables comparisons, so that the
    /// [replay check](crate::docs::upgrades#the-replay-check) ends at the last clean stop.
    pub fn comparison_interval(mut self, interval: Duration) -> Self {
        self.limits.comparison_interval =
            (!interval.is_zero()).then(|| interval.min(COMPARISON_INTERVAL_MAX));
        self
    }

    /// Accepts the state that this build computes from the log, after [`Failure::Replay`] with this
    /// `index`. **Acknowledged writes may then have other results**: see the
    /// [guide](crate::docs::upgrades#the-replay-check). The option has no effect on later checks.
    pub const fn accept_replay(mut self, index: u64) -> Self {
        self.limits.accepted_replay = Some(index);
        self
    }

    pub(crate) fn cluster(&self) -> &str {
        &self.cluster
    }

    pub(crate) fn directory(&self) -> &Path {
        &self.directory
    }

    /// Returns a failure if this node's backup is unusable and another initial member is also
    /// empty. There is then no cluster to join, and this node cannot create one.
    pub(crate) fn restore_failure(&self, waiting: Option<&Waiting>) -> Option<Failure> {
        let Some(Waiting::InitialMembers(missing)) = waiting else { return None };
        let would_found = missing.iter().any(|(_, why)| *why == Obstacle::OtherOrigin);
        self.backup_error.clone().filter(|_| would_found).map(Failure::Restore)
    }

    /// The bootstrap of a node that starts by name.
    pub(super) fn bootstrap(
        &mut self,
        names: Vec<String>,
        build: Build,
    ) -> Result<Bootstrap, Failure> {
        let is_first = names.first() == Some(&self.address);
        let bootstrap = self.open_bootstrap(names)?;
        if bootstrap.assignment().is_some() {
            return Ok(bootstrap);
        }

        // Only this node has the database, so it creates the cluster alone.
        if self.imports && Location::new(&self.directory, true).database().is_some() {
            if !is_first {
                let why = "by name, only the first of the initial members can `import`";
                return Err(Failure::Config(why.to_owned()));
            }
            drop(bootstrap);
            return self.open_bootstrap(vec![self.address.clone()]);
        }

        self.backup_error = self.backup().and_then(|backup| backup.verify(build).err());
        // If the backup is unusable, pick a unique origin, so that this node can join a cluster but
        // never create one.
        let unique = self
            .backup_error
            .as_ref()
            .map(|_| getrandom::u64().expect("the operating system has a random source"));
        Ok(bootstrap.origin(unique.unwrap_or_else(|| self.origin())))
    }

    /// The origin: a fingerprint of the initial state (a backup or an import), on which all initial
    /// members must agree.
    pub(super) fn origin(&self) -> u64 {
        // A sole initial member with an origin is never detected as having lost its disk, so it
        // would keep running beside its original cluster.
        let listed = self.names.as_ref().map_or(self.initial_members.len(), Vec::len);
        match self.backup() {
            Some(backup) if listed > 1 => backup.origin(),
            _ => (self.imports && self.initial_voters().len() == 1).into(),
        }
    }

    pub(crate) fn backup_error(&self) -> Option<&str> {
        self.backup_error.as_deref()
    }

    pub(crate) fn backup(&self) -> Option<Restore> {
        let cluster = self.backup_cluster.as_ref().unwrap_or(&self.cluster).clone();
        Some(Restore { path: self.backup.clone()?, cluster })
    }
}
