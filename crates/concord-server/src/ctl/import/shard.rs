//! Imports from a Redis Cluster, which take one run for each primary.
//!
//! All runs share one marker. Each adds its primary to the set [`IMPORTED`], and the run that
//! completes the set deletes both. The runs may overlap.

use std::io;

use super::{MARKER, Run, with_retries};
use crate::say::log;

const IMPORTED: &str = "concord:import:primaries";

/// The text of the marker, before a node ID.
const MARKER_PREFIX: &str = "the Redis Cluster of node ";

/// One primary of a Redis Cluster.
#[derive(Clone)]
pub(super) struct Shard {
    /// The text of the marker, which is the same for all primaries.
    pub(super) cluster: String,
    /// The IDs of all nodes.
    ids: Vec<String>,
    /// Its first range of slots. Unlike its address and its ID, that outlasts a failover.
    slots: String,
    /// The number of primaries that have slots.
    primaries: i64,
}

impl Shard {
    /// Parses the reply to `CLUSTER NODES`. Returns `None` if the node has no slots.
    pub(super) fn parse(nodes: &str) -> Option<Self> {
        // The slots begin in the ninth field. Brackets enclose one that is being moved.
        fn slots(node: &str) -> Option<&str> {
            node.split(' ').nth(8).filter(|slots| !slots.starts_with('['))
        }

        let own = nodes.lines().find(|node| node.contains(" myself,"))?;
        let id = |node: &str| node.split(' ').next().map(str::to_owned);
        let first_id = nodes.lines().filter(|node| slots(node).is_some()).filter_map(id).min()?;
        Some(Self {
            cluster: format!("{MARKER_PREFIX}{first_id}"),
            ids: nodes.lines().filter_map(id).collect(),
            slots: slots(own)?.to_owned(),
            primaries: nodes.lines().filter_map(slots).count().try_into().ok()?,
        })
    }

    /// Whether a marker names this cluster, also after a failover or a change of its replicas.
    pub(super) fn is_named_by(&self, marker: &str) -> bool {
        marker.strip_prefix(MARKER_PREFIX).is_some_and(|id| self.ids.iter().any(|it| it == id))
    }
}

impl Run {
    /// Deletes the record of the imported primaries.
    pub(super) fn forget_shards(&mut self) -> io::Result<()> {
        self.execute(&[b"DEL", IMPORTED.as_bytes()])
    }

    /// Records that this primary is imported, and ends the load if it was the last one.
    pub(super) fn finish_shard(&mut self, shard: &Shard) -> io::Result<()> {
        self.execute(&[b"SADD", IMPORTED.as_bytes(), shard.slots.as_bytes()])?;
        let mut imported = 0;
        with_retries(&mut || {
            imported =
                self.target.server.request(&[b"SCARD", IMPORTED.as_bytes()])?.number().unwrap_or(0);
            Ok(())
        })?;

        if imported >= shard.primaries {
            self.execute(&[b"DEL", MARKER.as_bytes()])?;
            return self.forget_shards();
        }

        // The set is gone if an overlapping run has just ended the load.
        if imported > 0 {
            self.progress.clear();
            log!(
                "note: {imported} of {} primaries are imported. Clients get LOADING until all are, \
                 or you accept these keys with DEL {MARKER}, and then DEL {IMPORTED}",
                shard.primaries
            );
        }
        Ok(())
    }
}
