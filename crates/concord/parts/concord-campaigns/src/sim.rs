//! Systems behind `concord sim`: each protocol with its workload and invariants, run from a seed.

pub use concord_harness::case::{Drawn, Setup};
pub use concord_harness::faults::Faults;
pub use concord_harness::outline::{final_states, outline};
pub use concord_harness::situations::Situations;
pub use concord_harness::system::{About, Entry, SeedRun, WriteHistory};
pub use concord_harness::tally::Tally;
pub use concord_models::lessons::Lesson;
use concord_models::rows;

mod life_cycle;
pub use life_cycle::enumerate;

mod simplify;

mod artefact;
pub use artefact::{Artefact, Replayed, hash_text, replay_of};

mod seed;
pub use seed::Scenario;

mod systems;
pub use systems::Protocol;
