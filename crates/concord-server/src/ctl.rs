//! `ctl`: the administration commands for a cluster.
//!
//! They work even at the client limit, because a node reserves eight more connections for clients
//! that begin with `CLIENT SETNAME concord-ctl`.

pub(crate) mod access;
pub(crate) mod address;
mod backup;
pub(crate) mod client;
mod compact;
mod destination;
pub(crate) mod error_reply;
mod forced_recovery;
pub(crate) mod identity;
mod import;
mod load;
mod members;
pub(crate) mod release;
mod restore;
pub(crate) mod retry;
mod router;
mod status;
mod stopped;
pub(crate) mod volume;

use std::io;
use std::num::NonZeroU64;
use std::path::PathBuf;

use raft_core::Index;

use crate::exit::{BadInput, Ending};
use crate::program;
use crate::say::say;
use access::Access;
use client::Client;
use router::Router;

/// Inspects and administers a cluster.
///
/// Connect to any node, also through a forwarded port: it passes requests on to the others.
#[derive(clap::Args, Debug)]
#[command(after_help = program::fill("\
Examples:
  {program} ctl status
  {program} ctl remove 3
  {program} ctl transfer 2             make node 2 the leader
  {program} ctl backup monday.resp     all keys, as Redis commands
  {program} ctl restore monday.resp
  {program} ctl import redis://10.0.0.9:6379
  {program} ctl rescue shop-data       forced recovery after quorum loss
  {program} ctl fork copy1 copy2       copies become a cluster of their own

To add a node, start it with: {program} serve --join HOST:PORT

Exit codes: 0 success, 1 `status` or `import` found a problem, 2 failure."))]
pub struct Ctl {
    /// Any node of the cluster.
    #[arg(long, global = true, value_name = "HOST:PORT", default_value = "127.0.0.1:6379")]
    server: String,
    /// File with the cluster's password.
    #[arg(long, global = true, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Connect with TLS, and trust this CA certificate.
    #[arg(long, global = true, value_name = "FILE")]
    tls_ca: Option<PathBuf>,
    /// The name in the certificate of --server, if that is a forwarded port.
    #[arg(long, global = true, value_name = "HOST")]
    tls_name: Option<String>,
    /// Do nothing unless the node belongs to the cluster with this ID.
    #[arg(long, global = true, value_name = "ID", value_parser = identity::parse)]
    cluster_id: Option<NonZeroU64>,
    #[command(subcommand)]
    action: Action,
}

#[derive(clap::Subcommand, Debug)]
enum Action {
    /// Shows the state and the problems of every node.
    Status {
        /// Print one JSON object per node.
        #[arg(long)]
        json: bool,
        /// Compare the data of all nodes now, instead of showing the last periodic comparison.
        #[arg(long)]
        compare: bool,
    },
    /// Removes a node from the cluster. The node exits when it learns of its removal.
    Remove {
        /// Node ID.
        node: u32,
    },
    /// Transfers leadership to a node, by default the one with the longest log.
    Transfer {
        /// Node ID.
        node: Option<u32>,
    },
    /// Replaces the log of each node with a snapshot, to free disk space.
    ///
    /// The nodes compact one at a time, and keep serving clients.
    Compact,
    /// Writes a point-in-time backup of all keys while the cluster runs.
    Backup {
        #[command(flatten)]
        destination: destination::Destination,
        /// Read the data directory of a stopped node instead, including its uncommitted writes.
        #[arg(long, value_name = "DIR")]
        folder: Option<PathBuf>,
        /// Omit this log entry and all later ones, for example if no node can apply it.
        #[arg(long, value_name = "INDEX", requires = "folder")]
        before: Option<u64>,
        /// Read the data directory even if its node has diverged from the majority.
        #[arg(long, requires = "folder")]
        accept_loss: bool,
    },
    /// Verifies the length and the checksum of a backup.
    Verify {
        /// Backup file, or `-` for standard input.
        file: PathBuf,
    },
    /// Restores a backup into an empty cluster. If interrupted, run it again.
    ///
    /// Other clients get the error LOADING until it has ended.
    Restore {
        /// Backup file. It is read several times, so it cannot be a pipe.
        file: PathBuf,
    },
    Import(import::Import),
    /// Forces recovery after quorum loss: a stopped node becomes the only member.
    ///
    /// Without --accept-loss, it only reports what may be lost. It keeps a copy of the data
    /// directory next to the original, or inside it if that is a volume.
    #[command(name = "rescue")]
    ForcedRecovery {
        /// Data directory of the node.
        data: PathBuf,
        /// A lost member to reject if it returns. Needed only if the data directory has no
        /// `identity` file, which records the known members.
        #[arg(long, value_name = "NUMBER")]
        lost: Vec<u32>,
        /// Also drop this log entry and all later ones, for example if no node can apply it.
        #[arg(long, value_name = "INDEX")]
        before: Option<u64>,
        /// Proceed: abandon the other members and any writes that only they have.
        #[arg(long)]
        accept_loss: bool,
    },
    /// Gives copied data directories a new cluster ID, so that they cannot join the original.
    ///
    /// Run it before their first start. The original cluster rejects them from then on.
    Fork {
        /// Copies of the data directories of one cluster.
        #[arg(required = true, value_name = "DIR")]
        data: Vec<PathBuf>,
        /// The new ID, for copies on several machines. [default: a random one]
        #[arg(long, value_name = "ID", value_parser = identity::parse)]
        new_id: Option<NonZeroU64>,
    },
}

