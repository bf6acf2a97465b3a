//! Requests of a backup that exceed the server's size limit, because their value was built by
//! several commands or by a script.
//!
//! A request with several elements is halved until it fits. A single element that is still too
//! large is uploaded in chunks to the list [`STAGING`], from which a script assembles and executes
//! the request.

use super::Sink;
use crate::VALUE_BYTES_MAX;

pub(super) const STAGING: &[u8] = b"concord:restore:arguments";

/// The limits of the server's request parser.
const REQUEST_BYTES_MAX: usize = VALUE_BYTES_MAX + (1 << 16);
const ARGUMENTS_MAX: usize = 1 << 20;

const CHUNK_BYTES: usize = 1 << 20;

/// The script that assembles and executes a request. `ARGV` holds each argument's chunk count.
const ASSEMBLE: &[u8] = b"local request = {}
for i = 1, #ARGV do
  local chunks = redis.call('LPOP', KEYS[1], ARGV[i])
  request[i] = #chunks == 1 and chunks[1] or table.concat(chunks)
end
redis.call(unpack(request))";

/// Sends a request, or smaller ones with the same effect.
pub(super) fn send_in_parts<E>(request: &[&[u8]], send: Sink<'_, E>) -> Result<(), E> {
    if fits(request) {
        return send(request);
    }

    let width = match request[0] {
        b"RPUSH" | b"SADD" => 1,
        b"HSET" | b"ZADD" => 2,
        _ => request.len(),
    };
    let elements_len = request.len().saturating_sub(2) / width;
    if elements_len < 2 {
        return send_by_script(request, send);
    }

    let (first, rest) = request.split_at(2 + elements_len / 2 * width);
    send_in_parts(first, send)?;
    send_in_parts(&[&request[..2], rest].concat(), send)
}

fn fits(request: &[&[u8]]) -> bool {
    // A type byte, the digits, and a line ending.
    let header_bytes = |len: usize| 4 + len.checked_ilog10().unwrap_or(0) as usize;
    let arguments =
        request.iter().map(|argument| header_bytes(argument.len()) + argument.len() + 2);
    request.len() <= ARGUMENTS_MAX
        && request.iter().all(|argument| argument.len() <= VALUE_BYTES_MAX)
        && header_bytes(request.len()) + arguments.sum::<usize>() <= REQUEST_BYTES_MAX
}

fn send_by_script<E>(request: &[&[u8]], send: Sink<'_, E>) -> Result<(), E> {
    // An interrupted attempt may have left chunks.
    send(&[b"DEL", STAGING])?;

    let mut counts = Vec::new();
    for argument in request {
        let count = argument.len().div_ceil(CHUNK_BYTES).max(1);
        for start in (0..count).map(|chunk| chunk * CHUNK_BYTES) {
            send(&[b"RPUSH", STAGING, &argument[start..argument.len().min(start + CHUNK_BYTES)]])?;
        }
        counts.push(count.to_string());
    }

    let counts = counts.iter().map(String::as_bytes);
    send(&[b"EVAL", ASSEMBLE, b"1", STAGING].into_iter().chain(counts).collect::<Vec<_>>())
}
