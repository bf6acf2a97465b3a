//! Livelock detection: finds a state from which no quiescent state is reachable.
//!
//! A fixpoint iteration marks each state that is quiescent or has a marked successor. It runs in
//! reverse search order, so one or two passes mark nearly all. Faults do not count as transitions
//! here, because they need not happen. A state whose timeout or pause is blocked only by its budget
//! is also marked, because its successors are unknown.

use crate::moves::Moves;
use crate::visited::Visited;
use crate::{Clients, Explorable, ExploreError};

/// The first state from which no quiescent state is reachable; `Err(())` if the caller stopped the
/// search.
pub(crate) fn find_livelock<P: Explorable, C: Clients<P>>(
    moves: &mut Moves<P, C>,
    seen: &Visited,
    goes_on: &mut dyn FnMut() -> bool,
) -> Result<Result<Option<usize>, ()>, ExploreError> {
    let mut ends = vec![false; seen.len()];
    let (mut turns, mut after) = (Vec::new(), Vec::new());
    let mut has_changed = true;
    while has_changed {
        has_changed = false;
        for place in (0..seen.len()).rev() {
            if place % 4096 == 0 && !goes_on() {
                return Ok(Err(()));
            }
            if ends[place] {
                continue;
            }
            let state = seen.state(place);
            moves.list(state, &mut turns)?;
            let (mut is_at_rest, mut is_marked) = (true, moves.lacks_time);
            for turn in turns.iter().filter(|turn| !turn.is_fault()) {
                if is_marked {
                    break;
                }
                moves.make(state, *turn, &mut after);
                if !moves.is_idle(state, &after) {
                    is_at_rest &= !turn.is_progress();
                    is_marked = seen.place(&after).is_some_and(|place| ends[place]);
                }
            }
            ends[place] = is_marked || is_at_rest;
            has_changed |= ends[place];
        }
    }
    Ok(Ok(ends.iter().position(|ends| !ends)))
}
