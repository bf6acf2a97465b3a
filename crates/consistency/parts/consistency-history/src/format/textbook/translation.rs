//! Notations that are rejected, with their translation for the error message.
//!
//! | notation | why it is not read |
//! |---|---|
//! | a schedule: `r1[x=50]`, `R1(A)` | it interleaves transactions, and often has no values |
//! | a bar of a timeline: `\|-Wx1-\|` | its operations overlap |

use alloc::{format, string::String};

use super::{split_word, value_in, width_to};

/// The maximum length of an access that is translated.
const BYTES_MAX: usize = 200;

/// Quotes and translates the access at the start of `text`, which is in this column.
pub(super) fn translate(text: &str, client: Option<&str>, column: u64) -> Option<String> {
    of_schedule(text).or_else(|| of_bar(text, client.unwrap_or("A"), column))
}

fn of_schedule(text: &str) -> Option<String> {
    let end = text.bytes().take(BYTES_MAX).position(|byte| matches!(byte, b']' | b')'))?;
    let (name, arguments) = text[..end].split_once(['[', '('])?;
    let number = name.strip_prefix(['r', 'w', 'R', 'W'])?;
    let number: u32 = number.trim_start_matches('_').trim_end().parse().ok()?;

    // With the value behind the parenthesis, the number is that of a process: `w1(x)5`.
    let function = name[..1].to_lowercase();
    let behind = value_in(&text[end + 1..]);
    if is_word(arguments) && behind.parse::<i64>().is_ok() {
        let quoted = &text[..=end];
        return Some(format!(
            "{quoted}{behind}. Write it as P{number}: {function}({arguments},{behind})"
        ));
    }

    let (key, value) = arguments.split_once(['=', ',']).unwrap_or((arguments, "VALUE"));
    let [key, value] = [key, value].map(str::trim);
    (is_word(key) && is_word(value)).then(|| {
        format!(
            "{}. Write it as T{number}: {function}({key},{value}), with all accesses of a transaction in one \
             step, and without its commit. Only the values that were read count: conflict \
             serializability is not checked",
            &text[..=end]
        )
    })
}

fn of_bar(text: &str, client: &str, start: u64) -> Option<String> {
    let end = text.strip_prefix('|')?.bytes().take(BYTES_MAX).position(|byte| byte == b'|')? + 1;
    let bar = &text[..=end];
    let mut letters = bar.trim_matches(['|', '-', ' ']).chars();
    let function = match letters.next()? {
        'r' | 'R' => "read",
        'w' | 'W' => "write",
        _ => return None,
    };
    let key = letters.next().filter(char::is_ascii_alphabetic)?;
    let value: i64 = letters.as_str().parse().ok()?;

    Some(format!(
        "{bar}. Write it as {client}: {}({key},{value}), with a client for each row. If bars \
         overlap, write one JSON line for each instead, with its columns as times: \
         {{\"client\":\"{client}\",\"f\":\"{function}\",\"key\":\"{key}\",\"value\":{value},\"start\":{start},\"end\":{}}}",
        &function[..1],
        width_to(start, bar)
    ))
}

fn is_word(text: &str) -> bool {
    !text.is_empty() && split_word(text).1.is_empty()
}
