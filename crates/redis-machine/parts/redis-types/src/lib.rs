#![doc = include_str!("../README.md")]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]
#![allow(clippy::len_without_is_empty, reason = "the commands need only the lengths")]

pub mod float;
pub mod geohash;
pub mod map;
pub mod packed;
pub mod registers;
pub mod score;
pub mod stream;
pub mod varint;

mod error;
pub use error::{Error, WRONG_TYPE};

mod fnv;
pub use fnv::hash;
