//! `node.toml`: the options that `serve --join` saves in the data directory for later starts.

use std::io;
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};

use runtime::internal::files::{self, Readers};
use toml::de::DeTable;
use toml_writer::ToTomlValue;

use crate::ctl::identity;
use crate::serve::topology::Topology;

const HEADER: &str = "# Written by `concord serve --join`.";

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

/// Reads a file of options. If it is a `node.toml` in which an earlier release has used Rust's
/// escape sequences, they are converted to those of TOML.
pub(in crate::serve) fn read_toml(file: &Path) -> io::Result<String> {
    let text = std::fs::read_to_string(file)?;
    let needs_conversion = text.starts_with(HEADER) && DeTable::parse(&text).is_err();
    Ok(if needs_conversion { convert_escapes(&text) } else { text })
}

/// Converts `\'` and `\u{fc}`. The other escape sequences are the same in both languages.
fn convert_escapes(mut rest: &str) -> String {
    let mut text = String::new();
    while let Some((plain, escape)) = rest.split_once('\\') {
        text.push_str(plain);
        rest = escape;
        if let Some((digits, after)) = escape.strip_prefix("u{").and_then(|it| it.split_once('}')) {
            text.push_str(&format!("\\U{digits:0>8}"));
            rest = after;
        } else if let Some(after) = escape.strip_prefix('\\') {
            text.push_str("\\\\");
            rest = after;
        } else if !escape.starts_with('\'') {
            text.push('\\');
        }
    }
    text + rest
}

impl Saved {
    /// Returns `None` if there is no readable file. The option parser reports a damaged file.
    pub(super) fn read(data: &Path) -> Option<Self> {
        let text = read_toml(&file(data)).ok()?;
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
            "{HEADER}\ncluster = {}\nnode = {}\n",
            cluster.to_toml_value(),
            topology.own.id().0
        );
        text.extend(self.contact.iter().map(|it| format!("join = {}\n", it.to_toml_value())));
        text.extend(self.cluster_id.map(|id| format!("cluster-id = \"{id:016x}\"\n")));
        text.extend(self.has_joined.then_some("joined = true\n"));

        text.push_str("member = [\n");
        for member in &topology.members {
            let entry = format!("{}={member}", member.id().0);
            text.extend(["  ", &entry.to_toml_value(), ",\n"]);
        }
        text.push_str("]\n");

        files::create_private_directory(data)?;
        files::replace(&file(data), text.as_bytes(), Readers::Owner)
    }
}

#[cfg(test)]
mod fixtures;

#[cfg(test)]
mod tests {
    use redis_machine::Endpoint;
    use transport::NodeId;

    use super::*;

    const NAMES: [&str; 6] = ["shop", "zürich", "l'été", "🦀\u{7f}\t\n", r#"\u{fc}\'ü"\"#, "'\""];

    fn cluster_in(data: &Path) -> String {
        let text = read_toml(&file(data)).unwrap();
        let table = DeTable::parse(&text).unwrap().into_inner();
        table.get("cluster").unwrap().get_ref().as_str().unwrap().to_owned()
    }

    #[test]
    fn cluster_name_round_trips() {
        let data = tempfile::tempdir().unwrap();
        let own = Endpoint::parse(NodeId(2), "db:1@2").unwrap();
        let topology = Topology { own: own.clone(), members: vec![own], voters: Vec::new() };
        for name in NAMES {
            Saved::default().write(data.path(), name, &topology).unwrap();
            assert!(DeTable::parse(&std::fs::read_to_string(file(data.path())).unwrap()).is_ok());
            assert_eq!(cluster_in(data.path()), name);
        }
    }

    #[test]
    fn file_with_rust_escapes_opens() {
        let data = tempfile::tempdir().unwrap();
        for name in NAMES {
            let text =
                format!("{HEADER}\ncluster = \"{}\"\njoined = true\n", name.escape_default());
            std::fs::write(file(data.path()), text).unwrap();
            assert_eq!(cluster_in(data.path()), name);
            assert!(Saved::read(data.path()).unwrap().has_joined);
        }
    }
}
