//! Diagnosis for locks: two successful acquires without a release between them, or two releases
//! without an acquire.
//!
//! Two operations take effect within the span from the first call to the last return of both. If no operation of the other kind
//! was open in that span, none lies between the two, in whatever order they happened.

use alloc::{format, vec::Vec};

use super::{Misread, capitalized};
use crate::order::Arrange;
use crate::report::object::View;
use crate::{Completion, Function, Notation, OperationId};

/// Call, end (`u64::MAX` for an operation that may take effect at any later time) and number.
type Span = (u64, u64, usize);

pub(super) fn found<M: Notation>(view: &View<'_, M>, members: &[usize]) -> Option<Misread> {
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
    let said = |both: [usize; 2], what: &str| {
        let [one, other] = both.map(|id| view.place(OperationId(id)));
        let sentence = capitalized(&format!("{one} and {other} both {what} between them."));
        Misread { sentence, operations: both.map(OperationId).into() }
    };
    let twice = pair(&acquires, &releases);
    let twice = twice.map(|both| said(both, "got the lock, and no release was open"));
    twice.or_else(|| {
        let both = pair(&releases, &acquires)?;
        Some(said(both, "released the lock, and no acquire was open"))
    })
}

/// Two operations that returned, without any of the others between them.
fn pair(spans: &[Span], others: &[Span]) -> Option<[usize; 2]> {
    // By call: the latest end so far.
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
