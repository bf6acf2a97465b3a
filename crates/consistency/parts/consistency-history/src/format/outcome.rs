//! The outcome of an operation, from all the fields that state it.
//!
//! | the [claims](super::claim) of the fields | without `type` | with the type `ok` |
//! |---|---|---|
//! | none, or only success | `ok` | `ok` |
//! | a timeout | `info` | rejected |
//! | no effect | `fail` | rejected |
//! | no such key | `ok` with nil for a read, and otherwise `info` | `ok` |
//! | any other error, even beside the status `failed` | `info` | `ok` |
//! | no success, and no reason | `fail`; a compare-and-set returned `false` | the result `false`, or rejected |
//! | only a value with no known meaning | rejected | `ok` |
//!
//! The types `fail` and `info` decide the outcome, except that an update cannot both fail and
//! succeed. An invocation has no outcome.

use alloc::vec::Vec;

use super::{
    aliases::Alias,
    claim::{self, Claim, Role},
    context::Context,
    cursor::Cursor,
    fields::Fields,
    node::{Node, StringCache, Tree},
};
use crate::{
    Error, EventKind,
    history::{can_be_rejected, has_result},
};

const AGREEMENT: &str = "an outcome that agrees with the type";

/// The conventions that the whole operations of a file have shown so far.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Conventions {
    /// For each [`Class`], whether its successes have a flag. Go omits a flag that is false.
    has_flag: [Option<bool>; 3],
    /// Whether an operation wrote a word that is also a status.
    has_status_as_value: bool,
    /// Whether a `result` was read as a status, although it could be a value.
    has_result_as_status: bool,
}

/// The functions whose outcomes a harness records in the same way.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Class {
    Read,
    /// An update that may return `false`.
    Conditional,
    Update,
}

/// A field that states an outcome.
#[derive(Clone)]
struct Statement<'a> {
    name: &'a str,
    node: Node<'a>,
    role: Role,
    claim: Claim,
}

/// Rewrites the fields, so that `type`, `result` and `error` state the outcome.
///
/// # Errors
/// The fields contradict each other, or their meaning is unknown.
pub(super) fn resolve(
    cursor: &Cursor<'_>,
    fields: &mut Fields<'_>,
    is_whole: bool,
    is_transaction: bool,
    context: &mut Context,
) -> Result<(), Error> {
    let stated = match fields.kind.as_ref().map(|kind| kind.name().and_then(EventKind::from_name)) {
        Some(Some(EventKind::Invoke) | None) => return Ok(()),
        None if !is_whole => return Ok(()),
        kind => kind.flatten(),
    };
    let name = fields.function.as_ref().and_then(Node::name).unwrap_or_default();
    let is_cas = name == "cas";
    let class = match name {
        _ if is_transaction => Class::Update,
        name if has_result(name) && fields.is_read() => Class::Read,
        name if can_be_rejected(name) => Class::Conditional,
        _ => Class::Update,
    };

    let conventions = &mut context.conventions;
    let mut statements = statements(fields, class, is_cas);
    if is_whole && class != Class::Read {
        conventions.note_argument(cursor, fields)?;
    }
    let status = take_status(fields, class, is_whole, is_transaction, conventions);
    statements.extend(status);
    add_reasons(fields, stated, is_cas, &mut statements);

    // In a whole operation, `result` always takes precedence over `value`.
    let may_conflict = if is_whole {
        class == Class::Read && fields.result.is_none()
    } else {
        stated == Some(EventKind::Ok)
    };
    if may_conflict && !is_transaction {
        choose_result(cursor, fields, class, is_cas, &mut context.texts)?;
    }

    let kind = match stated {
        None => {
            conventions.read_lookup_flag(class, &mut statements);
            conventions.check_flag(cursor, fields, class, &statements)?;
            infer(cursor, fields, class, is_cas, &statements)?
        }
        Some(kind) => {
            confirm(cursor, fields, kind, class, &statements)?;
            Some(kind)
        }
    };

    if let (None, Some(kind)) = (stated, kind) {
        fields.kind = Some(Node { offset: fields.offset, tree: Tree::Keyword(kind.name()) });
    }
    if matches!(kind, Some(EventKind::Fail | EventKind::Info)) {
        let is_error = |it: &&Statement<'_>| it.role == Role::Error;
        let is_status = |it: &&Statement<'_>| it.claim == Claim::Fail || it.node.name().is_some();
        if let Some(reason) = statements.iter().find(is_error).or(statements.iter().find(is_status))
        {
            fields.error = Some(reason.node.clone());
        }
    } else if stated.is_none() {
        fields.error = None;
    }
    Ok(())
}

