//! A write-ahead log in one file: a checksummed frame per record, in the order of writing.
//!
//! | after the last valid frame | meaning | at a restart |
//! |---|---|---|
//! | nothing | a clean end | the node starts |
//! | invalid bytes up to the end | a torn write, which was never acknowledged | they are cut off |
//! | invalid bytes, then a valid frame | damage to a record that may be acknowledged | an error; the file is unchanged |
//!
//! Damage to the very last record looks like a torn write. The file only grows: once a checkpoint
//! is durable, a server would delete the records before its `keep_from`, as `runtime` does.

use std::fs::{File, TryLockError};
use std::io::{self, ErrorKind, Read, Seek, SeekFrom, Write};
use std::path::Path;

use raft_core::transport::Stored;
use raft_core::transport::codec::{Bincode, FrameError, Framing};
use raft_core::transport::serde::Serialize;
use raft_core::transport::serde::de::DeserializeOwned;

use super::socket::MESSAGE_BYTES_MAX;

/// The protocol keeps its records within the limit of its messages. A token adds at most 9 bytes.
const FRAMING: Framing<Bincode> = Framing::new(Bincode, MESSAGE_BYTES_MAX + 9);

/// An open log. After any error, stop the node and do not use the log again.
pub(crate) struct Log {
    file: File,
    /// The frames since the last sync.
    buffer: Vec<u8>,
}

impl Log {
    /// Opens the log, and returns its records, all of which are then durable.
    ///
    /// The file must exist, and is empty for a new node. It is never created here, because a node
    /// that has lost its log has forgotten its votes, and must not return as if it were new.
    pub(crate) fn open<R: DeserializeOwned>(path: &Path) -> io::Result<(Self, Vec<Stored<R>>)> {
        let mut file = File::options().read(true).write(true).open(path)?;
        file.try_lock().map_err(|error| match error {
            TryLockError::WouldBlock => io::Error::other("another process uses this log"),
            TryLockError::Error(error) => error,
        })?;

        let mut bytes = Vec::new();
        file.read_to_end(&mut bytes)?;
        let (records, valid_bytes) = parse(&bytes)?;
        file.set_len(valid_bytes)?;
        file.seek(SeekFrom::End(0))?;

        // After a kill, the last records may exist only in the cache of the operating system. So
        // may the name of a new file.
        file.sync_all()?;
        if cfg!(unix)
            && let Some(directory) = path.canonicalize()?.parent()
        {
            File::open(directory)?.sync_all()?;
        }
        Ok((Self { file, buffer: Vec::new() }, records))
    }

    /// Buffers a record until the next [`sync`](Self::sync).
    pub(crate) fn append<R: Serialize>(&mut self, stored: &Stored<R>) -> io::Result<()> {
        FRAMING.encode(stored, &mut self.buffer).map_err(io::Error::other)?;
        Ok(())
    }

    /// Makes the buffered records durable, with one write and one fsync.
    ///
    /// Never retry it: after a failed fsync, the operating system may have dropped the data.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        self.file.write_all(&self.buffer)?;
        self.buffer.clear();
        self.file.sync_data()
    }
}

/// Returns the records of a log, and its length without a torn write.
fn parse<R: DeserializeOwned>(bytes: &[u8]) -> io::Result<(Vec<Stored<R>>, u64)> {
    let mut records = Vec::new();
    let mut rest = bytes;
    let error = loop {
        match FRAMING.decode_first(rest) {
            Ok((record, after)) => {
                records.push(record);
                rest = after;
            }
            Err(error) => break error,
        }
    };

    // The damage may be in a length, so the next frame can start anywhere.
    let valid_bytes = bytes.len() - rest.len();
    if (0..rest.len()).any(|start| starts_with_frame(&rest[start..])) {
        let message = format!("the record at byte {valid_bytes} is unreadable: {error}");
        return Err(io::Error::new(ErrorKind::InvalidData, message));
    }
    Ok((records, valid_bytes as u64))
}

/// Whether the bytes start with a frame whose checksum is right, whatever its body is.
fn starts_with_frame(bytes: &[u8]) -> bool {
    matches!(FRAMING.decode_first::<()>(bytes), Ok(_) | Err(FrameError::TrailingBytes { .. }))
}