impl Ctl {
    /// Runs the subcommand.
    pub fn run(&self) -> Result<Ending, BadInput> {
        self.check_directories()?;
        if let Action::Fork { data, new_id } = &self.action {
            return identity::fork(data, *new_id);
        }
        if let Action::ForcedRecovery { data, lost, before, accept_loss } = &self.action {
            return forced_recovery::run(data, lost, before.map(Index), *accept_loss);
        }
        if let Action::Verify { file } = &self.action {
            let verified =
                backup::open(file).and_then(|mut it| backup::verify(&mut it, &mut |_| {}));
            let verified = verified.map_err(|error| BadInput::at(file.display(), error))?;
            say!("{}: intact, {} commands", file.display(), verified.commands);
            verified.warn_if_partial(file);
            return Ok(Ending::Holds);
        }
        if let Action::Backup { destination, folder: Some(folder), before, accept_loss } =
            &self.action
        {
            return stopped::backup(folder, before.map(Index), *accept_loss, destination);
        }

        let access = Access::read(self.password_file.as_deref(), self.tls_ca.as_deref())?;
        let access = access.with_tls_name(&self.server, self.tls_name.clone());
        let server_error = |error: io::Error| BadInput::at(&self.server, error);
        let mut client = self.connect(&access)?;
        let router =
            |client: &mut Client| Router::new(&access, &self.server, client).map_err(server_error);

        match &self.action {
            Action::Status { json, compare } => {
                let router = router(&mut client)?;
                return status::run(&mut client, &router, *json, *compare).map_err(server_error);
            }
            Action::Remove { node } => {
                let router = router(&mut client)?;
                let removed = members::remove(&mut client, &router, *node);
                removed.map_err(|error| BadInput::at("remove", error))?;
                say!(
                    "node {node} was removed, and exits if it is running: delete its data directory"
                );
            }
            Action::Transfer { node } => {
                let leader = members::transfer(&mut client, *node).map_err(server_error)?;
                say!("node {leader} leads");
            }
            Action::Compact => {
                let router = router(&mut client)?;
                compact::run(&mut client, &router)?;
            }
            Action::Backup { destination, .. } => {
                let file = &destination.file;
                let router = router(&mut client)?;
                let mut source = backup::begin(client, &router).map_err(server_error)?;
                let len = backup::write(&mut source, destination);
                let len = len.map_err(|error| BadInput::at(file.display(), error))?;
                backup::report(file, &format!("{}: {len} bytes", file.display()));
            }
            Action::Restore { file } => restore::run(&mut client, file)?,
            Action::Import(import) => return import.run(client),
            Action::Verify { .. } | Action::ForcedRecovery { .. } | Action::Fork { .. } => {}
        }
        Ok(Ending::Holds)
    }

    /// Connects to `--server`, and checks its release and `--cluster-id`.
    fn connect(&self, access: &Access) -> Result<Client, BadInput> {
        let server_error = |error: io::Error| BadInput::at(&self.server, error);
        let mut client =
            router::connect(access, &self.server).map_err(|error| match error.kind() {
                io::ErrorKind::ConnectionRefused => {
                    let why = "no node listens here; --server names another one. A node with \
                               --initial-members listens only once it has an ID: see its log";
                    BadInput::at(&self.server, why)
                }
                _ => server_error(error),
            })?;
        if !matches!(self.action, Action::Backup { .. }) {
            release::check(&mut client).map_err(server_error)?;
        }
        identity::expect(&mut client, self.cluster_id).map_err(server_error)?;
        Ok(client)
    }

    /// Checks `--cluster-id` for the commands that work on data directories.
    fn check_directories(&self) -> Result<(), BadInput> {
        let directories = match &self.action {
            Action::ForcedRecovery { data, .. } | Action::Backup { folder: Some(data), .. } => {
                std::slice::from_ref(data)
            }
            Action::Fork { data, .. } => data,
            _ => &[],
        };
        directories.iter().try_for_each(|data| identity::expect_in(data, self.cluster_id))
    }
}
