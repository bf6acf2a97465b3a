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
    cancellation::Cancellation,
    columns::{Columns, Kind, NEVER, NONE, Row},
    finding::{Finding, Points},
};
use crate::UnknownReason;

/// The rows and linearization points that determine when one value is in the set.
#[derive(Clone, Copy)]
struct Lifetime {
    add: u32,
    /// The operation that removed the value.
    removal: u32,
    /// The observation with the first return, and the one with the last call.
    first_observation: u32,
    last_observation: u32,
    /// The points `a` and `r` of the module's header: the latest insertion, and the earliest
    /// removal.
    added_at: u32,
    removed_at: u32,
}

pub(super) fn check(
    columns: &Columns,
    cancel: &mut Cancellation<'_>,
) -> Result<Finding, UnknownReason> {
    let mut lifetimes = match lifetimes(columns, cancel)? {
        Ok(lifetimes) => lifetimes,
        Err(value) => return Ok(conflict(columns, value, NONE)),
    };
    choose_discards(columns, &mut lifetimes, cancel)?;

    let mut order = Points::with_capacity(columns.rows.len());
    for (index, row) in columns.rows.iter().enumerate() {
        cancel.step()?;
        let Some(lifetime) = lifetimes.get(row.value as usize) else {
            continue;
        };

        let index = index as u32;
        let (point, phase) = match row.kind {
            Kind::Insert => (lifetime.added_at, 1),
            _ if index == lifetime.removal => (lifetime.removed_at, 3),
            Kind::Observe => (row.call.max(lifetime.added_at), 2),
            Kind::Discard if row.end == NEVER => continue,
            // The value is absent. Phase 0 precedes an add at this point.
            _ if row.call <= lifetime.added_at => (row.call, 0),
            _ if row.end >= lifetime.removed_at && lifetime.removed_at != NEVER => {
                (row.call.max(lifetime.removed_at), 3)
            }
            _ => return Ok(conflict(columns, row.value, index)),
        };

        // After the removal, which has the same phase.
        let sequence = u32::from(phase == 3 && index != lifetime.removal);
        order.place(point, phase, sequence, index);
    }
    Ok(Finding::Order(order.into_order()))
}

/// For each value without a reported removal, chooses the discard that removed it, if any.
fn choose_discards(
    columns: &Columns,
    lifetimes: &mut [Lifetime],
    cancel: &mut Cancellation<'_>,
) -> Result<(), UnknownReason> {
    let is_reported = |row: &Row| row.kind == Kind::Remove;
    for (index, row) in columns.rows.iter().enumerate() {
        cancel.step()?;
        let Some(lifetime) = lifetimes.get_mut(row.value as usize) else {
            continue;
        };
        let is_settled = lifetime.added_at == lifetime.removed_at
            || columns.row(lifetime.removal).is_some_and(is_reported);
        if row.kind != Kind::Discard || lifetime.add == NONE || is_settled {
            continue;
        }

        let observed_at = call_of(columns, lifetime.last_observation);
        if row.end < lifetime.added_at {
            if row.end >= call_of(columns, lifetime.add).max(observed_at) {
                lifetime.removal = index as u32;
                (lifetime.added_at, lifetime.removed_at) = (row.end, row.end);
            }
            continue;
        }

        let removed_at = row.call.max(observed_at).max(lifetime.added_at);
        if removed_at <= row.end && (lifetime.removal == NONE || removed_at < lifetime.removed_at) {
            (lifetime.removal, lifetime.removed_at) = (index as u32, removed_at);
        }
    }
    Ok(())
}

type Lifetimes = Result<Vec<Lifetime>, u32>;

/// Computes the lifetime of each value, ignoring discards. Fails with a value whose observations
/// and reported removals conflict.
fn lifetimes(columns: &Columns, cancel: &mut Cancellation<'_>) -> Result<Lifetimes, UnknownReason> {
    let unset = Lifetime {
        add: NONE,
        removal: NONE,
        first_observation: NONE,
        last_observation: NONE,
        added_at: NEVER,
        removed_at: NEVER,
    };
    let mut lifetimes = vec![unset; columns.values_count];
    for (index, row) in columns.rows.iter().enumerate() {
        cancel.step()?;
        let Some(lifetime) = lifetimes.get_mut(row.value as usize) else {
            continue;
        };

        let index = index as u32;
        match row.kind {
            Kind::Insert => lifetime.add = index,
            Kind::Remove if lifetime.removal != NONE => return Ok(Err(row.value)),
            Kind::Remove => lifetime.removal = index,
            Kind::Observe => {
                if row.end < end_of(columns, lifetime.first_observation) {
                    lifetime.first_observation = index;
                }
                if row.call > call_of(columns, lifetime.last_observation) {
                    lifetime.last_observation = index;
                }
            }
            Kind::Discard | Kind::Absent | Kind::Empty => continue,
        }
        lifetime.added_at = lifetime.added_at.min(row.end);
    }

    for (value, lifetime) in lifetimes.iter_mut().enumerate() {
        cancel.step()?;
        let Some(add) = columns.row(lifetime.add) else {
            if lifetime.added_at != NEVER {
                return Ok(Err(value as u32));
            }
            continue;
        };
        if lifetime.added_at < add.call {
            return Ok(Err(value as u32));
        }

        if let Some(removal) = columns.row(lifetime.removal) {
            let observed_at = call_of(columns, lifetime.last_observation);
            if observed_at > removal.end {
                return Ok(Err(value as u32));
            }
            lifetime.removed_at = removal.call.max(observed_at).max(lifetime.added_at);
        }
    }
    Ok(Ok(lifetimes))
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
