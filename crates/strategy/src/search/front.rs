//! The Pareto front of the systems visited so far.
//!
//! Metrics that differ by less than a relative 10^-9 count as equal, to absorb rounding. Among
//! systems with equal metrics, the first one with the fewest gates (operators in its expression) is
//! kept.

use alloc::vec::Vec;
use core::cmp::Ordering;

/// The number of compared scores: load, latency, network load, resilience shortfall and
/// unavailability. Smaller is better.
pub(super) const SCORE_COUNT: usize = 5;

pub(super) type Scores = [f64; SCORE_COUNT];

/// The tolerance for equal scores, relative to the greater of the two.
const TOLERANCE: f64 = 1e-9;

/// Compares two scores within the tolerance.
fn compare(one: f64, other: f64) -> Ordering {
    if (one - other).abs() <= TOLERANCE * one.abs().max(other.abs()) {
        return Ordering::Equal;
    }
    one.total_cmp(&other)
}

/// Whether `one` is no worse than `other` in every score.
pub(super) fn covers(one: &Scores, other: &Scores) -> bool {
    let mut both = one.iter().zip(other);
    both.all(|(one, other)| compare(*one, *other).is_le())
}

/// Compares two systems lexicographically, starting with the scores in `order`.
pub(super) fn rank(one: &Scores, other: &Scores, order: [usize; 3]) -> Ordering {
    let mut scores = order.into_iter().chain(3..SCORE_COUNT);
    let differing = scores.find_map(|at| {
        let order = compare(*one.get(at)?, *other.get(at)?);
        order.is_ne().then_some(order)
    });
    differing.unwrap_or(Ordering::Equal)
}

/// A member of the front.
#[derive(Debug)]
pub(super) struct Member<T> {
    pub(super) scores: Scores,
    pub(super) gates: u8,
    pub(super) system: T,
}

/// The Pareto front, or only its best member.
#[derive(Debug)]
pub(super) struct Front<T> {
    pub(super) members: Vec<Member<T>>,
    keeps_all: bool,
    order: [usize; 3],
}

impl<T> Front<T> {
    pub(super) const fn new(keeps_all: bool, order: [usize; 3]) -> Self {
        Self { members: Vec::new(), keeps_all, order }
    }

    /// Whether a system can be pruned, given lower bounds on its scores.
    pub(super) fn has_better(&self, scores: &Scores) -> bool {
        self.members.iter().any(|member| {
            if self.keeps_all {
                return covers(&member.scores, scores);
            }
            rank(&member.scores, scores, self.order).is_le()
        })
    }

    /// The highest objective value with which a system can still enter the front, or infinity if
    /// there is no limit.
    pub(super) fn ceiling(&self) -> f64 {
        match self.members.first() {
            Some(best) if !self.keeps_all => {
                let [objective, ..] = self.order;
                best.scores
                    .get(objective)
                    .map_or(f64::INFINITY, |best| best * (1.0 + 4.0 * TOLERANCE))
            }
            _ => f64::INFINITY,
        }
    }

    /// Adds the member, unless others are as good, and drops those that it dominates.
    pub(super) fn offer(&mut self, new: Member<T>) {
        let is_beaten = self.members.iter().any(|member| {
            let is_behind = if self.keeps_all {
                covers(&member.scores, &new.scores)
            } else {
                rank(&member.scores, &new.scores, self.order).is_le()
            };
            let is_same =
                covers(&member.scores, &new.scores) && covers(&new.scores, &member.scores);
            is_behind && !(is_same && new.gates < member.gates)
        });
        if is_beaten {
            return;
        }

        if self.keeps_all {
            self.members.retain(|member| !covers(&new.scores, &member.scores));
        } else {
            self.members.clear();
        }
        self.members.push(new);
    }

    /// The members, the best first.
    pub(super) fn sorted(mut self) -> Vec<Member<T>> {
        let order = self.order;
        // Sorts by plain numbers, because comparing with a tolerance is not transitive.
        self.members.sort_by(|one, other| {
            let scores = order.into_iter().chain(3..SCORE_COUNT);
            let mut compared = scores.map(|at| {
                let pair = one.scores.get(at).zip(other.scores.get(at));
                pair.map_or(Ordering::Equal, |(one, other)| one.total_cmp(other))
            });
            compared.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        });

        if let Some(best) = self.members.iter().enumerate().reduce(|best, next| {
            if rank(&next.1.scores, &best.1.scores, order).is_lt() { next } else { best }
        }) {
            let best = best.0;
            if let Some(front) = self.members.get_mut(..=best) {
                front.rotate_right(1);
            }
        }
        self.members
    }
}
