//! Behaviour tests, one module per subject, in one test binary so that they are linked once.

mod allocation;
#[cfg(feature = "std")]
mod channel;
mod cluster;
mod context;
mod contract;
mod driver;
mod driver_setup;
mod founding;
#[cfg(feature = "codec")]
mod frames;
mod gate;
mod groups;
mod keepalives;
mod sorted;
#[cfg(feature = "codec")]
mod stream;
