//! Workload mixes for swarm testing: the commands that a seed favours, and its operator's pace.

use core::time::Duration;

use serde::{Deserialize, Serialize};
use transport::environment::Choose;

/// The weight of a frequent kind in [`Mix::swarm`]. A rare kind has the weight 1.
const FREQUENT: u32 = 4;

/// The relative frequencies of the kinds of a command or action, which are numbered from zero. The
/// default is uniform.
///
/// If every seed draws uniformly from many kinds, two particular kinds rarely interact. A mix per
/// seed makes a few kinds frequent.
///
/// ```
/// use simulator::{Mix, Tape};
/// let commands = ["get", "set", "delete", "append", "expire", "rename", "copy", "sort"];
/// let mix = Mix::favoured(&mut Tape::seeded_stream(7, 2), commands.len());
/// let command = commands[mix.draw(&mut Tape::seeded(7), commands.len())];
/// # assert!(commands.contains(&command));
/// ```
#[derive(Clone, Debug, Default, Deserialize, Eq, PartialEq, Serialize)]
#[serde(default, deny_unknown_fields)]
pub struct Mix {
    /// The preferred kinds, each with its weight.
    weights: Vec<(usize, u32)>,
    /// The weight of a uniform draw among all kinds.
    uniform: u32,
}

impl Mix {
    /// Draws a mix in which three to six kinds make up half of the draws. The other half is
    /// uniform.
    pub fn favoured(choices: &mut impl Choose, kinds: usize) -> Self {
        let count = kinds.min(3 + choices.choose(4) as usize);
        let mut others: Vec<usize> = (0..kinds).collect();
        let mut take = || others.swap_remove(choices.choose(others.len() as u64) as usize);
        let weights = (0..count).map(|_| (take(), 1)).collect();
        Self { weights, uniform: count as u32 }
    }

    /// Draws a mix in which each kind is independently absent, rare or frequent. If all are absent,
    /// the mix is uniform.
    pub fn swarm(choices: &mut impl Choose, kinds: usize) -> Self {
        let weights = (0..kinds).map(|kind| (kind, [0, 1, FREQUENT][choices.choose(3) as usize]));
        Self { weights: weights.filter(|&(_, weight)| weight > 0).collect(), uniform: 0 }
    }

    /// Draws a kind below `kinds`, or zero if there are none.
    pub fn draw(&self, choices: &mut impl Choose, kinds: usize) -> usize {
        // A mix from a file may name kinds that no longer exist.
        let weights = self.weights.iter().filter(|&&(kind, _)| kind < kinds);
        let preferred: u64 = weights.clone().map(|&(_, weight)| u64::from(weight)).sum();

        let mut point = choices.choose(preferred + u64::from(self.uniform));
        for &(kind, weight) in weights {
            match point.checked_sub(weight.into()) {
                Some(rest) => point = rest,
                None => return kind,
            }
        }
        choices.choose(kinds as u64) as usize
    }
}

/// The pace of a simulated operator, and the [`Mix`] of its actions. By default the actions are
/// uniform and half a second apart.
///
/// ```
/// use simulator::{OperatorPlan, Tape};
/// let actions = ["transfer", "add a node", "remove a node"];
/// let plan = OperatorPlan::swarm(&mut Tape::seeded_stream(7, 2), actions.len(), 4_000_000_000);
/// let mut run = Tape::seeded(7); // in a workload: its `WorkloadContext`
/// let (pause, action) = (plan.pause(&mut run), actions[plan.action(&mut run, actions.len())]);
/// assert!(pause.as_secs() < 2 && actions.contains(&action));
/// ```
#[derive(Clone, Debug, Deserialize, Eq, PartialEq, Serialize)]
#[serde(deny_unknown_fields)]
pub struct OperatorPlan {
    /// The mean time between two actions.
    pause_ns: u64,
    mix: Mix,
}

impl OperatorPlan {
    /// Draws a pace of 5 to 200 actions in the chaos phase, and a [`Mix::swarm`] of `actions`
    /// kinds.
    pub fn swarm(choices: &mut impl Choose, actions: usize, chaos_ns: u64) -> Self {
        let count = [5, 15, 50, 200][choices.choose(4) as usize];
        Self { pause_ns: chaos_ns / count, mix: Mix::swarm(choices, actions) }
    }

    /// Draws the time until the next action. The choice zero is the longest, so that a shrunk run
    /// has few actions.
    pub fn pause(&self, choices: &mut impl Choose) -> Duration {
        let longest_ns = self.pause_ns.saturating_mul(2).max(1);
        Duration::from_nanos(longest_ns - choices.choose(longest_ns))
    }

    /// Draws the next action, a number below `actions`.
    pub fn action(&self, choices: &mut impl Choose, actions: usize) -> usize {
        self.mix.draw(choices, actions)
    }
}

impl Default for OperatorPlan {
    fn default() -> Self {
        Self { pause_ns: 500_000_000, mix: Mix::default() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Tape;

    fn histogram(mix: &Mix, kinds: usize) -> Vec<u32> {
        let mut tape = Tape::seeded(1).unrecorded();
        let mut counts = vec![0; kinds];
        (0..6_000).for_each(|_| counts[mix.draw(&mut tape, kinds)] += 1);
        counts
    }

    #[test]
    fn favoured_kinds_get_half_of_draws() {
        for seed in 0..20 {
            let counts = histogram(&Mix::favoured(&mut Tape::seeded(seed), 100), 100);
            let favoured: Vec<u32> = counts.iter().copied().filter(|&count| count > 300).collect();
            assert!((3..=6).contains(&favoured.len()), "{counts:?}");
            assert!((2_900..3_400).contains(&favoured.iter().sum::<u32>()), "{counts:?}");
            assert!(!counts.contains(&0), "every other kind still occurs");
        }
    }

    #[test]
    fn swarm_sometimes_omits_each_kind() {
        let mixes = (0..30).map(|seed| histogram(&Mix::swarm(&mut Tape::seeded(seed), 3), 3));
        let histograms: Vec<Vec<u32>> = mixes.collect();
        for kind in 0..3 {
            assert!(histograms.iter().any(|counts| counts[kind] == 0));
            assert!(histograms.iter().any(|counts| counts[kind] > 3_000));
        }
    }

    #[test]
    fn draw_ignores_out_of_range_kinds() {
        let mut tape = Tape::seeded(3);
        let larger_mix = Mix::favoured(&mut tape, 50);
        assert!(!histogram(&larger_mix, 2).contains(&0));
        assert!(!histogram(&Mix::default(), 4).contains(&0));
        assert_eq!(Mix::favoured(&mut tape, 0).draw(&mut tape, 0), 0);
    }
}
