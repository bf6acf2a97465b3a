//! A parser of RESP2 and RESP3 replies that shares no code with the server.

/// Splits off the first reply, or returns `None` if it is incomplete.
pub(super) fn split(bytes: &[u8]) -> Option<(&[u8], &[u8])> {
    let (mut end, mut missing) = (0, 1);
    while missing > 0 {
        let rest = bytes.get(end..)?;
        let line = &rest[..=rest.iter().position(|&byte| byte == b'\n')?];
        end += line.len();
        missing -= 1;

        // A null has the length -1.
        let len = || usize::try_from(number(line[1..].trim_ascii_end())?).ok();
        match line[0] {
            b'$' | b'=' => end += len().map_or(0, |len| len + 2),
            b'*' | b'~' => missing += len().unwrap_or(0),
            b'%' => missing += 2 * len().unwrap_or(0),
            _ => {}
        }
    }
    bytes.split_at_checked(end)
}

/// The complete replies at the start of `bytes`.
pub(super) fn each(mut bytes: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let reply;
        (reply, bytes) = split(bytes)?;
        Some(reply)
    })
}

/// The elements of an array, or `None` if the reply is null or of another type.
pub(super) fn elements(reply: &[u8]) -> Option<impl Iterator<Item = &[u8]>> {
    let body = reply.strip_prefix(b"*").filter(|_| !is_null(reply))?;
    Some(each(&body[body.iter().position(|&byte| byte == b'\n')? + 1..]))
}

pub(super) fn integer(reply: &[u8]) -> Option<i64> {
    number(reply.strip_prefix(b":")?.trim_ascii_end())
}

/// Parses a decimal argument.
pub(super) fn number(word: &[u8]) -> Option<i64> {
    std::str::from_utf8(word).ok()?.parse().ok()
}

pub(super) fn is_null(reply: &[u8]) -> bool {
    matches!(reply, b"*-1\r\n" | b"$-1\r\n" | b"_\r\n")
}

pub(super) fn is_error(reply: &[u8]) -> bool {
    reply.starts_with(b"-")
}

/// Whether this reply means that an attempt of a blocking command found no element.
pub(super) fn would_block(reply: &[u8]) -> bool {
    is_null(reply) || reply.starts_with(b"-READFROM ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn split_requires_complete_reply() {
        let reply = b"*3\r\n$3\r\na\r\n\r\n%1\r\n+k\r\n_\r\n*-1\r\n";
        assert!((0..reply.len()).all(|len| split(&reply[..len]).is_none()));
        assert_eq!(split(reply), Some((&reply[..], &b""[..])));
        assert_eq!(elements(reply).unwrap().map(is_null).collect::<Vec<_>>(), [false, false, true]);
    }
}
