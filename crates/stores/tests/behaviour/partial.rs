//! The partial store: rules, random schedules, invalid input and serialization.

mod world;

mod hostile;
mod random;
mod rules;
#[cfg(feature = "serde")]
mod serde;
