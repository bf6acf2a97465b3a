//! Inline commands: a line of space-separated words, optionally quoted, as typed into `telnet` or
//! sent by `redis-cli --pipe`.
//!
//! | in double quotes | means |
//! |---|---|
//! | `\n \r \t \b \a` | a control character |
//! | `\x41` | the byte with this hexadecimal value |
//! | `\` before another character | that character |
//!
//! In single quotes only `\'` is special.

use std::ops::Range;

/// Appends the words of a line to `text`, and their ranges in `text` to `words`. Returns `None` if
/// a quote is unterminated, or is not followed by a space.
pub(super) fn split(line: &[u8], text: &mut Vec<u8>, words: &mut Vec<Range<u32>>) -> Option<()> {
    let is_space = |byte: &u8| byte.is_ascii_whitespace() || matches!(byte, 0 | 0x0b);
    let mut at = 0;
    loop {
        at += line[at..].iter().take_while(|byte| is_space(byte)).count();
        if at == line.len() {
            return Some(());
        }

        let start = text.len() as u32;
        while let Some(&byte) = line.get(at).filter(|byte| !is_space(byte)) {
            at += 1;
            if !matches!(byte, b'"' | b'\'') {
                text.push(byte);
                continue;
            }
            at += quoted(&line[at..], byte, text)?;
            if line.get(at).is_some_and(|next| !is_space(next)) {
                return None;
            }
        }
        words.push(start..text.len() as u32);
    }
}

/// Reads a quoted string, and returns the number of bytes consumed, including the closing quote.
fn quoted(rest: &[u8], quote: u8, text: &mut Vec<u8>) -> Option<usize> {
    let mut at = 0;
    loop {
        let byte = *rest.get(at)?;
        at += 1;
        if byte == quote {
            return Some(at);
        }

        let next = rest.get(at).copied();
        let (byte, len) = match (byte, next) {
            (b'\\', Some(b'\'')) if quote == b'\'' => (b'\'', 1),
            (b'\\', Some(next)) if quote == b'"' => match (next, hex(rest, at + 1)) {
                (b'x', Some(byte)) => (byte, 3),
                (b'n', _) => (b'\n', 1),
                (b'r', _) => (b'\r', 1),
                (b't', _) => (b'\t', 1),
                (b'b', _) => (0x08, 1),
                (b'a', _) => (0x07, 1),
                (other, _) => (other, 1),
            },
            _ => (byte, 0),
        };
        text.push(byte);
        at += len;
    }
}

fn hex(rest: &[u8], at: usize) -> Option<u8> {
    let digit = |at: usize| char::from(*rest.get(at)?).to_digit(16);
    Some((digit(at)? * 16 + digit(at + 1)?) as u8)
}

#[cfg(test)]
mod tests {
    use super::split;

    fn words(line: &str) -> Option<Vec<String>> {
        let (mut text, mut words) = (vec![], vec![]);
        split(line.as_bytes(), &mut text, &mut words)?;
        let word = |range: std::ops::Range<u32>| &text[range.start as usize..range.end as usize];
        Some(words.into_iter().map(|range| word(range).escape_ascii().to_string()).collect())
    }

    // The expected values are from redis-server 7.0.15.
    #[test]
    fn quoting_matches_redis() {
        assert_eq!(words("SET a \"b c\" 'd e'\r").unwrap(), ["SET", "a", "b c", "d e"]);
        assert_eq!(words(r#"SET a "\x41\n\"\q" '\'\n'"#).unwrap()[2..], ["A\\n\\\"q", "\\'\\\\n"]);
        assert_eq!(words("  ab\"c d\" \"\" ''  ").unwrap(), ["abc d", "", ""]);
        assert_eq!(words(r#""\xg1""#).unwrap(), ["xg1"]);
        assert_eq!(words(" \t").unwrap(), [""; 0]);
        for line in ["SET a \"b c", "SET a \"b\"c", "SET 'b\\'", "\"\\"] {
            assert_eq!(words(line), None, "{line}");
        }
    }
}
