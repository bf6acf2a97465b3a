//! Format detection from the first bytes of a file.

use super::{Format, jepsen_log};

/// The number of bytes examined.
const HEAD_BYTES: usize = 4096;

impl Format {
    /// The format of these bytes, detected from their first 4096; `None` when it is unknown.
    ///
    /// ```
    /// # use consistency_history as consistency;
    /// # use consistency::Format;
    /// assert_eq!(Format::detect(b"{\"process\":0}"), Some(Format::JsonLines));
    /// assert_eq!(Format::detect(b"INFO  jepsen.util - 0\t:invoke\t:read\tnil"), Some(Format::JepsenLog));
    /// assert_eq!(Format::detect(b"hello"), None);
    /// ```
    #[must_use]
    pub fn detect(bytes: &[u8]) -> Option<Self> {
        let bytes = bytes.strip_prefix(b"\xef\xbb\xbf").unwrap_or(bytes);
        let head = bytes.get(..HEAD_BYTES).unwrap_or(bytes);
        let mut significant =
            head.iter().copied().filter(|byte| !byte.is_ascii_whitespace() && *byte != b',');

        match (significant.next()?, significant.next()) {
            (b'{', Some(b'"')) => Some(object_format(head)),
            (b'{', Some(b'}')) => Some(Self::JsonLines),
            (b'{', _) if is_key_value_log(head) => Some(Self::KeyValueLog),
            // A heading such as `# Results` is not an EDN tag.
            (b'#', _) if !has_tag(head) => None,
            (b'{' | b'#' | b';' | b'(', _) => Some(Self::JepsenEdn),
            (b'[', Some(b'[')) => Some(Self::DbcopJson),
            (b'[', Some(b'{')) if is_json_array(head) => Some(Self::JsonLines),
            (b'[', Some(b'{' | b'#' | b']' | b';')) => Some(Self::JepsenEdn),
            (b'r' | b'w', Some(b'(')) => Some(Self::Plume),
            _ if jepsen_log::has_event(head) => Some(Self::JepsenLog),
            _ if has_steps(head) => Some(Self::Sessions),
            // A log may begin with thousands of lines of other loggers.
            _ if jepsen_log::has_event(bytes) => Some(Self::JepsenLog),
            _ => None,
        }
    }
}

/// Whether the leading `#` begins an EDN set, discard or tag.
fn has_tag(head: &[u8]) -> bool {
    let after = head.trim_ascii_start().get(1);
    after.is_some_and(|byte| matches!(byte, b'{' | b'_') || byte.is_ascii_alphabetic())
}

/// Whether the first field of the first map has a name in quotes.
fn is_json_array(head: &[u8]) -> bool {
    let mut significant = head.iter().filter(|byte| !byte.is_ascii_whitespace());
    significant.nth(2) == Some(&b'"')
}

/// Distinguishes DBCop's JSON from JSON Lines by the first field name. The formats use different
/// fields.
fn object_format(head: &[u8]) -> Format {
    let name = head.split(|byte| *byte == b'"').nth(1);
    match name {
        Some(b"params" | b"info" | b"start" | b"end" | b"data") => Format::DbcopJson,
        _ => Format::JsonLines,
    }
}

/// Whether the map consists of process, type, function, key and value, in this order and without
/// other fields, with a text key and one of three functions.
fn is_key_value_log(head: &[u8]) -> bool {
    let mut words = head
        .split(|byte| byte.is_ascii_whitespace() || matches!(byte, b',' | b'{'))
        .filter(|word| !word.is_empty());
    let mut next = || words.next().unwrap_or_default();

    next() == b":process"
        && next().iter().all(u8::is_ascii_digit)
        && next() == b":type"
        && next().starts_with(b":")
        && next() == b":f"
        && matches!(next(), b":get" | b":put" | b":append")
        && next() == b":key"
        && next().starts_with(b"\"")
        && words.next() == Some(b":value")
        && {
            let event = head.split(|byte| *byte == b'}').next().unwrap_or_default();
            ![&b":time"[..], b":index", b":error"].into_iter().any(|name| has(event, name))
        }
}

/// Whether the first line that is not a separator is a step: `r` or `w` and two words.
fn has_steps(head: &[u8]) -> bool {
    let step = head
        .split(|byte| *byte == b'\n')
        .map(<[u8]>::trim_ascii)
        .find(|line| !line.iter().all(|byte| matches!(byte, b'-' | b'=')));
    let mut words =
        step.unwrap_or_default().split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
    matches!(words.next(), Some(b"r" | b"w")) && words.count() == 2
}

fn has(head: &[u8], part: &[u8]) -> bool {
    head.windows(part.len()).any(|window| window == part)
}
