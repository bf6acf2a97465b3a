#![doc = include_str!("../README.md")]
#![no_std]

#[doc(no_inline)]
pub use consistency::*;
