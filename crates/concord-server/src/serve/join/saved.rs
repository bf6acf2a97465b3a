//! `node.toml`: the options that `serve --join` saves in the data directory for later starts.

use std::io;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};

use runtime::files::{self, Readers};
use toml::de::DeTable;

use crate::ctl::identity;
use crate::serve::topology::Topology;

/// The state of a join. It is read separately from the options, because the command line overrides
/// them.
#[derive(Debug, Default)]
pub(super) struct Saved {
    /// The address given to `--join`. Earlier releases drop it when the join is complete.
    pub(super) contact: Option<String>,
    /// The cluster that has allocated the node's ID. It is dropped when the join is complete,
    /// because `ctl fork` would make it stale.
    pub(super) cluster_id: Option<NonZeroU64>,
    pub(super) has_joined: bool,
}

/// The path of a joined node's saved options.
pub(in crate::serve) fn file(data: &Path) -> PathBuf {
    data.join("node.toml")
}

impl Saved {
    /// Returns `None` if there is no readable file. The option parser reports a damaged file.
    pub(super) fn read(data: &Path) -> Option<Self> {
        let text = std::fs::read_to_string(file(data)).ok()?;
        let table = DeTable::parse(&text).ok()?.into_inner();
        let value = |key: &str| table.get(key).map(|value| value.get_ref());
        Some(Self {
            contact: value("join").and_then(|it| it.as_str()).map(str::to_owned),
            cluster_id: value("cluster-id").and_then(|it| identity::parse(it.as_str()?).ok()),
            has_joined: value("joined").and_then(|it| it.as_bool()) == Some(true),
        })
    }

    pub(super) fn write(&self, data: &Path, cluster: &str, topology: &Topology) -> io::Result<()> {
        let mut text = format!(
            "# Written by `concord serve --join`.\ncluster = \"{}\"\nnode = {}\n",
            cluster.escape_default(),
            topology.own.id().0
        );
        text.extend(self.contact.iter().map(|it| format!("join = \"{}\"\n", it.escape_default())));
        text.extend(self.cluster_id.map(|id| format!("cluster-id = \"{id:016x}\"\n")));
        text.extend(self.has_joined.then_some("joined = true\n"));

        text.push_str("member = [\n");
        text.extend(topology.members.iter().map(|it| format!("  \"{}={it}\",\n", it.id().0)));
        text.push_str("]\n");

        files::create_private_directory(data)?;
        files::replace(&file(data), text.as_bytes(), Readers::Owner)
    }
}
