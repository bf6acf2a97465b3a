//! Diagnosis for locks: two successful acquires without a release between them, or two releases
//! without an acquire.
//!
//! Two operations both take effect between the earlier call and the later return. If no operation
//! of the opposite kind overlaps that interval, none can be linearized between them.

use alloc::{format, vec::Vec};

use super::{Diagnosis, capitalized};
use crate::history::{Completion, Function, OperationId};
use crate::model::Notation;
use crate::order::Arrange;
use crate::report::object::View;

/// The call position, end position and index of an operation. The end is `u64::MAX` if the
/// operation may take effect at any later time.
type Span = (u64, u64, usize);

pub(super) fn diagnose<M: Notation>(view: &View<'_, M>, members: &[usize]) -> Option<Diagnosis> {
    let (mut acquires, mut releases): (Vec<Span>, Vec<Span>) = (Vec::new(), Vec::new());
    for id in members.iter().copied() {
        let operation = view.history.operation(id)?;
        let spans = match view.model.write_call(&operation.input).0 {
            Function::Acquire => &mut acquires,
            Function::Release => &mut releases,
            _ => return None,
        };
        if !matches!(operation.completion, Completion::Fail { .. }) {
            spans.push((operation.call.position, operation.return_position(), id));
        }
    }
    acquires.arrange_by_key(|(call, ..)| *call);
    releases.arrange_by_key(|(call, ..)| *call);

    let diagnosis = |both: [usize; 2], what: &str| {
        let [one, other] = both.map(|id| view.location(OperationId(id)));
        let sentence = capitalized(&format!("{one} and {other} both {what} between them."));
        Diagnosis { sentence, operations: both.map(OperationId).into() }
    };
    let twice = pair(&acquires, &releases);
    let twice = twice.map(|both| diagnosis(both, "acquired the lock, with no release"));
    twice.or_else(|| {
        let both = pair(&releases, &acquires)?;
        Some(diagnosis(both, "released the lock, with no acquire"))
    })
}

/// Finds two completed operations between which none of `others` can take effect.
fn pair(spans: &[Span], others: &[Span]) -> Option<[usize; 2]> {
    // The running maximum of the end positions, in call order.
    let mut latest = 0;
    let ends: Vec<(u64, u64)> = others
        .iter()
        .map(|(call, end, _)| {
            latest = latest.max(*end);
            (*call, latest)
        })
        .collect();

    let returned: Vec<&Span> = spans.iter().filter(|(_, end, _)| *end != u64::MAX).collect();
    returned.windows(2).find_map(|both| {
        let [(start, one_end, one), (_, other_end, other)] = both else { return None };
        let called = ends.partition_point(|(call, _)| call < one_end.max(other_end));
        let latest = called.checked_sub(1).and_then(|last| ends.get(last));
        latest.is_none_or(|(_, end)| end < start).then_some([*one, *other])
    })
}
