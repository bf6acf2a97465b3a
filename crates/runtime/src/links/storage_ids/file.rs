//! The file `identity`: one frame of `transport::Framing` with the codec `Bincode`, replaced as a whole.
//!
//! | format | content |
//! |---|---|
//! | 0 | the storage ID of this data directory, and for each peer its node ID, storage ID and its newest known token |
//! | 1 | the same, and two numbers of `transport::Rules`: stated, begun |
//! | 2 | as 1, with the epoch after each peer's token; then the random cluster ID and the checksum of the initial members; then the ID and the starting token of each own epoch |
//!
//! The newest token of a peer that was given up is the greatest number. Its storage ID is then 0, and 1 as soon as this node has taken
//! clients without it; in format 2, its former storage ID takes the place of the epoch. A node that was removed has such an entry for itself, with the number of the member that said so as
//! its storage ID.
//!
//! All formats are read, and format 2 is written. An earlier release cannot open it: it would write records without an epoch.

use std::io;

use serde::{Deserialize, Serialize};
use transport::{Bincode, Framing, NodeId, Rules};

use crate::Error;
use crate::links::cluster_id::ClusterId;
use crate::links::epochs::{Epochs, Mark};
use crate::log::Folder;

pub(super) const FILE: &str = "identity";
const PARTIAL: &str = "identity.partial";
const FRAMING: Framing<Bincode> = Framing::new(Bincode, 1 << 20);

/// The content of the file.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct Content {
    pub(super) own: u64,
    pub(super) peers: Vec<(NodeId, u64, Mark)>,
    pub(super) rules: Rules,
    pub(super) cluster: ClusterId,
    pub(super) epochs: Epochs,
}

/// Later formats are later variants.
#[derive(Deserialize, Serialize)]
enum Stored {
    First { own: u64, peers: Vec<(NodeId, u64, u64)> },
    WithRules { own: u64, peers: Vec<(NodeId, u64, u64)>, rules: Rules },
    WithEpochs(Content),
}

/// `None`: the file does not exist.
pub(super) fn read(folder: &dyn Folder) -> Result<Option<Content>, Error> {
    let names = folder.names().map_err(Error::io("list the data directory"))?;
    if !names.iter().any(|name| name == FILE) {
        return Ok(None);
    }
    let bytes = folder.open(FILE).and_then(|mut file| file.read_all());
    let stored = FRAMING.decode(&bytes.map_err(Error::io(format!("read {FILE}")))?);
    let stored = stored.map_err(|error| Error::Undecodable {
        file: FILE.into(),
        offset: 0,
        reason: error.to_string(),
    })?;
    let (own, peers, rules) = match stored {
        Stored::First { own, peers } => (own, peers, Rules::default()),
        Stored::WithRules { own, peers, rules } => (own, peers, rules),
        Stored::WithEpochs(content) => return Ok(Some(content)),
    };
    let peer = |(id, life, token)| (id, life, Mark { token, ..Mark::default() });
    let peers = peers.into_iter().map(peer).collect();
    Ok(Some(Content { own, peers, rules, ..Content::default() }))
}

pub(super) fn replace(folder: &dyn Folder, content: Content) -> io::Result<()> {
    let mut bytes = Vec::new();
    FRAMING.encode(&Stored::WithEpochs(content), &mut bytes).map_err(io::Error::other)?;
    let mut file = folder.open(PARTIAL)?;
    file.set_len(0)?;
    file.write_at(0, &bytes)?;
    file.sync()?;
    folder.rename(PARTIAL, FILE)?;
    folder.sync()
}
