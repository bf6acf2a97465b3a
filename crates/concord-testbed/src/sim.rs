//! Systems behind `concord sim`: each protocol with its workload and invariants, run from a seed.

use concord_models::rows;

mod answers;
mod clients;
mod commands;
mod disks;
mod life_cycle;
mod limits;
mod linearizable;
mod nested;
mod quorums;
mod raft_checks;
mod raft_events;
mod runtime_log;
mod simplify;
mod violations;
mod witness;

mod artefact;
pub use artefact::{Artefact, Replayed, hash_text, replay_of};

mod case;
pub use case::{Drawn, Setup};

mod lessons;
pub use lessons::Lesson;

mod outline;
pub use outline::{final_states, outline};

mod seed;
pub use seed::{Faults, Scenario};

mod situations;
pub use situations::Situations;

mod system;
pub use system::{About, Entry, SeedRun, WriteHistory};

mod systems;
pub use systems::Protocol;

mod tally;
pub use tally::Tally;
