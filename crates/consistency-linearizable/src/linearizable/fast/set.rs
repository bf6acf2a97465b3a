//! Log-linear checker for sets. Operations on different values commute, so each value is linearized
//! separately.
//!
//! Each value is added once, at the linearization point `a`, and removed at the point `r`, or
//! never. It is present between the two, and absent otherwise. The other operations are of two
//! kinds:
//!
//! - *Observations* need the value to be present: a `contains` that returns true, and an add that
//!   reports no change. They favour an early `a` and a late `r`.
//! - A `contains` that returns false, and a remove that reports no change, need it to be absent.
//!   They favour a late `a` and an early `r`.
//!
//! The point `a` cannot be later than the earliest return of the add, the observations and the
//! removal. This bound is the best choice, because a later `a` only helps the operations that need
//! absence. For the same reason, the best `r` is the earliest possible: the maximum of `a`, the
//! call of the removal and the calls of the observations.
//!
//! It remains to identify the removal. If a remove reports a change, it is the removal, and a
//! second such remove is a violation. Otherwise the removal is a *discard* (a remove without a
//! reported result), or there is none:
//!
//! - A discard that returns before `a` can be the removal only if `a` and `r` both move to its
//!   return, and the add and the observations allow that. The value is then present for a single
//!   point, and constrains no other operation.
//! - Among the discards that return later, the one called first gives the smallest `r`. Any `r` is
//!   better than no removal.
//!
//! Every other discard changes nothing, so it must be linearized where the value is absent. An
//! indeterminate discard may also never have taken effect.

use alloc::{vec, vec::Vec};

use super::{
    cancellation::Pace,
    columns::{Columns, Kind, NEVER, NONE, Row},
    finding::{Finding, Points},
};
use crate::UnknownReason;

#[derive(Clone, Copy)]
struct Story {
    add: u32,
    /// The operation that removed the value.
    removal: u32,
    /// The observation with the first return, and the one with the last call.
    sighted_first: u32,
    sighted_last: u32,
    /// The points `a` and `r` of the module's header: the latest insertion, and the earliest removal.
    comes: u32,
    goes: u32,
}

pub(super) fn check(columns: &Columns, pace: &mut Pace<'_>) -> Result<Finding, UnknownReason> {
    let mut stories = match stories(columns, pace)? {
        Ok(stories) => stories,
        Err(value) => return Ok(conflict(columns, value, NONE)),
    };
    choose_discards(columns, &mut stories, pace)?;
    let mut order = Points::with_capacity(columns.rows.len());
    for (index, row) in columns.rows.iter().enumerate() {
        pace.step()?;
        let Some(story) = stories.get(row.value as usize) else {
            continue;
        };
        let index = index as u32;
        let (point, phase) = match row.kind {
            Kind::Insert => (story.comes, 1),
            _ if index == story.removal => (story.goes, 3),
            Kind::Observe => (row.call.max(story.comes), 2),
            Kind::Discard if row.end == NEVER => continue,
            // The value is absent. Phase 0 precedes an add at this point.
            _ if row.call <= story.comes => (row.call, 0),
            _ if row.end >= story.goes && story.goes != NEVER => (row.call.max(story.goes), 3),
            _ => return Ok(conflict(columns, row.value, index)),
        };
        // After the removal, which has the same phase.
        let sequence = u32::from(phase == 3 && index != story.removal);
        order.place(point, phase, sequence, index);
    }
    Ok(Finding::Order(order.into_order()))
}

/// For each value without a reported removal, chooses the discard that removed it, if any.
fn choose_discards(
    columns: &Columns,
    stories: &mut [Story],
    pace: &mut Pace<'_>,
) -> Result<(), UnknownReason> {
    let is_told = |row: &Row| row.kind == Kind::Remove;
    for (index, row) in columns.rows.iter().enumerate() {
        pace.step()?;
        let Some(story) = stories.get_mut(row.value as usize) else {
            continue;
        };
        let is_settled =
            story.comes == story.goes || columns.row(story.removal).is_some_and(is_told);
        if row.kind != Kind::Discard || story.add == NONE || is_settled {
            continue;
        }
        let sighted = call_of(columns, story.sighted_last);
        if row.end < story.comes {
            if row.end >= call_of(columns, story.add).max(sighted) {
                story.removal = index as u32;
                (story.comes, story.goes) = (row.end, row.end);
            }
            continue;
        }
        let goes = row.call.max(sighted).max(story.comes);
        if goes <= row.end && (story.removal == NONE || goes < story.goes) {
            (story.removal, story.goes) = (index as u32, goes);
        }
    }
    Ok(())
}

type Stories = Result<Vec<Story>, u32>;

/// The points of each value without its discards, or a value whose observations and reported removals contradict each
/// other.
fn stories(columns: &Columns, pace: &mut Pace<'_>) -> Result<Stories, UnknownReason> {
    let nothing = Story {
        add: NONE,
        removal: NONE,
        sighted_first: NONE,
        sighted_last: NONE,
        comes: NEVER,
        goes: NEVER,
    };
    let mut stories = vec![nothing; columns.values_count];
    for (index, row) in columns.rows.iter().enumerate() {
        pace.step()?;
        let Some(story) = stories.get_mut(row.value as usize) else {
            continue;
        };
        let index = index as u32;
        match row.kind {
            Kind::Insert => story.add = index,
            Kind::Remove if story.removal != NONE => return Ok(Err(row.value)),
            Kind::Remove => story.removal = index,
            Kind::Observe => {
                if row.end < end_of(columns, story.sighted_first) {
                    story.sighted_first = index;
                }
                if row.call > call_of(columns, story.sighted_last) {
                    story.sighted_last = index;
                }
            }
            Kind::Discard | Kind::Absent | Kind::Empty => continue,
        }
        story.comes = story.comes.min(row.end);
    }
    for (value, story) in stories.iter_mut().enumerate() {
        pace.step()?;
        let Some(add) = columns.row(story.add) else {
            if story.comes != NEVER {
                return Ok(Err(value as u32));
            }
            continue;
        };
        if story.comes < add.call {
            return Ok(Err(value as u32));
        }
        if let Some(removal) = columns.row(story.removal) {
            let sighted = call_of(columns, story.sighted_last);
            if sighted > removal.end {
                return Ok(Err(value as u32));
            }
            story.goes = removal.call.max(sighted).max(story.comes);
        }
    }
    Ok(Ok(stories))
}

/// All updates of the value, the observations that bound its points, and `row`.
fn conflict(columns: &Columns, value: u32, row: u32) -> Finding {
    let (mut rows, mut first, mut last) = (Vec::from([row]), NONE, NONE);
    for (index, row) in columns.rows.iter().enumerate() {
        if row.value != value {
            continue;
        }
        let index = index as u32;
        match row.kind {
            Kind::Insert | Kind::Remove | Kind::Discard => rows.push(index),
            Kind::Observe => {
                if first == NONE || row.end < end_of(columns, first) {
                    first = index;
                }
                if last == NONE || row.call > call_of(columns, last) {
                    last = index;
                }
            }
            Kind::Absent | Kind::Empty => {}
        }
    }
    rows.extend([first, last]);
    Finding::Conflict(rows)
}

fn end_of(columns: &Columns, row: u32) -> u32 {
    columns.row(row).map_or(NEVER, |row| row.end)
}

fn call_of(columns: &Columns, row: u32) -> u32 {
    columns.row(row).map_or(0, |row| row.call)
}
