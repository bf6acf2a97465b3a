//! [formats]: crate::docs::formats
//! [guarantees]: crate::docs::guarantees
//! [identity]: crate::docs::identity
//! [lost disk]: crate::docs::lost_disk
//! [running]: crate::docs::running
//!
#![doc = include_str!("../README.md")]

mod access;

mod alarm;
pub use alarm::Alarm;

mod atomic_file;
pub use atomic_file::AtomicFile;

pub mod bootstrap;

mod config;
pub use config::Config;

mod core;

mod data_directory;

#[cfg(any(doc, doctest))]
pub mod docs;

mod entry_file;

mod error;
pub use error::{Error, ErrorSource};

mod event_loop;

mod files;

mod handler;
pub use handler::Handler;

mod health;

mod in_use;

#[doc(hidden)]
pub mod internal;

mod lifecycle;
pub use lifecycle::Origin;

mod links;
pub use links::host_of;

mod log;

mod loopback;

mod notice;
pub use notice::Notice;

mod runtime;
pub use runtime::{Refused, Runtime, Unavailable};

mod simulated;

mod sockets;

mod status;
pub use status::{LinkStatus, Status};

mod steps;

mod stopped;
pub use stopped::StoppedLog;

mod tls;
pub use tls::{Stream, Tls, TlsClient};

mod variants;

mod watchdog;

#[doc(no_inline)]
pub use {mio, transport};
