//! The file `log-end`: evidence that the log has reached its newest segment.
//!
//! The older segments alone are a valid log, so only another file can show that the newest one is
//! lost. This one holds a durable token of that segment, in 8 bytes, and then their CRC-32. Both are
//! little-endian. It is overwritten in place, which needs no free space.
//!
//! # Invariants
//!
//! - **The token is durable before it is written**, and is never part of an unfinished rewrite. So
//!   no crash causes a rejection. A torn or missing file is no evidence.
//! - **It is written before the first acknowledgement in a segment.** If the file is in use, or
//!   there is no room to create it, the log continues and tries again after each batch.
//! - The first segment needs none: `identity` proves that there was a log.

use std::io;

use transport::Token;

use super::files::Dir;
use super::{Log, format, spare};
use crate::Error;
use crate::in_use::InUse;

pub(super) const NAME: &str = "log-end";
const BYTES: usize = 12;

/// The token that the log is known to have reached, or `Token::NONE`.
pub(super) fn read(dir: &dyn Dir) -> Result<Token, Error> {
    if dir.is_shorter(NAME, BYTES as u64) {
        return Ok(Token::NONE);
    }

    let mut bytes = [0; BYTES];
    dir.read_at(NAME, 0, &mut bytes).map_err(Error::io(format!("read {NAME}")))?;
    let token = Token(format::u64_at(&bytes, 0));
    Ok(if bytes == encode(token) { token } else { Token::NONE })
}

/// Deletes the evidence of records after `newest`, and returns what remains.
pub(crate) fn accept(dir: &dyn Dir, newest: Token) -> Result<Token, Error> {
    let recorded = read(dir)?;
    if recorded <= newest {
        return Ok(recorded);
    }

    dir.remove(NAME).and_then(|()| dir.sync()).map_err(Error::io(format!("remove {NAME}")))?;
    Ok(Token::NONE)
}

impl Log {
    /// Records the end of the log, unless the evidence already covers the newest segment. Call it
    /// only after a complete append.
    pub(super) fn record_end(&mut self) -> io::Result<()> {
        let before_tail = self.tail.previous_token;
        if self.tail.sequence == 1 || self.recorded_end > before_tail {
            return Ok(());
        }

        match write(&*self.dir, self.tail.newest) {
            Ok(()) => self.recorded_end = self.tail.newest,
            Err(error) if spare::is_full(&error) || InUse::of(&error).is_some() => {}
            Err(error) => return Err(error),
        }
        Ok(())
    }
}

fn write(dir: &dyn Dir, token: Token) -> io::Result<()> {
    let is_new = dir.is_shorter(NAME, BYTES as u64);
    let mut file = dir.open(NAME)?;
    file.write_at(0, &encode(token))?;
    file.sync()?;
    if is_new { dir.sync_rename(&mut *file) } else { Ok(()) }
}

fn encode(token: Token) -> [u8; BYTES] {
    let token = token.0.to_le_bytes();
    let mut bytes = [0; BYTES];
    bytes[..8].copy_from_slice(&token);
    bytes[8..].copy_from_slice(&crc32fast::hash(&token).to_le_bytes());
    bytes
}
