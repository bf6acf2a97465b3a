#![doc = include_str!("../README.md")]
#![no_std]
#![cfg_attr(not(test), deny(clippy::unwrap_used, clippy::expect_used, clippy::panic))]
#![deny(clippy::disallowed_methods, clippy::disallowed_types)]

extern crate alloc;
#[cfg(any(feature = "std", test))]
extern crate std;

mod equations;

mod error;
pub use error::{Flaw, Limit, Shortfall, StrategyError};

mod evaluate;
pub use evaluate::naor_wool_bound;

mod exact;
pub use exact::Exact;

mod fraction;
pub use fraction::Fraction;

mod greedy;

mod metric;

mod model;

mod optimum;
pub use optimum::{Certificate, LimitPrices, Metrics, Optimum, Strategy};

mod oracle;

mod program;
pub use program::{Program, optimize};

mod question;
pub use question::{Costs, Limits, Objective, Question, ReadFractionError, ReadFractions};

mod restricted;

pub mod search;

mod simplex;

mod solve;

mod verify;
pub use verify::Verified;
