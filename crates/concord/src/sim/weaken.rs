//! Bug injection (`--weaken`): the bugs of `concord explore`, in a simulation campaign.

use concord_campaigns::sim::Protocol;
use concord_models::explore::{System, weaknesses, wrap};

use crate::exit::BadInput;
use crate::say::say;

/// The protocol that has the bug `name`. It must be among the `chosen` ones.
pub(super) fn protocol(name: &str, chosen: &[Protocol]) -> Result<Protocol, BadInput> {
    let Some((system, _)) = weaknesses::find(name) else {
        let names = weaknesses::unknown(name, systems(chosen));
        let message = format!("{names}\n`concord sim --weaken` describes them.");
        return Err(BadInput::at("--weaken", message));
    };
    let protocol = chosen.iter().find(|protocol| protocol.name() == system.name());
    let misplaced = || BadInput::at("--weaken", format!("`{name}` belongs to {}", system.name()));
    protocol.copied().ok_or_else(misplaced)
}

/// Prints the bugs of the `chosen` protocols, each with the safety check that it disables.
pub(super) fn list(chosen: &[Protocol]) {
    for system in systems(chosen) {
        say!("{}:", system.name());
        for weakness in weaknesses::of(system) {
            say!("  {}", weakness.name);
            wrap(weakness.check, 74).iter().for_each(|line| say!("      {line}"));
        }
    }
    say!("Inject a bug into raft, paxos, strong or snapshot: concord sim --weaken NAME");
}

/// The `chosen` protocols that have injected bugs.
fn systems(chosen: &[Protocol]) -> impl Iterator<Item = System> {
    let is_chosen = |system: &System| chosen.iter().any(|it| it.name() == system.name());
    System::ALL.into_iter().filter(is_chosen)
}
