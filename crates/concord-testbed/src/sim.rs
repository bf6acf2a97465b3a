//! Systems behind `concord sim`: each protocol with its workload and invariants, run from a seed.

mod answers;
mod clients;
mod disks;
mod life_cycle;
mod limits;
mod linearizable;
mod quorums;
mod raft_events;
mod rows;
mod runtime_log;
mod simplify;

mod artefact;
pub use artefact::{Artefact, Replayed, hash_text, outline, replay_of};

mod case;
pub use case::{Drawn, Setup};

mod lessons;
pub use lessons::Lesson;

mod seed;
pub use seed::{Faults, Scenario};

mod situations;
pub use situations::Situations;

mod system;
pub use system::{About, Entry, SeedRun, WriteHistory};

mod systems;
pub use systems::Protocol;
pub(crate) use systems::{KvConfig, KvNode};

mod tally;
pub use tally::Tally;
