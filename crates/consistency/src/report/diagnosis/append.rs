//! Diagnosis for appended strings: a read has a piece that no operation wrote, lacks one, has one
//! twice, or has two in an impossible order.
//!
//! Each value of a key is a concatenation of pieces, each written by an operation that may have
//! happened. If a string has no such decomposition, but has one with the piece of a failed
//! operation, that operation took effect.

use alloc::{collections::BTreeSet, format, string::String, sync::Arc, vec, vec::Vec};

use super::{Diagnosis, EVIDENCE_MAX, capitalized, failed_write_sentence};
use crate::Value;
use crate::history::{Completion, Function, OperationId};
use crate::model::Notation;
use crate::order::{Arrange, set_of};
use crate::report::object::{View, shortened};
use crate::value::in_words;
use crate::verdict::Violation;

/// The maximum number of (offset, piece length) pairs that are tried for one string.
const WORK_MAX: usize = 1 << 20;
/// The maximum number of operations that are tried as the cause.
const FAILED_MAX: usize = 64;

pub(super) fn diagnose<M: Notation>(
    view: &View<'_, M>,
    initial: &M::State,
    readers: &[(Value, OperationId)],
    members: &[usize],
) -> Option<Diagnosis> {
    // A non-empty initial string contains pieces that no operation wrote.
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
        let blamed = candidates.take(FAILED_MAX).find_map(|(piece, id)| {
            let mut more = pieces.clone();
            more.insert(piece);
            let id = OperationId(*id);
            consists_of(text, &more)?.then(|| Diagnosis {
                sentence: failed_write_sentence(
                    &view.location(id),
                    "wrote",
                    &in_words(&Value::Text(piece.clone())),
                ),
                operations: [id, *reader].into(),
            })
        });
        blamed.or_else(|| {
            let sentence = format!("No sequence of the written pieces gives {}.", quoted(text));
            Some(Diagnosis { sentence, operations: [*reader].into() })
        })
    })
}

/// An operation with the string that it appended or read.
struct StringOperation {
    id: OperationId,
    call: u64,
    end: u64,
    text: Arc<str>,
}

/// Finds a contradiction between the appends to a key and the reads in the counterexample.
pub(super) fn out_of_order<M: Notation>(
    view: &View<'_, M>,
    violation: &Violation<M::Key>,
    members: &[usize],
) -> Option<Diagnosis> {
    let (mut appends, mut reads, mut resets) = (Vec::new(), Vec::new(), Vec::new());
    for id in members.iter().copied().map(OperationId) {
        let operation = view.history.operation(id.0)?;
        let (call, end) = (operation.call.position, operation.return_position());
        let timed = |value: Value| match value {
            Value::Text(text) => Some(StringOperation { id, call, end, text }),
            Value::Nil => Some(StringOperation { id, call, end, text: "".into() }),
            _ => None,
        };
        match (view.model.write_call(&operation.input), &operation.completion) {
            (_, Completion::Fail { .. }) => {}
            ((Function::Append, _, piece), _) => appends.push(timed(piece)?),
            ((Function::Get, ..), Completion::Ok { output, .. }) => {
                if reads.len() < EVIDENCE_MAX && violation.operations.contains(&id) {
                    reads.push(timed(view.model.write_output(&operation.input, output).1)?);
                }
            }
            ((Function::Get, ..), _) => {}
            _ => resets.push((call, end)),
        }
    }

    // Whether the string can only have grown from the call of one operation to the return of
    // another.
    let has_only_grown = |one: &StringOperation, other: &StringOperation| {
        let (from, to) = (one.call.min(other.call), one.end.max(other.end));
        resets.iter().all(|(call, end)| *end < from || *call > to)
    };
    let diagnosis = |sentence: String, operations: &[OperationId]| {
        Some(Diagnosis { sentence: capitalized(&sentence), operations: operations.into() })
    };

    for read in &reads {
        let location = view.location(read.id);
        let mut earlier = appends.iter().rev().filter(|it| it.end < read.call).take(FAILED_MAX);
        if let Some(lost) =
            earlier.find(|it| !read.text.contains(&*it.text) && has_only_grown(it, read))
        {
            let (piece, append) = (quoted(&lost.text), view.location(lost.id));
            let sentence =
                format!("{location} lacks {piece}, although {append} had returned before it.");
            return diagnosis(sentence, &[lost.id, read.id]);
        }

        for other in reads.iter().filter(|other| other.id != read.id && has_only_grown(read, other))
        {
            let is_extended = other.text.starts_with(&*read.text);
            if !is_extended && (read.end < other.call || !read.text.starts_with(&*other.text)) {
                let sentence = format!(
                    "{location} saw {}, and {} saw {}, which does not extend it.",
                    quoted(&read.text),
                    view.location(other.id),
                    quoted(&other.text)
                );
                return diagnosis(sentence, &[read.id, other.id]);
            }
        }

        let is_empty = matches!(
            view.model.write_state(&view.model.initial(&violation.key)).as_str(),
            "null" | "\"\""
        );
        if is_empty
            && resets.is_empty()
            && let Some((sentence, mut operations)) = find_misplaced_piece(view, read, &appends)
        {
            operations.push(read.id);
            return diagnosis(format!("{location} has {sentence}."), &operations);
        }
    }
    None
}

/// Finds a piece of a read that occurs twice, before its append, or out of real-time order, and
/// returns the appends involved. Returns `None` if one piece is a prefix of another, because the
/// decomposition may then be ambiguous.
fn find_misplaced_piece<M: Notation>(
    view: &View<'_, M>,
    read: &StringOperation,
    appends: &[StringOperation],
) -> Option<(String, Vec<OperationId>)> {
    let mut sorted: Vec<&StringOperation> = appends.iter().collect();
    sorted.arrange_by(|one, other| one.text.cmp(&other.text));
    if sorted.windows(2).any(|pair| pair[1].text.starts_with(&*pair[0].text)) {
        return None;
    }

    let mut seen = BTreeSet::new();
    let mut last_called: Option<&StringOperation> = None;
    let mut rest = &*read.text;
    while !rest.is_empty() {
        let append = *sorted[..sorted.partition_point(|it| *it.text <= *rest)].last()?;
        rest = rest.strip_prefix(&*append.text).filter(|_| !append.text.is_empty())?;
        let (piece, location) = (quoted(&append.text), || view.location(append.id));

        if !seen.insert(append.id) {
            return Some((
                format!("{piece} twice, which only {} wrote", location()),
                [append.id].into(),
            ));
        }
        if read.end < append.call {
            let sentence = format!("{piece}, and had returned before {} was called", location());
            return Some((sentence, [append.id].into()));
        }
        if let Some(earlier) = last_called.filter(|earlier| append.end < earlier.call) {
            let sentence = format!(
                "{} before {piece}, although {} had returned before {} was called",
                quoted(&earlier.text),
                location(),
                view.location(earlier.id)
            );
            return Some((sentence, [append.id, earlier.id].into()));
        }
        last_called = last_called.filter(|earlier| earlier.call > append.call).or(Some(append));
    }
    None
}

fn quoted(text: &str) -> String {
    shortened(in_words(&Value::from(text)))
}

/// Whether `text` is a concatenation of these pieces. `None` if deciding it would take too long.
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
