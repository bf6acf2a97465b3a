//! Models behind `concord explore`: small clusters with their clients and invariants.

mod cluster;
mod paxos;
mod raft;
mod registers;

mod snapshot;
pub use snapshot::describe_cut;

mod run;
pub use run::{Bounds, Found, KeepGoing, Run, Scene, Verdict};

mod systems;
pub use systems::System;

mod text;
pub use text::{hanging, wrap};

pub mod weaknesses;
