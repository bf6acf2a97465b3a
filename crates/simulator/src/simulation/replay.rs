//! Replays: a minimized run as one line of text.

use std::fmt;
use std::str::{FromStr, SplitWhitespace};

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::scenario::Scenario;
use crate::{Choices, SimulatorError};

/// One run of a [`Test`](crate::Test), which [`Test::replay`](crate::Test::replay) repeats.
///
/// It prints as one line, and parses from it; in serde it is that string. The line names the faults
/// that minimization could not remove, and has a bit in `options` for each remaining
/// [variant](crate::Fault::VARIANTS). The choices at its end may be broken across lines.
///
/// ```
/// use simulator::Replay;
/// let line = "seed=7 faults=crash options=0 clients=1 turns=2 choices=0103";
/// assert_eq!(line.parse::<Replay>()?.to_string(), line);
/// assert!("seed=7".parse::<Replay>().is_err());
/// # Ok::<(), simulator::SimulatorError>(())
/// ```
#[derive(Clone, Debug, Eq)]
pub struct Replay {
    pub(super) scenario: Scenario,
    pub(super) choices: Choices,
    /// Whether minimization could not repeat the failure. It is neither printed nor compared.
    pub(super) is_nondeterministic: bool,
}

impl PartialEq for Replay {
    fn eq(&self, other: &Self) -> bool {
        self.scenario == other.scenario && self.choices == other.choices
    }
}

impl Replay {
    pub(super) fn new(scenario: Scenario, choices: &Choices) -> Self {
        // The text omits trailing zeros, and must parse to an equal value.
        let nonzero = choices.iter().enumerate().filter(|(_, choice)| *choice != 0);
        let length = nonzero.last().map_or(0, |(index, _)| index + 1);
        Self {
            scenario,
            choices: choices.iter().take(length).collect(),
            is_nondeterministic: false,
        }
    }
}

impl fmt::Display for Replay {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Scenario { seed, faults, options, clients, turns } = self.scenario;
        write!(f, "seed={seed} faults={faults} options={options} clients={clients} ")?;
        write!(f, "turns={turns} choices={}", self.choices)
    }
}

impl FromStr for Replay {
    type Err = SimulatorError;

    fn from_str(text: &str) -> Result<Self, SimulatorError> {
        let words = &mut text.split_whitespace();
        let scenario = Scenario {
            seed: next_field(words, "seed")?,
            faults: next_field(words, "faults")?,
            options: next_field(words, "options")?,
            clients: next_field(words, "clients")?,
            turns: next_field(words, "turns")?,
        };

        let mut choices: String = next_field(words, "choices")?;
        choices.extend(words);
        Ok(Self::new(scenario, &choices.parse()?))
    }
}

fn next_field<T: FromStr>(
    words: &mut SplitWhitespace<'_>,
    field: &'static str,
) -> Result<T, SimulatorError> {
    let value = words.next().and_then(|word| word.strip_prefix(field)?.strip_prefix('='));
    value.and_then(|value| value.parse().ok()).ok_or(SimulatorError::MalformedReplay { field })
}

impl Serialize for Replay {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Replay {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(serde::de::Error::custom)
    }
}
