//! The data directory, and the identity of the node that it belongs to.
//!
//! | operation | the database | cluster ID | node ID |
//! |---|---|---|---|
//! | [`found`] | must not exist | random | 1 |
//! | [`join`] | must not exist | that of the cluster | a new one, which the cluster assigns |
//! | [`open`] | must exist | as stored | as stored |
//!
//! Invariant: no identity ever gets a second database. A node with an empty one would have forgotten
//! its votes and its acknowledgements, and could elect a leader that lacks committed writes.

use std::net::SocketAddr;
use std::path::Path;
use std::time::Duration;
use std::{fmt, fs};

use raft_core::transport::NodeId;
use raft_core::transport::codec::{Bincode, Codec};
use raft_core::{Config, ConfigError};
use redb::{Database, DatabaseError, ReadableDatabase, TableDefinition};
use serde::{Deserialize, Serialize};

use crate::client::Client;
use crate::machine::FIRST_NODE;
use crate::{Failure, log, machine};

const FILE: &str = "node.redb";
const IDENTITY: TableDefinition<'_, (), &[u8]> = TableDefinition::new("identity");
const CACHE_BYTES: usize = 32 << 20;

const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(50);
const ELECTION_TIMEOUT: Duration = Duration::from_millis(500);

const MISSING: &str =
    "Check the path, and that its volume is mounted. For a new node, run `found` or `join` first.";
const REPLACE: &str = "\
If a member's data is lost, do not run `found`. While a majority runs, replace the member,
under a new ID and with an empty directory:
  members SERVERS
  remove-member SERVERS OLD_ID
  join DIRECTORY ADDRESS SERVERS
  start DIRECTORY
  add-member SERVERS NEW_ID";

#[derive(Clone, Copy, Debug, Deserialize, PartialEq, Serialize)]
pub(crate) struct Identity {
    pub(crate) cluster: u64,
    pub(crate) id: NodeId,
    pub(crate) address: SocketAddr,
}

impl Identity {
    /// Only the first node may elect itself. Once the log names the members, it overrides this.
    pub(crate) fn config(&self) -> Result<Config, ConfigError> {
        let config = match self.id {
            FIRST_NODE => Config::new(FIRST_NODE, [FIRST_NODE])?.allow_membership_changes(),
            id => Config::joining(id)?,
        };
        config.follower_reads().timeouts(HEARTBEAT_INTERVAL, ELECTION_TIMEOUT)
    }
}

impl fmt::Display for Identity {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of cluster {:016x}", self.id, self.cluster)
    }
}

pub(crate) fn found(directory: &Path, address: SocketAddr) -> Result<Identity, Failure> {
    prepare(directory)?;
    let cluster = getrandom::u64().expect("the operating system has a random source");
    create(directory, Identity { cluster, id: FIRST_NODE, address })
}

/// If this is interrupted, repeat it. The unused ID does no harm, because it never became a member.
pub(crate) async fn join(
    directory: &Path,
    address: SocketAddr,
    client: &mut Client,
) -> Result<Identity, Failure> {
    prepare(directory)?;
    create(directory, client.register(address).await?)
}

/// redb locks the file, so a second process fails here.
pub(crate) fn open(directory: &Path) -> Result<(Identity, Database), Failure> {
    let path = directory.join(FILE);
    if matches!(path.try_exists(), Ok(false)) {
        return Err(format!("{} does not exist.\n{MISSING}\n{REPLACE}", path.display()).into());
    }

    let read = || -> Result<_, Failure> {
        let database = Database::builder().set_cache_size(CACHE_BYTES).open(&path)?;
        let bytes = database.begin_read()?.open_table(IDENTITY)?.get_owned(())?;
        Ok((Bincode.decode(bytes.ok_or("it has no identity")?.value())?, database))
    };
    read().map_err(|error| match error.downcast_ref() {
        Some(DatabaseError::DatabaseAlreadyOpen) => {
            format!("another process uses {}", path.display()).into()
        }
        _ => format!("cannot open {}: {error}\n{REPLACE}", path.display()).into(),
    })
}

/// Creates all tables, in one durable transaction.
pub(crate) fn initialize(database: &Database, identity: Identity) -> Result<(), Failure> {
    let mut bytes = Vec::new();
    Bincode.encode(&identity, &mut bytes, usize::MAX)?;

    let transaction = database.begin_write()?;
    transaction.open_table(IDENTITY)?.insert((), &*bytes)?;
    log::create(&transaction)?;
    machine::clear(&transaction)?;
    Ok(transaction.commit()?)
}

fn prepare(directory: &Path) -> Result<(), Failure> {
    let name = directory.display();
    fs::create_dir_all(directory).map_err(|error| format!("cannot create {name}: {error}"))?;
    if directory.join(FILE).try_exists()? {
        return Err(format!("{name} already has a node: run `start`").into());
    }
    Ok(())
}

fn create(directory: &Path, identity: Identity) -> Result<Identity, Failure> {
    // The file gets its name only when it is complete, and never replaces another one.
    let draft = tempfile::NamedTempFile::new_in(directory)?.into_temp_path();
    initialize(&Database::create(&draft)?, identity)?;
    draft.persist_noclobber(directory.join(FILE))?;

    // A new name survives a power loss only once its directory is synced, or on Windows the file.
    #[cfg(not(unix))]
    fs::File::options().write(true).open(directory.join(FILE))?.sync_all()?;
    #[cfg(unix)]
    for directory in directory.canonicalize()?.ancestors().take(2) {
        fs::File::open(directory)?.sync_all()?;
    }
    Ok(identity)
}
