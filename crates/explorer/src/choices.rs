//! Nondeterministic choices: records the choices made in one step, so that the alternatives can be
//! enumerated.

use core::panic::Location;

use transport::environment::Choose;

/// A call of `choose`: its place in the source code, and the number of alternatives.
#[derive(Clone, Copy, Debug, Eq, Ord, PartialEq, PartialOrd)]
pub(crate) struct Draw {
    /// `None` for the combined choices of a node's first step.
    pub(crate) site: Option<&'static Location<'static>>,
    pub(crate) choices: u64,
}

/// A source of choices that replays a fixed sequence (the *script*), and then always returns 0.
#[derive(Clone, Debug, Default)]
pub(crate) struct Tape {
    script: Vec<u64>,
    pub(crate) drawn: Vec<Draw>,
}

impl Tape {
    pub(crate) const fn new(script: Vec<u64>) -> Self {
        Self { script, drawn: Vec::new() }
    }

    /// A script that follows this one up to index `at`, and then takes `choice`.
    pub(crate) fn branch(&self, at: usize, choice: u64) -> Vec<u64> {
        let mut script = self.script.clone();
        script.resize(at, 0);
        script.push(choice);
        script
    }

    /// The scripted choices; empty if all were 0.
    pub(crate) fn into_script(self) -> Vec<u64> {
        self.script
    }
}

impl Choose for Tape {
    fn choose(&mut self, n: u64) -> u64 {
        if n < 2 {
            return 0;
        }
        let choice = self.script.get(self.drawn.len()).copied().unwrap_or(0);
        self.drawn.push(Draw { site: Some(Location::caller()), choices: n });
        choice.min(n - 1)
    }
}
