//! Backup files: RESP commands that recreate all keys, followed by a checksum.
//!
//! The last command is an `ECHO` whose text has the CRC-32 (IEEE 802.3, eight hexadecimal digits)
//! and the number of all preceding bytes:
//!
//! ```text
//! crc32 89abcdef, end of backup after 4711
//! ```
//!
//! Backups of earlier releases have no checksum, and the text begins with `end`.

use std::fs::File;
use std::io::{self, BufRead, BufReader, BufWriter, Error, Read, Write};
use std::ops::Range;
use std::path::Path;
use std::time::{Duration, Instant};

use crc32fast::Hasher;
use redis_machine::{Machine, Restore};
use runtime::AtomicFile;

use super::client::{Client, info};
use super::members::members;
use super::retry::{PAUSE, request_with_retries};
use super::router::Router;
use super::status;
use crate::program;
use crate::say::{log, say};

const END: &str = "end of backup after";
/// The prefix of the last command. No other command has it.
const ECHO: &[u8] = b"*2\r\n$4\r\nECHO\r\n";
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
    let position = node.request_text(&["CLUSTER", "POSITION"])?;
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

/// Takes the snapshot on the leader. This is the fallback if the queried node lags, has diverged,
/// or runs an earlier release.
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
pub(super) fn write(node: &mut Client, path: &Path) -> io::Result<u64> {
    // Fail early, to avoid the transfer. The snapshot is checked too, because the restore may have
    // finished after it was taken.
    if matches!(node.request(&["GET", Restore::MARKER]), Ok(Some(_))) {
        return Err(half_restored());
    }
    write_parts(path, &mut || node.request(&["BACKUP", "NEXT"]))
}

/// Writes the keys of a state machine, and returns the backup's length in bytes.
pub(super) fn write_machine(machine: &Machine, path: &Path) -> io::Result<u64> {
    let mut snapshot = machine.snapshot();
    write_parts(path, &mut || Ok(snapshot.next_requests()))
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

fn write_parts(path: &Path, parts: Parts<'_>) -> io::Result<u64> {
    if is_standard_output(path) {
        return write_with_trailer(parts, &mut io::stdout().lock());
    }
    let mut output = AtomicFile::create(path)?;
    let len = write_with_trailer(parts, &mut output)?;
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

    output.write_all(&end(&text(len, Some(sum))))?;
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

/// The text of the trailer, which is the last command.
fn text(len: u64, sum: Option<Hasher>) -> String {
    let sum = sum.map_or(String::new(), |sum| format!("crc32 {:08x}, ", sum.finalize()));
    format!("{sum}{END} {len}")
}

/// Encodes the trailer.
fn end(text: &str) -> Vec<u8> {
    [ECHO, format!("${}\r\n{text}\r\n", text.len()).as_bytes()].concat()
}

/// A backup whose length and checksum are correct.
pub(super) struct Verified {
    pub(super) commands: u64,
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
    let mut found = None;
    let end = each_command(&mut file, &mut |command| {
        commands += 1;
        if let Some(text) = marker(command) {
            found = Some(text.to_vec());
        }
        visit(command);
        Ok(())
    })?;
    Ok(Verified { commands, end, marker: found })
}

/// Opens a file, a pipe or standard input, to read it once.
pub(super) fn open(path: &Path) -> io::Result<Box<dyn BufRead>> {
    if is_standard_stream(path) {
        return Ok(Box::new(io::stdin().lock()));
    }
    Ok(Box::new(BufReader::new(File::open(path)?)))
}

/// A callback for the commands of a backup.
pub(super) type Sink<'a> = &'a mut dyn FnMut(&[&[u8]]) -> io::Result<()>;

/// Visits every command but the trailer, verifies the trailer, and returns its text.
pub(super) fn each_command(file: &mut impl BufRead, visit: Sink<'_>) -> io::Result<String> {
    let (mut len, mut sum) = (0, Hasher::new());
    loop {
        let Some(encoded) = next_command(file)? else {
            return Err(Error::other(
                "the file has no end marker: it is truncated, or is not a backup",
            ));
        };
        let command = &encoded.bytes[..];
        if command.starts_with(ECHO) {
            let texts = [text(len, Some(sum)), text(len, None)];
            let found = texts.into_iter().find(|text| end(text) == command);
            return match (found, file.fill_buf()?) {
                (Some(text), []) => Ok(text),
                (Some(_), _) => Err(Error::other("something follows the end of the backup")),
                (None, _) => Err(Error::other("the file is damaged: checksum mismatch")),
            };
        }
        len += command.len() as u64;
        sum.update(command);
        visit(&encoded.args())?;
    }
}

/// A command in its RESP encoding.
struct Encoded {
    bytes: Vec<u8>,
    args: Vec<Range<usize>>,
}

impl Encoded {
    fn args(&self) -> Vec<&[u8]> {
        self.args.iter().map(|word| &self.bytes[word.clone()]).collect()
    }
}

/// The next command; `None` at the end of the file.
fn next_command(file: &mut impl BufRead) -> io::Result<Option<Encoded>> {
    let (mut bytes, mut args) = (Vec::new(), Vec::new());
    let Some(count) = number(file, b'*', &mut bytes)? else {
        return Ok(None);
    };
    for _ in 0..count {
        let len = number(file, b'$', &mut bytes)?.unwrap_or_default().saturating_add(2);
        let start = bytes.len();
        let read = file.take(len).read_to_end(&mut bytes)?;
        if read as u64 != len || !bytes.ends_with(b"\r\n") {
            return Ok(None);
        }
        args.push(start..bytes.len() - 2);
    }
    Ok(Some(Encoded { bytes, args }))
}

fn number(file: &mut impl BufRead, kind: u8, out: &mut Vec<u8>) -> io::Result<Option<u64>> {
    let start = out.len();
    file.take(32).read_until(b'\n', out)?;
    let line = &out[start..];
    if line.is_empty() {
        return Ok(None);
    }
    let digits = line.strip_prefix(&[kind]).and_then(|line| line.strip_suffix(b"\r\n"));
    let digits = digits.and_then(|digits| std::str::from_utf8(digits).ok());
    let number = digits.and_then(|digits| digits.parse().ok());
    number.map(Some).ok_or_else(|| Error::other("the file is not a backup"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const COMMANDS: &[u8] =
        b"*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$2\r\nv\n\r\n*3\r\n$5\r\nRPUSH\r\n$4\r\nli\r\n\r\n$1\r\na\r\n";

    fn read(mut file: &[u8]) -> io::Result<u64> {
        let mut count = 0;
        each_command(&mut file, &mut |_| {
            count += 1;
            Ok(())
        })?;
        Ok(count)
    }

    fn backup(has_sum: bool) -> Vec<u8> {
        let mut sum = Hasher::new();
        sum.update(COMMANDS);
        let text = text(COMMANDS.len() as u64, has_sum.then_some(sum));
        [COMMANDS, &end(&text)].concat()
    }

    #[test]
    fn truncated_backup_is_rejected() {
        for intact in [backup(true), backup(false)] {
            for len in 0..intact.len() {
                assert!(read(&intact[..len]).is_err(), "{len} bytes");
            }
            assert_eq!(read(&intact).expect("a complete backup"), 2);
            assert!(read(&[&intact[..], b"x"].concat()).is_err());
        }
    }

    #[test]
    fn any_bit_flip_is_detected() {
        let intact = backup(true);
        for bit in 0..intact.len() * 8 {
            let mut file = intact.clone();
            file[bit / 8] ^= 1 << (bit % 8);
            assert!(read(&file).is_err(), "bit {bit}");
        }
    }
}
