#![doc = include_str!("../README.md")]

mod calls;
pub use calls::{Calls, CallsBuilder};

mod eviction;
pub use eviction::Eviction;

#[doc(hidden)]
pub mod internal;

mod machine;
pub use machine::{
    Access, Command, CommandSpec, Digest, Machine, Publication, Snapshot, VALUE_BYTES_MAX,
    commands, find_command,
};

mod member;
pub use member::Member;

mod endpoint;
pub use endpoint::Endpoint;

mod reply;
pub use reply::Replies;
