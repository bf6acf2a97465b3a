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
    should_continue: &mut dyn FnMut() -> bool,
) -> Result<Result<Option<usize>, ()>, ExploreError> {
    let mut can_quiesce = vec![false; seen.len()];
    let (mut transitions, mut after) = (Vec::new(), Vec::new());

    let mut has_changed = true;
    while has_changed {
        has_changed = false;
        for index in (0..seen.len()).rev() {
            if index % 4096 == 0 && !should_continue() {
                return Ok(Err(()));
            }
            if can_quiesce[index] {
                continue;
            }

            let state = seen.state(index);
            moves.list(state, &mut transitions)?;
            let (mut is_at_rest, mut is_marked) = (true, moves.hit_time_budget);
            for transition in transitions.iter().filter(|transition| !transition.is_fault()) {
                if is_marked {
                    break;
                }
                moves.successor(state, *transition, &mut after);
                if !moves.is_idle(state, &after) {
                    is_at_rest &= !transition.is_progress();
                    is_marked = seen.index_of(&after).is_some_and(|index| can_quiesce[index]);
                }
            }

            can_quiesce[index] = is_marked || is_at_rest;
            has_changed |= can_quiesce[index];
        }
    }

    Ok(Ok(can_quiesce.iter().position(|can_quiesce| !can_quiesce)))
}
