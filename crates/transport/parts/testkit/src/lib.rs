#![doc = include_str!("../README.md")]

pub mod fixture;

pub mod graphs;

pub mod load;

pub mod network;

pub mod process;

mod random;
pub use random::Random;

pub mod resp;

pub mod sockets;

mod times;
pub use times::times;

pub mod tools;
