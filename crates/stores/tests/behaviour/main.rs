//! Behaviour tests of the stores and CRDTs, in one test binary.

mod crdt;
#[cfg(feature = "codec")]
mod event_loop;
mod eventual;
#[cfg(feature = "codec")]
mod founding;
mod groups;
mod load;
#[cfg(feature = "serde")]
mod log_size;
#[cfg(feature = "codec")]
mod messages;
mod partial;
mod registers;
#[cfg(feature = "codec")]
mod short_lived;
#[cfg(feature = "codec")]
mod slow_links;
mod stored;
mod strong;
#[cfg(feature = "codec")]
mod typed;