/// The fields that claim something, with `error` first.
fn statements<'a>(fields: &Fields<'a>, class: Class, is_cas: bool) -> Vec<Statement<'a>> {
    let error = fields.error.iter().map(|node| ("error", Role::Error, node));
    let others = fields.aliased.iter().filter_map(|field| match field.alias {
        Alias::Outcome(Role::Swapped) if !is_cas => None,
        // A harness with one struct for all operations leaves these false where they do not apply.
        Alias::Outcome(Role::Progress | Role::Acknowledged) if class == Class::Read => None,
        Alias::Outcome(Role::Found) if class != Class::Read => None,
        Alias::Outcome(role) => Some((field.name, role, &field.node)),
        _ => None,
    });

    let statements = error.chain(others).filter_map(|(name, role, node)| {
        let claim = role.claim(node);
        (claim != Claim::Nothing).then(|| Statement { name, node: node.clone(), role, claim })
    });
    statements.collect()
}

/// Adds the fields that explain a failure: a message, and the value that a compare-and-set found.
fn add_reasons<'a>(
    fields: &mut Fields<'a>,
    stated: Option<EventKind>,
    is_cas: bool,
    statements: &mut Vec<Statement<'a>>,
) {
    let is_failure = |it: &Statement<'_>| matches!(it.claim, Claim::Negative | Claim::Fail);
    let has_failed = stated.map_or(statements.iter().any(is_failure), |it| it == EventKind::Fail);

    for field in core::mem::take(&mut fields.aliased) {
        let Alias::Outcome(role) = field.alias else { continue };
        fields.mark_used(field.name);

        let is_value = !matches!(field.node.tree, Tree::Nil | Tree::Bool(_));
        let node = match role {
            Role::Reason if has_failed && stated.is_none() => field.node,
            Role::Found if has_failed && is_cas && is_value => {
                let offset = field.node.offset;
                let name = Node { offset, tree: Tree::Keyword("found") };
                Node { offset, tree: Tree::Map(alloc::vec![(name, field.node)]) }
            }
            _ => continue,
        };

        let claim = Role::Error.claim(&node);
        if claim != Claim::Nothing {
            // An observation says more than any other reason.
            let index = if role == Role::Found { 0 } else { statements.len() };
            statements
                .insert(index, Statement { name: field.name, node, role: Role::Error, claim });
        }
    }
}

/// Removes the field `result` if it holds a status instead of a value.
fn take_status<'a>(
    fields: &mut Fields<'a>,
    class: Class,
    is_whole: bool,
    is_transaction: bool,
    conventions: &mut Conventions,
) -> Option<Statement<'a>> {
    let result = fields.result.as_ref()?;
    let is_flag = matches!(result.tree, Tree::Bool(_));
    let word = result.name().map(claim::of_word).filter(|claim| *claim != Claim::Unclear);
    let other = fields.output.as_ref().or(fields.value.as_ref());
    let has_other = other.is_some_and(|node| !matches!(node.tree, Tree::Nil));

    let is_status = match class {
        _ if is_transaction => is_flag || result.name().is_some(),
        Class::Read if has_other => is_flag || word.is_some(),
        // Every model accepts this acknowledgement.
        Class::Conditional | Class::Update if result.is_ok() => false,
        _ if word.is_none() => false,
        _ if !is_whole => other.is_some(),
        // Without another field for its value, a read that succeeded returned this word.
        Class::Read if other.is_none() && word == Some(Claim::Ok) => false,
        _ => {
            conventions.has_result_as_status |= !conventions.has_status_as_value;
            !conventions.has_status_as_value
        }
    };

    let node = fields.result.take_if(|_| is_status)?;
    Some(Statement { name: "result", role: Role::Status, claim: Role::Status.claim(&node), node })
}

