//! Spooling of an encoded state, which is written on the node's thread and decoded on another.
//!
//! A large state is encoded into an unlinked file. So a node never holds a new encoding in
//! memory beside the decoded copy that verifies it. If the disk has no room, memory is used.

use std::fs::{self, File};
use std::io::{self, Read, Seek, Write};
use std::path::Path;
use std::thread::{self, JoinHandle};

use transport::Bytes;

use super::SNAPSHOT_PART_BYTES;
use crate::application::{InMemory, Load};
use crate::codec::{self, Digester};

/// A state up to this size stays in memory, and is decoded within milliseconds on the node's
/// thread.
const SMALL_BYTES_MAX: usize = 1 << 20;

/// The CBOR encoding of an in-memory state.
pub(crate) struct Encoded {
    storage: Storage,
    len: usize,
    /// Whether it is decoded on a separate thread.
    is_large: bool,
}

enum Storage {
    Chunks(Vec<Bytes>),
    File(File),
}

impl Encoded {
    /// Encodes a state. `spool` is the name for a temporary file; a simulation has none.
    pub(crate) fn of(state: &dyn InMemory, spool: Option<&Path>) -> Result<Self, String> {
        let encode = |path| {
            let mut writer = Spool { path, buffer: Vec::new(), file: None, len: 0 };
            state.save(&mut writer)?;
            writer.finish().map_err(|error| error.to_string())
        };
        let (storage, len) = encode(spool).or_else(|_| encode(None))?;
        Ok(Self { storage, len, is_large: spool.is_some() && len > SMALL_BYTES_MAX })
    }

    pub(crate) fn from_chunks(chunks: Vec<Bytes>) -> Self {
        let len = chunks.iter().map(|chunk| chunk.len()).sum();
        Self { storage: Storage::Chunks(chunks), len, is_large: false }
    }

    pub(crate) const fn len(&self) -> usize {
        self.len
    }

    /// Decodes the state, and fails if that drops or changes anything but a null field.
    pub(crate) fn decode(&self, load: Load) -> Result<Box<dyn InMemory>, String> {
        let state = load(&mut self.reader().map_err(unreadable)?)?;
        // Each check is slower than the one before, and only the last one needs memory.
        let expected = self.reader().map_err(unreadable)?;
        if state.save(&mut ComparingWriter { expected, buffer: Vec::new() }).is_ok() {
            return Ok(state);
        }
        let mut digester = Digester::default();
        let is_same = |digest| Some(digest) == self.digest();
        if state.save(&mut digester).is_ok() && digester.finish().is_some_and(is_same) {
            return Ok(state);
        }

        let (mut original, mut kept) = (Vec::new(), Vec::new());
        self.reader().and_then(|mut it| it.read_to_end(&mut original)).map_err(unreadable)?;
        state.save(&mut kept)?;
        codec::first_lost(&original, &kept)?.map_or(Ok(state), Err)
    }

    /// Returns the digest, or `None` if the temporary file cannot be read.
    fn digest(&self) -> Option<u64> {
        let mut digester = Digester::default();
        io::copy(&mut self.reader().ok()?, &mut digester).ok()?;
        digester.finish()
    }

    /// The encoded bytes, split into snapshot chunks.
    pub(crate) fn chunks(&self) -> impl Iterator<Item = Result<Bytes, String>> {
        let mut reader = self.reader();
        (0..self.len).step_by(SNAPSHOT_PART_BYTES).map(move |offset| {
            let mut chunk = vec![0; SNAPSHOT_PART_BYTES.min(self.len - offset)];
            let reader = reader.as_mut().map_err(|error| error.to_string())?;
            reader.read_exact(&mut chunk).map_err(unreadable)?;
            Ok(chunk.into())
        })
    }

    /// Only one reader may be in use at a time.
    fn reader(&self) -> io::Result<Box<dyn Read + '_>> {
        Ok(match &self.storage {
            Storage::Chunks(chunks) => Box::new(Chunks { current: &[], rest: chunks }),
            Storage::File(file) => {
                let mut file: &File = file;
                file.rewind()?;
                Box::new(file)
            }
        })
    }
}

fn unreadable(error: io::Error) -> String {
    format!("its temporary file cannot be read: {error}")
}

/// Work on an encoded state. It runs on its own thread if the state is large, and otherwise at the
/// first poll. Dropping a job does not stop its thread.
pub(crate) enum Job<T> {
    Deferred(Box<dyn FnOnce() -> T + Send>),
    Running(JoinHandle<T>),
    Ended,
}

