//! The partial store: rules, random schedules, invalid input and serialization.

mod harness;

mod invalid_input;
mod random;
mod rules;
#[cfg(feature = "serde")]
mod serde;
