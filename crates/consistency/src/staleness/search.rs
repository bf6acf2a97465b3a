//! Backtracking search for a k-atomic order of one *piece*, an independent part of a key's history
//! (see [`super::zones`]). Each *member* of a piece is a write with the reads of its value.
//!
//! Members are numbered in the order of their first returns, so a member with an urgent constraint
//! is always among the first unplaced ones. A placed member with `within` = p requires the first p
//! members to be placed within the next d slots. A state consists of the placed members and the
//! open requirements. Equal states have equal continuations, so each is tried once.
//!
//! Three rules prune the search. A state fails if a requirement covers more members than it has
//! slots. If it covers exactly as many, only these members may be next. If there is no requirement,
//! and a candidate adds none, only that candidate is tried: moving it here from a later slot only
//! brings the others closer together.

use alloc::{collections::BTreeSet, vec::Vec};

use super::zones::Piece;

/// The result of the search.
pub(super) enum SearchResult {
    /// An order with this staleness or less, as clusters.
    Order(Vec<u32>),
    /// No such order exists.
    None,
    /// The search ran out of steps or time.
    GaveUp,
}

/// Steps between two calls of `keep_going`.
const STEPS_PER_POLL: usize = 4_096;

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
struct State {
    /// The first unplaced member.
    next: u32,
    /// Placed members after `next`, ascending.
    ahead: Vec<u32>,
    /// `(p, d)`: the first p members must be placed within the next d slots. Both are ascending.
    requirements: Vec<(u32, u32)>,
}

/// An order of the piece in which no read is staler than `k`. It takes its steps from `steps_left`.
pub(super) fn order_within(
    piece: &Piece,
    k: usize,
    steps_left: &mut usize,
    keep_going: &mut dyn FnMut() -> bool,
) -> SearchResult {
    let search = Search::new(piece, k);
    let mut seen = BTreeSet::new();
    // The placed members, each with the index in this list of the previous one.
    let mut trail: Vec<(u32, usize)> = Vec::new();
    let mut open = Vec::from([(State::default(), usize::MAX)]);
    let mut steps_since_poll = 0_usize;

    while let Some((state, from)) = open.pop() {
        if state.next as usize >= piece.members.len() {
            return SearchResult::Order(piece.named(&path_to(&trail, from)));
        }

        let choices = search.choices(&state);
        for member in choices.into_iter().rev() {
            let size = state.ahead.len().saturating_add(state.requirements.len());
            let cost = size.saturating_add(8);
            steps_since_poll = steps_since_poll.saturating_add(cost);
            if steps_since_poll >= STEPS_PER_POLL {
                steps_since_poll = 0;
                if !keep_going() {
                    return SearchResult::GaveUp;
                }
            }
            match steps_left.checked_sub(cost) {
                Some(left) => *steps_left = left,
                None => return SearchResult::GaveUp,
            }

            let Some(after) = search.place(&state, member) else {
                continue;
            };
            if seen.insert(after.clone()) {
                trail.push((member, from));
                open.push((after, trail.len().saturating_sub(1)));
            }
        }
    }
    SearchResult::None
}

fn path_to(trail: &[(u32, usize)], mut at: usize) -> Vec<u32> {
    let mut order = Vec::new();
    while let Some((member, from)) = trail.get(at) {
        order.push(*member);
        at = *from;
    }
    order.reverse();
    order
}

struct Search<'a> {
    piece: &'a Piece,
    /// The number of slots within which a placed member's requirement must be met.
    slots: u32,
    /// The suffix minima of `before`.
    least_before: Vec<u32>,
}

impl<'a> Search<'a> {
    fn new(piece: &'a Piece, k: usize) -> Self {
        let mut least = u32::MAX;
        let mut least_before: Vec<u32> = piece
            .before
            .iter()
            .rev()
            .map(|before| {
                least = least.min(*before);
                least
            })
            .collect();
        least_before.reverse();
        Self { piece, slots: u32::try_from(k.saturating_sub(1)).unwrap_or(u32::MAX), least_before }
    }

    /// The members that may be next.
    fn choices(&self, state: &State) -> Vec<u32> {
        let is_tight = |(prefix_len, slots): &&(u32, u32)| state.missing(*prefix_len) == *slots;
        let limit = state.requirements.iter().find(is_tight).map_or(u32::MAX, |it| it.0);

        let mut choices = Vec::new();
        let mut member = state.next;
        while member < limit
            && self.least_before.get(member as usize).is_some_and(|it| *it <= state.next)
        {
            let before = self.piece.before.get(member as usize).copied();
            if before.is_some_and(|it| it <= state.next)
                && state.ahead.binary_search(&member).is_err()
            {
                let within = self.piece.within.get(member as usize).copied().unwrap_or(0);
                let newly_required =
                    state.missing(within).saturating_sub(u32::from(member < within));
                if state.requirements.is_empty() && newly_required == 0 {
                    return [member].into();
                }
                choices.push(member);
            }
            member = member.saturating_add(1);
        }
        choices
    }

    /// The state after `member` is placed next; `None` if a requirement can then no longer be met.
    fn place(&self, state: &State, member: u32) -> Option<State> {
        let mut after = state.clone();
        if member == state.next {
            let mut ahead = state.ahead.iter().copied().peekable();
            after.next = member.saturating_add(1);
            while ahead.next_if_eq(&after.next).is_some() {
                after.next = after.next.saturating_add(1);
            }
            after.ahead = ahead.collect();
        } else if let Err(index) = after.ahead.binary_search(&member) {
            after.ahead.insert(index, member);
        }

        for (_, slots) in &mut after.requirements {
            *slots = slots.checked_sub(1)?;
        }

        let within = self.piece.within.get(member as usize).copied().unwrap_or(0);
        let requirements = core::mem::take(&mut after.requirements);
        // The new requirement allows the most slots, so an earlier one for at least as many members
        // implies it.
        let new = [(within, self.slots)];
        for (prefix_len, slots) in requirements.into_iter().chain(new) {
            let missing = after.missing(prefix_len);
            if missing > slots {
                return None;
            }
            let is_implied = after.requirements.iter().any(|(more, _)| *more >= prefix_len);
            if missing > 0 && !is_implied {
                after.requirements.push((prefix_len, slots));
            }
        }
        Some(after)
    }
}

impl State {
    /// The number of unplaced members among the first `prefix_len`.
    fn missing(&self, prefix_len: u32) -> u32 {
        let ahead = self.ahead.partition_point(|member| *member < prefix_len) as u32;
        prefix_len.saturating_sub(self.next).saturating_sub(ahead)
    }
}
