//! The Pareto front of the systems visited so far.
//!
//! Metrics that differ by less than a relative 10^-9 count as equal, to absorb rounding. Of systems
//! with equal metrics, the earliest with the fewest gates is kept.

use alloc::vec::Vec;
use core::cmp::Ordering;

/// Load, latency, network load, the shortfall of resilience, and unavailability: smaller is better.
pub(super) const FIGURES: usize = 5;

pub(super) type Figures = [f64; FIGURES];

/// The tolerance for equal figures, relative to the greater of the two.
const EQUAL: f64 = 1e-9;

/// Compares two figures, with the tolerance.
fn compare(one: f64, other: f64) -> Ordering {
    if (one - other).abs() <= EQUAL * one.abs().max(other.abs()) {
        return Ordering::Equal;
    }
    one.total_cmp(&other)
}

/// Whether `one` is worse than `other` in no figure.
pub(super) fn covers(one: &Figures, other: &Figures) -> bool {
    let mut both = one.iter().zip(other);
    both.all(|(one, other)| compare(*one, *other).is_le())
}

/// Compares two systems by their figures in this order.
pub(super) fn rank(one: &Figures, other: &Figures, order: [usize; 3]) -> Ordering {
    let mut figures = order.into_iter().chain(3..FIGURES);
    let differing = figures.find_map(|at| {
        let order = compare(*one.get(at)?, *other.get(at)?);
        order.is_ne().then_some(order)
    });
    differing.unwrap_or(Ordering::Equal)
}

/// A member of the front.
#[derive(Debug)]
pub(super) struct Member<T> {
    pub(super) figures: Figures,
    pub(super) gates: u8,
    pub(super) system: T,
}

/// The front, or its best member alone.
#[derive(Debug)]
pub(super) struct Front<T> {
    pub(super) members: Vec<Member<T>>,
    is_whole: bool,
    order: [usize; 3],
}

impl<T> Front<T> {
    pub(super) const fn new(is_whole: bool, order: [usize; 3]) -> Self {
        Self { members: Vec::new(), is_whole, order }
    }

    /// Whether a system can be skipped if its figures are at best these.
    pub(super) fn has_better(&self, figures: &Figures) -> bool {
        self.members.iter().any(|member| {
            if self.is_whole {
                return covers(&member.figures, figures);
            }
            rank(&member.figures, figures, self.order).is_le()
        })
    }

    /// The greatest objective with which a system can still enter; infinite if there is no limit.
    pub(super) fn ceiling(&self) -> f64 {
        match self.members.first() {
            Some(best) if !self.is_whole => {
                let [objective, ..] = self.order;
                best.figures.get(objective).map_or(f64::INFINITY, |best| best * (1.0 + 4.0 * EQUAL))
            }
            _ => f64::INFINITY,
        }
    }

    /// Adds the member, unless others are as good, and drops those that it dominates.
    pub(super) fn offer(&mut self, new: Member<T>) {
        let is_beaten = self.members.iter().any(|member| {
            let is_behind = if self.is_whole {
                covers(&member.figures, &new.figures)
            } else {
                rank(&member.figures, &new.figures, self.order).is_le()
            };
            let is_same =
                covers(&member.figures, &new.figures) && covers(&new.figures, &member.figures);
            is_behind && !(is_same && new.gates < member.gates)
        });
        if is_beaten {
            return;
        }
        if self.is_whole {
            self.members.retain(|member| !covers(&new.figures, &member.figures));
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
            let figures = order.into_iter().chain(3..FIGURES);
            let mut compared = figures.map(|at| {
                let pair = one.figures.get(at).zip(other.figures.get(at));
                pair.map_or(Ordering::Equal, |(one, other)| one.total_cmp(other))
            });
            compared.find(|order| order.is_ne()).unwrap_or(Ordering::Equal)
        });
        if let Some(best) = self.members.iter().enumerate().reduce(|best, next| {
            if rank(&next.1.figures, &best.1.figures, order).is_lt() { next } else { best }
        }) {
            let best = best.0;
            if let Some(front) = self.members.get_mut(..=best) {
                front.rotate_right(1);
            }
        }
        self.members
    }
}
