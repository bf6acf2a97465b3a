//! `concord ctl`: the work of operators on a cluster of `concord serve`.

mod backup;
pub(crate) mod client;
pub(crate) mod members;
mod rescue;
mod restore;
pub(crate) mod retry;
mod status;
mod stopped;

use std::io;
use std::path::PathBuf;

use raft_core::Index;

use crate::exit::{BadInput, Ending};
use crate::program;
use crate::say::say;
use client::Access;

/// Shows and changes a running cluster.
///
/// Any node will do: it passes the work on to the leader.
#[derive(clap::Args, Debug)]
#[command(after_help = program::fill("\
Examples:
  {program} ctl status
  {program} ctl remove 3
  {program} ctl transfer 2             make node 2 the leader
  {program} ctl backup monday.resp     all keys, as Redis commands
  {program} ctl restore monday.resp
  {program} ctl rescue /var/lib/shop   forced recovery after quorum loss

To add a node, start it with: {program} serve --join HOST:PORT

Exit codes: 0 success, 1 `status` found a problem, 2 the command failed."))]
pub struct Ctl {
    /// Any node of the cluster.
    #[arg(long, global = true, value_name = "HOST:PORT", default_value = "127.0.0.1:6379")]
    server: String,
    /// A file with the password of the cluster.
    #[arg(long, global = true, value_name = "FILE")]
    password_file: Option<PathBuf>,
    /// Connect with TLS, to nodes whose certificates this authority (CA) has signed.
    #[arg(long, global = true, value_name = "FILE")]
    tls_ca: Option<PathBuf>,
    #[command(subcommand)]
    work: Work,
}

#[derive(clap::Subcommand, Debug)]
enum Work {
    /// Shows every node.
    Status {
        /// Print an object for each node.
        #[arg(long)]
        json: bool,
    },
    /// Removes a node, which ends as soon as it hears of it.
    Remove {
        /// Its number.
        node: u32,
    },
    /// Lets another node lead: the one named, or the one with the longest log.
    Transfer {
        /// Its number.
        node: Option<u32>,
    },
    /// Writes all keys to a file, as they are at one moment. The cluster goes on.
    Backup {
        /// The file. `redis-cli --pipe` reads it, too.
        file: PathBuf,
        /// Take the keys from the folder of a stopped node instead, with all writes that it has.
        #[arg(long, value_name = "FOLDER")]
        folder: Option<PathBuf>,
        /// Leave out this log entry and all later ones, such as one that no node can apply.
        #[arg(long, value_name = "INDEX", requires = "folder")]
        before: Option<u64>,
    },
    /// Checks that a backup is whole.
    Verify {
        /// The file.
        file: PathBuf,
    },
    /// Writes the keys of a backup into a cluster that has none. If it was interrupted, give the same command again.
    Restore {
        /// The file.
        file: PathBuf,
    },
    /// Lets a stopped node go on alone when the majority is lost for good.
    ///
    /// Says what may be lost, and changes nothing without --accept-loss. A copy of the folder stays beside it.
    Rescue {
        /// The folder of the node.
        data: PathBuf,
        /// A lost member to refuse if it comes back. Needed only if this node ran with an
        /// earlier build alone: otherwise its folder names the members that it has met.
        #[arg(long, value_name = "NUMBER")]
        lost: Vec<u32>,
        /// Also drop this log entry and all later ones, such as one that no node can apply.
        #[arg(long, value_name = "INDEX")]
        before: Option<u64>,
        /// Give up the other members, and all that only they have.
        #[arg(long)]
        accept_loss: bool,
    },
}

impl Ctl {
    /// Runs the subcommand.
    pub fn run(&self) -> Result<Ending, BadInput> {
        if let Work::Rescue { data, lost, before, accept_loss } = &self.work {
            return rescue::run(data, lost, before.map(Index), *accept_loss);
        }
        if let Work::Verify { file } = &self.work {
            let verified = backup::verify(file, |_| {});
            let verified = verified.map_err(|error| BadInput::at(file.display(), error))?;
            say!("{}: whole, {} commands", file.display(), verified.commands);
            return Ok(Ending::Holds);
        }
        if let Work::Backup { file, folder: Some(folder), before } = &self.work {
            return stopped::backup(folder, before.map(Index), file);
        }
        let access = Access::read(self.password_file.as_deref(), self.tls_ca.as_deref())?;
        let here = |error: io::Error| BadInput::at(&self.server, error);
        let mut client = access.connect(&self.server).map_err(|error| match error.kind() {
            io::ErrorKind::ConnectionRefused => {
                BadInput::at(&self.server, "no node listens here; --server names another one")
            }
            _ => here(error),
        })?;
        match &self.work {
            Work::Status { json } => {
                return status::run(&mut client, &access, *json).map_err(here);
            }
            Work::Remove { node } => {
                let removed = members::remove(&mut client, &access, *node);
                removed.map_err(|error| BadInput::at("remove", error))?;
                say!("node {node} is no member any more, and ends if it runs: delete its data");
            }
            Work::Transfer { node } => {
                let leader = members::transfer(&mut client, *node).map_err(here)?;
                say!("node {leader} leads");
            }
            Work::Backup { file, .. } => {
                let mut leader = backup::begin(&mut client, &access).map_err(here)?;
                let len = backup::write(&mut leader, file);
                let len = len.map_err(|error| BadInput::at(file.display(), error))?;
                say!("{}: {len} bytes", file.display());
            }
            Work::Restore { file } => restore::run(&mut client, file)?,
            Work::Verify { .. } | Work::Rescue { .. } => {}
        }
        Ok(Ending::Holds)
    }
}
