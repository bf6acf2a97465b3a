//! `concord ctl rescue`: forced recovery on one node, after quorum loss or when no node can apply
//! an entry.
//!
//! It edits the data directory of a stopped node, because there is no leader to execute a command.
//! `raft_core::forced_recovery::ForcedRecovery` documents the rules. The new configuration is followed
//! by an entry that raises the fencing tokens above those of the lost entries.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use raft_core::forced_recovery::ForcedRecovery;
use raft_core::{Batch, Config, Index, Members, Position};
use redis_machine::{Command, Node};
use runtime::StoppedLog;
use transport::{NodeId, Process, Stored, Time};

use super::{stopped, volume};
use crate::exit::{BadInput, Ending};
use crate::program;
use crate::say::say;

type Record = <Node as Process>::Record;

pub(super) fn run(
    data: &Path,
    lost: &[u32],
    before: Option<Index>,
    is_accepted: bool,
) -> Result<Ending, BadInput> {
    let dir_error = |error: &dyn std::fmt::Display| BadInput::at(data.display(), error);
    if let Some(node) = node_of_local(data) {
        let hint =
            format!("this directory holds several nodes: name one, such as {}", node.display());
        return Err(dir_error(&hint));
    }

    let opened = StoppedLog::open::<Record>(data);
    let (mut log, records) = opened.map_err(|error| dir_error(&error))?;
    stopped::warn_of_loss(&mut log);
    let node = log.node();
    let members = Members::majority([node]).map_err(|error| dir_error(&error))?;
    let config = Config::joining(node).map_err(|error| dir_error(&error))?;
    let recovered = stopped::recover(node, records.clone()).map_err(|error| dir_error(&error))?;
    if recovered.is_diverged() {
        say!("warning: {}. Prefer another survivor", stopped::DIVERGED);
    }
    let dropped = before.map(|before| stopped::describe_tail(recovered.raft().log(), before));
    drop(recovered);
    let dropped = dropped.transpose().map_err(|error| dir_error(&error))?;

    let recovery = ForcedRecovery::plan(&config.allow_membership_changes(), records, members);
    let mut recovery = recovery.map_err(|error| dir_error(&error))?;
    let end = recovery.loss().last;
    if let Some(before) = before {
        recovery = recovery
            .before(before)
            .ok_or_else(|| dir_error(&"the log does not hold that entry"))?;
    }

    let cluster_id = StoppedLog::cluster_id_in(data).ok().flatten();
    if let Some(id) = cluster_id {
        say!("cluster ID: {id:016x}");
    }
    explain(&log, end, &recovery, dropped.as_deref());
    if !is_accepted {
        let (condition, option) = match before {
            Some(before) => ("To drop these entries", format!(" --before {}", before.0)),
            None => ("If the others are lost for good", String::new()),
        };
        let error = format_args!(
            "nothing was changed. {condition}: {} ctl rescue {}{option} --accept-loss",
            program::name(),
            data.display()
        );
        return Err(BadInput::at("rescue", error));
    }

    let copy = copy(data).map_err(|error| dir_error(&error))?;
    say!("{}: a copy of the original data directory", copy.display());

    let lost_voters = recovery.loss().lost_voters.clone();
    let mut records: Vec<Stored<Record>> = recovery.accept_loss(log.newest());
    records.push(raise_tokens(&records, end.index));
    log.append(&records).map_err(|error| dir_error(&error))?;
    let mut abandoned = lost_voters;
    abandoned.extend(lost.iter().copied().map(NodeId));
    abandoned.retain(|&id| id != node);
    log.exclude_peers(&abandoned).map_err(|error| dir_error(&error))?;

    say!(
        "node {} is the only member now: start it with its options, and add others with {} serve --join",
        node.0,
        program::name()
    );
    if let Some(id) = cluster_id {
        say!("Give each of them --cluster-id {id:016x}, so that none founds a second cluster.");
    }
    Ok(Ending::Holds)
}

