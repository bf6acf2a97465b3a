//! The user's state behind a byte interface.
//!
//! Everything above this module handles encoded commands and is not generic. So a node can forward
//! and reject commands that its build cannot decode, and one simulation can mix two builds.

use std::any::Any;
use std::io::{Read, Write};
use std::path::Path;
use std::time::Duration;

use crate::codec::{self, COMMAND_DEPTH_MAX, Shape};
use crate::entry::ENTRY_VERSION;
use crate::error::Halt;
use crate::{Commit, Context, DiskError, DiskService, MetadataRow, Replicated, Service};

/// One build of a service. It is public only for the hidden methods of [`Replicated`].
#[derive(Clone, Copy, Debug)]
pub struct Build {
    pub(crate) version: u32,
    pub(crate) kind: Kind,
    /// The newest entry version that it supports. Only tests deviate from [`ENTRY_VERSION`].
    pub(crate) entry_version: u32,
}

#[derive(Clone, Copy, Debug)]
pub(crate) enum Kind {
    Memory { new: fn() -> Box<dyn InMemory>, load: Load },
    Disk(Open),
}

/// Decodes the result of [`InMemory::save`], and ignores unknown fields.
pub(crate) type Load = fn(&mut dyn Read) -> Result<Box<dyn InMemory>, String>;
pub(crate) type Open = fn(&Path) -> Result<Box<dyn Database>, DiskError>;
pub(crate) type Parts = Box<dyn Iterator<Item = Result<Vec<u8>, DiskError>> + Send>;

impl Build {
    pub(crate) fn of<S: Replicated>() -> Self {
        S::replicated_build()
    }

    pub(crate) fn in_memory<S: Service>() -> Self {
        let kind = Kind::Memory {
            new: || Box::new(S::default()),
            load: |reader| Ok(Box::new(codec::read::<S>(reader)?)),
        };
        Self { version: S::VERSION, kind, entry_version: ENTRY_VERSION }
    }

    pub(crate) fn on_disk<D: DiskService>() -> Self {
        let kind = Kind::Disk(|directory| Ok(Box::new(DiskAdapter(D::open(directory)?))));
        Self { version: D::VERSION, kind, entry_version: ENTRY_VERSION }
    }
}

/// The reply to a command that was applied.
pub(crate) struct Reply {
    /// Its encoding, or why it has none.
    pub(crate) encoded: Result<Vec<u8>, String>,
    /// For the replay check, which only a state in memory has.
    pub(crate) fingerprint: Option<u64>,
}

pub(crate) trait Application: Send {
    /// The user's value, for queries.
    fn state(&self) -> &dyn Any;

    /// `index` is the log index, which errors name.
    fn execute(&mut self, index: u64, command: &[u8], context: Context) -> Result<Reply, Halt>;

    fn timer(&self) -> Option<Duration>;

    fn fire_timer(&mut self, index: u64, context: Context) -> Result<(), Halt>;
}

pub(crate) trait InMemory: Application {
    /// Fails if the state would not survive a serialization round trip.
    fn check(&self) -> Result<(), String>;

    fn save(&self, writer: &mut dyn Write) -> Result<(), String>;

    fn custom_digest(&self) -> Option<u64>;

    /// See [`codec::digest`]. Returns `None` if the state cannot be serialized.
    fn default_digest(&self, only: Option<&Shape>) -> Option<(u64, Shape)>;

    /// The shape of the `Default` state. It depends only on the build, so no divergence changes it.
    fn initial_shape(&self) -> Shape;
}

/// The storage methods of [`DiskService`].
pub(crate) trait Database: Application {
    fn applied(&self) -> Result<u64, DiskError>;

    fn metadata(&self) -> Result<Vec<MetadataRow>, DiskError>;

    fn commit(&mut self, commit: &Commit) -> Result<(), DiskError>;

    fn view(&self) -> Result<Parts, DiskError>;

    fn load(&mut self, part: &[u8]) -> Result<(), DiskError>;

    fn digest(&mut self) -> Result<Option<u64>, DiskError>;
}

fn decode_error(index: u64) -> impl FnOnce(String) -> Halt {
    move |cause| Halt::Undecodable { index, cause }
}

impl<S: Service> Application for S {
    fn state(&self) -> &dyn Any {
        self
    }

    fn execute(&mut self, index: u64, command: &[u8], context: Context) -> Result<Reply, Halt> {
        let command = codec::decode(command, COMMAND_DEPTH_MAX).map_err(decode_error(index))?;
        let reply = self.apply(command, context);
        Ok(Reply { encoded: codec::encode(&reply), fingerprint: codec::reply_fingerprint(&reply) })
    }

    fn timer(&self) -> Option<Duration> {
        self.next_timer()
    }

    fn fire_timer(&mut self, _: u64, context: Context) -> Result<(), Halt> {
        self.on_timer(context);
        Ok(())
    }
}

impl<S: Service> InMemory for S {
    fn check(&self) -> Result<(), String> {
        codec::check(self)
    }

    fn save(&self, writer: &mut dyn Write) -> Result<(), String> {
        codec::write(self, writer)
    }

    fn custom_digest(&self) -> Option<u64> {
        self.digest()
    }

    fn default_digest(&self, only: Option<&Shape>) -> Option<(u64, Shape)> {
        codec::digest(self, only)
    }

    fn initial_shape(&self) -> Shape {
        codec::digest(&S::default(), None).map(|(_, shape)| shape).unwrap_or_default()
    }
}

struct DiskAdapter<D>(D);

fn apply_error(index: u64) -> impl FnOnce(DiskError) -> Halt {
    move |error| Halt::database(format_args!("apply log entry {index}"), &*error)
}

impl<D: DiskService> Application for DiskAdapter<D> {
    fn state(&self) -> &dyn Any {
        &self.0
    }

    fn execute(&mut self, index: u64, command: &[u8], context: Context) -> Result<Reply, Halt> {
        let command = codec::decode(command, COMMAND_DEPTH_MAX).map_err(decode_error(index))?;
        let reply = self.0.apply(command, context).map_err(apply_error(index))?;
        Ok(Reply { encoded: codec::encode(&reply), fingerprint: None })
    }

    fn timer(&self) -> Option<Duration> {
        self.0.next_timer()
    }

    fn fire_timer(&mut self, index: u64, context: Context) -> Result<(), Halt> {
        self.0.on_timer(context).map_err(apply_error(index))
    }
}

impl<D: DiskService> Database for DiskAdapter<D> {
    fn applied(&self) -> Result<u64, DiskError> {
        self.0.applied()
    }

    fn metadata(&self) -> Result<Vec<MetadataRow>, DiskError> {
        self.0.metadata()
    }

    fn commit(&mut self, commit: &Commit) -> Result<(), DiskError> {
        self.0.commit(commit)
    }

    fn view(&self) -> Result<Parts, DiskError> {
        Ok(Box::new(self.0.view()?))
    }

    fn load(&mut self, part: &[u8]) -> Result<(), DiskError> {
        self.0.load(part)
    }

    fn digest(&mut self) -> Result<Option<u64>, DiskError> {
        self.0.digest()
    }
}
