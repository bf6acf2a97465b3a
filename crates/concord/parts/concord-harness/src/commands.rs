//! Skewed command selection: in each run, a few (command, key) pairs make up half of the traffic.

use simulator::Mix;
use transport::environment::Choose;

/// The command generator of a run. Its distribution is chosen on first use.
#[derive(Default)]
pub struct Commands(Option<Mix>);

/// The indexes of a selected command and its key.
pub struct Drawn {
    /// The kind of command.
    pub kind: u64,
    /// The key.
    pub key: u64,
}

impl Commands {
    /// Draws one of `kinds` commands, for one of `keys` keys.
    pub fn draw(&mut self, kinds: u64, keys: u64, choices: &mut impl Choose) -> Drawn {
        let pairs = (kinds * keys) as usize;
        let mix = self.0.get_or_insert_with(|| Mix::favoured(choices, pairs));
        let pair = mix.draw(choices, pairs) as u64;
        Drawn { kind: pair / keys, key: pair % keys }
    }
}
