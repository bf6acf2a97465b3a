//! The user's state behind a byte interface.
//!
//! Everything above this module handles encoded commands and is not generic. So a node can forward
//! and reject commands that its build cannot decode, and one simulation can mix two builds.

use std::any::Any;
use std::time::Duration;

use crate::codec::{self, COMMAND_DEPTH_MAX, STATE_DEPTH_MAX};
use crate::{Context, Service};

/// One build of a service.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Build {
    pub(crate) version: u32,
    pub(crate) new: fn() -> Box<dyn Application>,
    /// Decodes the result of [`Application::save`].
    pub(crate) load: Load,
}

type Load = fn(&[u8]) -> Result<Box<dyn Application>, String>;

impl Build {
    pub(crate) fn of<S: Service>() -> Self {
        Self {
            version: S::VERSION,
            new: || Box::new(S::default()),
            load: |bytes| Ok(Box::new(codec::decode::<S>(bytes, STATE_DEPTH_MAX)?)),
        }
    }
}

/// The encoded reply to a command that was applied, or why it cannot be encoded.
pub(crate) type Reply = Result<Vec<u8>, String>;

pub(crate) trait Application: Any + Send {
    /// An error means that the command cannot be decoded, and the state is unchanged.
    fn execute(&mut self, command: &[u8], context: Context) -> Result<Reply, String>;

    fn timer(&self) -> Option<Duration>;

    fn fire_timer(&mut self, context: Context);

    fn save(&self) -> Result<Vec<u8>, String>;
}

impl<S: Service> Application for S {
    fn execute(&mut self, command: &[u8], context: Context) -> Result<Reply, String> {
        let command = codec::decode(command, COMMAND_DEPTH_MAX)?;
        Ok(codec::encode(&self.apply(command, context)))
    }

    fn timer(&self) -> Option<Duration> {
        self.next_timer()
    }

    fn fire_timer(&mut self, context: Context) {
        self.on_timer(context);
    }

    fn save(&self) -> Result<Vec<u8>, String> {
        codec::encode(self)
    }
}
