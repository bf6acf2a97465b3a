//! A state on disk in the simulation: real files, with simulated crashes and disk errors.
//!
//! Closing a database often flushes it, which a crash does not. So a database that is dropped has
//! its files copied first, and that copy replaces them afterwards, as after `kill -9`.

use std::any::Any;
use std::fmt::Debug;
use std::path::{Path, PathBuf};
use std::time::Duration;
use std::{fs, io, iter, thread};

use super::view::{Candidate, Counted, rewrite};
use crate::application::Build;
use crate::machine::{Location, TIMER_STUCK};
use crate::{Commit, Context, DiskError, DiskService, MetadataRow, OnDisk};

/// The text of an injected error.
pub(super) const INJECTED: &str = "a simulated disk error";

/// No key of the tables has this encoding.
const COUNT_KEY: &[u8] = b"\xffcount";

/// A [`DiskService`] whose state [`simulate`](crate::simulate) can compare between nodes.
pub trait Inspect: DiskService {
    /// A copy of the whole state, such as a `BTreeMap`.
    type Contents: Debug + PartialEq;

    /// Reads all data, without the index and the metadata. Do not use
    /// [`view`](DiskService::view) for it, or data that a view omits goes unnoticed.
    ///
    /// # Errors
    ///
    /// The database has failed. The simulation reports a violation.
    fn contents(&self) -> Result<Self::Contents, DiskError>;
}

/// Makes the next commit of a node fail.
pub(super) fn inject_error(location: &Location) -> io::Result<()> {
    fs::write(error_marker(&location.state()), "")
}

/// A service is given only its directory, so a file beside that carries the fault.
fn error_marker(directory: &Path) -> PathBuf {
    directory.with_extension("error")
}

pub(super) fn candidate<D: Inspect>() -> Candidate<D::Contents> {
    fn wrapped<D: DiskService>(state: &dyn Any) -> Option<&Wrapped<D>> {
        state.downcast_ref()
    }
    Candidate {
        build: Build::of::<OnDisk<Wrapped<D>>>(),
        count: |state| wrapped::<D>(state).map(|it| it.count),
        rewrite: rewrite::<OnDisk<D>>,
        state: |state| {
            let Wrapped { count, service, .. } = wrapped::<D>(state)?;
            let contents = service.contents().map_err(|error| format!("`contents`: {error}"));
            Some(contents.map(|state| Counted { count: *count, state }))
        },
    }
}

/// A service that also counts its commands. The count is a row of the metadata, and the first part
/// of a view.
struct Wrapped<D> {
    /// Fields are dropped in this order.
    _before_close: Image,
    service: D,
    _after_close: Restore,
    directory: PathBuf,
    count: u64,
    has_loaded_count: bool,
}

struct Image(PathBuf);
struct Restore(PathBuf);

impl Drop for Image {
    fn drop(&mut self) {
        check(copy(&self.0, &self.0.with_extension("image")));
    }
}

impl Drop for Restore {
    fn drop(&mut self) {
        let image = self.0.with_extension("image");
        check(fs::remove_dir_all(&self.0).and_then(|()| fs::rename(image, &self.0)));
    }
}

fn check(result: io::Result<()>) {
    assert!(result.is_ok() || thread::panicking(), "cannot simulate a crash: {result:?}");
}

fn copy(source: &Path, target: &Path) -> io::Result<()> {
    fs::create_dir(target)?;
    for entry in fs::read_dir(source)? {
        let entry = entry?;
        let (source, target) = (entry.path(), target.join(entry.file_name()));
        if entry.file_type()?.is_dir() {
            copy(&source, &target)?;
        } else {
            fs::copy(source, target)?;
        }
    }
    Ok(())
}

impl<D: DiskService> DiskService for Wrapped<D> {
    const VERSION: u32 = D::VERSION;
    type Command = D::Command;
    type Reply = (u64, D::Reply);
    type View = iter::Chain<iter::Once<Result<Vec<u8>, DiskError>>, D::View>;

    fn open(directory: &Path) -> Result<Self, DiskError> {
        let service = D::open(directory)?;
        let count = match service.metadata()?.into_iter().find(|(key, _)| key == COUNT_KEY) {
            Some((_, value)) => u64::from_le_bytes(value[..].try_into()?),
            None => 0,
        };
        Ok(Self {
            _before_close: Image(directory.to_owned()),
            service,
            _after_close: Restore(directory.to_owned()),
            directory: directory.to_owned(),
            count,
            has_loaded_count: false,
        })
    }

    fn applied(&self) -> Result<u64, DiskError> {
        self.service.applied()
    }

    fn metadata(&self) -> Result<Vec<MetadataRow>, DiskError> {
        let mut rows = self.service.metadata()?;
        rows.retain(|(key, _)| key != COUNT_KEY);
        Ok(rows)
    }

    fn apply(&mut self, command: D::Command, context: Context) -> Result<Self::Reply, DiskError> {
        self.count += 1;
        Ok((self.count, self.service.apply(command, context)?))
    }

    fn commit(&mut self, commit: &Commit) -> Result<(), DiskError> {
        if fs::remove_file(error_marker(&self.directory)).is_ok() {
            return Err(INJECTED.into());
        }
        let mut commit = commit.clone();
        commit.metadata.push((COUNT_KEY.to_vec(), Some(self.count.to_le_bytes().to_vec())));
        self.service.commit(&commit)
    }

    fn view(&self) -> Result<Self::View, DiskError> {
        Ok(iter::once(Ok(self.count.to_le_bytes().to_vec())).chain(self.service.view()?))
    }

    fn load(&mut self, part: &[u8]) -> Result<(), DiskError> {
        if self.has_loaded_count {
            return self.service.load(part);
        }
        (self.count, self.has_loaded_count) = (u64::from_le_bytes(part.try_into()?), true);
        Ok(())
    }

    fn next_timer(&self) -> Option<Duration> {
        self.service.next_timer()
    }

    fn on_timer(&mut self, context: Context) -> Result<(), DiskError> {
        self.service.on_timer(context)?;
        assert!(self.next_timer().is_none_or(|due| due > context.time), "{TIMER_STUCK}");
        Ok(())
    }
}