/// Removes the `value` of an `ok` if it only repeats the argument, and another field has the result.
fn choose_result(
    cursor: &Cursor<'_>,
    fields: &mut Fields<'_>,
    class: Class,
    is_cas: bool,
    texts: &mut StringCache,
) -> Result<(), Error> {
    let (name, result) = match (&fields.result, &fields.output) {
        (Some(result), _) => ("result", result),
        (None, Some(output)) => ("output", output),
        (None, None) => return Ok(()),
    };
    let Some(value) = &fields.value else {
        return Ok(());
    };

    match (class, &value.tree, &result.tree) {
        (_, _, Tree::Nil | Tree::Bool(_)) => {}
        (Class::Read, Tree::Nil, _) => fields.value = None,
        (Class::Read, ..) if !value.is_same(result, cursor, texts) => {
            let expected = "one result of a read, which the field value has";
            return Err(cursor.field_error(name, result.offset, expected));
        }
        // A number may be the value found, or a count of changed rows. The model rejects it.
        (_, _, Tree::Int(_)) if is_cas => fields.value = None,
        _ => {}
    }
    Ok(())
}

/// The outcome of a whole operation without a `type`, or `None` if no field states one.
fn infer(
    cursor: &Cursor<'_>,
    fields: &mut Fields<'_>,
    class: Class,
    is_cas: bool,
    statements: &[Statement<'_>],
) -> Result<Option<EventKind>, Error> {
    let find = |claim| statements.iter().find(|it| it.claim == claim);
    let [ok, absent, negative, fail, info, error] =
        [Claim::Ok, Claim::Absent, Claim::Negative, Claim::Fail, Claim::Info, Claim::Error]
            .map(find);

    // A request can succeed although its condition does not hold.
    let refusal = fail.or(negative).filter(|_| class != Class::Conditional);
    if let (Some(_), Some(other)) = (ok, info.or(error).or(refusal)) {
        return Err(other.error(cursor, "an outcome that agrees with the other fields"));
    }

    // A harness that catches every exception writes `failed` after a lost connection too.
    let has_no_effect = statements.iter().any(|it| {
        it.claim == Claim::Fail
            && (error.is_none() || !it.node.name().is_some_and(claim::is_plain_failure))
    });

    Ok(Some(if info.is_some() {
        EventKind::Info
    } else if has_no_effect {
        EventKind::Fail
    } else if error.is_some() {
        EventKind::Info
    } else if let Some(absent) = absent {
        if class != Class::Read {
            return Ok(Some(EventKind::Info));
        }
        fields.value = Some(Node { offset: absent.node.offset, tree: Tree::Nil });
        fields.result = None;
        EventKind::Ok
    } else if let Some(negative) = negative {
        if !is_cas {
            return Ok(Some(EventKind::Fail));
        }
        fields.return_false(negative.node.offset);
        EventKind::Ok
    } else if let (None, Some(unclear)) = (ok, statements.first()) {
        return Err(unclear.error(cursor, "ok, fail or info as the outcome, or a field type"));
    } else {
        return Ok(None);
    }))
}

/// Checks that no field contradicts the `type`.
fn confirm(
    cursor: &Cursor<'_>,
    fields: &mut Fields<'_>,
    kind: EventKind,
    class: Class,
    statements: &[Statement<'_>],
) -> Result<(), Error> {
    for statement in statements {
        match (kind, statement.claim, class) {
            (EventKind::Ok, Claim::Negative | Claim::Fail, Class::Conditional)
                if statement.role != Role::Error =>
            {
                fields.return_false(statement.node.offset);
            }
            // Go reports a missing key as `value, ok`.
            (EventKind::Ok, Claim::Negative, Class::Read) if has_empty_value(fields) => {}
            (EventKind::Ok, Claim::Error, _) if statement.role == Role::Error => {}
            (EventKind::Ok, Claim::Negative | Claim::Fail | Claim::Info | Claim::Error, _)
            | (EventKind::Fail, Claim::Ok, Class::Update) => {
                return Err(statement.error(cursor, AGREEMENT));
            }
            _ => {}
        }
    }
    Ok(())
}

/// Rejects an `ok` whose error contradicts it, for a format without other fields.
pub(super) fn confirm_ok(cursor: &Cursor<'_>, error: &Node<'_>) -> Result<(), Error> {
    match Role::Error.claim(error) {
        Claim::Fail | Claim::Info => Err(cursor.field_error("error", error.offset, AGREEMENT)),
        _ => Ok(()),
    }
}

fn has_empty_value(fields: &Fields<'_>) -> bool {
    let value = fields.value.as_ref();
    value.is_some_and(|value| matches!(value.tree, Tree::Nil) || value.name() == Some(""))
}

impl Conventions {
    /// Records whether an update writes a word that is also a status.
    fn note_argument(&mut self, cursor: &Cursor<'_>, fields: &Fields<'_>) -> Result<(), Error> {
        let value = match &fields.value {
            Some(Node { tree: Tree::List(pair), .. }) => pair.last(),
            value => value.as_ref(),
        };
        let is_status = |text| claim::of_word(text) != Claim::Unclear;
        let Some(value) = value.filter(|value| value.name().is_some_and(is_status)) else {
            return Ok(());
        };

        if self.has_result_as_status {
            let expected = "a value that is no status, since the field result held one before";
            return Err(cursor.error(value.offset, expected));
        }
        self.has_status_as_value = true;
        Ok(())
    }

    /// If only reads have a flag for success, it is Go's `value, ok`: false means that there is no key.
    fn read_lookup_flag(&self, class: Class, statements: &mut [Statement<'_>]) {
        if class != Class::Read || self.has_flag[Class::Update as usize] != Some(false) {
            return;
        }
        for statement in statements {
            if statement.role == Role::Success && statement.claim == Claim::Negative {
                statement.claim = Claim::Absent;
            }
        }
    }

    /// Rejects a file in which some operations have a flag for their success, and others of the same
    /// class state no outcome.
    fn check_flag(
        &mut self,
        cursor: &Cursor<'_>,
        fields: &Fields<'_>,
        class: Class,
        statements: &[Statement<'_>],
    ) -> Result<(), Error> {
        let has_ended = fields.end.as_ref().is_some_and(|end| !matches!(end.tree, Tree::Nil));
        let is_flag = |it: &&Statement<'_>| {
            it.claim == Claim::Ok && !matches!(it.role, Role::Status | Role::Code)
        };
        let flag = statements.iter().find(is_flag);
        if flag.is_none() && (!statements.is_empty() || !has_ended) {
            return Ok(());
        }

        let had_flag = *self.has_flag[class as usize].get_or_insert(flag.is_some());
        match (had_flag, flag) {
            (false, Some(flag)) => {
                Err(flag.error(cursor, "this field in every operation or in none"))
            }
            (true, None) => Err(fields.missing(
                cursor,
                "true or false in the field for success (such as ok), as in earlier operations",
            )),
            _ => Ok(()),
        }
    }
}

impl Statement<'_> {
    fn error(&self, cursor: &Cursor<'_>, expected: &'static str) -> Error {
        cursor.field_error(self.name, self.node.offset, expected)
    }
}
