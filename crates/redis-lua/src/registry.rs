//! The functions that a library registers while it is loaded.

use std::collections::BTreeMap;

use crate::Value;

#[derive(Clone, Debug, Eq, PartialEq)]
pub struct Function {
    pub name: Box<str>,
    pub description: Option<Box<str>>,
    pub flags: Vec<&'static str>,
}

/// The functions of one library.
#[derive(Debug, Default)]
pub struct Registry {
    /// In the order of their registration.
    pub functions: Vec<Function>,
    pub callbacks: BTreeMap<Box<str>, Value>,
}
