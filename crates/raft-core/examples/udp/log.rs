//! A write-ahead log in one file: a header with the node's ID, then a checksummed frame per record.
//!
//! | the file begins with | meaning | on startup |
//! |---|---|---|
//! | nothing | a new node | the header is written |
//! | this node's header | its log | the records are read |
//! | a record | a log from release 0.1.1 | the records are read; compaction adds the header |
//! | anything else | another node's log, or no log at all | an error; the file is unchanged |
//!
//! | after the last valid frame | meaning | on startup |
//! |---|---|---|
//! | nothing | a clean end | the node starts |
//! | invalid bytes up to the end | a torn write, which was never acknowledged | they are truncated and reported |
//! | invalid bytes, then a valid frame | damage to a record that may be acknowledged | an error; the file is unchanged |
//!
//! Damage that reaches the end of the file looks like a torn write, however many acknowledged
//! records it covers.
//!
//! A checkpoint compacts the log: the remaining records are written to `LOG.compacting`, which then
//! replaces the file atomically. A crash leaves either the old log or the new one.

use std::fs::{self, File, TryLockError};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::mem;
use std::path::{Path, PathBuf};

use raft_core::transport::codec::{Bincode, FrameError, Framing};
use raft_core::transport::serde::Serialize;
use raft_core::transport::serde::de::DeserializeOwned;
use raft_core::transport::{NodeId, Stored, Token};

use super::socket::MESSAGE_BYTES_MAX;

/// Records never exceed the message size limit. The token, which numbers a record, adds at most 9
/// bytes.
const FRAMING: Framing<Bincode> = Framing::new(Bincode, MESSAGE_BYTES_MAX + 9);

/// The start of the header. A frame with the node's ID follows it.
const MAGIC: &[u8] = b"concord udp log 1\n";

/// An open log. After any error, stop the node and do not use the log again.
pub(crate) struct Log {
    node: NodeId,
    path: PathBuf,
    file: File,
    /// The records that no checkpoint has made obsolete, for the next compaction.
    frames: Vec<Frame>,
    /// The frames appended since the last sync.
    buffer: Vec<u8>,
    is_compaction_due: bool,
}

/// An encoded record.
struct Frame {
    token: Token,
    bytes: Vec<u8>,
}

/// The contents of a log on startup.
pub(crate) struct Recovered<R> {
    pub(crate) records: Vec<Stored<R>>,
    /// The length of the invalid tail that was truncated.
    pub(crate) torn_bytes: usize,
}

impl Log {
    /// Opens the log of `node`, and returns its records, all of which are then durable.
    ///
    /// The file must exist, and is empty for a new node. It is never created here, because a node
    /// that has lost its log has forgotten its votes, and must not return as if it were new.
    pub(crate) fn open<R: DeserializeOwned>(
        path: &Path,
        node: NodeId,
    ) -> io::Result<(Self, Recovered<R>)> {
        // A compaction must replace the file itself, not a symbolic link to it.
        let path = path.canonicalize()?;
        let mut file = open_locked(&path)?;

        // A foreign file may be huge, so it is recognized before the rest is read.
        let mut bytes = Vec::new();
        (&file).take(2 * u64::from(MESSAGE_BYTES_MAX)).read_to_end(&mut bytes)?;
        let header_bytes = check_header(&bytes, node)?;
        file.read_to_end(&mut bytes)?;
        let (frames, recovered) = parse(&bytes, header_bytes)?;

        file.set_len((bytes.len() - recovered.torn_bytes) as u64)?;
        file.seek(SeekFrom::End(0))?;

        // After a kill, the last records and the file's directory entry may exist only in the page
        // cache.
        file.sync_all()?;
        sync_name(&path, &file)?;

        let mut log =
            Self { node, path, file, frames, buffer: Vec::new(), is_compaction_due: false };
        if bytes.is_empty() {
            // Write the header atomically, because a torn header would look like a foreign file.
            log.rewrite()?;
        }
        Ok((log, recovered))
    }

    /// Buffers a record until the next [`sync`](Self::sync). For a checkpoint, that sync also
    /// deletes the records before `keep_from`.
    pub(crate) fn append<R: Serialize>(
        &mut self,
        stored: &Stored<R>,
        keep_from: Option<Token>,
    ) -> io::Result<()> {
        if let Some(keep_from) = keep_from {
            self.frames.retain(|frame| frame.token >= keep_from);
            self.is_compaction_due = true;
        }

        let mut bytes = Vec::new();
        FRAMING.encode(stored, &mut bytes).map_err(io::Error::other)?;
        self.buffer.extend_from_slice(&bytes);
        self.frames.push(Frame { token: stored.token, bytes });
        Ok(())
    }

