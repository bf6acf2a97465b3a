//! Function libraries, which are copied as source code.

use std::io;

use super::reply::{Server, quote};
use crate::ctl::client::Reply;
use crate::say::say;

const LIST: &[&[u8]] = &[b"FUNCTION", b"LIST", b"WITHCODE"];

/// Copies and verifies all libraries, and reports those that fail. Returns the numbers of successes
/// and failures.
pub(super) fn copy(
    source: &mut Server,
    target: &mut Server,
    replaces: bool,
) -> io::Result<(usize, usize)> {
    let libraries = match source.call(LIST)? {
        // Redis has functions from version 7.0 on.
        reply if reply.is_unknown_command() => return Ok((0, 0)),
        Reply::Error(text) => {
            say!("functions: the source replied: {text}");
            return Ok((0, 1));
        }
        libraries => libraries,
    };

    let mut replies = Vec::new();
    for code in libraries.list().iter().map(code) {
        replies.push(if code.len() > redis_machine::VALUE_BYTES_MAX {
            Reply::Error("it is too large".into())
        } else if replaces {
            target.call(&[b"FUNCTION", b"LOAD", b"REPLACE", code])?
        } else {
            target.call(&[b"FUNCTION", b"LOAD", code])?
        });
    }

    let loaded = target.request(LIST)?;
    let mut failures = 0;
    for (library, reply) in libraries.list().iter().zip(&replies) {
        // An error does not count if an earlier attempt has loaded the same code.
        if !loaded.list().iter().any(|loaded| code(loaded) == code(library)) {
            let name = quote(library.field("library_name").unwrap_or_default());
            let problem = if let Reply::Error(text) = reply { text } else { "its code differs" };
            say!("function library {name}: {problem}");
            failures += 1;
        }
    }
    Ok((replies.len() - failures, failures))
}

fn code(library: &Reply) -> &[u8] {
    library.field("library_code").unwrap_or_default()
}
