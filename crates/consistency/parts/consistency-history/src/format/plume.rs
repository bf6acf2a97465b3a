//! Parser for Plume's text format, one step per line: `w(key,value,session,transaction)`.

use super::{
    cursor::Cursor,
    item::{Item, NumberedStep},
};
use crate::Error;

/// Parses the next line.
pub(super) fn line(cursor: &mut Cursor<'_>) -> Result<Item, Error> {
    cursor.take_while(|byte| matches!(byte, b' ' | b'\t' | b'\r' | b'\n'));
    cursor.mark_final();
    if cursor.is_at_end() {
        return Ok(Item::End);
    }

    let line = cursor.line(cursor.offset());
    let is_write = cursor.peek() == Some(b'w');
    if !is_write && cursor.peek() != Some(b'r') {
        return Err(cursor.error_here("r(key,value,session,transaction) or w(…)"));
    }
    cursor.bump();

    cursor.expect(b'(', "(")?;
    let key = unsigned(cursor, "a key, a non-negative integer")?;
    cursor.expect(b',', ",")?;
    let value = unsigned(cursor, "a value, a non-negative integer")?;
    cursor.expect(b',', ",")?;
    let session = unsigned(cursor, "a session, a non-negative integer")?;
    cursor.expect(b',', ",")?;
    let transaction = if cursor.peek() == Some(b'-') {
        aborted(cursor)?
    } else {
        unsigned(cursor, "a transaction, an integer of at least -1")?
    };
    cursor.expect(b')', ")")?;

    cursor.take_while(|byte| matches!(byte, b' ' | b'\t' | b'\r'));
    if !cursor.is_at_end() {
        cursor.expect(b'\n', "the end of the line")?;
    }

    Ok(Item::NumberedStep(NumberedStep {
        line,
        session: session.unsigned_abs(),
        transaction,
        is_write,
        key,
        value,
    }))
}

fn aborted(cursor: &mut Cursor<'_>) -> Result<i64, Error> {
    let start = cursor.offset();
    cursor.bump();
    let digits = cursor.take_while(|byte| byte.is_ascii_digit());
    if digits == "1" {
        Ok(-1)
    } else {
        Err(cursor.error(start, "a transaction, an integer of at least -1"))
    }
}

fn unsigned(cursor: &mut Cursor<'_>, expected: &'static str) -> Result<i64, Error> {
    let start = cursor.offset();
    let digits = cursor.take_while(|byte| byte.is_ascii_digit());
    digits.parse().map_err(|_| cursor.error(start, expected))
}
