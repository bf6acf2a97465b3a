#![doc = include_str!("../README.md")]

mod calls;
pub use calls::{Calls, CallsBuilder};

mod lua;

mod machine;
pub use machine::{
    Access, Command, CommandSpec, Machine, News, Snapshot, VALUE_BYTES_MAX, commands, find_command,
};
#[cfg(feature = "server")]
pub(crate) use machine::{EVENT_CHANNELS, glob_matches};

mod member;
pub use member::Member;

mod node;
pub use node::{
    Answer, Event, Eviction, Forward, Message, Node, NodeConfig, Refusal, Request, SubscriberCount,
    SubscriptionKind,
};

mod reply;
pub use reply::Replies;

mod restore;
pub use restore::{Restore, RestoreScan};

#[cfg(feature = "server")]
mod server;
#[cfg(feature = "server")]
pub use server::{Server, ServerConfig, Warning};
