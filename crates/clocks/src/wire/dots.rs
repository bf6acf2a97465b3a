//! Encoding of sets of dots: the number of actors, and the runs of each.
//!
//! - `DotSet`: the number of actors, then for each actor its ID (as [`WireActor`]), its number of
//!   runs minus one, and the runs. A run is the size of the gap before it, then its length minus
//!   one. Gaps between runs are never empty, so they are also stored minus one.
//! - `DotContext`: the version vector, then the `DotSet` of the remaining events.

use alloc::vec::Vec;

use super::sparse::next_actor;
use super::{Reader, Wire, WireActor, write_count, write_u64};
use crate::dots::dot_set::Run;
use crate::dots::{DotContext, DotSet};
use crate::{ClockError, Defect, VersionVector};

impl<A: WireActor> Wire for DotSet<A> {
    fn encode(&self, out: &mut Vec<u8>) {
        write_count(self.histories().count(), out);
        let mut previous = None;
        for (actor, history) in self.histories() {
            actor.encode_after(previous, out);
            write_count(history.runs.len().saturating_sub(1), out);

            let mut after_min = 0_u64;
            for run in history.runs {
                write_u64(run.after.saturating_sub(after_min), out);
                write_u64(run.last.saturating_sub(run.after).saturating_sub(1), out);
                after_min = run.last.saturating_add(1);
            }
            previous = Some(actor);
        }
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, ClockError> {
        let actors = input.count(A::BYTES_MIN + 3, Self::RUNS_MAX)?;
        let mut set = Self::new();
        let mut previous: Option<A> = None;
        for _ in 0..actors {
            let actor = next_actor(previous.as_ref(), input)?;
            previous = Some(actor.clone());

            // The count excludes the first run. Each run takes at least two bytes.
            let extra_runs = input.count(2, Self::RUNS_MAX.saturating_sub(set.runs() + 1))?;
            let mut runs = Vec::with_capacity(extra_runs + 1);
            let mut after_min = Some(0_u64);
            for _ in 0..=extra_runs {
                let run = run(after_min, input)?;
                after_min = run.last.checked_add(1);
                runs.push(run);
            }
            set.push(actor, runs).map_err(|_| input.malformed(Defect::TooMany))?;
        }
        Ok(set)
    }
}

/// Reads a run whose gap is relative to `after_min`. That is `None` if the previous run ended at
/// `u64::MAX`, so that no run can follow.
fn run(after_min: Option<u64>, input: &mut Reader<'_>) -> Result<Run, ClockError> {
    let gap = input.u64()?;
    let beyond_first = input.u64()?;
    let after = after_min.and_then(|after_min| after_min.checked_add(gap));
    let first = after.and_then(|after| after.checked_add(1));
    let last = first.and_then(|first| first.checked_add(beyond_first));
    match (after, last) {
        (Some(after), Some(last)) => Ok(Run { after, last }),
        _ => Err(input.malformed_before(Defect::TooLarge)),
    }
}

impl<A: WireActor> Wire for DotContext<A> {
    fn encode(&self, out: &mut Vec<u8>) {
        self.vector().encode(out);
        self.beyond().encode(out);
    }

    fn decode(input: &mut Reader<'_>) -> Result<Self, ClockError> {
        let vector = VersionVector::decode(input)?;
        let beyond = DotSet::decode(input)?;
        let context = Self::from_parts(vector, beyond);
        context.ok_or_else(|| input.malformed_before(Defect::NotCanonical))
    }
}
