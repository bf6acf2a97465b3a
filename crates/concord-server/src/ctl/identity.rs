//! Cluster IDs in `ctl`: the `--cluster-id` check, which keeps a command from running against the
//! wrong cluster, and `ctl fork`.

use std::io::{self, Error};
use std::num::NonZeroU64;
use std::path::{Path, PathBuf};

use raft_core::Members;
use redis_machine::Node;
use runtime::StoppedLog;
use transport::Process;

use super::client::Client;
use super::error_reply::ErrorReply;
use super::{release, stopped};
use crate::exit::{BadInput, Ending};
use crate::program;
use crate::say::say;

/// Parses the value of `--cluster-id`.
pub(crate) fn parse(text: &str) -> Result<NonZeroU64, String> {
    let is_well_formed = text.len() == 16 && text.bytes().all(|digit| digit.is_ascii_hexdigit());
    let id =
        u64::from_str_radix(text, 16).ok().filter(|_| is_well_formed).and_then(NonZeroU64::new);
    id.ok_or_else(|| "expected 16 hexadecimal digits, not all zero".to_owned())
}

/// Returns a server's cluster ID, or `None` if the cluster is new.
pub(crate) fn of(client: &mut Client) -> io::Result<Option<NonZeroU64>> {
    match client.request_text(&["CLUSTER", "ID"]) {
        Err(error) if ErrorReply::is_unknown_subcommand(&error) => Err(release::too_old()),
        reply => Ok(parse(&reply?).ok()),
    }
}

/// Fails unless the server belongs to the expected cluster, if there is one.
pub(crate) fn expect(client: &mut Client, expected: Option<NonZeroU64>) -> io::Result<()> {
    let Some(expected) = expected else { return Ok(()) };
    compare(of(client)?, expected).map_err(|text| Error::other(format!("this node {text}")))
}

/// Fails unless the data directory belongs to the expected cluster, if there is one.
pub(super) fn expect_in(data: &Path, expected: Option<NonZeroU64>) -> Result<(), BadInput> {
    let Some(expected) = expected else { return Ok(()) };
    let found =
        StoppedLog::cluster_id_in(data).map_err(|error| BadInput::at(data.display(), error))?;
    compare(found, expected).map_err(|text| BadInput::at(data.display(), format_args!("it {text}")))
}

fn compare(found: Option<NonZeroU64>, expected: NonZeroU64) -> Result<(), String> {
    let found = match found {
        Some(id) if id == expected => return Ok(()),
        Some(id) => format!("belongs to cluster {id:016x}"),
        None => "has no cluster ID".to_owned(),
    };
    Err(format!("{found}, and the command is for cluster {expected:016x}: nothing was changed"))
}

/// Gives copied data directories one new cluster ID. All are locked and checked before the first
/// one changes.
pub(super) fn fork(directories: &[PathBuf], id: Option<NonZeroU64>) -> Result<Ending, BadInput> {
    let id = match id {
        Some(id) => id,
        None => NonZeroU64::MIN | getrandom::u64().map_err(BadInput::new)?,
    };

    let (mut logs, mut members) = (Vec::<StoppedLog>::new(), Vec::new());
    for data in directories {
        let dir_error = |error: &dyn std::fmt::Display| BadInput::at(data.display(), error);
        let opened = StoppedLog::open::<<Node as Process>::Record>(data);
        let (log, records) = opened.map_err(|error| dir_error(&error))?;
        if logs.iter().any(|other| other.node() == log.node()) {
            return Err(dir_error(&format_args!(
                "a second data directory of node {}",
                log.node().0
            )));
        }
        let node = stopped::recover(log.node(), records).map_err(|error| dir_error(&error))?;
        members.extend(node.raft().members().map_or(Vec::new(), Members::ids));
        logs.push(log);
    }

    for (log, data) in logs.iter_mut().zip(directories) {
        let before =
            StoppedLog::cluster_id_in(data).and_then(|before| log.fork(id).map(|()| before));
        let before = before.map_err(|error| BadInput::at(data.display(), error))?;
        let verb = if before == Some(id) { "already belongs" } else { "now belongs" };
        say!("{}: node {} {verb} to cluster {id:016x}", data.display(), log.node().0);
    }

    let mut others: Vec<String> = Vec::new();
    for member in members.iter().filter(|&&id| logs.iter().all(|log| log.node() != id)) {
        let number = member.0.to_string();
        if !others.contains(&number) {
            others.push(number);
        }
    }
    if !others.is_empty() {
        let program = program::name();
        say!("The other members are {}. Give their copies the same ID:", others.join(", "));
        say!("  {program} ctl fork --new-id {id:016x} DIR");
        say!("Without copies of a majority, continue with one node: {program} ctl rescue DIR");
    }
    Ok(Ending::Holds)
}
