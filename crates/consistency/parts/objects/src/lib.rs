#![doc = include_str!("../README.md")]
#![no_std]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

extern crate alloc;
#[cfg(test)]
extern crate std;

mod value;
pub use value::{Value, write_json_text};

mod operation;
pub use operation::{Completion, Moment, Operation, OperationId, ProcessId};

mod model;
pub use model::{Model, Role, Shape};

mod specification;
pub use specification::Specification;

mod tally;
pub use tally::Tally;

mod nondeterministic;
pub use nondeterministic::{Nondeterministic, NondeterministicModel};

mod register;
pub use register::{CasRegister, Register, RegisterCall, RegisterInput, RegisterOutput};

mod consistency;
pub use consistency::Consistency;

mod limits;
pub use limits::Limits;

mod verdict;
pub use verdict::{Linearization, UnknownReason, Verdict, Violation};

mod every_order;
pub use every_order::{OPERATIONS_MAX, check_every_order};
