//! Parser state that persists between events.

use alloc::{collections::BTreeMap, string::String, vec::Vec};

use super::{Annotations, cursor::Place, node::Texts};
use crate::Function;

/// The number of names of unknown fields that are kept.
const NAMES_MAX: usize = 16;

/// The state kept between events.
#[derive(Clone, Debug)]
pub(super) struct Memory {
    pub(super) texts: Texts,
    /// The last function without a variant of its own.
    other: Function,
    /// The names of fields that no event has, as far as they were noted.
    pub(super) other_fields: Vec<String>,
    /// The names of the clients, in the order of their first events.
    pub(super) clients: Vec<String>,
    /// The place of the first name.
    pub(super) first_client: Place,
    /// The numbers of the clients with names.
    numbers: BTreeMap<String, u64>,
    /// Whether a client had a number.
    pub(super) has_numbers: bool,
    /// Whether a transaction was called.
    pub(super) has_calls: bool,
    /// Whether each line is a whole operation. The first event decides.
    pub(super) are_whole: Option<bool>,
    /// Whether times are seconds with a decimal point. The first one decides.
    pub(super) is_in_seconds: Option<bool>,
    /// Faults and nodes, if they are collected.
    pub(super) annotations: Option<Annotations>,
}

impl Default for Memory {
    fn default() -> Self {
        Self {
            texts: Texts::default(),
            other: Function::Txn,
            other_fields: Vec::new(),
            clients: Vec::new(),
            first_client: Place::START,
            numbers: BTreeMap::new(),
            has_numbers: false,
            has_calls: false,
            are_whole: None,
            is_in_seconds: None,
            annotations: None,
        }
    }
}

impl Memory {
    pub(super) fn note(&mut self, names: &[&str]) {
        for name in names.iter().filter(|name| !name.is_empty()) {
            let is_new = !self.other_fields.iter().any(|known| known == name);
            if is_new && self.other_fields.len() < NAMES_MAX {
                self.other_fields.push((*name).into());
            }
        }
    }

    /// Whether an event means what its fields say, so that the next one of its form can be read without its tree.
    pub(super) fn is_plain(&self) -> bool {
        self.clients.is_empty() && self.are_whole != Some(true) && self.is_in_seconds != Some(true)
    }

    /// The number of a client with this name.
    pub(super) fn client(&mut self, name: &str) -> u64 {
        if let Some(number) = self.numbers.get(name) {
            return *number;
        }
        let number = self.clients.len() as u64;
        self.numbers.insert(name.into(), number);
        self.clients.push(name.into());
        number
    }

    pub(super) fn function(&mut self, name: &str) -> Function {
        if self.other.name() != name {
            match Function::from_name(name) {
                Function::Other(_) => self.other = Function::Other(self.texts.share(name)),
                known => return known,
            }
        }
        self.other.clone()
    }
}