    /// Makes the buffered records durable.
    ///
    /// Never retry it: after a failed fsync, the operating system may have dropped the data.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        let buffer = mem::take(&mut self.buffer);
        if mem::take(&mut self.is_compaction_due) {
            return self.rewrite();
        }
        self.file.write_all(&buffer)?;
        self.file.sync_data()
    }

    /// Replaces the file by one with the header and the remaining records.
    fn rewrite(&mut self) -> io::Result<()> {
        let mut bytes = MAGIC.to_vec();
        FRAMING.encode(&self.node, &mut bytes).map_err(io::Error::other)?;
        self.frames.iter().for_each(|frame| bytes.extend_from_slice(&frame.bytes));

        // This overwrites any temporary file left by a crash.
        let mut temporary = self.path.clone().into_os_string();
        temporary.push(".compacting");
        let mut file = File::create(&temporary)?;
        file.try_lock()?;
        file.set_permissions(self.file.metadata()?.permissions())?;
        file.write_all(&bytes)?;

        // The contents must be durable before the rename, and the rename before any
        // acknowledgement.
        file.sync_all()?;
        fs::rename(&temporary, &self.path)?;
        self.file = file;
        sync_name(&self.path, &self.file)
    }
}

/// Opens a regular file that no other node uses.
fn open_locked(path: &Path) -> io::Result<File> {
    if !path.is_file() {
        return Err(invalid("this is not a regular file"));
    }

    let in_use = || io::Error::other("another process uses this log");
    let file = File::options().read(true).write(true).open(path)?;
    file.try_lock().map_err(|error| match error {
        TryLockError::WouldBlock => in_use(),
        TryLockError::Error(error) => error,
    })?;

    // The lock may be free only because its owner has just replaced the file.
    #[cfg(unix)]
    if std::os::unix::fs::MetadataExt::nlink(&file.metadata()?) == 0 {
        return Err(in_use());
    }
    Ok(file)
}

/// Makes the name of a file durable. Windows cannot open a directory, and caches a rename until the
/// file is flushed.
fn sync_name(path: &Path, file: &File) -> io::Result<()> {
    match path.parent() {
        Some(directory) if cfg!(unix) => File::open(directory)?.sync_all(),
        _ => file.sync_all(),
    }
}

/// Checks that `bytes` is the start of this node's log, and returns the header length.
fn check_header(bytes: &[u8], node: NodeId) -> io::Result<usize> {
    if bytes.is_empty() || starts_with_frame(bytes) {
        return Ok(0);
    }

    let header = bytes.strip_prefix(MAGIC).and_then(|it| FRAMING.decode_first::<NodeId>(it).ok());
    match header {
        Some((owner, rest)) if owner == node => Ok(bytes.len() - rest.len()),
        Some((owner, _)) => Err(invalid(&format!("this is the log of {owner}, not of {node}"))),
        None => Err(invalid("this is not a log, or its beginning is damaged")),
    }
}

/// Decodes the records after the header.
fn parse<R: DeserializeOwned>(
    bytes: &[u8],
    header_bytes: usize,
) -> io::Result<(Vec<Frame>, Recovered<R>)> {
    let mut frames = Vec::new();
    let mut records = Vec::new();
    let mut rest = &bytes[header_bytes..];
    let error = loop {
        match FRAMING.decode_first::<Stored<R>>(rest) {
            Ok((stored, after)) => {
                let bytes = rest[..rest.len() - after.len()].to_vec();
                frames.push(Frame { token: stored.token, bytes });
                records.push(stored);
                rest = after;
            }
            Err(error) => break error,
        }
    };

    // The damage may be in a length field, so the next frame can start anywhere.
    if (0..rest.len()).any(|start| starts_with_frame(&rest[start..])) {
        let offset = bytes.len() - rest.len();
        return Err(invalid(&format!("the record at byte {offset} is unreadable: {error}")));
    }
    Ok((frames, Recovered { records, torn_bytes: rest.len() }))
}

/// Whether the bytes start with a frame that has a valid checksum, regardless of its body.
fn starts_with_frame(bytes: &[u8]) -> bool {
    matches!(FRAMING.decode_first::<()>(bytes), Ok(_) | Err(FrameError::TrailingBytes { .. }))
}

fn invalid(message: &str) -> io::Error {
    io::Error::new(ErrorKind::InvalidData, message)
}
