//! Backups: taking a snapshot, writing it to a file, and verifying such a file.
//!
//! A backup replaces its file atomically, so several may run at once. A new file is readable only
//! by its owner, and a replaced file keeps its mode. `destination` decides whether it may be
//! replaced.
//!
//! A diverged node rejects an online backup. `ctl` then names a node that agrees with the majority,
//! and takes the backup from the leader if it can reach it.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Error, ErrorKind, Write};
use std::num::NonZeroU64;
use std::path::Path;
use std::time::{Duration, Instant};

use crc32fast::Hasher;
use redis_machine::{Machine, Restore};
use runtime::AtomicFile;

use super::client::{Client, info};
use super::destination::Destination;
use super::error_reply::Code;
use super::members::members;
use super::retry::{PAUSE, request_with_retries};
use super::router::Router;
use super::{identity, status};
use crate::backup_format::{
    cluster_note, each_command, next_command, revision_note, revision_of, trailer,
};
use crate::program;
use crate::say::{log, say};

/// How long a backup waits for a leader.
const ELECTION_MAX: Duration = Duration::from_secs(4);

/// Takes a snapshot that includes every acknowledged write: on the queried node if possible, or
/// else on the leader.
pub(super) fn begin(mut client: Client, router: &Router<'_>) -> io::Result<Client> {
    client.extend_timeouts()?;
    if matches!(catch_up(&mut client), Ok(true)) {
        return Ok(client);
    }

    if let Some(divergence) = status::divergence(&info(&mut client)?) {
        log!("warning: {divergence}. Trying the leader instead");
    }
    begin_at_leader(&mut client, router)
}

/// Waits until a node has applied every acknowledged write, and has taken a snapshot. Returns
/// `false` if it stops making progress.
fn catch_up(node: &mut Client) -> io::Result<bool> {
    let number = |text: &str| text.parse::<u64>().map_err(Error::other);
    let position = position(node)?;
    let (mut applied, mut since) = (0, Instant::now());
    while since.elapsed() < ELECTION_MAX {
        let now = number(&request_with_retries(node, &["CLUSTER", "SNAPSHOT", &position])?)?;
        if now >= number(&position)? {
            return Ok(true);
        }
        if now > applied {
            (applied, since) = (now, Instant::now());
        }
        std::thread::sleep(PAUSE);
    }
    Ok(false)
}

/// Reads the index of the last acknowledged write. A node that is behind rejects that, so the request
/// is repeated while the node advances.
fn position(node: &mut Client) -> io::Result<String> {
    let applied = |node: &mut Client| info(node).map(|mut it| it.remove("raft_applied_index"));
    loop {
        let before = applied(node)?;
        match node.request_text(&["CLUSTER", "POSITION"]) {
            Err(error) if Code::of(&error) == Some(Code::TryAgain) && applied(node)? != before => {}
            result => return result,
        }
    }
}

/// Takes the snapshot on the leader. This is the fallback if the queried node lags or has diverged.
fn begin_at_leader(client: &mut Client, router: &Router<'_>) -> io::Result<Client> {
    let start = Instant::now();
    loop {
        let first = &members(client)?[0];
        let attempt = match info(client)?.get("raft_leader_id") {
            // Without a leader, the member list begins with the queried node, whose advertised
            // address is unreachable from this machine.
            Some(leader) if leader == "none" && router.is_forwarded() => Ok(None),
            _ => router.connect_verified(first).and_then(snapshot_if_leader),
        };
        if let Ok(Some(leader)) = attempt {
            return Ok(leader);
        }
        if start.elapsed() > ELECTION_MAX {
            let error = "no node leads, so a backup could lack acknowledged writes; see: {program} ctl status";
            return Err(attempt.err().unwrap_or_else(|| Error::other(program::fill(error))));
        }
        std::thread::sleep(PAUSE);
    }
}

/// Makes a node take a snapshot, if it is the leader. A follower may lack acknowledged writes, and
/// a new leader may not have applied them. So the node must lead in one term from before a
/// linearizable read until after the snapshot.
fn snapshot_if_leader(mut node: Client) -> io::Result<Option<Client>> {
    let Some(term) = term_as_leader(&mut node)? else {
        return Ok(None);
    };
    node.extend_timeouts()?;
    node.request(&["DBSIZE"])?;
    node.request(&["BACKUP", "BEGIN"])?;
    Ok((term_as_leader(&mut node)? == Some(term)).then_some(node))
}

/// The current term, if this node is the leader.
fn term_as_leader(node: &mut Client) -> io::Result<Option<String>> {
    let mut info = info(node)?;
    let leads = info.get("raft_role").is_some_and(|role| role == "leader");
    Ok(info.remove("raft_current_term").filter(|_| leads))
}

/// Yields the next commands of a backup, or `None` after the last.
type Parts<'a> = &'a mut dyn FnMut() -> io::Result<Option<Vec<u8>>>;

/// Writes a node's snapshot, and returns its length. A file appears only when it is complete.
pub(super) fn write(node: &mut Client, destination: &Destination) -> io::Result<u64> {
    // Fail early, to avoid the transfer. The snapshot is checked too, because the restore may have
    // finished after it was taken.
    if matches!(node.request(&["GET", Restore::MARKER]), Ok(Some(_))) {
        return Err(half_restored());
    }
    let cluster = match identity::of(node) {
        Err(error) if error.kind() == ErrorKind::Unsupported => None,
        result => result?,
    };
    let revision = match node.request_text(&["BACKUP", "REVISION"]) {
        // A release before 0.2.0 lacks the subcommand.
        Err(error) if Code::of(&error) == Some(Code::Generic) => None,
        result => Some(result?.parse().map_err(Error::other)?),
    };
    write_parts(destination, cluster, revision, &mut || node.request(&["BACKUP", "NEXT"]))
}

