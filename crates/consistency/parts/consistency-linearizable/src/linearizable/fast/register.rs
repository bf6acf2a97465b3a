//! Log-linear checker for registers (Gibbons and Korach 1997, section 4).
//!
//! A *cluster* is a write and the reads of its value. In every linearization it is one block that
//! starts with the write, because any other write replaces the value permanently. Let `f` be the
//! first return and `s` the last call in the cluster. A read that returned before its write was
//! called is a violation. Otherwise the block has these possible positions:
//! - if `f < s`: it extends over `[f, s]`, and no shorter interval is possible (*forward zone*).
//!   The write is at `f`, each read at its call or at `f`, whichever is later;
//! - if `s <= f`: any single point of `[s, f]` (*backward zone*), because all its operations are
//!   open there.
//!
//! Blocks must not interleave, and there is no other constraint. So the history is linearizable
//! exactly when both of these conditions hold:
//!
//! 1. No two forward zones overlap. They may share an endpoint, at which the operations are ordered
//!    by a tie-breaker (their *phase*).
//! 2. Each backward zone has a point that is not strictly inside a forward zone. Forward zones are
//!    disjoint, so this fails only when a single forward zone contains the backward zone.
//!
//! Reads of the initial value form a cluster with an implicit write that returned before every
//! event, at rank 0. No operation may write that value again.

use alloc::{vec, vec::Vec};

use super::{
    cancellation::Cancellation,
    columns::{Columns, Kind, NONE, Row},
    finding::{Finding, Points},
};
use crate::UnknownReason;

#[derive(Clone, Copy)]
struct Cluster {
    write: u32,
    /// The row with the first return, and that return.
    first: u32,
    first_end: u32,
    /// The row with the last call, and that call.
    last: u32,
    last_call: u32,
}

const EMPTY_CLUSTER: Cluster =
    Cluster { write: NONE, first: NONE, first_end: u32::MAX, last: NONE, last_call: 0 };

impl Cluster {
    const fn is_forward(&self) -> bool {
        self.first_end < self.last_call
    }

    const fn rows(&self) -> [u32; 3] {
        [self.write, self.first, self.last]
    }
}

pub(super) fn check(
    columns: &Columns,
    sees_initial: &dyn Fn(&Row) -> bool,
    cancel: &mut Cancellation<'_>,
) -> Result<Finding, UnknownReason> {
    let clusters = match clusters(columns, sees_initial, cancel)? {
        Ok(clusters) => clusters,
        Err(finding) => return Ok(finding),
    };

    // Condition 1: forward zones do not overlap.
    let mut forward: Vec<(u32, u32, u32)> = Vec::new();
    for (value, cluster) in clusters.iter().enumerate() {
        if cluster.is_forward() {
            forward.push((cluster.first_end, cluster.last_call, value as u32));
        }
    }
    forward.sort_unstable();
    let conflict = |one: u32, other: u32| {
        let both = [one, other].map(|value| clusters.get(value as usize).copied());
        Finding::Conflict(both.into_iter().flatten().flat_map(|it| it.rows()).collect())
    };
    for pair in forward.windows(2) {
        if let [(_, last_call, one), (first_end, _, other)] = pair
            && last_call > first_end
        {
            return Ok(conflict(*one, *other));
        }
    }

    // Condition 2: each backward zone has a point outside the forward zones.
    let mut points = vec![0_u32; clusters.len()];
    for ((value, cluster), point) in clusters.iter().enumerate().zip(&mut points) {
        cancel.step()?;
        if cluster.is_forward() || cluster.first == NONE {
            continue;
        }
        let before = forward.partition_point(|(start, _, _)| *start < cluster.last_call);
        *point = cluster.last_call;
        if let Some((_, end, other)) = before.checked_sub(1).and_then(|it| forward.get(it)) {
            if *end > cluster.first_end {
                return Ok(conflict(*other, value as u32));
            }
            *point = cluster.last_call.max(*end);
        }
    }

    Ok(Finding::Order(order(columns, &clusters, &points)))
}

type Clusters = Result<Vec<Cluster>, Finding>;

fn clusters(
    columns: &Columns,
    sees_initial: &dyn Fn(&Row) -> bool,
    cancel: &mut Cancellation<'_>,
) -> Result<Clusters, UnknownReason> {
    let mut clusters = vec![EMPTY_CLUSTER; columns.values_count];
    for (index, row) in columns.rows.iter().enumerate() {
        cancel.step()?;
        let Some(cluster) = clusters.get_mut(row.value as usize) else {
            continue;
        };
        let index = index as u32;
        if row.kind == Kind::Insert {
            cluster.write = index;
        }
        if row.end < cluster.first_end {
            (cluster.first, cluster.first_end) = (index, row.end);
        }
        if cluster.last == NONE || row.call > cluster.last_call {
            (cluster.last, cluster.last_call) = (index, row.call);
        }
    }

    for cluster in &mut clusters {
        cancel.step()?;
        let read = [cluster.first, cluster.last]
            .into_iter()
            .filter_map(|row| columns.row(row))
            .find(|row| row.kind == Kind::Observe);
        let sees_initial = read.is_some_and(sees_initial);
        match columns.row(cluster.write) {
            // The initial value is written again, so values are not distinct.
            Some(_) if sees_initial => return Ok(Err(Finding::NotApplicable)),
            Some(write) if cluster.first_end < write.call => {
                return Ok(Err(Finding::Conflict([cluster.write, cluster.first].into())));
            }
            None if sees_initial => cluster.first_end = 0,
            None if read.is_some() => {
                return Ok(Err(Finding::Conflict([cluster.first].into())));
            }
            _ => {}
        }
    }
    Ok(Ok(clusters))
}

/// Builds the linearization. At a shared point, the forward block that ends there comes first, then
/// each backward block, then the forward block that begins there.
fn order(columns: &Columns, clusters: &[Cluster], points: &[u32]) -> Vec<u32> {
    let mut order = Points::with_capacity(columns.rows.len());
    for (index, row) in columns.rows.iter().enumerate() {
        let value = row.value as usize;
        let (Some(cluster), Some(&point)) = (clusters.get(value), points.get(value)) else {
            continue;
        };

        let is_read = u32::from(row.kind == Kind::Observe);
        if !cluster.is_forward() {
            let sequence = row.value.wrapping_mul(2).wrapping_add(is_read);
            order.place(point, 1, sequence, index as u32);
        } else if is_read == 1 && row.call > cluster.first_end {
            order.place(row.call, 0, 0, index as u32);
        } else {
            order.place(cluster.first_end, 2, is_read, index as u32);
        }
    }
    order.into_order()
}