/// The record after those of a recovery, which keeps fencing tokens rising. Before the recovery, the
/// log ended at `end`.
fn raise_tokens(recovery: &[Stored<Record>], end: Index) -> Stored<Record> {
    let Some(Stored { token, record: Record::Members { position, .. } }) = recovery.last() else {
        unreachable!("a forced recovery ends with its configuration");
    };
    let wall = Time::ZERO + SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    let dropped = end.next().0 - position.index.0;
    let command = Command::raise_revision(replica::first_token(end.0, wall), dropped);

    let batch = Batch::commands(position.term, position.index.next(), [command]);
    Stored { token: token.next(), record: Record::Append(batch.expect("one command")) }
}

/// The data directory of the first node, if `data` belongs to `serve --local`.
fn node_of_local(data: &Path) -> Option<PathBuf> {
    let node = data.join("1");
    (!data.join("identity").exists() && node.join("identity").exists()).then_some(node)
}

/// Prints what is lost. The log ends at `last`; `dropped` describes the entries that `--before`
/// removes.
fn explain(
    log: &StoppedLog,
    last: Position,
    recovery: &ForcedRecovery<Command>,
    dropped: Option<&str>,
) {
    let (node, loss) = (log.node().0, recovery.loss());
    let lost: Vec<String> = loss.lost_voters.iter().map(|id| id.0.to_string()).collect();
    let others = match &lost[..] {
        [] => "all other members".to_owned(),
        lost => format!("the members {}", lost.join(", ")),
    };

    say!(
        "node {node} of cluster {}: its log ends with entry {} of term {}",
        log.cluster(),
        last.index.0,
        last.term.0
    );
    say!("");
    say!("After the recovery it continues alone, without {others}:");
    if let Some(dropped) = dropped {
        say!("- It drops {dropped}.");
        say!("- Writes after entry {} are lost, acknowledged ones too.", loss.last.index.0);
    } else {
        say!("- Writes after this entry are lost, acknowledged ones too.");
    }
    say!(
        "- Writes after entry {} become committed, even if their clients got an error.",
        loss.certain.0
    );
    say!(
        "- A lost member that comes back is rejected. Delete its data directory: if it cannot\n  reach this node, it could form a quorum with other lost members."
    );
    say!("If several data directories survive, recover the one with the highest term, and among");
    say!("those the one with the highest entry.");
    say!("");
}

/// Copies the data directory, or leaves nothing behind.
fn copy(data: &Path) -> io::Result<PathBuf> {
    let target = volume::companion(&data.canonicalize()?, "before-rescue");
    let target_error = |error: io::Error| {
        let exists = error.kind() == io::ErrorKind::AlreadyExists;
        let hint = if exists { "; move the copy of the earlier rescue away" } else { "" };
        io::Error::other(format!("{}: {error}{hint}", target.display()))
    };
    runtime::internal::files::private_directory().create(&target).map_err(target_error)?;
    if let Err(error) = copy_files(data, &target) {
        // A partial copy may have filled the disk, and would block the next attempt.
        let _ = fs::remove_dir_all(&target);
        return Err(target_error(error));
    }
    Ok(target)
}

fn copy_files(data: &Path, target: &Path) -> io::Result<()> {
    for entry in fs::read_dir(data)? {
        let entry = entry?;
        if entry.file_type()?.is_file() && entry.file_name() != "lock" {
            let file = target.join(entry.file_name());
            fs::copy(entry.path(), &file)?;
            // Windows syncs only a file that is open for writing.
            File::options().read(true).write(cfg!(windows)).open(file)?.sync_all()?;
        }
    }
    // The copy must survive a crash before the original changes. Windows cannot open a directory.
    if cfg!(unix) {
        for directory in target.ancestors().take(2) {
            File::open(directory)?.sync_all()?;
        }
    }
    Ok(())
}
