//! The functions that a library registers while it is loaded.

use std::collections::BTreeMap;

use crate::Value;

/// The metadata of a registered function.
#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Function {
    /// The name that `FCALL` uses.
    pub name: Box<str>,
    /// The description that `FUNCTION LIST` shows.
    pub description: Option<Box<str>>,
    /// The flags, such as `no-writes`.
    pub flags: Vec<&'static str>,
}

/// The functions of one library.
#[derive(Debug, Default)]
pub struct Registry {
    /// The functions, in the order of their registration.
    pub functions: Vec<Function>,
    /// The Lua function for each name.
    pub callbacks: BTreeMap<Box<str>, Value>,
}