/// Writes the keys of a state machine, and returns the backup's length in bytes.
pub(super) fn write_machine(
    machine: &Machine,
    cluster: Option<NonZeroU64>,
    destination: &Destination,
) -> io::Result<u64> {
    let mut snapshot = machine.snapshot();
    if let Some(error) = snapshot.loading() {
        return Err(Error::other(error));
    }
    let revision = Some(snapshot.revision());
    write_parts(destination, cluster, revision, &mut || Ok(snapshot.next_requests()))
}

/// Prints a line about a finished backup, but never into the backup itself.
pub(super) fn report(path: &Path, line: &str) {
    if is_standard_output(path) { log!("{line}") } else { say!("{line}") }
}

/// Whether the path stands for standard input or output.
pub(super) fn is_standard_stream(path: &Path) -> bool {
    path.as_os_str() == "-"
}

/// Whether the path is `-`, or another name for standard output.
fn is_standard_output(path: &Path) -> bool {
    #[cfg(unix)]
    if let (Ok(named), Ok(output)) = (path.metadata(), Path::new("/dev/stdout").metadata()) {
        use std::os::unix::fs::MetadataExt;

        if (named.dev(), named.ino()) == (output.dev(), output.ino()) {
            return true;
        }
    }
    is_standard_stream(path)
}

fn write_parts(
    destination: &Destination,
    cluster: Option<NonZeroU64>,
    revision: Option<u64>,
    parts: Parts<'_>,
) -> io::Result<u64> {
    let mut notes = cluster.map(cluster_note).into_iter().chain(revision.map(revision_note));
    let parts = &mut || notes.next().map_or_else(&mut *parts, |note| Ok(Some(note)));
    if is_standard_output(&destination.file) {
        return write_with_trailer(parts, &mut io::stdout().lock());
    }

    // Fail early, to avoid the transfer.
    destination.check(cluster)?;
    let mut output = AtomicFile::create(&destination.file)?;
    let len = write_with_trailer(parts, &mut output)?;
    destination.prepare(cluster)?;
    output.commit()?;
    Ok(len)
}

/// After an error the trailer is missing, so the reader of a stream also detects the failure.
fn write_with_trailer(parts: Parts<'_>, output: &mut dyn Write) -> io::Result<u64> {
    let mut output = BufWriter::new(output);
    let mut len = 0;
    let mut sum = Hasher::new();
    while let Some(commands) = parts()? {
        if has_marker(&commands)? {
            return Err(half_restored());
        }
        output.write_all(&commands)?;
        len += commands.len() as u64;
        sum.update(&commands);
    }

    output.write_all(&trailer(len, sum))?;
    output.flush()?;
    Ok(len)
}

fn has_marker(mut commands: &[u8]) -> io::Result<bool> {
    while let Some(command) = next_command(&mut commands)? {
        if marker(&command.args()).is_some() {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the value of the unfinished-restore marker key, if this command sets that key.
fn marker<'a>(command: &[&'a [u8]]) -> Option<&'a [u8]> {
    match command {
        [b"SET", key, text] if *key == Restore::MARKER.as_bytes() => Some(text),
        _ => None,
    }
}

fn half_restored() -> Error {
    Error::other(format!(
        "a restore is running or was interrupted, so the backup would lack keys: finish that restore, \
         or accept the data by deleting the key {} in the running cluster",
        Restore::MARKER
    ))
}

/// A backup whose length and checksum are correct.
pub(super) struct Verified {
    pub(super) commands: u64,
    /// The revision that the backup records, or zero.
    pub(super) revision: u64,
    /// The text of the last command.
    pub(super) end: String,
    /// The marker of an unfinished restore. Earlier releases wrote backups that contain one.
    pub(super) marker: Option<Vec<u8>>,
}

impl Verified {
    pub(super) fn warn_if_partial(&self, path: &Path) {
        if self.marker.is_some() {
            log!(
                "warning: {} may lack keys: it was taken during an unfinished restore, and has the key {}",
                path.display(),
                Restore::MARKER
            );
        }
    }
}

/// Checks a backup, and passes each command to `visit`.
pub(super) fn verify(
    mut file: &mut dyn BufRead,
    visit: &mut dyn FnMut(&[&[u8]]),
) -> io::Result<Verified> {
    let mut commands = 0;
    let mut revision = 0;
    let mut found = None;
    let end = each_command(&mut file, &mut |command| {
        if let Some(recorded) = revision_of(command) {
            revision = recorded;
            return Ok(());
        }
        commands += 1;
        if let Some(text) = marker(command) {
            found = Some(text.to_vec());
        }
        visit(command);
        Ok(())
    })?;
    Ok(Verified { commands, revision, end, marker: found })
}

/// Opens a file, a pipe or standard input, to read it once.
pub(super) fn open(path: &Path) -> io::Result<Box<dyn BufRead>> {
    if is_standard_stream(path) {
        return Ok(Box::new(io::stdin().lock()));
    }
    Ok(Box::new(BufReader::new(File::open(path)?)))
}
