//! Diagnosis for appended strings: a read contains a piece that only a failed operation wrote.
//!
//! Each value of a key is a concatenation of pieces, each written by an operation that may have
//! happened. If a string has no such decomposition, but has one with the piece of a failed
//! operation, that operation took effect.

use alloc::{collections::BTreeSet, vec, vec::Vec};

use super::{Misread, only_a_failed_one};
use crate::report::object::View;
use crate::{Completion, Function, Notation, OperationId, Value, order::set_of, value::in_words};

/// The most pairs of a place in a text and a length of a piece.
const WORK_MAX: usize = 1 << 20;
/// The most failed operations that are tried.
const FAILED_MAX: usize = 64;

pub(super) fn found<M: Notation>(
    view: &View<'_, M>,
    initial: &M::State,
    readers: &[(Value, OperationId)],
    members: &[usize],
) -> Option<Misread> {
    // A key that began with a text has pieces that no operation wrote.
    if !matches!(view.model.write_state(initial).as_str(), "null" | "\"\"") {
        return None;
    }
    let (mut pieces, mut failed) = (BTreeSet::new(), Vec::new());
    for id in members.iter().copied() {
        let operation = view.history.operation(id)?;
        let piece = match view.model.write_call(&operation.input) {
            (Function::Append | Function::Put | Function::Write, _, piece) => piece,
            (Function::Cas, _, Value::List(pair)) => pair.last().cloned().unwrap_or_default(),
            _ => continue,
        };
        let Value::Text(piece) = piece else { continue };
        if matches!(operation.completion, Completion::Fail { .. }) {
            failed.push((piece, id));
        } else {
            pieces.insert(piece);
        }
    }
    let pieces: BTreeSet<&str> = set_of(pieces.iter().map(AsRef::as_ref));
    readers.iter().find_map(|(value, reader)| {
        let Value::Text(text) = value else { return None };
        if consists_of(text, &pieces)? {
            return None;
        }
        let candidates = failed.iter().filter(|(piece, _)| text.contains(piece.as_ref()));
        candidates.take(FAILED_MAX).find_map(|(piece, id)| {
            let mut more = pieces.clone();
            more.insert(piece);
            let id = OperationId(*id);
            consists_of(text, &more)?.then(|| Misread {
                sentence: only_a_failed_one(
                    &view.place(id),
                    "wrote",
                    &in_words(&Value::Text(piece.clone())),
                ),
                operations: [id, *reader].into(),
            })
        })
    })
}

/// Whether this text is a row of such pieces. `None` where that takes too long.
fn consists_of(text: &str, pieces: &BTreeSet<&str>) -> Option<bool> {
    let lengths = set_of(pieces.iter().map(|piece| piece.len()));
    if text.len().saturating_mul(lengths.len()) > WORK_MAX {
        return None;
    }
    let mut is_reached = vec![false; text.len().saturating_add(1)];
    if let Some(start) = is_reached.first_mut() {
        *start = true;
    }
    for start in 0..text.len() {
        if is_reached.get(start) != Some(&true) {
            continue;
        }
        for end in lengths.iter().map(|length| start.saturating_add(*length)) {
            if text.get(start..end).is_some_and(|piece| pieces.contains(piece))
                && let Some(reached) = is_reached.get_mut(end)
            {
                *reached = true;
            }
        }
    }
    is_reached.last().copied()
}