/// The state of a [`Job`].
pub(crate) enum Poll<T> {
    Pending,
    Done(T),
    /// Its thread has panicked, or could not be started.
    Failed,
}

impl<T: Send + 'static> Job<T> {
    pub(crate) fn start(state: Encoded, work: impl FnOnce(Encoded) -> T + Send + 'static) -> Self {
        if !state.is_large {
            return Self::Deferred(Box::new(|| work(state)));
        }
        let thread = thread::Builder::new().name("encoded state".to_owned());
        thread.spawn(|| work(state)).map_or(Self::Ended, Self::Running)
    }

    pub(crate) fn poll(&mut self) -> Poll<T> {
        if matches!(self, Self::Running(thread) if !thread.is_finished()) {
            return Poll::Pending;
        }
        let result = match std::mem::replace(self, Self::Ended) {
            Self::Deferred(work) => Some(work()),
            Self::Running(thread) => thread.join().ok(),
            Self::Ended => None,
        };
        result.map_or(Poll::Failed, Poll::Done)
    }
}

/// Buffers bytes in memory, and spills them to a file above [`SMALL_BYTES_MAX`].
struct Spool<'a> {
    path: Option<&'a Path>,
    buffer: Vec<u8>,
    file: Option<File>,
    len: usize,
}

impl Spool<'_> {
    fn finish(mut self) -> io::Result<(Storage, usize)> {
        let storage = match self.file.take() {
            Some(mut file) => {
                file.write_all(&self.buffer)?;
                Storage::File(file)
            }
            None => {
                Storage::Chunks(self.buffer.chunks(SNAPSHOT_PART_BYTES).map(Bytes::from).collect())
            }
        };
        Ok((storage, self.len))
    }
}

impl Write for Spool<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.len += bytes.len();
        let is_full = self.buffer.len() + bytes.len() > SMALL_BYTES_MAX;
        let Some(path) = self.path.filter(|_| is_full) else {
            self.buffer.extend_from_slice(bytes);
            return Ok(bytes.len());
        };

        let file = match &mut self.file {
            Some(file) => file,
            None => self.file.insert(create_unnamed(path)?),
        };
        file.write_all(&self.buffer)?;
        file.write_all(bytes)?;
        self.buffer.clear();
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Creates and unlinks a file. The file system frees it when it is closed, even after a crash.
///
/// It never opens an existing file. On some systems a name outlives its removal, and then belongs
/// to an earlier spool that is still being read.
fn create_unnamed(path: &Path) -> io::Result<File> {
    let create = || File::options().read(true).write(true).create_new(true).open(path);
    let file = match create() {
        // A crash may have left the name.
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => {
            fs::remove_file(path)?;
            create()?
        }
        file => file?,
    };
    fs::remove_file(path)?;
    Ok(file)
}

struct Chunks<'a> {
    current: &'a [u8],
    rest: &'a [Bytes],
}

impl Read for Chunks<'_> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.current.is_empty()
            && let Some(next) = self.rest.split_off_first()
        {
            self.current = next;
        }
        self.current.read(buffer)
    }
}

/// A writer that fails unless its input matches a reader. One CBOR document is never a prefix of
/// another, so the lengths need no check.
struct ComparingWriter<'a> {
    expected: Box<dyn Read + 'a>,
    buffer: Vec<u8>,
}

impl Write for ComparingWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let bytes = &bytes[..bytes.len().min(SNAPSHOT_PART_BYTES)];
        self.buffer.resize(bytes.len(), 0);
        self.expected.read_exact(&mut self.buffer)?;
        if self.buffer == bytes { Ok(bytes.len()) } else { Err(io::ErrorKind::InvalidData.into()) }
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn new_spool_keeps_earlier_one_intact() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("spool");
        fs::write(&path, "earlier").unwrap();
        let earlier = File::open(&path).unwrap();

        // This fails if the name stays, and the caller then uses memory.
        let _later = create_unnamed(&path);
        assert_eq!(io::read_to_string(earlier).unwrap(), "earlier");
    }

    #[test]
    fn spool_replaces_leftover_of_crash() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("spool");
        fs::write(&path, "leftover").unwrap();

        assert_eq!(io::read_to_string(create_unnamed(&path).unwrap()).unwrap(), "");
        assert!(!path.exists());
    }
}
