//! [guide]: crate::docs::guide
//!
#![doc = include_str!("../README.md")]
#![no_std]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

extern crate alloc;
#[cfg(any(feature = "std", test))]
extern crate std;

mod command;
pub use command::{Command, Operation};

mod config;
pub use config::{Config, ConfigError};

mod display;

#[cfg(any(doc, doctest))]
pub mod docs;

mod frozen;

mod machine;
pub use machine::Machine;

mod process;
pub use process::Kv;

mod reply;
pub use reply::{Applied, Rejection, Reply};

mod request;
pub use request::{Ask, Event, Refusal, Request};

mod session;
pub use session::SessionId;
