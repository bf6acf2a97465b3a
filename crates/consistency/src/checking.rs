#![doc = include_str!("../docs/checking.md")]

#[allow(unused_imports, reason = "the links of the page resolve through it")]
use crate::*;
