#![doc = include_str!("../README.md")]

#[doc(inline)]
pub use redis_commands::{
    Access, Calls, CallsBuilder, Command, CommandSpec, Eviction, Machine, Member, News, Replies,
    Snapshot, VALUE_BYTES_MAX, commands, find_command,
};

mod node;
pub use node::{
    Answer, Event, Forward, Message, Node, NodeConfig, Refusal, Request, SubscriberCount,
    SubscriptionKind,
};

mod restore;
pub use restore::{Restore, RestoreScan};

#[cfg(feature = "server")]
mod server;
#[cfg(feature = "server")]
pub use server::{Server, ServerConfig, Warning};
